#include "src/services/sharding/reshard/copier.h"

#include <algorithm>
#include <utility>

#include "src/base/mutation.h"
#include "src/cluster/member/group_member.h"
#include "src/services/sharding/state/root_machine.h"

namespace cairn::sharding::reshard {
namespace {

constexpr env::Duration kCopierTick = env::milliseconds(100);
// Clients wait for about as long as the round before the seal took.
constexpr env::Duration kShortRound = env::milliseconds(50);
constexpr uint64_t kRestStepMs = 15, kMostRestMs = 90;
constexpr int kMostRounds = 100;
constexpr int kMostRetryMs = 50;

}  // namespace

Copier::Copier(RootCopy& root, Calls& calls, const ReshardOptions& options, const Replacement& plan,
               std::function<void(const std::string& why)> gave_up)
    : root_(root),
      calls_(calls),
      options_(options),
      executor_(root.group().env().executor),
      election_timeout_(root.group().options().replica.election_timeout),
      plan_(plan),
      gave_up_(std::move(gave_up)),
      new_(plan.to.size()),
      requests_after_(plan.from.size()),
      progressed_(executor_.Now()) {
  Probe();
  Tick();
}

void Copier::Stop(GroupId shard, const std::string& why) {
  // After the seal, little is left to copy.
  if (working_ && SealedAt() == 0 && std::ranges::count(plan_.to, shard, &Shard::group) > 0)
    GiveUp(why);
}

void Copier::Probe() {
  awaited_ = new_.size();
  for (size_t to = 0; to < new_.size(); ++to) {
    Propose(to, ImportCommand({}), [this, to](std::string_view reply) {
      new_[to].imported = DecodeImported(reply).value_or(Imported());
      if (--awaited_ == 0) BeginRound();
    });
  }
}

void Copier::BeginRound() {
  sealed_ = SealedAt();
  if (sealed_ == 0)
    return root_.store().AskNow(Deadline(), Step([this](const Result<Now>& now) { OnNow(now); }));
  if (MUTATION("shard-switch-before-import")) return Advance(Replacement::Step::kSwitched);
  std::vector<Position> shards;
  shards.reserve(plan_.from.size());
  for (const Shard& shard : plan_.from) shards.push_back({shard.group, sealed_});
  Aim(sealed_, /*base=*/0, shards);
}

void Copier::OnNow(const Result<Now>& now) {
  if (!now.ok()) return Retry(now.status(), [this] { BeginRound(); });
  std::vector<Position> shards;
  for (const Shard& shard : plan_.from) {
    // A successor has switched. Without its item, a sealed shard would pass for complete.
    if (now->list->Find(shard.group) == nullptr) return;
    shards.push_back({shard.group, now->ItemOf(shard.group)});
  }
  Aim(now->revision, now->compacted, shards);
}

// `base` counts only if nothing is imported yet.
void Copier::Aim(int64_t goal, int64_t base, const std::vector<Position>& shards) {
  if (!tap_) {
    int64_t after = INT64_MAX;
    for (const NewShard& shard : new_) {
      after = std::min(after, shard.imported.through);
      if (shard.imported.through > 1 || shard.imported.kept > 0) base = shard.imported.base;
    }
    tap_.emplace(executor_, calls_,
                 Tap::Options{base, after, options_.piece_bytes, 5 * election_timeout_,
                              options_.reader_silence});
  }
  tap_->Aim(goal, shards, /*near=*/rounds_ > 0 || sealed_ != 0);
  if (round_bytes_ == 0) round_began_ = executor_.Now();
  NextPiece();
}

void Copier::NextPiece() {
  if (tap_->reached()) return CopyRequests(0);
  tap_->Next(Step([this](Result<Tap::Piece> piece) { OnPiece(std::move(piece)); }));
}

void Copier::OnPiece(Result<Tap::Piece> piece) {
  if (piece.status().reason() == Reason::kCompacted) {
    const auto has_some = [](const NewShard& shard) { return shard.imported.through > 1; };
    if (std::ranges::any_of(new_, has_some)) return GiveUp("a compaction has overtaken the copy");
    tap_.reset();
  }
  if (!piece.ok()) return Retry(piece.status(), [this] { BeginRound(); });
  piece_ = *std::move(piece);
  round_bytes_ += piece_.versions.size();
  awaited_ = new_.size() + 1;
  for (size_t to = 0; to < new_.size() && working_; ++to) Import(to);
  if (--awaited_ == 0) NextPiece();
}

void Copier::Import(size_t to) {
  NewShard& shard = new_[to];
  const Imported& has = shard.imported;
  if ((has.through > 1 || has.kept > 0) && has.base != tap_->base())
    return GiveUp("two leaders have begun the copy at different compactions");
  if (has.through >= piece_.through) {
    shard.chunks.clear();
    if (--awaited_ == 0) NextPiece();
    return;
  }
  // Another leader may have brought the shard further, or have made it begin a revision again.
  const auto is_next = [&](const Chunk& c) { return c.after == has.through && c.kept == has.kept; };
  if (shard.chunks.empty() || !is_next(shard.chunks.front())) {
    shard.chunks = Cut(piece_.versions, plan_.to[to].bounds, has.through, piece_.through,
                       options_.piece_bytes);
    const auto next = std::ranges::find_if(shard.chunks, is_next);
    if (next != shard.chunks.end()) shard.chunks.erase(shard.chunks.begin(), next);
  }
  const Chunk& chunk = shard.chunks.front();
  std::string command =
      ImportCommand({tap_->base(), chunk.after, chunk.through, chunk.kept, chunk.versions});
  shard.chunks.pop_front();
  Propose(to, std::move(command), [this, to](std::string_view reply) {
    const std::optional<Imported> imported = DecodeImported(reply);
    if (!imported) return GiveUp(Malformed().message());
    new_[to].imported = *imported;
    Import(to);
  });
}

void Copier::CopyRequests(size_t from) {
  if (from == plan_.from.size() || MUTATION("shard-import-skips-requests")) return EndRound();
  Call(calls_, plan_.from[from].group, Place::kCopy,
       AskRequests{requests_after_[from], sealed_, plan_.to}, Deadline(),
       Step([this, from](const auto& answer) { OnRequests(from, answer); }));
}

void Copier::OnRequests(size_t from, const Result<AskRequests::Answer>& answer) {
  if (!answer.ok()) return Retry(answer.status(), [this, from] { CopyRequests(from); });
  if (answer->records.size() != new_.size()) return GiveUp(Malformed().message());
  requests_after_[from] = std::max(requests_after_[from], answer->after);
  const auto one_less = [this, next = answer->more ? from : from + 1](std::string_view) {
    if (--awaited_ == 0) CopyRequests(next);
  };
  awaited_ = 1;
  for (size_t to = 0; to < new_.size(); ++to) {
    if (answer->records[to].empty()) continue;
    ++awaited_;
    round_bytes_ += answer->records[to].size();
    Propose(to, ImportRequestsCommand(answer->records[to]), one_less);
  }
  one_less({});
}

void Copier::EndRound() {
  if (sealed_ != 0) return Advance(Replacement::Step::kSwitched);
  const size_t bytes = std::exchange(round_bytes_, 0);
  ++rounds_;
  // With slow disks no round is short, but one with a single piece cannot get shorter.
  if (executor_.Now() - round_began_ < kShortRound || bytes < options_.piece_bytes)
    return Advance(Replacement::Step::kSealed);
  if (rounds_ >= kMostRounds) return GiveUp("the new shards do not catch up with the writes");
  if (bytes > std::exchange(last_round_bytes_, bytes) / 4 * 3)
    rest_ms_ = std::min(rest_ms_ + kRestStepMs, kMostRestMs);
  BeginRound();
}

void Copier::Advance(Replacement::Step step) {
  root_.sequencer().Propose(StepCommand(id(), step), Deadline(),
                            Step([this, step](const Result<std::string>& reply) {
                              if (!reply.ok())
                                return Retry(reply.status(), [this] { BeginRound(); });
                              progressed_ = executor_.Now();
                              retries_ = 0;
                              if (step == Replacement::Step::kSealed) BeginRound();
                            }));
}

void Copier::Propose(size_t to, std::string command, std::function<void(std::string_view)> then) {
  const auto kept = std::make_shared<std::string>(std::move(command));
  root_.store().Propose(
      plan_.to[to].group, *kept, Deadline(),
      Step([this, to, kept, next = std::move(then)](const Result<std::string_view>& reply) {
        if (!reply.ok())
          return Retry(reply.status(), [this, to, kept, next] { Propose(to, *kept, next); });
        progressed_ = executor_.Now();
        retries_ = 0;
        next(*reply);
      }));
}

void Copier::Retry(const Status& why, env::Task step) {
  trouble_ = why;
  retries_ = std::min(retries_ + 1, kMostRetryMs);
  executor_.Schedule(executor_.Now() + env::milliseconds(retries_), Step(std::move(step)));
}

void Copier::Tick() {
  executor_.Schedule(executor_.Now() + kCopierTick, Step([this] { Tick(); }));
  if (tap_ && std::exchange(tap_work_, tap_->work()) != tap_->work()) progressed_ = executor_.Now();
  const bool sealed = SealedAt() != 0;
  const int patience = sealed ? options_.patience_when_sealed : options_.patience;
  if (executor_.Now() - progressed_ > patience * election_timeout_) {
    return GiveUp("the copy makes no progress" +
                  (trouble_.ok() ? std::string() : ": " + trouble_.message()));
  }
  if (sealed || rest_ms_ == 0) return;
  for (const Shard& shard : plan_.from) {
    Call(calls_, shard.group, Place::kLeader, AskRest{rest_ms_}, executor_.Now() + kCopierTick,
         [](const auto&) {});
  }
}

void Copier::GiveUp(const std::string& why) {
  if (working_) gave_up_(why);
  working_.reset();
  const auto again = lifetime_.Guard([this] { GiveUp({}); });
  root_.sequencer().Propose(StepCommand(id(), Replacement::Step::kAbandoned), Deadline(),
                            lifetime_.Guard([this, again](const Result<std::string>& reply) {
                              if (!reply.ok())
                                executor_.Schedule(executor_.Now() + kCopierTick, again);
                            }));
}

int64_t Copier::SealedAt() const {
  const std::vector<Replacement>& all = root_.machine().replacements();
  const auto found = std::ranges::find(all, id(), &Replacement::id);
  return found == all.end() ? 0 : found->sealed;
}

}  // namespace cairn::sharding::reshard
