// StoreRun: what the runs on the store `files` have in common. It has members with disks, an access
// key and a bucket. It checks the ledger whenever it looks at the store.
#pragma once

#include <absl/functional/function_ref.h>

#include <chrono>
#include <initializer_list>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "sim/objects/inspector.h"
#include "sim/simulation.h"
#include "src/objects/node/node.h"
#include "src/objects/remote/token.h"
#include "src/services/s3/wiring/hosted_gateway.h"

namespace cairn::sim::bucket {

inline constexpr std::chrono::seconds kSessionTtl{2};

// Choices of the seed. The times are so short that faults outlast them.
struct StoreSettings {
  env::Duration trash_time;
  env::Duration repair_after;
  env::Duration seal_after;
  size_t memory_bytes;  // of each data port

  static StoreSettings Draw(Random& random);
};

// For Workload::adapt. Makes room for commands and appends, and for faults that outlast a session.
void AdaptToStore(RunOptions* options, Random& random);

class StoreRun : public Simulation {
 protected:
  // A range of seeds must see each of the `counted` things.
  StoreRun(const RunOptions& options, const StoreSettings& settings,
           std::initializer_list<std::string_view> counted);

  // Call this in the constructor. `adjust` may be empty.
  void Extend(decltype(Cluster::Extension::adjust) adjust,
              decltype(Cluster::Extension::attach) attach);
  objects::NodeOptions NodeOptionsOf(size_t i) const;
  // For `attach`: a node that has not started, with a gateway at GatewayOf(i).
  static std::unique_ptr<s3::HostedGateway> NewGateway(size_t i, env::sim::Process& process,
                                                       member::Host& host,
                                                       objects::NodeOptions node,
                                                       s3::HostedGatewayOptions options = {});

  // Waits for the members' disks, the bucket and `key`, which gets its id and secret here.
  bool AwaitStore(const catalogpb::AccessKey& key = {});
  // Has tokens made for the names "m<first>" and those after it.
  bool AwaitTokens(size_t first, size_t count);
  // Waits until garbage collection and repair have ended. `look` runs before each check.
  bool AwaitRest(absl::FunctionRef<void(const Records&)> look);

  // Like Until. It calls `done` only when some member has all records.
  bool UntilRecords(env::Duration bound, absl::FunctionRef<bool(const Records&)> done);
  // These two are for `done`. They use the member whose records it has got.
  member::GroupMember& store() { return *cluster_.member(current_, group_); }
  // As an operator would. The records show the outcome.
  void Propose(std::string command);

  const StoreSettings store_settings_;
  Inspector inspector_{world_, violations_, counts_};
  GroupId group_ = kFirstGroup;  // that of the store, once it is made
  ClusterId cluster_id_;
  std::vector<objects::Token> tokens_;
  size_t current_ = 0;  // the member whose records were read last

 private:
  std::optional<size_t> CaughtUp();
};

}  // namespace cairn::sim::bucket
