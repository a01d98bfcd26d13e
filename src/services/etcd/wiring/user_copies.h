// UserCopies: brings the users of a closed cluster into the log of each group, and finds out when all
// groups have them. docs/internals/store.md#users says why.
#pragma once

#include <functional>
#include <list>
#include <map>
#include <set>
#include <vector>

#include "src/base/lifetime.h"
#include "src/library/node/timer.h"
#include "src/services/etcd/wiring/store_api.h"

namespace cairn::etcd {

class UserCopies final : private member::GroupObserver {
 public:
  // The references outlive it.
  UserCopies(env::Executor& executor, member::HostView& host, StoreApis& apis,
             env::Duration election_timeout);
  UserCopies(const UserCopies&) = delete;
  UserCopies& operator=(const UserCopies&) = delete;
  ~UserCopies();

  // An AwaitUserCopies.
  void Await(env::Time deadline, std::function<void(const Status&)> done);

 private:
  struct Sending {
    env::Time stale_since = env::Time::Never();
    bool proposed = false;
  };
  struct Wait {
    uint64_t revision;
    bool closed;
    env::Time began, deadline;
    std::map<GroupId, std::string> stores;       // of which no copy has the users yet
    std::map<NodeId, std::set<GroupId>> copies;  // that lack them
    std::function<void(const Status&)> done;
  };

  void OnOpened(member::GroupMember& group) override;
  void OnClosing(member::GroupMember& group) override;
  void OnStoresChanged() override { OnChange(); }
  void OnChange();

  void SendAll();
  void Send(member::GroupMember& group);

  std::vector<GroupId> GroupsThatHave(uint64_t revision, bool closed) const;
  void OnFrame(NodeId from, uint8_t kind, std::string_view payload);
  void Note(NodeId member, uint64_t revision, const std::vector<GroupId>& groups);
  void Ask();

  env::Executor& executor_;
  member::HostView& host_;
  StoreApis& apis_;
  const env::Duration election_timeout_;
  bool seen_closed_ = false;  // until then, it does nothing
  std::map<GroupId, Sending> sending_;
  std::list<Wait> waits_;
  node::Timer send_, ask_;
  Lifetime lifetime_;
};

}  // namespace cairn::etcd
