// Coordinator: the gateway's side at the stores of one loop. It admits mounts, and follows that loop's
// copies of file systems. That of the first loop also finds out who a new mount is, and passes it on.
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
#include "src/env/timer.h"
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
    member::HostView& host;
    Bridge<PortSide>& port;
    std::deque<Coordinator>& all;  // by env::Lane
    // Without one, only certificates name users. It runs on the first loop.
    const PasswordCheck& check_password;
    env::Executor& files_loop;
    std::function<member::StoreCopy*()> files;  // as objects::Node::store, for that loop
  };

  Coordinator(Parts parts, const GatewayOptions& options);
  Coordinator(const Coordinator&) = delete;
  Coordinator& operator=(const Coordinator&) = delete;
  ~Coordinator();

  const GatewayStats& stats() const { return stats_; }
  size_t links() const { return visitors_.size(); }

  void Open(LinkId link, wire::Hello hello, std::string common_name, std::string peer) override;
  void Serve(LinkId link, wire::Frame request, bool stuck) override;
  void Submit(LinkId link, op::Batch batch, size_t weight) override;
  void Locate(LinkId link, wire::Read read, bool fresh) override;
  void Close(LinkId link) override;
  void CountFailure() override { ++stats_.failures; }

 private:
  // An open copy of a file system.
  struct Served {
    member::StoreCopy& group;
    Machine& machine;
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
    GroupId group = {};                      // once it has come to the loop of that copy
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

  void OnOpened(member::StoreCopy& group) override;
  void OnClosing(member::StoreCopy& group) override;
  void OnStoresChanged() override;
  void OnClusterChanged() override { check_rights_.Request(); }

  // The steps of an admission. Each does nothing if the visitor has left. The first two run on the
  // first loop, and the others on that of the file system.
  void Identify(LinkId id);
  void PassOn(LinkId id);
  void Attach(LinkId id, GroupId group);
  void Admit(LinkId id, const Result<std::string>& reply);
  void Refuse(LinkId id, wire::Farewell::Cause cause, std::string message);
  // Ok also while there are no users.
  Status Allows(const Visitor& visitor, const std::string& right, bool write) const;
  // The best that the user has for this mount.
  std::optional<Right> ChooseRight(const Visitor& visitor) const;

  SessionLink* FindLink(LinkId id);
  void OnEvents(Served& served, std::span<const Event> events);
  static Disks ReadDisks(mvcc::Store& files);
  void MeasureDisks();
  void UpdateSpace(Served& served);
  void CheckRights();
  void Tick();

  const Parts parts_;
  const GatewayOptions options_;
  env::Executor& executor_;
  GatewayStats stats_;
  Disks disks_;
  bool measuring_ = false;
  std::map<GroupId, Served> served_;
  std::map<LinkId, Visitor> visitors_;
  env::TurnTask check_rights_{executor_, [this] { CheckRights(); }};
  env::Timer tick_{executor_};
  Lifetime lifetime_;
};

}  // namespace cairn::mount
