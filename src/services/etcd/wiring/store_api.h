// StoreApi: the etcd API of one open group. It lives from the group's opening to its closing.
// It belongs to the group's loop.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string_view>
#include <vector>

#include "src/cluster/member/host_view.h"
#include "src/net/http/sites.h"
#include "src/services/etcd/etcd_api.h"
#include "src/store/auth/login/login.h"

namespace cairn::etcd {

Status NoSuchStore(std::string_view name);

class StoreApi {
 public:
  // What the process gives it. `host` and `sites` are those of the group's loop.
  struct Surroundings {
    const member::HostView& host;
    http::Sites& sites;
    NodeId self;
    std::shared_ptr<Budgets> budgets;
    ApiOptions options;
    Monitored monitored;
    std::function<std::vector<membership::Member>()> copies = {};  // as in Parts
    std::function<void()> replica_changed = [] {};
    // Asked before the copy of a named store begins to serve.
    std::function<bool()> may_begin = [] { return true; };
    // The calls of a named store go to other members from now on.
    std::function<void()> leaving = [] {};
    std::function<void()> backup_sent = {};
    // With these, its site never takes the store's name: see EtcdFrontEnd::AddFrontedKind.
    KeysElsewhere elsewhere = {};
    AwaitUserCopies await_user_copies = {};  // as in Parts
  };

  StoreApi(member::KeyStoreCopy& group, std::unique_ptr<auth::Login> login, Surroundings around);
  StoreApi(const StoreApi&) = delete;
  StoreApi& operator=(const StoreApi&) = delete;
  // Ends the calls that are still open. No completion of the group may run afterwards.
  ~StoreApi();

  member::KeyStoreCopy& group() const { return group_; }
  EtcdApi& services() { return api_; }
  auth::Login& login() { return *login_; }
  http::Site& site() { return site_; }
  // Keeps a further service on site(). It ends after its calls, and before etcd's services.
  void Keep(std::shared_ptr<void> service) { kept_.push_back(std::move(service)); }
  bool caught_up() const { return api_.catch_up().done(); }

  // Whether new calls should come to this copy. The default store has one on each member, so it
  // always takes them, if only to say what is wrong.
  bool serves() const { return serves_; }
  // It serves, but calls wait until it knows its first leader.
  bool awaits_leader() const { return serves_ && named() && !had_leader_; }
  bool fronted() const { return fronted_; }
  // Call this when StoreCopy::serves() or the map may have changed.
  void Review();
  // The process stops: a named store serves no more.
  void Retire();
  // While this is on, the group's state is not the store's, so no call may see it. Open calls go on
  // elsewhere, or end at once. Do not call this from a handler.
  void SetBarred(bool on);
  // Unless it serves, gives up the calls that can go on elsewhere. Returns whether work remains. Do
  // not call this from a handler.
  bool HandOver();

 private:
  bool named() const { return group_.id() != kFirstGroup; }
  // Whether the map has removed the store, or has given its name to a root.
  bool superseded() const;
  bool removed() const;
  Parts PartsOf(const Surroundings& around);
  void OnReplicaChanged();
  void Settle();

  const member::HostView& host_;
  member::KeyStoreCopy& group_;
  const std::string name_ = group_.name();
  const std::unique_ptr<auth::Login> login_;
  const std::function<void()> replica_changed_, leaving_;
  const std::function<bool()> may_begin_;
  const env::Duration election_timeout_;
  const bool fronted_;
  http::Site site_;
  EtcdApi api_;
  std::vector<std::shared_ptr<void>> kept_;
  bool serves_ = false, retired_ = false, barred_ = false, had_leader_ = false;
  // Clients should notice neither the first election nor a handover, as in a move. So a leader
  // counts as missing only from this time on.
  env::Time leader_due_ = env::Time::Never();
  env::TurnTask settle_;
};

using StoreApis = std::map<GroupId, StoreApi>;

}  // namespace cairn::etcd
