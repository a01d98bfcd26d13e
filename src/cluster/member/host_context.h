// HostContext: what the loops of one member have in common. Each part says which loop may use it. The
// pointers are set while the Host opens, and never change.
#pragma once

#include <array>
#include <atomic>
#include <map>
#include <memory>
#include <utility>
#include <vector>

#include "src/cluster/background/runner.h"
#include "src/cluster/member/groups/map_follower.h"
#include "src/cluster/member/host.h"
#include "src/cluster/member/host_io.h"
#include "src/cluster/member/loops/group_loops.h"
#include "src/replication/replica/neighbours.h"

namespace cairn::member {

struct HostContext {
  HostContext(const env::Env& main, MemberOptions its_options)
      : options(std::move(its_options)),
        loops(main, options.loops),
        views(loops.size()),
        neighbours(main.executor.Now(), loops.size()) {}

  HostLoop& At(env::Lane lane) const { return static_cast<HostLoop&>(*views[lane]); }
  Host& first() const { return static_cast<Host&>(At(LaneById(kFirstGroup, views.size()))); }

  // As env::Dispatch, with the HostLoop of `to`. Until the loops start, all are plain calls.
  template <class Work>
  void Tell(const HostView& from, env::Lane to, Work work) const {
    HostLoop& there = At(to);
    if (!loops.started()) return work(there);
    env::Dispatch(from.executor(), there.executor(),
                  [&there, run = std::move(work)]() mutable { run(there); });
  }
  // Does nothing once the first group is lost.
  template <class Work>
  void TellFirst(const HostView& from, Work work) const {
    Tell(from, first().lane(), [this, run = std::move(work)](HostLoop&) mutable {
      if (!lost_first_group) run(first());
    });
  }
  template <class Work>
  void TellIo(const HostView& from, Work work) const {
    Tell(from, env::kMainLoop, [this, run = std::move(work)](HostLoop&) mutable { run(*io); });
  }
  // The main loop hears first, because the others may then send it what depends on the news. The
  // caller's loop hears last, because its observers may send messages at once.
  template <class Work>
  void TellAll(const HostView& from, const Work& work) const {
    for (const HostView* const to : views) {
      if (to != &from) Tell(from, to->lane(), work);
    }
    Tell(from, from.lane(), work);
  }

  // ---- For any loop
  const MemberOptions options;
  GroupLoops loops;
  std::vector<HostView*> views;
  background::Board board;
  replica::Neighbours neighbours;
  ScrubCounters scrubbed;
  RefusedFrames refused_frames;
  std::atomic<uint64_t> identity = 0;
  std::atomic<uint32_t> required_format = 0;  // the cluster has agreed on it, says the lineage
  std::atomic<bool> restarts = false, lost_first_group = false;
  // By kind of frame: the loop of its handler.
  std::array<std::atomic<HostLoop*>, 256> frame_takers{};

  // ---- For the main loop
  std::map<uint8_t, HostView::FrameRouter> frame_routers;
  std::unique_ptr<HostIo> io;  // but its log's request to rejoin belongs to the first group's loop

  // ---- For the first group's loop
  std::unique_ptr<MapFollower> map;
};

}  // namespace cairn::member
