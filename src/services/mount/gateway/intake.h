// Intake: takes the journal of one link, on the first data loop. It cuts the items into batches, stores
// their bytes, and passes the batches on in order. It keeps no byte for a second try: after a failure
// the link ends, and the mount sends its journal again.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "src/services/frontend/traffic/pass.h"
#include "src/services/mount/gateway/data_loops.h"
#include "src/services/mount/gateway/options.h"
#include "src/services/mount/gateway/sides.h"

namespace cairn::mount {

// The links of a port share this.
struct PortContext {
  size_t limit() const { return options.memory_bytes + options.memory.credit(); }
  size_t read_limit() const { return limit() / 2; }
  // Mounts that do not read must not slow down those that write.
  size_t intake_limit() const { return limit() - std::min(read_bytes, read_limit()); }
  void ReportMemory() const { options.memory.SetUsed(held_bytes + read_bytes); }

  DataLoops& loops;
  objects::Writer writer;  // of the first
  GatewayOptions options;
  size_t held_bytes = 0;   // of all intakes
  size_t read_bytes = 0;   // being read, or waiting for a socket
  env::Time full_until{};  // the disks have just refused an upload
  traffic::Turns turns{writer.env.executor};
};

class Intake {
 public:
  // No hook runs inside a call of the intake. Only `failed` may destroy it.
  struct Hooks {
    std::function<void()> progress;  // HasRoom may have changed
    std::function<void(const Status&)> failed;
  };

  Intake(PortContext& port, Bridge<CoordinatorSide>& coordinator, LinkId link, Tenant tenant,
         uint64_t applied, Hooks hooks);
  Intake(const Intake&) = delete;
  Intake& operator=(const Intake&) = delete;
  ~Intake() { port_.held_bytes -= held_bytes_; }

  uint64_t next_number() const { return last_number_ + 1; }
  // False: it is not the next item, or it is too large.
  bool Add(wire::Change change, SharedBytes data);
  void SetInlining(Inlining inlining) { inlining_ = inlining; }
  bool HasRoom() const;
  // Whether a batch has waited for the disks for seconds.
  bool IsStuck() const;

 private:
  struct Draft {
    op::Batch batch{};
    env::Time began{};
    std::vector<SharedBytes> data{};
    size_t data_bytes = 0;
    size_t field_bytes = 0;
    DataLoops::Transfer write{};
    bool ready = false;

    bool begun() const { return ready || write != nullptr; }
  };

  bool MustInline() const;
  bool IsFull(const Draft& draft) const;
  void Advance();
  // Returns false if it has to wait.
  bool Begin(Draft& draft);
  void Encrypt(const objects::Keyring& keyring, std::string& inline_data);
  void OnWritten(Draft& draft, Result<std::vector<NewSegment>> segments);

  PortContext& port_;
  Bridge<CoordinatorSide>& coordinator_;
  const LinkId link_;
  const Tenant tenant_;
  const Hooks hooks_;
  uint64_t last_number_;
  Inlining inlining_ = Inlining::kSmall;
  std::deque<Draft> drafts_;
  size_t uploads_ = 0;
  objects::Slice cipher_place_;  // of the next inline byte
  size_t held_bytes_ = 0;
  std::string encoded_;  // a member only to avoid allocations
  env::TurnTask advance_;
};

}  // namespace cairn::mount
