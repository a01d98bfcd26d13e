#include "src/cluster/member/loops/loop_log.h"

#include <algorithm>
#include <deque>
#include <functional>
#include <utility>

#include "src/base/lifetime.h"
#include "src/env/loops.h"

namespace cairn::member {
namespace {

class LoopLog final : public wal::Wal {
 public:
  LoopLog(env::Executor& own, env::Executor& main, wal::Wal& log, GroupId group, LogOfGroup start,
          const Status* refusal)
      : own_(own),
        main_(main),
        log_(log),
        group_(group),
        refusal_(refusal),
        known_(std::move(start)) {}

  void Append(wal::Write write, Done done) override {
    if (write.reset) OnRewritten(LogIndex());
    if (!write.entries.empty()) OnRewritten(write.entries.front().index);
    appending_.push_back(std::move(done));
    Done back = [&own = own_, then = on_appended_](const Status& status) {
      own.Post(std::bind_front(then, status));
    };
    main_.Post([&log = log_, refusal = refusal_, moved = std::move(write),
                then = std::move(back)]() mutable {
      if (refusal != nullptr && !refusal->ok()) return then(*refusal);
      log.Append(std::move(moved), std::move(then));
    });
  }
  void Cut(GroupId, raft::EntryId upto) override {
    cut_ = std::max(cut_, upto.index);
    DropStaleDamage(kNoRewrite);
    main_.Post([&log = log_, group = group_, upto] { log.Cut(group, upto); });
  }
  void ReadAsync(GroupId, LogIndex first, LogIndex last, size_t max_bytes, ReadDone done) override {
    const auto read = [&log = log_, group = group_, first, last, max_bytes] {
      return log.Read(group, first, last, max_bytes);
    };
    env::Ask<Entries>(
        own_, main_, read, lifetime_.Guard([this, then = std::move(done)](Entries got) mutable {
          if (got.ok()) return then(std::move(got));
          // The reader looks at once for the damage that it has found.
          Refresh([later = std::move(then), why = got.status()]() mutable { later(why); });
        }));
  }
  bool Mend(GroupId, const raft::Entry& entry, Done done) override {
    const auto mend = [&log = log_, group = group_, entry](const env::Reply<Status>& back) {
      if (!log.Mend(group, entry, back)) back(OkStatus());
    };
    env::Ask<Status>(own_, main_, mend,
                     lifetime_.Guard([this, then = std::move(done)](const Status& mended) mutable {
                       Refresh([later = std::move(then), mended]() mutable { later(mended); });
                     }));
    return true;
  }

  uint64_t RetainedBytes(GroupId) const override { return known_.figures.retained_bytes; }
  uint64_t WrittenBytes(GroupId) const override { return known_.figures.written_bytes; }
  // The replica asks this whenever it considers a cut. The new figures then include that cut.
  wal::Reach ReachOf(GroupId) const override {
    if (rewritten_.empty()) refresh_.Request();
    return known_.figures.reach;
  }
  wal::Stats stats() const override { return known_.figures.stats; }
  std::vector<raft::EntryId> Lost(GroupId) const override { return known_.figures.lost; }
  LogIndex DamagedUpTo(GroupId) const override { return known_.figures.damaged_up_to; }

  // These are for the replica's start.
  size_t max_entry_bytes() const override { return known_.max_entry_bytes; }
  wal::GroupState Recovered(GroupId) const override { return known_.state; }
  Result<std::vector<raft::Entry>> ReadConfs(GroupId, LogIndex first, LogIndex last) override {
    std::vector<raft::Entry> confs;
    for (const auto& [index, read] : std::exchange(known_.confs, {})) {
      if (index < first || index > last) continue;
      if (!read.ok()) return read.status();
      confs.insert(confs.end(), read->begin(), read->end());
    }
    return confs;
  }

  Result<std::vector<raft::Entry>> Read(GroupId, LogIndex, LogIndex, size_t) override {
    return Status(StatusCode::kUnimplemented, "the log is on another loop");
  }
  std::vector<GroupId> Groups() const override { return {group_}; }
  void Check(wal::CheckPlace, uint64_t, CheckDone) override { CHECK(false, "not for a group"); }
  void SetSyncObserver(SyncObserver) override { CHECK(false, "not for a group"); }

 private:
  using Entries = Result<std::vector<raft::Entry>>;
  static constexpr LogIndex kNoRewrite{UINT64_MAX};

  void Refresh(env::Task done) {
    rewritten_.push_back(kNoRewrite);
    const auto measure = [&log = log_, group = group_] { return LogFigures::Of(log, group); };
    env::Ask<LogFigures>(
        own_, main_, measure,
        lifetime_.Guard([this, then = std::move(done)](LogFigures figures) mutable {
          known_.figures = std::move(figures);
          DropStaleDamage(rewritten_.front());
          rewritten_.pop_front();
          then();
        }));
  }
  void OnRewritten(LogIndex from) {
    for (LogIndex& first : rewritten_) first = std::min(first, from);
    DropStaleDamage(from);
  }
  // The replica must never hear of damage in entries that it has cut or replaced.
  void DropStaleDamage(LogIndex rewritten_from) {
    LogFigures& figures = known_.figures;
    std::erase_if(figures.lost,
                  [&](raft::EntryId id) { return id.index <= cut_ || id.index >= rewritten_from; });
    if (figures.damaged_up_to <= cut_ || figures.damaged_up_to >= rewritten_from)
      figures.damaged_up_to = {};
  }
  // The writes of a group complete in order, except that a refusal overtakes the earlier ones. So after
  // an error all fail, which ends the replica anyway.
  void OnAppended(const Status& status) {
    if (failure_.ok()) failure_ = status;
    Done done = std::move(appending_.front());
    appending_.pop_front();
    if (done) done(Status(failure_));
  }

  env::Executor &own_, &main_;
  wal::Wal& log_;
  const GroupId group_;
  const Status* const refusal_;
  LogOfGroup known_;
  LogIndex cut_;
  std::deque<LogIndex>
      rewritten_;  // for each open question: the first entry that was written since
  std::deque<Done> appending_;
  Status failure_;
  mutable env::TurnTask refresh_{own_, [this] { Refresh([] {}); }};
  Lifetime lifetime_;
  const std::function<void(const Status&)> on_appended_ =
      lifetime_.Guard(std::bind_front(&LoopLog::OnAppended, this));
};

}  // namespace

LogFigures LogFigures::Of(const wal::Wal& log, GroupId group) {
  return {.retained_bytes = log.RetainedBytes(group),
          .written_bytes = log.WrittenBytes(group),
          .reach = log.ReachOf(group),
          .stats = log.stats(),
          .lost = log.Lost(group),
          .damaged_up_to = log.DamagedUpTo(group)};
}

LogOfGroup LogOfGroup::Read(wal::Wal& log, GroupId group, bool with_confs) {
  LogOfGroup found;
  for (const LogIndex index : with_confs ? log.ConfIndexes(group) : std::vector<LogIndex>())
    found.confs.emplace(index, log.ReadConfs(group, index, index));
  found.state = log.Recovered(group);
  found.figures = LogFigures::Of(log, group);
  found.max_entry_bytes = log.max_entry_bytes();
  found.max_groups = log.max_groups();
  return found;
}

std::unique_ptr<wal::Wal> NewLoopLog(env::Executor& own, env::Executor& main, wal::Wal& log,
                                     GroupId group, LogOfGroup start, const Status* refusal) {
  return std::make_unique<LoopLog>(own, main, log, group, std::move(start), refusal);
}

}  // namespace cairn::member
