#include "src/cluster/leader/state_comparison.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "src/base/log.h"
#include "src/cluster/background/report.h"
#include "src/store/alarm/alarms.h"
#include "src/store/command/command.h"

namespace cairn::leader {
namespace {

// The size of a slice of the hash. The pause after it is at least this many times as long.
constexpr size_t kSliceVersions = 128;
constexpr size_t kSliceBytes = 128 << 10;
constexpr int kPauseTimes = 20;
constexpr env::Duration kLeastPause = env::milliseconds(1);
// A large state is hashed less often: the pause before the next round is this many times the
// duration of the hash.
constexpr int kRestTimes = 20;

// If a round cannot be finished, the next one starts after this many question intervals.
constexpr int kRoundsApart = 4;
// Each member gets its verdict with its next question, so the next part waits for this many intervals.
constexpr int kVerdictsWithin = 2;
constexpr env::Duration kAlarmTimeout = env::seconds(10);

}  // namespace

StateComparison::StateComparison(env::Executor& executor, replica::Replica& replica,
                                 mvcc::Store& store, std::string store_name,
                                 const membership::Cluster& cluster, NodeId self,
                                 const ComparisonOptions& options,
                                 std::function<void(const Status&)> damaged)
    : executor_(executor),
      replica_(replica),
      store_(store),
      cluster_(cluster),
      self_(self),
      options_(options),
      damaged_(std::move(damaged)),
      next_round_(executor.Now() + options.first_after),
      runner_(executor, std::move(store_name), options.ask_every),
      ask_(runner_, "compare the replicas' states", "questions",
           std::bind_front(&StateComparison::Ask, this),
           [this] { return replica_.health().ok(); }) {}

// ---- For every member ----

env::Routine<Status> StateComparison::Ask(background::Job& job) {
  job.PauseFor({});  // no backoff: the leader takes a silent member for missing
  ComparisonQuestion question{.member = self_, .state = {}, .hash = {}};
  if (scan_ != nullptr) {
    question.state = scanned_;
  } else if (hash_) {
    question.state = hash_->state;
    question.hash = hash_->value;
  }
  const env::Future<Result<std::string>> asked;
  replica_.AskLeader(Encode(question), executor_.Now() + options_.ask_every, asked.Setter());
  const Result<std::string> answer = co_await asked;
  if (answer.ok()) OnAnswer(*answer);
  // The status shows a missing leader, and each of a thousand stores would repeat it.
  co_return replica_.leader() == kNobody ? OkStatus() : answer.status();
}

void StateComparison::OnAnswer(const std::string& answer) {
  const std::optional<ComparisonAnswer> judgement = DecodeComparisonAnswer(answer);
  if (!judgement || scan_ != nullptr) return;
  if (hash_ && judgement->verdict != ComparisonRound::Verdict::kOpen) {
    const ComparedState state = std::exchange(hash_, std::nullopt)->state;
    if (judgement->verdict == ComparisonRound::Verdict::kDiffers) {
      ++stats_.differences;
      return damaged_(
          {StatusCode::kDataLoss, "store damaged: at revision " + std::to_string(state.revision) +
                                      " a majority of the members has a different state"});
    }
  }
  // The question may have been sent before the hash was ready.
  const bool hashed = hash_ && hash_->state == judgement->next;
  if (judgement->next.revision != 0 && !hashed) StartHash(judgement->next);
}

void StateComparison::StartHash(const ComparedState& state) {
  // This member may be behind the leader, or may have compacted since. A later answer will match.
  if (store_.revision() < state.revision ||
      store_.compacted_revision() != state.compacted_revision) {
    return;
  }
  const std::optional<ComparedPart> part = codec::Parse<ComparedPart>(state.part);
  auto scan = store_.ScanHash(state.revision);
  if (!scan.ok()) return background::LogFailure("hash the state")(scan);
  if (part) (*scan)->Limit(part->from, part->versions);
  scanned_ = state;
  hash_.reset();
  scan_ = *std::move(scan);
  scan_began_ = executor_.Now();
  scan_timer_.Soon([this] { HashSome(); });  // its end asks again, so the present pass must be over
}

void StateComparison::HashSome() {
  const env::Time began = executor_.NowExact();
  const Result<bool> more = scan_->Step(kSliceVersions, kSliceBytes);
  if (!more.ok()) {
    scan_.reset();
    if (more.status().code() == StatusCode::kDataLoss) return damaged_(more.status());
    return background::LogFailure("hash the state")(more);
  }
  if (*more) {
    const env::Duration pause =
        std::max<env::Duration>(kLeastPause, kPauseTimes * (executor_.NowExact() - began));
    scan_timer_.After(pause, [this] { HashSome(); });
    return;
  }
  hash_ = {scanned_, scan_->hash()};
  next_part_ = scan_->rest();
  scan_.reset();
  ++stats_.hashes;
  hashed_for_ += executor_.Now() - scan_began_;
  env::Duration rest = kVerdictsWithin * options_.ask_every;
  if (next_part_.empty())
    rest = std::max<env::Duration>(options_.interval, kRestTimes * std::exchange(hashed_for_, {}));
  next_round_ = executor_.Now() + rest;
  ask_.Poll();
}

// ---- For the leader ----

void StateComparison::Answer(Term term, std::string_view question,
                             replica::Replica::QueryDone answer) {
  const std::optional<ComparisonQuestion> asked = DecodeComparisonQuestion(question);
  if (!asked) {
    return answer(Status(StatusCode::kInvalidArgument, "not a question about a state"));
  }
  // Other members have led since, so the round may be out of date.
  if (std::exchange(term_, term) != term) round_.reset();
  if (options_.interval > env::Duration(0) && cluster_.Members().size() > 1 && WantsRound(*asked)) {
    ComparedState state{store_.revision(), store_.compacted_revision()};
    state.part = codec::Encode(ComparedPart{options_.part_versions, next_part_});
    round_.emplace(std::move(state));
    round_over_ = false;
    began_ = last_heard_ = executor_.Now();
  }
  answer(Encode(round_ ? Judge(*asked) : ComparisonAnswer()));
}

bool StateComparison::WantsRound(const ComparisonQuestion& asked) const {
  if (!round_ || round_over_) {
    const bool of_another_leader = asked.hash && (!round_ || asked.state != round_->state());
    return of_another_leader || executor_.Now() >= next_round_;
  }
  // If the state has been compacted since, the missing members can no longer start to hash it.
  return asked.state.revision == 0 && !round_->hashes().contains(asked.member) &&
         executor_.Now() - began_ >= kRoundsApart * options_.ask_every &&
         store_.compacted_revision() != round_->state().compacted_revision;
}

ComparisonAnswer StateComparison::Judge(const ComparisonQuestion& asked) {
  const std::vector<membership::Member> members = cluster_.Members();
  ComparisonAnswer judgement;
  const bool is_new = !round_->hashes().contains(asked.member);
  // The member is alive and has not reported a hash yet, so the round waits for it.
  if (is_new) last_heard_ = executor_.Now();
  if (asked.hash && asked.state == round_->state()) {
    round_->Add(asked.member, *asked.hash);
    judgement.verdict = round_->Judge(asked.member, members);
  } else if (is_new && !round_over_) {
    judgement.next = round_->state();
  }
  const bool waited = executor_.Now() - last_heard_ >= options_.round_timeout;
  if (!round_over_ && (round_->Complete(members) || waited)) {
    round_over_ = true;
    next_round_ = std::max(next_round_, executor_.Now() + kVerdictsWithin * options_.ask_every);
    if (round_->Undecided(members)) RaiseCorrupt();
  }
  return judgement;
}

void StateComparison::RaiseCorrupt() {
  for (const auto& [member, hash] : round_->hashes()) {
    if (!cluster_.Find(member)) continue;  // removed since
    log::Error(
        "the members have different states, and no majority agrees: the alarm CORRUPT stops all "
        "writes. Find the member that is right, remove the others' data, disarm the alarm",
        {{"member", member}, {"revision", round_->state().revision}, {"hash", log::Hex(hash)}});
    const std::string command = alarm::RaiseCommand({alarm::Type::kCorrupt, member});
    replica_.Propose(command, executor_.Now() + kAlarmTimeout, [](const Result<std::string>& r) {
      if (!r.ok()) log::Warn("the alarm CORRUPT could not be raised", {{"error", r.status()}});
    });
  }
}

}  // namespace cairn::leader
