// StoreClient: the ShardedStore of one loop.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "src/base/lifetime.h"
#include "src/services/sharding/order/sharded_store.h"

namespace cairn::sharding {

// The objects of the layers above. Later ones are destroyed first.
class Kept {
 public:
  Kept() = default;
  Kept(const Kept&) = delete;
  Kept& operator=(const Kept&) = delete;
  ~Kept() {
    while (!objects_.empty()) objects_.pop_back();
  }
  void Add(std::shared_ptr<void> object) { objects_.push_back(std::move(object)); }

 private:
  std::vector<std::shared_ptr<void>> objects_;
};

class StoreClient final : public ShardedStore {
 public:
  using ListObserver = std::function<void(const std::shared_ptr<const ShardList>&)>;

  // `observer` gets each newer list that the root sends.
  StoreClient(env::Executor& executor, Calls& calls, GroupId root, std::string name,
              ListObserver observer);

  // For a list that another loop has got.
  void Learn(const ShardList& list);

  GroupId root() const override { return root_; }
  const std::string& name() const override { return name_; }
  const std::shared_ptr<const ShardList>& list() const override { return list_; }
  void AskNow(env::Time deadline, NowDone done) override;
  void AskAboutLeases(std::span<const int64_t> leases, env::Time deadline, NowDone done) override;
  void Close(GroupId shard, int64_t item, env::Time deadline, Closed done) override;
  void Write(GroupId shard, std::string_view command, env::Time deadline,
             Calls::Done done) override;
  void Commit(std::string_view command, env::Time deadline, Calls::Done done) override;
  void Propose(GroupId shard, std::string_view command, env::Time deadline,
               Calls::Done done) override;
  void Keep(std::shared_ptr<void> object) override { kept_.Add(std::move(object)); }

 private:
  // The askers of one turn.
  template <class Done>
  struct Shared {
    std::vector<Done> askers;
    env::Time deadline;  // the latest
    int64_t item = 0;    // of a close: the newest
  };

  void Send();
  void SendNow(Shared<NowDone> asked, std::span<const int64_t> leases);
  Result<Now> NowOf(const Result<std::string_view>& answer, std::shared_ptr<const ShardList> known);

  Calls& calls_;
  const GroupId root_;
  const std::string name_;
  const ListObserver observer_;
  std::shared_ptr<const ShardList> list_;
  Shared<NowDone> now_;
  std::map<GroupId, Shared<Closed>> closes_;
  env::TurnTask send_;
  Lifetime lifetime_;
  Kept kept_;
};

}  // namespace cairn::sharding
