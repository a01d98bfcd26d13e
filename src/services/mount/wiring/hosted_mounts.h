// HostedMounts: the file systems on one member. Every member has one, because any may lead a file
// system and must then clean it. With addresses to listen on, it also has a gateway. The process runs
// it, and so do the members of a simulated cluster. Use it on the main loop.
//
// Make it between objects::Node::Make and Start. Destroy it between the node's Stop and its end.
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
  NodeId self{};
  std::vector<env::Address> listen{};  // not empty: the node needs NodeOptions::writes
  std::string urls{};                  // where mounts reach those, with commas
  // Puts the port's TLS around the network of a data loop. Null: no TLS.
  std::function<Result<std::unique_ptr<env::Network>>(const env::Env&)> wrap{};
  GatewayOptions gateway{};
  CleanerOptions cleaner{};
};

class HostedMounts {
 public:
  // `host` must outlive the result, but no further turn.
  static Result<std::unique_ptr<HostedMounts>> Make(env::Executor& main, member::HostView& host,
                                                    objects::Node& node,
                                                    HostedMountsOptions options);
  virtual ~HostedMounts() = default;

  // Null without a gateway.
  virtual Coordinator* coordinator() = 0;
  // As CleanerParts::copy. It needs a gateway.
  virtual void Copy(GroupId group, std::vector<Source> sources, uint64_t floor,
                    CleanerParts::Copied done) = 0;
  // By this member's cleaners, since its start.
  virtual uint64_t copied_bytes() const = 0;
  virtual void AddReports(background::JobReports* reports) const = 0;
  // Sends the mounts to other members. `done` runs in a later turn.
  virtual void Shutdown(env::Task done) = 0;
};

}  // namespace cairn::mount
