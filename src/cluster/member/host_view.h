// HostView: all that a service sees of its member. Host implements it. It belongs to the main
// loop. Lanes (src/env/lanes.h) may use self, lanes, LaneOf, stores, Find, StatusOf, Hurry and sender.
//
// A service reaches a store in one of two ways. It follows the copy with a GroupObserver or a
// ServiceStore, and builds its parts on the group's env(). Or it posts work there with a StoreHandle.
#pragma once

#include <cstdint>
#include <functional>
#include <span>
#include <vector>

#include "src/cluster/member/group_member.h"
#include "src/cluster/member/group_observer.h"
#include "src/cluster/member/groups/store_admin.h"
#include "src/cluster/member/store_defaults.h"

namespace cairn::member {

class HostView {
 public:
  virtual NodeId self() const = 0;
  // That of the main loop. Its tasks and timers end with the member.
  virtual env::Executor& executor() = 0;
  // The same for each env::Lane. Without lanes there is only that of the main loop.
  virtual std::span<env::Executor* const> lanes() const = 0;
  // The lane of this group, if its kind is StoreKind::on_lanes and it is not the first. It depends
  // only on the id modulo env::kMostLanes.
  virtual env::Lane LaneOf(GroupId id) const = 0;

  // ---- The stores of the cluster

  // The newest map that this member knows. It never goes back, and is there while the first group
  // is damaged or has no leader. Pointers into it are valid until OnStoresChanged.
  virtual const placement::StoreMap& stores() const = 0;
  virtual StoreAdmin& admin() = 0;

  // ---- This member's copies

  // The first group. It closes and opens again within one turn, so it is always there, but not
  // always the same object. If it cannot be opened again, HostOptions::restart has been called.
  virtual GroupMember& group() = 0;
  // Null: the group is not open here. Valid until GroupObserver::OnClosing. If it runs on another
  // lane, this enters that.
  virtual GroupMember* Find(GroupId id) = 0;
  // In order of id, so the first group is first.
  virtual std::vector<GroupMember*> OpenGroups() = 0;
  virtual CopyStatus StatusOf(GroupId id) const = 0;
  // A client waits for this group, which is not open or has no leader. All members open their
  // copies of it before others. Cheap enough to call for each such request.
  virtual void Hurry(GroupId id) = 0;
  // AddObserver calls OnOpened for the groups that are open. Call neither from an observer.
  virtual void AddObserver(GroupObserver* observer) = 0;
  virtual void RemoveObserver(GroupObserver* observer) = 0;

  // ---- Frames between members

  // Frames of the kinds from `first` to `last` go to `handler`, and not to a group. Null: they are
  // dropped.
  using FrameHandler = std::function<void(NodeId from, uint8_t kind, SharedBytes payload)>;
  virtual void SetFrameHandler(uint8_t first, uint8_t last, const FrameHandler& handler) = 0;
  // The handler runs on the loop that `router` chooses, in the order of arrival. The router runs beside
  // the lanes. A new handler ends this.
  using FrameRouter = std::function<env::Lane(uint8_t kind, std::string_view payload)>;
  virtual void SetFrameRouter(uint8_t first, uint8_t last, const FrameRouter& router) = 0;
  virtual transport::Sender& sender() = 0;

  // ---- Figures

  virtual wal::Stats log_stats() const = 0;
  virtual std::vector<transport::PeerStats> peer_stats() const = 0;
  virtual const ScrubStats& scrub_stats() const = 0;
  // It gets the time of each sync of the log. There is only one. It runs beside the lanes.
  virtual void SetSyncObserver(wal::Wal::SyncObserver observer) = 0;

  // ---- The cluster's settings

  // OnStoresChanged follows a change. Lanes may read it.
  virtual const StoreDefaults& store_defaults() const = 0;

 protected:
  ~HostView() = default;
};

}  // namespace cairn::member
