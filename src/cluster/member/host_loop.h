// HostLoop: the part of a member that lives on one loop. It has that loop's groups, what they share,
// and its own copy of the published values. Services see it as a HostView.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "src/cluster/member/group_member.h"
#include "src/cluster/member/groups/catalog.h"
#include "src/cluster/member/host_view.h"
#include "src/store/mvcc/memory/memory_budget.h"

namespace cairn::member {

class DiskRoom;
class LocalGroups;
class LoopSender;
class PeerQueue;
class UrgentGroups;
struct HostContext;

// The figures of the log and the transport. The main loop measures them.
struct IoFigures {
  static constexpr auto kSyncBounds = DoublingBounds<14>(env::milliseconds(1));  // as in etcd

  wal::Stats log;
  DurationHistogram syncs{kSyncBounds};
  std::vector<transport::PeerStats> peers;
  std::vector<NodeId> bridged;
};

class HostLoop : public HostView {
 public:
  // `sibling` is the budget of a loop that was made before, or null.
  HostLoop(std::shared_ptr<HostContext> context, env::Lane lane, mvcc::MemoryBudget* sibling);
  HostLoop(const HostLoop&) = delete;
  HostLoop& operator=(const HostLoop&) = delete;
  virtual ~HostLoop();
  // Once the transport is there.
  void StartParts();

  NodeId self() const override { return options().self; }
  env::Env env() const override { return env_; }
  std::span<HostView* const> views() const override;
  HostView& OfKind(std::string_view kind) const override;
  background::Board& board() const override;
  env::Lane LaneOf(GroupId id) const override;
  GroupMember* Find(GroupId id) override;
  GroupMember& group() override;
  std::vector<GroupMember*> OpenGroups();
  void AddObserver(GroupObserver* observer) override;
  void RemoveObserver(GroupObserver* observer) override;
  const placement::StoreMap& stores() const override { return catalog().map; }
  const StoreDefaults& store_defaults() const override { return Own(store_defaults_); }
  const ClusterState& cluster() const override { return *Own(cluster_); }
  const auth::Directory& users() const override;
  CopyStatus StatusOf(GroupId id) const override;
  uint64_t identity() const override;
  const membership::MajorityClock& UseClock() override;
  wal::Stats log_stats() const override;
  DurationHistogram log_syncs() const override;
  std::vector<transport::PeerStats> peer_stats() const override;
  bool IsBridged(NodeId peer) const override;
  ScrubStats scrub_stats() const override;
  StoreAdmin& admin() override { return *admin_; }
  void Prioritize(GroupId id) override;
  void SetFrameHandler(uint8_t first, uint8_t last, const FrameHandler& handler) override;
  void SetFrameRouter(uint8_t first, uint8_t last, const FrameRouter& router) override;
  transport::Sender& sender() override { return *sender_; }

  // Closes a group of any loop, and opens it again from the disk, as after a snapshot.
  void Reopen(GroupId id);

  // ---- For the parts of this loop

  HostContext& context() const { return *context_; }
  const MemberOptions& options() const;
  const Catalog& catalog() const { return Own(catalog_); }
  mvcc::MemoryBudget& budget() { return budget_; }
  LocalGroups& groups() { return *groups_; }
  Scrubber& scrubber() { return *scrubber_; }
  DiskRoom& disk_room() { return *room_; }
  std::optional<env::Time> ConnectedSince(NodeId peer) const;
  bool Reaches(NodeId id) const { return id == self() || ConnectedSince(id).has_value(); }
  // GroupOptions::read_until for this loop. It also covers the messages that wait for it.
  env::Time ReadUntil();
  // See GroupObserver.
  virtual void OnOpened(GroupMember& opened);
  virtual void OnClosing(GroupMember& closing);
  bool HasOpenCalls(GroupMember& leaving);
  // The CopyStatus of one of its groups has changed. `tell`: its observers must hear of that.
  void OnCopyChanged(bool tell);
  // Ends the replicas of all loops. No group opens or closes any more.
  void Halt(const Status& why);
  // Has the main loop run HostHooks::restart.
  void Restart();
  // The same in a later turn, unless a loss of promises must be recorded first.
  void RestartSoon();
  // Does nothing unless this is the main loop, and there are others.
  void PublishFigures() override;

  // ---- Messages of other loops

  void OnFrame(NodeId from, uint8_t kind, SharedBytes payload);
  void OnPeerConnected(NodeId peer, PeerQueue* queue);
  void OnPeerDisconnected(NodeId peer, const Status& why);
  void SetCatalog(const Catalog& newer);
  // `exported` is null if the users have not changed. Otherwise it is a Directory::Export.
  void SetCluster(std::shared_ptr<const ClusterState> newer, const std::string* exported,
                  bool closed);
  void SetDefaults(StoreDefaults defaults);

 protected:
  // A frame that names no group, and has no handler.
  virtual void OnOtherFrame(NodeId /*from*/, uint8_t /*kind*/, const SharedBytes& /*payload*/) {}
  const std::shared_ptr<const ClusterState>& shared_cluster() const { return cluster_; }

 private:
  using Statuses = std::map<GroupId, CopyStatus>;

  template <class Part>
  const Part& Own(const Part& part) const {
    env_.executor.AssertCurrent();
    return part;  // NOLINT: it is always a member
  }
  std::vector<StoreCopy*> OpenCopies() override;
  void PublishStatuses();
  void OnStoresChanged();
  void HandleMainFrames();

  const std::shared_ptr<HostContext> context_;
  const env::Env env_;
  const bool is_main_ = env_.executor.lane() == env::kMainLoop;
  mvcc::MemoryBudget budget_;
  std::map<uint8_t, FrameHandler> frame_handlers_;
  std::vector<GroupObserver*> observers_;
  env::TurnTask tell_of_stores_, tell_of_cluster_, publish_statuses_;
  bool others_must_tell_ = false;  // their observers, at the next publication of statuses
  env::Time read_until_;
  bool read_until_asked_ = false;

  // This loop's copies of the published values.
  Catalog catalog_;
  std::vector<std::pair<GroupId, env::Lane>> single_stores_;
  std::shared_ptr<const ClusterState> cluster_;
  auth::Directory users_;  // not used on the first group's loop
  StoreDefaults store_defaults_;
  std::shared_ptr<const IoFigures> figures_ =
      std::make_shared<IoFigures>();                       // not on the main loop
  std::vector<std::shared_ptr<const Statuses>> statuses_;  // by loop

  // Declared in order of creation.
  std::unique_ptr<LoopSender> loop_sender_;  // null on the main loop
  transport::Sender* sender_ = nullptr;      // that, or the transport
  std::unique_ptr<LocalGroups> groups_;
  std::unique_ptr<Scrubber> scrubber_;
  std::optional<StoreAdmin> admin_;
  std::unique_ptr<UrgentGroups> urgent_;
  std::optional<membership::MajorityClock> clock_;
  std::unique_ptr<DiskRoom> room_;
};

}  // namespace cairn::member
