// HostView: all that a service sees of its member. Each loop has its own, with the groups of that
// loop and its own copy of the published values (docs/internals/loop.md). Use it only on that loop,
// or before the loops start and after they have stopped.
//
// A service reaches a store in one of two ways. On the store's loop, it follows the copy with a
// GroupObserver or a ServiceStore. From any loop, it posts work there with a StoreHandle.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string_view>
#include <utility>
#include <vector>

#include "src/cluster/member/cluster_state.h"
#include "src/cluster/member/group_observer.h"
#include "src/cluster/member/groups/store_admin.h"
#include "src/cluster/member/key_store_copy.h"
#include "src/cluster/member/store_defaults.h"
#include "src/cluster/membership/majority_clock.h"
#include "src/env/loops.h"
#include "src/net/transport/transport.h"

namespace cairn::member {

struct ScrubStats {
  uint64_t rounds = 0;  // completed
  uint64_t bytes = 0;   // read, approximately
  uint64_t damages = 0;
};

// The loop of a store that is not StoreKind::single, on a member with this many views. It depends only
// on the id modulo env::kMostLanes.
inline env::Lane LaneById(GroupId id, size_t views) {
  return views == 1 ? env::kMainLoop
                    : static_cast<env::Lane>(1 + id.value % env::kMostLanes % (views - 1));
}

class HostView {
 public:
  // ---- The loops. These never change, so any thread may ask any view.

  virtual NodeId self() const = 0;
  // Of this loop. The executor's tasks and timers end with the member. The network has no TLS.
  virtual env::Env env() const = 0;
  env::Executor& executor() const { return env().executor; }
  env::Lane lane() const { return executor().lane(); }
  // By env::Lane. The first is the main loop's, which has no groups unless it is the only one.
  virtual std::span<HostView* const> views() const = 0;
  HostView& On(env::Lane loop) const { return *views()[loop]; }
  // Of the first group's loop.
  HostView& first() const { return On(LaneById(kFirstGroup, views().size())); }
  // Of the loop that the store of this StoreKind::single kind has, also before it exists.
  virtual HostView& OfKind(std::string_view kind) const = 0;
  // For the reports of background jobs.
  virtual background::Board& board() const = 0;

  // Runs `reader` on each loop, so it must only read what it has captured. `done` gets the results by
  // env::Lane, without those that missed the deadline. With one loop it runs inside the call.
  template <class T>
  void AskAll(env::Time deadline, const std::function<T(HostView&)>& reader,
              std::function<void(std::vector<std::optional<T>>)> done);

  // ---- This loop's copies

  // Where this member has or would have its copy of a store of the map.
  virtual env::Lane LaneOf(GroupId id) const = 0;
  // Only for a group of this loop. Null: it is not open. Valid until GroupObserver::OnClosing.
  virtual StoreCopy* Find(GroupId id) = 0;
  // Only on first(). The first group closes and opens again within one task, so it is always there,
  // but not always the same object. If it cannot be opened again, its loop ends with that turn.
  virtual KeyStoreCopy& group() = 0;
  // Those of this loop, in order of id.
  std::vector<StoreCopy*> OpenGroups() { return OpenCopies(); }
  // AddObserver calls OnOpened for the groups that are open. Call neither from an observer.
  virtual void AddObserver(GroupObserver* observer) = 0;
  virtual void RemoveObserver(GroupObserver* observer) = 0;

  // ---- Published values. References are valid until the observers hear of a change.

  // The newest map that this member knows. It never goes back, and is there while the first group
  // is damaged or has no leader.
  virtual const placement::StoreMap& stores() const = 0;
  virtual const StoreDefaults& store_defaults() const = 0;
  // These follow the first group at the end of its turn. On its own loop, group() is exact.
  virtual const ClusterState& cluster() const = 0;
  // The default store's. Trust them only while cluster().serves. Do not observe them directly.
  virtual const auth::Directory& users() const = 0;
  // For a group of any loop. That of another loop is a moment old.
  virtual CopyStatus StatusOf(GroupId id) const = 0;
  // Random, and drawn anew by each founding, restore and recovery:
  // docs/internals/leadership.md#a-clusters-identity. It is 0 until this member knows it for certain.
  virtual uint64_t identity() const = 0;
  // The clock for all that deletes by age. The first call makes it ask the other members.
  virtual const membership::MajorityClock& UseClock() = 0;

  // ---- Figures. On a group loop they date from the last AskAll, which is at most about a second
  // ago. Only PeerStats::connected and connected_since follow at once.

  virtual wal::Stats log_stats() const = 0;
  virtual DurationHistogram log_syncs() const = 0;
  virtual std::vector<transport::PeerStats> peer_stats() const = 0;
  // The link to this peer is broken, and a third member carries the connections.
  virtual bool IsBridged(NodeId peer) const = 0;
  virtual ScrubStats scrub_stats() const = 0;

  // ---- Requests, for groups of any loop

  // Each `done` runs on this loop.
  virtual StoreAdmin& admin() = 0;
  // A client waits for this group, which is not open or has no leader. All members open their
  // copies of it before others. Cheap enough to call for each such request.
  virtual void Prioritize(GroupId id) = 0;

  // ---- Frames between members

  // Frames of the kinds from `first` to `last` go to `handler` on this loop, and not to a group. Null:
  // they are dropped.
  using FrameHandler = std::function<void(NodeId from, uint8_t kind, SharedBytes payload)>;
  virtual void SetFrameHandler(uint8_t first, uint8_t last, const FrameHandler& handler) = 0;
  // For kinds with handlers on several loops: `router` chooses one for each frame. It runs on the main
  // loop, and must own what it uses. Set it before the loops start.
  using FrameRouter = std::function<env::Lane(uint8_t kind, std::string_view payload)>;
  virtual void SetFrameRouter(uint8_t first, uint8_t last, const FrameRouter& router) = 0;
  virtual transport::Sender& sender() = 0;

 protected:
  ~HostView() = default;

 private:
  virtual std::vector<StoreCopy*> OpenCopies() = 0;
  virtual void PublishFigures() = 0;
};

template <class T>
void HostView::AskAll(env::Time deadline, const std::function<T(HostView&)>& reader,
                      std::function<void(std::vector<std::optional<T>>)> done) {
  struct Round {
    void End() {
      if (then) std::exchange(then, nullptr)(std::move(answers));
    }
    std::vector<std::optional<T>> answers;
    size_t missing;
    std::function<void(std::vector<std::optional<T>>)> then;
  };
  const size_t count = views().size();
  const auto round =
      std::make_shared<Round>(Round{std::vector<std::optional<T>>(count), count, std::move(done)});
  if (count > 1 && deadline != env::Time::Never())
    executor().Schedule(deadline, [round] { round->End(); });
  for (HostView* const there : views()) {
    const auto work = [there, reader] {
      there->PublishFigures();
      return reader(*there);
    };
    env::Ask<T>(executor(), there->executor(), work, [round, from = there->lane()](T answer) {
      if (!round->then) return;
      round->answers[from] = std::move(answer);
      if (--round->missing == 0) round->End();
    });
  }
}

}  // namespace cairn::member
