// StoreRun: what the runs on the store `files` have in common. It has the world, members with disks,
// an access key and a bucket. It checks the ledger whenever it looks at the store.
#pragma once

#include <absl/functional/function_ref.h>

#include <chrono>
#include <initializer_list>
#include <optional>
#include <string>
#include <string_view>

#include "sim/cluster.h"
#include "sim/nemesis.h"
#include "sim/objects/inspector.h"
#include "sim/run.h"
#include "src/objects/node/node.h"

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

class StoreRun {
 public:
  const env::sim::World& world() const { return world_; }

 protected:
  // A range of seeds must see each of the `counted` things.
  StoreRun(const RunOptions& options, const StoreSettings& settings,
           std::initializer_list<std::string_view> counted);
  ~StoreRun() = default;

  // Call this before Start. `adjust` may be empty.
  void Extend(decltype(Cluster::Extension::adjust) adjust,
              decltype(Cluster::Extension::attach) attach);
  objects::NodeOptions NodeOptionsOf(size_t i) const;

  // Starts the members, and waits for their disks, the bucket and `key`, which gets its id and
  // secret here.
  bool Start(const catalogpb::AccessKey& key = {});
  // Waits until garbage collection and repair have ended. `look` runs before each check.
  bool AwaitRest(absl::FunctionRef<void(const Records&)> look);
  // Ends the processes of all hosts but the members. Call it while their owners still exist.
  void EndGuests();
  RunResult Report();

  env::Duration Patience() const { return 40 * options_.election + env::seconds(40); }
  // Calls `done` only now and then, with the records if some member has all of them.
  bool Until(env::Duration bound, absl::FunctionRef<bool(const Records&)> done);
  // Returns false.
  bool Stalls(std::string_view checker, const std::string& what);
  // These two are for `done`. They use the member whose records it has got.
  member::GroupMember& store() { return *cluster_.member(current_, group_); }
  // As an operator would. The records show the outcome.
  void Propose(std::string command);

  const RunOptions& options_;
  const StoreSettings store_settings_;
  Counts counts_;
  Violations violations_;
  env::sim::World world_;
  Random random_ = world_.random().Fork();
  Cluster cluster_{world_, options_, violations_};
  Nemesis nemesis_{world_, cluster_, options_};
  Inspector inspector_{world_, violations_, counts_};
  GroupId group_ = kFirstGroup;  // that of the store, once it is made
  ClusterId cluster_id_;
  size_t current_ = 0;  // the member whose records were read last

 private:
  std::optional<size_t> CaughtUp();
};

}  // namespace cairn::sim::bucket
