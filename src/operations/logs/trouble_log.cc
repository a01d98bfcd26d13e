#include "src/operations/logs/trouble_log.h"

#include <algorithm>
#include <set>
#include <utility>

#include "src/base/log.h"
#include "src/base/text.h"
#include "src/cluster/member/data_copies.h"
#include "src/operations/logs/log_line.h"

namespace cairn::logging {
namespace {

constexpr env::Duration kTroublePollInterval = env::milliseconds(250);
constexpr env::Duration kMinute = env::seconds(60);
// An election with a split vote is over by then.
constexpr int kTimeoutInElectionTimeouts = 5;
// A rolling restart of five members changes the leader less often.
constexpr uint64_t kRestlessChangesPerMinute = 6;
// The gap between these two keeps flushes and merges from repeating the warning.
constexpr double kNearlyFull = 0.8;
constexpr double kRoomAgain = 0.7;

void WarnOfAlarm(const alarm::Alarm& alarm, const std::string& since) {
  const bool space = alarm.type == alarm::Type::kNoSpace;
  log::Warn(
      space ? "the alarm NOSPACE is on: writes that add data are refused"
            : "the alarm CORRUPT is on: writes are refused",
      {{"raised-for", alarm.member},
       {"since", since},
       {"what-to-do", space ? "make room and disarm the alarm: docs/operating/capacity.md"
                            : "find the member whose data is right: docs/operating/repair.md"}});
}

}  // namespace

TroubleLog::TroubleLog(env::Executor& executor, member::Host& host, LogNames& names,
                       Options options)
    : executor_(executor), host_(host), names_(names), options_(std::move(options)) {
  LearnNames();
  // The time of this turn is that before the member's files were read.
  timer_.Soon([this] { Poll(); });
}

void TroubleLog::Poll() {
  const env::Time now = executor_.Now();
  timer_.At(now + kTroublePollInterval, [this] { Poll(); });
  CheckSelf();
  // A stopped or damaged member has an old picture of the cluster.
  if (not_serving_) return;
  LearnNames();
  const raft::NodeStatus status = host_.group().replica().status();
  CheckPeers(status);
  CheckLeader(status);
  CheckAlarms();
  AskForCopies();
  if (now < next_minute_) return;
  next_minute_ = now + kMinute;
  CheckElections();
  CheckSpace();
}

void TroubleLog::LearnNames() {
  const membership::Cluster& cluster = host_.group().cluster();
  if (std::exchange(named_version_, cluster.version()) == cluster.version()) return;
  for (const membership::Member& member : cluster.Members()) {
    names_.Set(member.id, member.name);
    if (!names_.Find(log::Hex(member.id.value)).empty()) continue;
    // A member that was added and never started is known only by its address.
    const auto listed =
        std::ranges::find(options_.listed, member.peer_urls, &membership::Member::peer_urls);
    names_.Set(member.id,
               listed != options_.listed.end() ? listed->name : Join(member.peer_urls, ","));
  }
}

void TroubleLog::CheckPeers(const raft::NodeStatus& status) {
  std::set<NodeId> away(status.conf.voters.begin(), status.conf.voters.end());
  away.insert(status.conf.voters_outgoing.begin(), status.conf.voters_outgoing.end());
  away.erase(status.id);
  for (const transport::PeerStats& peer : host_.peer_stats()) {
    if (peer.connected) away.erase(peer.peer);
  }
  std::erase_if(missing_, [&](const auto& voter) { return !away.contains(voter.first); });
  for (const NodeId id : away) missing_.try_emplace(id, Timestamp(executor_.UnixNanos(), 0));
}

void TroubleLog::CheckLeader(const raft::NodeStatus& status) {
  const bool majority =
      ReachesMajority(status.conf.voters) && ReachesMajority(status.conf.voters_outgoing);
  const bool just_lost = std::exchange(had_majority_, majority) && !majority;
  // A member that never starts an election does not notice that its leader has stepped down.
  const bool campaigns = !status.pleading && std::ranges::count(status.conf.voters, status.id) > 0;
  if (status.leader != kNobody && !missing_.contains(status.leader) && (campaigns || majority)) {
    if (no_leader_ && no_leader_->told) {
      log::Warn("a majority has a leader again: writes and linearizable reads work",
                {{"leader", status.leader}, {"after-seconds", SecondsOf(*no_leader_)}});
    }
    return no_leader_.reset();
  }
  const env::Duration timeout = kTimeoutInElectionTimeouts * options_.election_timeout;
  if (!no_leader_) no_leader_ = Begin(timeout);
  // The transport takes seconds to notice a silent peer, so the last warning may have missed it.
  if (just_lost) {
    no_leader_->next_warning = std::min(no_leader_->next_warning, executor_.Now() + timeout);
  }
  if (TakeWarning(*no_leader_)) WarnOfNoLeader(status.conf);
}

void TroubleLog::WarnOfNoLeader(const raft::ConfState& conf) const {
  // While the members change, both the old and the new voters need a majority.
  const auto& voters = ReachesMajority(conf.voters_outgoing) ? conf.voters : conf.voters_outgoing;
  const bool majority = ReachesMajority(voters);
  std::vector<std::string> missing;
  for (const auto& [id, since] : missing_) {
    const std::string hex = log::Hex(id.value);
    missing.push_back(names_.Find(hex) + '(' + hex + ") since " + since);
  }
  std::ranges::sort(missing);
  log::Warn(
      std::string(majority ? "no leader" : "no majority") +
          ": writes, linearizable reads and lease renewals fail on this member",
      {{"since", no_leader_->since},
       {"voters-here", std::to_string(Reached(voters)) + " of " + std::to_string(voters.size())},
       {"missing", missing.empty() ? "none" : Join(missing, ", ")},
       {"what-to-do", majority ? "look for a failed disk or damage in the logs of all members; "
                                 "read docs/operating/repair.md"
                               : "start the missing members or repair the network; if they are "
                                 "gone for good, read docs/operating/recovery.md"}});
}

// The part that failed has logged the beginning. Only a restart ends it.
void TroubleLog::CheckSelf() {
  const Status health = host_.group().replica().health();
  if (health.ok()) return not_serving_.reset();
  if (!not_serving_) not_serving_ = Begin(kMinute);
  if (!TakeWarning(*not_serving_)) return;
  log::Warn("this member still serves nobody", {{"since", not_serving_->since},
                                                {"reason", health},
                                                {"what-to-do", "read docs/operating/repair.md"}});
}

void TroubleLog::CheckAlarms() {
  const alarm::Alarms& alarms = host_.group().alarms();
  for (const alarm::Type type : {alarm::Type::kNoSpace, alarm::Type::kCorrupt}) {
    if (!alarms.IsRaised(type)) continue;
    for (const alarm::Alarm& alarm : alarms.Get(type)) alarms_.try_emplace(alarm, Begin({}));
  }
  for (auto& [alarm, trouble] : alarms_) {
    if (!alarms.IsRaised(alarm)) {
      log::Warn("the alarm " + alarm::Name(alarm.type) + " is off again",
                {{"raised-for", alarm.member}, {"after-seconds", SecondsOf(trouble)}});
    } else if (TakeWarning(trouble)) {
      WarnOfAlarm(alarm, trouble.since);
    }
  }
  std::erase_if(alarms_, [&](const auto& known) { return !alarms.IsRaised(known.first); });
}

void TroubleLog::AskForCopies() {
  // Without a witness there is no reason to wake the other loops.
  if (std::ranges::none_of(host_.cluster().members, &membership::Member::is_witness))
    return CheckCopies(std::nullopt);
  using Copies = std::optional<uint32_t>;
  const auto take_fewest = [this](const std::vector<std::optional<Copies>>& loops) {
    Copies fewest;
    for (const std::optional<Copies>& told : loops) {
      const Copies copies = told.value_or(std::nullopt);
      if (copies) fewest = std::min(*copies, fewest.value_or(*copies));
    }
    CheckCopies(fewest);
  };
  host_.AskAll<Copies>(executor_.Now() + kTroublePollInterval, member::FewestCopies,
                       lifetime_.Guard(take_fewest));
}

// A link that comes and goes is one trouble, so the end is told only after a while.
void TroubleLog::CheckCopies(std::optional<uint32_t> copies) {
  const env::Duration timeout = kTimeoutInElectionTimeouts * options_.election_timeout;
  if (copies == 1u) {
    one_copy_seen_ = executor_.Now();
    if (!one_copy_) one_copy_ = Begin({});
    if (!TakeWarning(*one_copy_)) return;
    log::Warn("new writes have only one copy: the other member with data is away or behind",
              {{"since", one_copy_->since},
               {"what-to-do",
                "bring it back, and do not stop this member; read docs/operating/witness.md"}});
  } else if (one_copy_ && executor_.Now() - one_copy_seen_ >= timeout) {
    if (copies)
      log::Warn("writes have a second copy again",
                {{"after-seconds", (one_copy_seen_ - one_copy_->began) / env::seconds(1)}});
    one_copy_.reset();
  }
}

void TroubleLog::CheckElections() {
  const uint64_t total = host_.group().replica().stats().leader_changes;
  const uint64_t changes = total - std::exchange(leader_changes_, total);
  if (changes >= kRestlessChangesPerMinute && !std::exchange(restless_, true)) {
    log::Warn("the leader changes often, and writes wait each time",
              {{"changes-in-a-minute", changes},
               {"what-to-do",
                "look for slow disks or a slow network; read docs/internals/leadership.md"}});
  } else if (changes == 0 && !no_leader_ && std::exchange(restless_, false)) {
    log::Warn("the leader is steady again", {{"leader", host_.group().replica().leader()}});
  }
}

void TroubleLog::CheckSpace() {
  const double used = options_.quota_used();
  const log::Field percent("percent", static_cast<int64_t>(used * 100));
  if (used >= kNearlyFull && !std::exchange(nearly_full_, true)) {
    log::Warn(
        "the data nearly fills the space quota",
        {percent, {"what-to-do", "make room or raise the quota: docs/operating/capacity.md"}});
  } else if (used < kRoomAgain && std::exchange(nearly_full_, false)) {
    log::Warn("the space quota has room again", {percent});
  }
}

TroubleLog::Trouble TroubleLog::Begin(env::Duration timeout) const {
  const env::Time now = executor_.Now();
  return {now, Timestamp(executor_.UnixNanos(), 0), now + timeout};
}

bool TroubleLog::TakeWarning(Trouble& trouble) const {
  if (executor_.Now() < trouble.next_warning) return false;
  trouble.next_warning = executor_.Now() + kMinute;
  trouble.told = true;
  return true;
}

int64_t TroubleLog::SecondsOf(const Trouble& trouble) const {
  return (executor_.Now() - trouble.began) / env::seconds(1);
}

size_t TroubleLog::Reached(const std::vector<NodeId>& voters) const {
  return std::ranges::count_if(voters, [this](NodeId id) { return !missing_.contains(id); });
}

bool TroubleLog::ReachesMajority(const std::vector<NodeId>& voters) const {
  return voters.empty() || Reached(voters) > voters.size() / 2;
}

}  // namespace cairn::logging
