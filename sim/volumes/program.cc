#include "sim/volumes/program.h"

#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <utility>

namespace cairn::sim::volume {

using volumes::kBlockBytes;

Program::Program(env::sim::Process& process, const Setting& setting,
                 const volumes::SessionOptions& session)
    : process_(process),
      setting_(setting),
      max_stale_(session.max_stale),
      session_(process.env(), session) {}

void Program::After(env::Duration pause, env::Task task) {
  process_.Schedule(process_.Now() + pause, std::move(task));
}

env::Duration Program::Moment() {
  const env::Duration most = setting_.options.think_time_max;
  return random().Chance(0.7) ? env::Duration(0) : env::sim::Upto(random(), most / 4);
}

void Program::Work() {
  working_ = busy_ = true;
  Next();
}

void Program::Next() {
  if (!working_) {
    busy_ = false;
    return;
  }
  read_pause_.reset();
  Start(OneOf(random(),
              {Plan::kRead, Plan::kRead, Plan::kRead, Plan::kWrite, Plan::kWriteEarly,
               Plan::kWriteEarly, Plan::kWriteEarly, Plan::kReadThenLock, Plan::kWriteWithoutLock}),
        random().Below(6));
}

void Program::ReadAll() {
  read_pause_ = env::Duration(0);
  Start(Plan::kRead, setting_.options.keys);
}

void Program::Write() { Start(Plan::kWrite, 1); }

void Program::WriteEarly() { Start(Plan::kWriteEarly, 1); }

void Program::ReadSlowly(env::Duration length, env::Duration pause) {
  read_pause_ = pause;
  Start(Plan::kRead, static_cast<size_t>(length / pause));
}

void Program::HoldLock() { Start(Plan::kHold, 0); }

void Program::Start(Plan plan, size_t reads) {
  busy_ = true;
  plan_ = plan;
  started_ = process_.world().now();
  reads_ = reads;
  const bool locks = plan == Plan::kWrite || plan == Plan::kWriteEarly || plan == Plan::kHold;
  // A member's clock may run slowly, so it may take its copy for younger than it is.
  const env::Time since = process_.world().now() - (locks ? env::Duration(0) : 2 * max_stale_);
  const auto begun = [this, since](const Status& status) { OnBegun(status, since); };
  if (!locks) return session_.Begin(begun);
  const auto queued = [this] {
    ++setting_.counts["waits for the lock"];
    if (!working_ || random().Chance(0.8)) return;
    // As when SQLite's busy handler gives up.
    impatience_ = process_.Schedule(process_.Now() + Moment(), [this] { Finish(OkStatus()); });
  };
  session_.BeginWriting(queued, begun, plan == Plan::kWriteEarly);
}

void Program::OnBegun(const Status& status, env::Time since) {
  process_.Cancel(impatience_);
  if (!status.ok()) return Finish(status);
  Ledger& ledger = setting_.ledger;
  if (unsettled_ != 0) ledger.OnLooked(std::exchange(unsettled_, 0), session_.revision());
  const volumes::Commit commit{session_.revision(), session_.commit_id()};
  setting_.counts["early turns"] += provisional() ? 1 : 0;
  file_ = provisional() ? ledger.OnProvisional(commit, session_.size())
                        : ledger.OnSnapshot(commit, session_.size(), since);
  if (session_.stats().wrong_patches > 0)
    setting_.violations.Report("blocks", "a patch does not give the block of its checksum");
  if (file_ != nullptr && plan_ != Plan::kHold) Step();
}

void Program::Step() {
  session_.ShowLife();
  if (reads_ > 0) {
    --reads_;
    const uint64_t blocks = file_->blocks.size();
    next_block_ = read_pause_ || random().Chance(0.5) ? next_block_ + 1 : random().Next();
    return ReadBlock(next_block_ % std::max<uint64_t>(blocks, 1));
  }
  if (plan_ == Plan::kRead || (working_ && random().Chance(0.05))) return Finish(OkStatus());
  if (plan_ != Plan::kReadThenLock) return Change();
  session_.Lock([this](const Status& status) { status.ok() ? Change() : Finish(status); });
}

void Program::ReadBlock(uint64_t block) {
  const uint64_t shared = session_.stats().shared_blocks;
  session_.Read(block, [this, block, shared](const Status& status) {
    if (!status.ok()) return Finish(status);
    ++setting_.counts["reads"];
    setting_.counts["shared blocks"] += session_.stats().shared_blocks - shared;
    if (std::string_view(session_.Cached(block), kBlockBytes) != file_->Block(block)) {
      setting_.violations.Report("blocks", fmt::format("block {} at revision {} has other bytes",
                                                       block, session_.revision()));
    }
    After(read_pause_ ? *read_pause_ : Moment(), [this] { Step(); });
  });
}

void Program::Change() {
  changed_ = *file_;
  dirty_.clear();
  if (provisional() && working_ && random().Chance(0.2)) return Commit();
  const size_t most = setting_.options.keys;
  // The last trials need a file that is larger than a cache.
  if (changed_.blocks.empty() || !working_ || random().Chance(0.2)) {
    changed_.blocks.resize(working_ ? random().Between(1, most) : most);
    changed_.size = changed_.blocks.size() * kBlockBytes - OneOf<size_t>(random(), {0, 0, 512});
    setting_.counts["cuts"] += changed_.blocks.size() < file_->blocks.size() ? 1 : 0;
  }
  const bool large = working_ && random().Chance(0.25);
  for (size_t n = large ? random().Between(3, 2 * most) : random().Between(1, 2); n > 0; --n)
    ChangeBlock(random().Below(changed_.blocks.size()), random().Chance(0.15));
  Commit();
}

void Program::Commit() {
  const int64_t base = session_.revision();
  session_.Commit(*this, changed_.size, [this](const Status& status) { OnCommitted(status); });
  setting_.ledger.OnAttempt(session_.attempt_id(), base, changed_);
  setting_.committing(dirty_.size());
}

void Program::ChangeBlock(size_t block, bool much) {
  std::string bytes(changed_.Block(block));
  for (uint64_t ranges = random().Between(1, 3); ranges > 0; --ranges) {
    // Most ranges are near each other, so that they overlap with earlier ones.
    const size_t at = random().Below(random().Chance(0.7) ? 100 : kBlockBytes);
    const size_t length = random().Between(1, much ? kBlockBytes : 24);
    random().Fill(std::span(bytes).subspan(at, std::min(length, kBlockBytes - at)));
  }
  changed_.blocks[block] = std::make_shared<const std::string>(std::move(bytes));
  dirty_.insert(block);
}

std::optional<uint64_t> Program::Next(uint64_t from) const {
  const auto next = dirty_.lower_bound(from);
  return next == dirty_.end() ? std::nullopt : std::optional(*next);
}

void Program::OnCommitted(const Status& status) {
  const uint64_t id = session_.attempt_id();
  setting_.ledger.OnOutcome(id, status, session_.revision(), process_.world().now());
  if (status.outcome_unknown()) unsettled_ = id;
  ++setting_.counts[status.ok()                ? "commits"
                    : status.outcome_unknown() ? "unknown outcomes"
                                               : "refused commits"];
  Finish(status);
}

void Program::Finish(const Status& status) {
  session_.End();
  last_ = status;
  switch (status.code()) {
    case StatusCode::kOk:
    case StatusCode::kAborted:
    case StatusCode::kAlreadyExists:
    case StatusCode::kUnavailable:
      break;
    case StatusCode::kOutOfRange:
      ++setting_.counts["lost snapshots"];
      break;
    case StatusCode::kResourceExhausted:
      if (setting_.excuses.MaybeExcuseNoSpace(started_, process_.world().now())) break;
      [[fallthrough]];
    default:
      setting_.violations.Report("errors", "a program gets " + status.ToString());
  }
  const env::Duration pause = env::sim::Upto(random(), setting_.options.think_time_max);
  After(working_ ? pause : env::Duration(0), [this] { Next(); });
}

}  // namespace cairn::sim::volume
