// Gateway: a machine without disks that uploads to a Site, through Extents as they ship. Each of its
// processes has a session. Call it from outside the world.
#pragma once

#include <absl/functional/function_ref.h>

#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "sim/stripes/site.h"
#include "src/objects/chain/port.h"

namespace cairn::sim::uploads {

using Slices = std::vector<objects::Slice>;

struct Body {
  std::string bytes;
  size_t part_bytes = 100'000;  // of each write
  env::Duration gap{};          // between those
  bool tells_size = true;
  size_t stop_at = SIZE_MAX;  // there the client falls silent

  size_t sent = 0;
  std::string copied{};  // as the upload has given the bytes for hashing
  std::optional<Result<Slices>> result{};
};

class Gateway {
 public:
  Gateway(stripes::Site& site, objects::PortOptions options, bool encrypts);
  ~Gateway();

  // Kills the process, and starts another. The ledger holds what that had, until EndOldSessions.
  void Restart(env::sim::CrashKind kind);
  void EndOldSessions();
  const objects::PortCounters& counters() const;

  // Lets time pass. The ledger answers this gateway only meanwhile.
  bool Await(env::Duration bound, absl::FunctionRef<bool()> done);
  // The body must stay until Restart.
  void Begin(Body& body);
  // Gives each slice of a finished body an owner. Returns their segments.
  std::vector<uint64_t> Claim(const Body& body);
  Result<std::string> Read(const Slices& slices);

 private:
  struct Program;

  stripes::Site& site_;
  env::sim::Host& host_;
  const objects::PortOptions options_;
  const bool encrypts_;
  std::vector<stripes::pb::LedgerCommand> old_sessions_;  // their releases
  std::deque<env::Task> requests_;                        // to the ledger
  std::unique_ptr<Program> program_;                      // it ends with its process
};

}  // namespace cairn::sim::uploads
