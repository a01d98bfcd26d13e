// HostedMounts: the file systems on one member. Every member has one, because any may lead a file
// system and must then clean it. With addresses to listen on, it also has a gateway. The process runs
// it, and so do the members of a simulated cluster. It has a part on each loop.
//
// Make it between objects::Node::Make and Start, before the loops start. Destroy it between the node's Stop and its end.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "src/env/env.h"
#include "src/services/mount/cleaner/parts.h"
#include "src/services/mount/gateway/coordinator.h"
#include "src/services/mount/gateway/options.h"

namespace cairn::member {
struct HostOptions;
}
namespace cairn::objects {
class Node;
}

namespace cairn::mount {

// Every member needs it. Make a file system with StoreAdmin::Create: of kStoreKind, with
// placement::kEverywhere. It serves a moment after it has a leader.
void AddStoreKind(member::HostOptions& options);

struct HostedMountsOptions {
  std::vector<env::Address> listen{};  // not empty: the node needs NodeOptions::writes
  std::string urls{};                  // where mounts reach those, with commas
  // Puts the port's TLS around the network of a data loop. Null: no TLS.
  std::function<Result<std::unique_ptr<env::Network>>(const env::Env&)> wrap{};
  PasswordCheck check_password{};  // see Coordinator::Parts
  GatewayOptions gateway{};
  CleanerOptions cleaner{};
};

class HostedMounts {
 public:
  // Of one loop. All but `links` count from the member's start.
  struct Figures {
    GatewayStats gateway{};
    size_t links = 0;
    uint64_t copied_bytes = 0;  // by the cleaners
  };

  // `host` is the first loop's view. It must outlive the result, but no further turn.
  static Result<std::unique_ptr<HostedMounts>> Make(member::HostView& host, objects::Node& node,
                                                    HostedMountsOptions options);
  virtual ~HostedMounts() = default;

  // For any loop.
  virtual bool has_gateway() const = 0;
  // As CleanerParts::copy, for any loop; `from` is the caller's. It needs a gateway.
  virtual env::Future<Result<std::vector<NewSegment>>> Copy(env::Executor& from, GroupId group,
                                                            std::vector<Source> sources,
                                                            uint64_t floor) = 0;
  // Only on that loop.
  virtual Figures FiguresOf(env::Lane loop) const = 0;
  // On the first loop. Sends the mounts to other members. `done` runs in a later turn.
  virtual void Shutdown(env::Task done) = 0;
};

}  // namespace cairn::mount
