#include "src/cluster/member/lanes/lane_log.h"

#include <utility>
#include <vector>

#include "src/env/lanes.h"

namespace cairn::member {
namespace {

class LaneLog final : public wal::Wal {
 public:
  LaneLog(wal::Wal& log, GroupId group, IoQueue& queue, env::Executor& lane)
      : log_(log), group_(group), queue_(queue), lane_(lane), refresh_(lane, [this] {
          Refresh();
        }) {
    Measure(log_, group_, *figures_);
  }

  void Append(wal::Write write, Done done) override {
    write.done_only_posts = true;
    queue_.Add([&log = log_, moved = std::move(write), back = OnLane(std::move(done))]() mutable {
      log.Append(std::move(moved), std::move(back));
    });
  }
  void Cut(GroupId group, raft::EntryId upto) override {
    queue_.Add([&log = log_, group, upto] { log.Cut(group, upto); });
  }
  size_t max_entry_bytes() const override { return log_.max_entry_bytes(); }

  uint64_t RetainedBytes(GroupId) const override { return Recent().retained_bytes; }
  wal::Reach ReachOf(GroupId) const override { return Recent().reach; }
  wal::Stats stats() const override { return Recent().stats; }
  std::vector<raft::EntryId> Lost(GroupId group) const override {
    return Recent().damaged ? Exact().Lost(group) : std::vector<raft::EntryId>();
  }
  LogIndex DamagedUpTo(GroupId group) const override {
    return Recent().damaged ? Exact().DamagedUpTo(group) : LogIndex();
  }

  Result<std::vector<raft::Entry>> Read(GroupId group, LogIndex first, LogIndex last,
                                        size_t max_bytes) override {
    const bool was_alone = env::RunsAlone();
    auto entries = Exact().Read(group, first, last, max_bytes);
    Measure(log_, group_, *figures_);  // it may have found damage
    // After a start, all lanes apply what they read here.
    if (!was_alone) env::ResumeLanes();
    return entries;
  }
  bool Mend(GroupId group, const raft::Entry& entry, Done done) override {
    return Exact().Mend(group, entry, OnLane(std::move(done)));
  }
  std::vector<GroupId> Groups() const override { return Exact().Groups(); }
  wal::GroupState Recovered(GroupId group) const override { return Exact().Recovered(group); }
  Status failure() const override { return Exact().failure(); }
  void Check(wal::CheckPlace, uint64_t, CheckDone) override { CHECK(false, "not for a group"); }
  void SetSyncObserver(SyncObserver) override { CHECK(false, "not for a group"); }

 private:
  struct Figures {
    uint64_t retained_bytes = 0;
    wal::Reach reach;
    wal::Stats stats;
    bool damaged = false;
  };

  static void Measure(const wal::Wal& log, GroupId group, env::Guarded<Figures>& figures) {
    *figures.Lock() = {log.RetainedBytes(group), log.ReachOf(group), log.stats(),
                       !log.Lost(group).empty() || log.DamagedUpTo(group) != LogIndex()};
  }
  // At the turn's end, so that the figures include the turn's cut.
  void Refresh() {
    queue_.Add([&log = log_, group = group_, to = figures_] { Measure(log, group, *to); });
  }
  Figures Recent() const {
    env::RunsAlone() ? Measure(Exact(), group_, *figures_) : refresh_.Request();
    return *figures_->Lock();
  }
  wal::Wal& Exact() const {
    env::EnterMain();
    queue_.Drain();
    return log_;
  }
  Done OnLane(Done done) {
    return [&lane = lane_, kept = std::move(done)](const Status& status) mutable {
      lane.Post([then = std::move(kept), status]() mutable { then(status); });
    };
  }

  wal::Wal& log_;
  const GroupId group_;
  IoQueue& queue_;
  env::Executor& lane_;
  const std::shared_ptr<env::Guarded<Figures>> figures_ = std::make_shared<env::Guarded<Figures>>();
  mutable env::TurnTask refresh_;
};

}  // namespace

std::unique_ptr<wal::Wal> NewLaneLog(wal::Wal& log, GroupId group, IoQueue& queue,
                                     env::Executor& lane) {
  return std::make_unique<LaneLog>(log, group, queue, lane);
}

}  // namespace cairn::member
