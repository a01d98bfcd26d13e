#include "src/services/sharding/reshard/copier.h"

#include <algorithm>
#include <chrono>
#include <deque>
#include <utility>

#include "src/base/mutation.h"
#include "src/cluster/background/proposal.h"
#include "src/cluster/member/key_store_copy.h"
#include "src/services/etcd/state/exported_requests.h"
#include "src/services/sharding/state/root_machine.h"

namespace cairn::sharding::reshard {
namespace {

constexpr env::Duration kCopierTick = env::milliseconds(100);
// Clients wait for about as long as the round before the seal took.
constexpr env::Duration kShortRound = env::milliseconds(50);
constexpr int kMostRounds = 100;
constexpr int kMostRetryMs = 50;
constexpr env::Duration kUntilDestroyed = std::chrono::hours(24 * 365);

Status Hopeless(const char* why) { return {StatusCode::kAborted, why}; }

}  // namespace

Copier::Copier(RootCopy& root, const ReshardOptions& options, const Replacement& plan,
               std::function<void(const std::string& why)> gave_up)
    : root_(root),
      options_(options),
      executor_(root.group().env().executor),
      election_timeout_(root.group().election_timeout()),
      plan_(plan),
      gave_up_(std::move(gave_up)),
      imported_(plan.to.size()),
      requests_after_(plan.from.size()),
      progressed_(executor_.Now()),
      runner_(executor_, root.group().name(), kCopierTick, [this] { Tick(); }),
      copy_(
          runner_, "copy shards", "bytes", [this](auto&) { return Copy(); },
          [this] { return !given_up_; }),
      abandon_(
          runner_, "give up copying shards", "", [this](auto&) { return Abandon(); },
          [this] { return given_up_; }) {
  runner_.ReportTo(root.group().board());
  copy_.Poll();
}

void Copier::Stop(GroupId shard, const std::string& why) {
  // After the seal, little is left to copy.
  if (SealedAt() != 0 || std::ranges::count(plan_.to, shard, &Shard::group) == 0) return;
  GiveUp(why);
  copy_.Poll();
}

env::Routine<Status> Copier::Copy() {
  copy_.PauseFor(kUntilDestroyed);
  const Status copied = co_await CopyRounds();
  if (!copied.ok()) GiveUp(copied.message());
  co_return OkStatus();
}

env::Routine<Status> Copier::Abandon() {
  abandon_.PauseFor({});
  co_return co_await Advance(Replacement::Step::kAbandoned);
}

env::Routine<Status> Copier::CopyRounds() {
  std::vector<env::Routine<std::string>> probes;
  probes.reserve(imported_.size());
  for (size_t to = 0; to < imported_.size(); ++to)
    probes.emplace_back(Propose(to, ImportCommand({}))).Start();
  for (size_t to = 0; to < imported_.size(); ++to) {
    const std::string reply = co_await probes[to];
    imported_[to] = codec::Parse<Imported>(reply).value_or(Imported());
  }
  for (;;) {
    Status status = co_await CopyVersions();
    for (size_t from = 0; from < plan_.from.size() && status.ok(); ++from)
      status = co_await CopyRequests(from);
    if (!status.ok()) co_return status;
    if (sealed_ == 0 && !EndRound()) {
      if (rounds_ < kMostRounds) continue;
      co_return Hopeless("the new shards do not catch up with the writes");
    }
    const auto step = sealed_ == 0 ? Replacement::Step::kSealed : Replacement::Step::kSwitched;
    status = co_await Advance(step);
    if (!status.ok()) {
      co_await AfterTrouble(status);
      continue;
    }
    NoteProgress();
    if (step == Replacement::Step::kSwitched) co_return OkStatus();
  }
}

env::Routine<Status> Copier::Aim() {
  std::vector<Position> shards;
  int64_t goal = sealed_, base = 0;  // `base` counts only if nothing is imported yet
  if (sealed_ != 0) {
    for (const Shard& shard : plan_.from) shards.push_back({shard.group, sealed_});
  } else {
    const env::Future<Result<Now>> asked;
    root_.store().AskNow(Deadline(), asked.Setter());
    const Result<Now> now = co_await asked;
    if (!now.ok()) co_return now.status();
    for (const Shard& shard : plan_.from) {
      // Without its item, a sealed shard would pass for complete.
      if (now->list->Find(shard.group) == nullptr)
        co_return Status(StatusCode::kAborted, "another leader has switched to the new shards");
      shards.push_back({shard.group, now->ItemOf(shard.group)});
    }
    goal = now->revision;
    base = now->compacted;
  }
  if (!history_reader_) {
    int64_t after = INT64_MAX;
    for (const Imported& has : imported_) {
      after = std::min(after, has.through);
      if (has.through > 1 || has.kept > 0) base = has.base;
    }
    history_reader_.emplace(executor_, root_.calls(),
                            HistoryReader::Options{base, after, options_.piece_bytes,
                                                   5 * election_timeout_, options_.reader_silence});
  }
  history_reader_->Aim(goal, shards, /*near=*/rounds_ > 0 || sealed_ != 0);
  if (round_bytes_ == 0) round_began_ = executor_.Now();
  co_return OkStatus();
}

env::Routine<Status> Copier::CopyVersions() {
  for (;;) {
    sealed_ = SealedAt();
    if (sealed_ != 0 && MUTATION("shard-switch-before-import")) co_return OkStatus();
    Status trouble = co_await Aim();
    while (trouble.ok() && !history_reader_->reached()) {
      const env::Future<Result<HistoryReader::Piece>> next;
      history_reader_->Next(next.Setter());
      const Result<HistoryReader::Piece> piece = co_await next;
      trouble = piece.status();
      if (!piece.ok()) break;
      NoteCopied(piece->versions.size());
      std::vector<env::Routine<Status>> imports;
      for (size_t to = 0; to < imported_.size(); ++to)
        imports.emplace_back(Import(to, *piece)).Start();
      for (const env::Routine<Status>& one : imports) {
        const Status imported = co_await one;
        if (!imported.ok()) co_return imported;
      }
      copy_.Advance(piece->versions.size());
    }
    if (trouble.ok()) co_return OkStatus();
    if (trouble.reason() == Reason::kCompacted) {
      const auto has_some = [](const Imported& has) { return has.through > 1; };
      if (std::ranges::any_of(imported_, has_some))
        co_return Hopeless("a compaction has overtaken the copy");
      history_reader_.reset();
    }
    co_await AfterTrouble(trouble);
  }
}

env::Routine<Status> Copier::Import(size_t to, const HistoryReader::Piece& piece) {
  const Imported& has = imported_[to];
  const auto is_next = [&](const Chunk& c) { return c.after == has.through && c.kept == has.kept; };
  for (std::deque<Chunk> chunks;;) {
    if ((has.through > 1 || has.kept > 0) && has.base != history_reader_->base())
      co_return Hopeless("two leaders have begun the copy at different compactions");
    if (has.through >= piece.through) co_return OkStatus();
    // Another leader may have brought the shard further, or have made it begin a revision again.
    if (chunks.empty() || !is_next(chunks.front())) {
      chunks = Cut(piece.versions, plan_.to[to].bounds, has.through, piece.through,
                   options_.piece_bytes);
      const auto next = std::ranges::find_if(chunks, is_next);
      if (next != chunks.end()) chunks.erase(chunks.begin(), next);
    }
    const Chunk& chunk = chunks.front();
    std::string command = ImportCommand(
        {history_reader_->base(), chunk.after, chunk.through, chunk.kept, chunk.versions});
    chunks.pop_front();
    const std::string reply = co_await Propose(to, std::move(command));
    const std::optional<Imported> imported = codec::Parse<Imported>(reply);
    if (!imported) co_return Malformed();
    imported_[to] = *imported;
  }
}

env::Routine<Status> Copier::CopyRequests(size_t from) {
  if (MUTATION("shard-import-skips-requests")) co_return OkStatus();
  for (;;) {
    const env::Future<Result<AskRequests::Answer>> asked;
    Call(root_.calls(), plan_.from[from].group, Place::kCopy,
         AskRequests{requests_after_[from], sealed_, plan_.to}, Deadline(), asked.Setter());
    const Result<AskRequests::Answer> answer = co_await asked;
    if (!answer.ok()) {
      co_await AfterTrouble(answer.status());
      continue;
    }
    if (answer->records.size() != imported_.size()) co_return Malformed();
    requests_after_[from] = std::max(requests_after_[from], answer->after);
    std::vector<env::Routine<std::string>> imports;
    for (size_t to = 0; to < imported_.size(); ++to) {
      if (answer->records[to].empty()) continue;
      NoteCopied(answer->records[to].size());
      imports.emplace_back(Propose(to, ImportRequestsCommand(answer->records[to]))).Start();
    }
    for (const env::Routine<std::string>& one : imports) co_await one;
    // The ids of later writes belong to the next round. Fast writers would never let this one end.
    const auto passes_goal = [this](const std::string& records) {
      return sealed_ == 0 && etcd::RequestsUpTo(records, history_reader_->through()) != records;
    };
    if (!answer->more || std::ranges::any_of(answer->records, passes_goal)) co_return OkStatus();
  }
}

void Copier::NoteCopied(size_t bytes) {
  round_bytes_ += bytes;
  throttle_.OnCopied(bytes);
}

bool Copier::EndRound() {
  const size_t bytes = std::exchange(round_bytes_, 0);
  ++rounds_;
  // With slow disks no round is short, but one with a single piece cannot get shorter.
  if (executor_.Now() - round_began_ < kShortRound || bytes < options_.piece_bytes) return true;
  throttle_.OnRound(bytes);
  return false;
}

env::Future<Status> Copier::Advance(Replacement::Step step) {
  env::Future<Status> taken;
  root_.sequencer().Propose(StepCommand(id(), step), Deadline(), background::StatusSetter(taken));
  return taken;
}

env::Routine<std::string> Copier::Propose(size_t to, std::string command) {
  for (;;) {
    const env::Future<Result<std::string>> applied;
    root_.store().Propose(plan_.to[to].group, command, Deadline(),
                          [set = applied.Setter()](const Result<std::string_view>& reply) {
                            reply.ok() ? set(std::string(*reply)) : set(reply.status());
                          });
    Result<std::string> reply = co_await applied;
    if (reply.ok()) {
      NoteProgress();
      co_return *std::move(reply);
    }
    co_await AfterTrouble(reply.status());
  }
}

void Copier::NoteProgress() {
  progressed_ = executor_.Now();
  retries_ = 0;
}

env::Future<> Copier::AfterTrouble(const Status& why) {
  trouble_ = why;
  // New shards need a moment for their first election.
  if (retries_ == kMostRetryMs) copy_.Note(why);
  retries_ = std::min(retries_ + 1, kMostRetryMs);
  return env::Sleep(executor_, env::milliseconds(retries_));
}

void Copier::Tick() {
  if (given_up_) return;
  if (history_reader_ &&
      std::exchange(reader_work_, history_reader_->work()) != history_reader_->work())
    progressed_ = executor_.Now();
  const bool sealed = SealedAt() != 0;
  const int timeouts = sealed ? options_.stall_after_when_sealed : options_.stall_after;
  if (executor_.Now() - progressed_ > timeouts * election_timeout_) {
    return GiveUp("the copy makes no progress" +
                  (trouble_.ok() ? std::string() : ": " + trouble_.message()));
  }
  if (!sealed) SlowWriters();
}

void Copier::SlowWriters() {
  throttle_.OnTick();
  const std::optional<double> bytes_per_tick = throttle_.bytes_per_tick();
  if (!bytes_per_tick) return;
  const auto bytes_per_second =
      static_cast<uint64_t>(*bytes_per_tick * (env::seconds(1) / kCopierTick));
  const AskToSlow ask{bytes_per_second / plan_.from.size()};
  const env::Time now = executor_.Now();
  const auto told =
      [now, limit = slow_failures_,
       note = background::LogFailure("slow the writers of a shard", root_.group().name())](
          const Result<AskToSlow::Answer>& answer) {
        if (!answer.ok() && limit->Allow(now)) note(answer);
      };
  for (const Shard& shard : plan_.from)
    Call(root_.calls(), shard.group, Place::kLeader, ask, now + kCopierTick, told);
}

void Copier::GiveUp(const std::string& why) {
  if (std::exchange(given_up_, true)) return;
  gave_up_(why);
  abandon_.Poll();
}

int64_t Copier::SealedAt() const {
  const std::vector<Replacement>& all = root_.machine().replacements();
  const auto found = std::ranges::find(all, id(), &Replacement::id);
  return found == all.end() ? 0 : found->sealed;
}

}  // namespace cairn::sharding::reshard
