// Coordinator: the gateway's side at the stores. It admits mounts, and follows this member's copies of
// their file systems.
//
// Its tables belong to the main loop, and lanes only read them. A Served and its SessionLinks belong to
// the lane of their group.
#pragma once

#include <cstddef>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "src/cluster/member/group_observer.h"
#include "src/services/mount/gateway/session_link.h"
#include "src/store/auth/directory.h"

namespace cairn::member {
class HostView;
}

namespace cairn::mount {

// Checks the password of a user of the default store. `done` may run inside the call. Unavailable: it
// cannot tell now.
using PasswordCheck = std::function<void(const std::string& user, const std::string& password,
                                         std::function<void(const Status&)> done)>;

class Coordinator final : public CoordinatorSide, private member::GroupObserver {
 public:
  // All outlive the coordinator.
  struct Parts {
    env::Executor& executor;
    member::HostView& host;
    Bridges<PortSide>& port;
    std::function<member::GroupMember*()> files;  // as objects::Node::store
  };

  Coordinator(Parts parts, const GatewayOptions& options);
  Coordinator(const Coordinator&) = delete;
  Coordinator& operator=(const Coordinator&) = delete;
  ~Coordinator();

  // Without one, only certificates name users.
  void SetPasswordCheck(PasswordCheck check) { check_password_ = std::move(check); }
  // The sum of one counter over all lanes.
  template <class T>
  T Total(T GatewayStats::*counter) const {
    T sum{};
    for (const OfLane& lane : lanes_) sum += lane.stats.*counter;
    return sum;
  }
  size_t links() const { return visitors_.size(); }

  void Open(LinkId link, wire::Hello hello, std::string common_name, std::string peer) override;
  void Serve(LinkId link, wire::Frame request, bool stuck) override;
  void Submit(LinkId link, op::Batch batch, size_t weight) override;
  void Locate(LinkId link, wire::Read read, bool fresh) override;
  void Close(LinkId link) override;
  void CountFailure() override;

 private:
  struct OfLane {
    OfLane(env::Executor& executor, env::Task check) : check_rights(executor, std::move(check)) {}
    env::TurnTask check_rights;
    GatewayStats stats;
  };
  // An open copy of a file system.
  struct Served {
    member::GroupMember& group;
    Machine& machine;
    Bridge<PortSide>& port;
    std::map<SessionId, LinkId> links = {};
    std::map<SessionId, Presence> presences = {};
    wire::Space space = {};
    Inlining inlining = Inlining::kSmall;
  };
  // What lets a user in, as in cmd::Attach.
  struct Right {
    std::string key{};
    std::string subtree{};
    bool squashed = false;
    bool write = false;
  };
  // A mount, from its Hello on.
  struct Visitor {
    wire::Hello hello;
    auth::Caller caller;
    std::string certificate, peer;
    Right right = {};
    GroupId group = {};
    std::unique_ptr<SessionLink> link = {};  // null until it is admitted
  };
  // The room in the object store, for one copy.
  struct Disks {
    uint64_t free_bytes = 0;
    bool full = false;
  };

  void Audit(LinkId id, std::string_view call, std::string_view key = {},
             std::string_view refusal = {}) const;
  void AuditItems(LinkId id, const op::Batch& batch) const;

  void OnOpened(member::GroupMember& group) override;
  void OnClosing(member::GroupMember& group) override;
  void OnStoresChanged() override;

  // The steps of an admission. Each does nothing if the visitor has left.
  void Identify(LinkId id);
  void Attach(LinkId id);
  void Admit(LinkId id, const Result<std::string>& reply);
  void Refuse(LinkId id, wire::Farewell::Cause cause, std::string message);
  // Ok also while there are no users.
  Status Allows(const Visitor& visitor, const std::string& right, bool write) const;
  // The best that the user has for this mount.
  std::optional<Right> ChooseRight(const Visitor& visitor) const;

  SessionLink* FindLink(LinkId id);
  void OnEvents(Served& served, std::span<const Event> events);
  void MeasureDisks();
  void UpdateSpace(Served& served);
  void Tick();

  const Parts parts_;
  const GatewayOptions options_;
  PasswordCheck check_password_;
  std::deque<OfLane> lanes_;
  Disks disks_;
  std::map<GroupId, Served> served_;
  std::map<LinkId, Visitor> visitors_;
  node::Timer tick_;
  Lifetime lifetime_;
};

}  // namespace cairn::mount
