// Host: the parts that a process has once, whatever its groups: the log, the transport, the
// addresses of its peers and the scrubber. It passes each frame to its group. The first group holds
// the default store, the cluster's members and the map of the other stores
// (docs/internals/leadership.md#groups).
//
// The process makes one Host on the real world, and the simulator makes several on simulated ones.
// So simulations run the code that ships. Services see only its HostView.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "src/cluster/member/host_view.h"
#include "src/cluster/member/member_log.h"
#include "src/cluster/member/member_options.h"
#include "src/cluster/member/peer_addresses.h"
#include "src/cluster/member/rehearsal.h"
#include "src/cluster/member/repair/scrubber.h"
#include "src/env/env.h"
#include "src/net/bridge/bridges.h"
#include "src/net/transport/transport.h"
#include "src/replication/replica/neighbours.h"
#include "src/store/mvcc/memory/memory_budget.h"

namespace cairn::membership {
struct Offer;
}
namespace cairn::transport {
struct Applicant;
}

namespace cairn::member {

class Controller;
class DiskRoom;
class LaneSender;
class LeaderSpread;
class LineageKeeper;
class LocalGroups;
class UrgentGroups;
class WitnessKeeper;

class Host final : public HostView, private transport::Receiver, private GroupObserver {
 public:
  // Opens the log and the state, listens for peers and begins to take part. A damaged state is
  // replaced while the member runs (docs/internals/snapshots.md#damage). DataLoss: the disk has
  // damage that this member cannot repair, and nothing was changed.
  //
  // `lock_out_old_programs` durably keeps releases before 0.5.0 from opening the data. It runs
  // before the logs can hold a format that they lack.
  static Result<std::unique_ptr<Host>> Open(
      env::Env env, MemberOptions options,
      std::function<Status()> lock_out_old_programs = [] { return OkStatus(); });
  ~Host() override;

  NodeId self() const override { return options_.self; }
  env::Executor& executor() override { return scope_; }
  std::span<env::Executor* const> lanes() const override;
  env::Lane LaneOf(GroupId id) const override;
  const placement::StoreMap& stores() const override { return map_->map(); }
  StoreAdmin& admin() override { return *admin_; }
  const StoreDefaults& store_defaults() const override { return store_defaults_; }
  GroupMember& group() override;
  GroupMember* Find(GroupId id) override;
  std::vector<GroupMember*> OpenGroups() override;
  CopyStatus StatusOf(GroupId id) const override;
  void Hurry(GroupId id) override;
  void AddObserver(GroupObserver* observer) override;
  void RemoveObserver(GroupObserver* observer) override;
  void SetFrameHandler(uint8_t first, uint8_t last, const FrameHandler& handler) override;
  void SetFrameRouter(uint8_t first, uint8_t last, const FrameRouter& router) override;
  transport::Sender& sender() override { return *sender_; }
  wal::Stats log_stats() const override {
    env::EnterMain();
    return log_->wal().stats();
  }
  std::vector<transport::PeerStats> peer_stats() const override {
    env::EnterMain();
    return transport_->stats();
  }
  const ScrubStats& scrub_stats() const override { return scrubber_->stats(); }
  void SetSyncObserver(wal::Wal::SyncObserver observer) override {
    log_->wal().SetSyncObserver(std::move(observer));
  }

  // For the stores that are open, and those that open later. Not from inside an entry or an observer.
  void SetStoreDefaults(StoreDefaults defaults);
  // Runs inside each entry that changes the members, their format or the cluster's settings. It should
  // only note that. May be null.
  void SetClusterObserver(std::function<void()> observer) {
    cluster_observer_ = std::move(observer);
  }

  // Closes the group and opens it again from the disk, as after a snapshot.
  void Reopen(GroupId id);
  // Before the process stops: hands over all groups but the first, and asks for no others. `done`
  // runs in a later turn, when all attempts have ended.
  void HandOverStores(env::Task done);
  // Call this before you destroy anything that serves a group. The loop must not run afterwards.
  void EndLanes();

  const MemberOptions& options() const { return options_; }
  // Random, and drawn anew by each founding, restore and recovery:
  // docs/internals/leadership.md#a-clusters-identity. It is 0 until this member knows it for
  // certain.
  uint64_t identity() const;
  wal::Wal& wal() { return log_->wal(); }
  const transport::Transport& transport() const { return *transport_; }
  // The link to this peer is broken, and a third member carries the connections.
  bool IsBridged(NodeId peer) const;

  // See src/net/transport/notice.h. They also flow when the replica has stopped.
  using NoticeObserver = std::function<void(NodeId from, uint8_t kind, std::string_view payload)>;
  void SetNoticeObserver(NoticeObserver observer) { notice_observer_ = std::move(observer); }
  bool SendNotice(NodeId to, uint8_t kind, std::string payload) {
    return sender().Send(to, transport::Channel::kControl, {kind, std::move(payload), {}});
  }

  // Answers the processes that ask for a place, once the cluster has begun. It runs beside the
  // lanes. Null: they only learn who the members are.
  using ApplicantHandler = std::function<membership::Offer(const transport::Applicant&)>;
  void SetApplicantHandler(ApplicantHandler handler) { applicant_handler_ = std::move(handler); }

 private:
  Host(env::Env env, MemberOptions options);
  Status Start();
  HostParts Parts();
  Status Listen(const membership::Cluster& cluster);
  std::string Introduce(const transport::Applicant* applicant);
  bridge::Routes BridgeRoutes();
  void StartParts();
  void MakeClock();
  void WatchDisks();
  void Restart();
  std::optional<env::Time> ConnectedSince(NodeId peer) const;
  void Rehearse();
  void OnLogDamaged(const Status& why);

  void OnOpened(GroupMember& opened) override;
  void OnClosing(GroupMember& closing) override;
  void OnStoresChanged() override;
  bool HasOpenCalls(GroupMember& leaving) override;
  void OnMapChanged();
  void LookAtStores();
  void AwaitShortManifests();

  // Checks whether this process is still a member, and whether others vote.
  void LookAtMembers();
  void NoteWhetherAlone();
  void OnRemoved(const std::string& how);
  void EndForGood(std::string_view why);

  void OnFrame(NodeId from, uint8_t kind, SharedBytes payload) override;
  bool MaybePostToLane(NodeId from, uint8_t kind, SharedBytes& payload);
  void TellReplicas(const std::function<void(replica::Replica&)>& tell);
  void OnPeerConnected(NodeId peer) override;
  void OnPeerDisconnected(NodeId peer, const Status& why) override;
  Stranger OnStranger(NodeId node, const std::vector<std::string>& urls) override;
  void OnAnnounced(NodeId node, const std::vector<std::string>& urls) override;
  bool WasRemoved(NodeId node) const override { return peer_addresses_->WasRemoved(node); }
  void OnRemovedBy(NodeId peer) override;
  void OnSoughtByAnotherCluster(NodeId node) override;

  const env::Env env_;
  const std::unique_ptr<GroupLanes> lanes_;
  mvcc::MemoryBudget budget_;
  replica::Neighbours neighbours_;
  const MemberOptions options_;
  const env::Time began_;
  GroupScope scope_;  // ends all tasks with this object
  env::TurnTask look_at_members_;
  env::TurnTask tell_of_stores_;
  bool removed_ = false;
  bool restarts_ = false;
  bool short_manifests_ = false;
  bool looks_at_stores_ = false;  // the timer for that runs
  StoreDefaults store_defaults_;
  std::function<void()> cluster_observer_;
  NoticeObserver notice_observer_;
  ApplicantHandler applicant_handler_;
  std::map<uint8_t, FrameHandler> frame_handlers_;
  std::map<uint8_t, FrameRouter> frame_routers_;
  std::vector<GroupObserver*> observers_;
  // Declared in order of creation.
  std::unique_ptr<LineageKeeper> lineage_;
  std::unique_ptr<MemberLog> log_;
  std::unique_ptr<MapFollower> map_;
  std::optional<HostParts> parts_;
  std::unique_ptr<bridge::Bridges> bridges_;
  std::unique_ptr<transport::Transport> transport_;
  std::unique_ptr<transport::Sender> interposed_;  // null unless the options ask for it
  std::unique_ptr<LaneSender> lane_sender_;        // null without lanes
  transport::Sender* sender_ = nullptr;            // the last of these three
  std::unique_ptr<LocalGroups> groups_;
  std::unique_ptr<PeerAddresses> peer_addresses_;
  std::unique_ptr<Scrubber> scrubber_;
  std::unique_ptr<StoreAdmin> admin_;
  std::unique_ptr<Controller> controller_;
  std::unique_ptr<LeaderSpread> spread_;
  std::unique_ptr<UrgentGroups> urgent_;
  std::unique_ptr<WitnessKeeper> witnesses_;
  std::unique_ptr<Rehearsal> rehearsal_;  // null: there is no version to rehearse
  std::unique_ptr<membership::MajorityClock> clock_;
  std::unique_ptr<DiskRoom> room_;
};

}  // namespace cairn::member
