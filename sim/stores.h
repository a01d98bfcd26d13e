// Stores: the operator of the named stores in a run. During the faults it makes, moves and removes
// stores, and closes groups at arbitrary points. Each store has clients and a history of its own.
#pragma once

#include <absl/functional/function_ref.h>

#include <functional>
#include <map>
#include <memory>
#include <string>

#include "sim/client.h"
#include "sim/cluster.h"
#include "sim/run.h"

namespace cairn::sim {

class Stores {
 public:
  // Runs the world until `done`. Otherwise it reports `what` as a failure and returns false.
  using Must = absl::FunctionRef<bool(const char* what, absl::FunctionRef<bool()> done)>;

  Stores(env::sim::World& world, Cluster& cluster, const RunOptions& options);

  void Start();
  void Stop() { on_ = false; }
  // After the faults: all moves must end and all stores must work. If no move has ended yet, one is
  // made now. Then all stores are removed, and nothing of them may stay on any disk.
  bool Finish(Must must);

  const std::map<GroupId, std::unique_ptr<Clients>>& clients() const { return clients_; }
  const StoreCounts& counts() const { return counts_; }

 private:
  using Request = std::function<void(member::StoreAdmin&, env::Time, member::StoreAdmin::Done)>;

  void Strike();
  void Create();
  void Move(const placement::StoreRecord& store);
  void Remove(const placement::StoreRecord& store);
  void Reopen(GroupId group);
  member::Where Anywhere();
  void Ask(Request request);
  void FollowMap();
  // Looks at `step` once in a heartbeat, while no request is under way, until it returns true.
  bool Repeat(Must must, const char* what, absl::FunctionRef<bool()> step);

  bool IsLost(const placement::StoreRecord& store);
  bool AllWork();
  bool AllAgree();
  bool AllGone();

  env::sim::World& world_;
  Cluster& cluster_;
  RunOptions options_;  // of the stores' clients
  Random random_;
  bool on_ = false;
  placement::StoreMap map_;  // the newest that any member has had
  std::map<GroupId, std::unique_ptr<Clients>> clients_;
  size_t names_ = 0;
  env::Time asking_until_;
  StoreCounts counts_;
};

}  // namespace cairn::sim
