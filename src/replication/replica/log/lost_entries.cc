#include "src/replication/replica/log/lost_entries.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "src/base/log.h"
#include "src/raft/conf_change/conf_change.h"

namespace cairn::replica {
namespace {

// The most that is sent at once. The member asks again for the rest.
constexpr size_t kMaxAnswerBytes = 4 << 20;

}  // namespace

LostEntries::LostEntries(const Options& options, raft::RawNode& node, wal::Wal& wal,
                         transport::Sender& sender, StateMachine& machine, LogCutter& cutter,
                         Turns& turns, Callbacks callbacks)
    : options_(options),
      node_(node),
      wal_(wal),
      sender_(sender),
      machine_(machine),
      cutter_(cutter),
      turns_(turns),
      callbacks_(std::move(callbacks)) {}

bool LostEntries::Contains(LogIndex index) const {
  return std::ranges::find(lost_, index, &raft::EntryId::index) != lost_.end();
}

void LostEntries::Poll() {
  if (!turns_.running()) return;
  std::vector<raft::EntryId> lost = wal_.Lost(options_.group);
  if (lost.empty() && lost_.empty()) return;
  if (lost.empty() && confs_missing_) {
    return turns_.Stop(Status(StatusCode::kDataLoss,
                              "the log has all its data again, including membership changes: the "
                              "replica is created again"));
  }
  const bool first = lost_.empty();
  const bool changed = lost != lost_;
  lost_ = std::move(lost);
  Restrict();
  ReviewStateNeed();
  if (changed) {
    times_asked_ = 0;
    turns_.AtEnd(turns_.Guard([this] {
      callbacks_.on_change();
      turns_.Request();
    }));
  }
  Report(first);
  if (first) Ask();
  // Applied entries are on their way into the state machine's files. After that the log no longer
  // needs them.
  const auto undurable = std::ranges::find_if(lost_, [this](raft::EntryId id) {
    return id.index > machine_.durable().index && id.index <= machine_.applied().index;
  });
  if (undurable != lost_.end()) machine_.Flush();
}

void LostEntries::Report(bool first) const {
  if (lost_.empty()) {
    log::Warn("the log has all its data again",
              {{"member", options_.self}, {"group", options_.group.value}});
    return;
  }
  if (!first) return;
  const bool needed = lost_.back().index > machine_.applied().index;
  log::Error("data of entries in the log is damaged; the other members are asked for it",
             {{"member", options_.self},
              {"entries", lost_.size()},
              {"first-index", lost_.front().index},
              {"last-index", lost_.back().index},
              {"state-lacks-them", needed ? "yes" : "no"},
              {"group", options_.group.value}});
  if (needed && Peers().empty()) {
    log::Error("there is no other member to ask: this one cannot lead; " + options_.advice.alone,
               {{"member", options_.self}, {"group", options_.group.value}});
  }
}

void LostEntries::Restrict() {
  raft::Restriction now{.may_lead = options_.damage.ok(), .lost_from = {}};
  if (!lost_.empty() && lost_.back().index > machine_.applied().index) now.may_lead = false;
  const auto from =
      std::ranges::upper_bound(lost_, machine_.durable().index, {}, &raft::EntryId::index);
  if (from != lost_.end()) now.lost_from = from->index;
  if (now.may_lead == restriction_.may_lead && now.lost_from == restriction_.lost_from) return;
  restriction_ = now;
  node_.Step(now);
  turns_.Request();
}

// The entry may have come from a member that had not cut it, or a new leader may have overwritten
// it.
void LostEntries::ReviewStateNeed() {
  if (!state_needed_) return;
  const LogIndex applied = machine_.applied().index;
  const auto needs_it = [&](raft::EntryId id) {
    return id.index > applied && id.index <= *state_needed_;
  };
  if (std::ranges::any_of(lost_, needs_it)) return;
  state_needed_.reset();
  callbacks_.on_state_needed(std::nullopt);
}

// ---- Asking others ----

std::vector<NodeId> LostEntries::Peers() const {
  std::vector<NodeId> peers;
  const raft::ConfState conf = node_.status().conf;
  for (const auto* list : {&conf.voters, &conf.voters_outgoing, &conf.learners}) {
    for (const NodeId id : *list) {
      if (id != options_.self && !raft::conf_change::IsWitness(conf, id)) peers.push_back(id);
    }
  }
  return peers;
}

// As many as one question may hold. Starts after ask_after_, and wraps around to the first one.
std::vector<raft::EntryId> LostEntries::NextWanted() const {
  if (lost_.size() <= kMaxEntriesWanted) return lost_;
  auto from = std::ranges::upper_bound(lost_, ask_after_, {}, &raft::EntryId::index);
  if (from == lost_.end()) from = lost_.begin();
  const auto count = std::min<std::ptrdiff_t>(kMaxEntriesWanted, lost_.end() - from);
  return {from, from + count};
}

// Every second question goes to the leader, the rest to the other members in turn.
void LostEntries::Ask() {
  if (lost_.empty()) return;
  const std::vector<NodeId> peers = Peers();
  if (times_asked_ >= 2 * peers.size()) reads_.Start(options_.self, ReadAgain());
  if (peers.empty()) return;
  const size_t time = times_asked_++;
  const NodeId leader = node_.leader();
  const bool ask_leader = time % 2 == 0 && leader != kNobody && leader != options_.self;
  // When every member has been asked for the same entries without success, ask for the next ones.
  if (time > 0 && time % (2 * peers.size()) == 0) {
    for (const raft::EntryId id : NextWanted()) ask_after_ = id.index;
  }
  const EntriesWanted wanted{options_.group, NextWanted()};
  sender_.Send(ask_leader ? leader : peers[time / 2 % peers.size()], transport::Channel::kControl,
               EncodeEntriesWanted(wanted));
}

env::Future<Result<std::vector<raft::Entry>>> LostEntries::Read(LogIndex index) const {
  env::Future<Result<std::vector<raft::Entry>>> read;
  wal_.ReadAsync(options_.group, index, index, 1, read.Setter());
  return read;
}

// The read that lost them may have failed on all members at once, and only for a moment. A bad
// sector holds up the loop, so the others are asked first.
env::Routine<> LostEntries::ReadAgain() {
  size_t bytes = 0, count = 0;
  const std::vector<raft::EntryId> lost = wal_.Lost(options_.group);
  for (const raft::EntryId id : lost) {
    if (std::ranges::count(wal_.Lost(options_.group), id) == 0) continue;  // cut meanwhile
    const auto reading = Read(id.index);
    auto read = co_await reading;
    if (!read.ok() || !turns_.running()) co_return;
    bytes += read->front().data.size();
    OnFound({options_.group, /*gone=*/false, std::move(read->front())});
    if (bytes > kMaxAnswerBytes || ++count == kMaxEntriesWanted) co_return;
  }
}

void LostEntries::OnFound(const EntryFound& found) {
  const raft::EntryId id = found.entry.id();
  if (std::ranges::find(lost_, id) == lost_.end()) return;
  if (found.gone) return OnGone(id.index);
  wal_.Mend(options_.group, found.entry, turns_.Guard([this](const Status& status) {
    if (!status.ok()) return turns_.Stop(status);
    Poll();
  }));
}

// Others have cut it. So it was committed, and only snapshots hold it.
void LostEntries::OnGone(LogIndex index) {
  const raft::EntryId durable = machine_.durable();
  if (durable.index >= index && node_.TermAt(durable.index) == durable.term) {
    cutter_.CutThrough(index);  // the entry is applied here, so nobody needs it
    Poll();
  } else if (index > machine_.applied().index && options_.damage.ok()) {
    // (Applied entries are on their way into the state machine's files.)
    state_needed_ = std::max(state_needed_.value_or(index), index);
    callbacks_.on_state_needed(*state_needed_);
  }
}

env::Routine<> LostEntries::Send(NodeId to, EntriesWanted wanted) const {
  size_t bytes = 0;
  for (const raft::EntryId id : wanted.ids) {
    const raft::NodeStatus status = node_.status();
    EntryFound found{options_.group, id.index < status.first_index, {}};
    found.entry.term = id.term;
    found.entry.index = id.index;
    if (!found.gone) {
      if (id.index > status.stable_index || node_.TermAt(id.index) != id.term) continue;
      const auto reading = Read(id.index);
      auto read = co_await reading;
      if (!turns_.running()) co_return;
      if (!read.ok()) continue;  // lost here too
      found.entry = std::move(read->front());
    }
    bytes += found.entry.data.size();
    sender_.Send(to, transport::Channel::kBulk, EncodeEntryFound(found));
    if (bytes > kMaxAnswerBytes) co_return;
  }
}

// ---- Cutting ----

// Entries below the state machine's durable point are not needed here. Once each other member has
// been asked for their data without success, they are cut. A member that lacks them gets a
// snapshot.
void LostEntries::CutLost() {
  const raft::EntryId durable = machine_.durable();
  if (lost_.empty() || lost_.front().index > durable.index) return;
  // The last question of a round has had its time only when the next round begins.
  const size_t round = 2 * Peers().size();
  if (round > 0 && times_asked_ <= round) return;
  CHECK(node_.TermAt(durable.index) == durable.term, "the log and the state match");
  log::Warn(
      "no member has the data of lost entries, but the state holds their effects: the log is cut "
      "there",
      {{"member", options_.self}, {"index", durable.index}, {"group", options_.group.value}});
  const auto after = std::ranges::upper_bound(lost_, durable.index, {}, &raft::EntryId::index);
  cutter_.CutThrough(std::prev(after)->index);
}

// A part of the log may be damaged beyond repair. Nobody needs it once the state machine holds its
// entries durably. Until then this process must not restart.
void LostEntries::CutDamaged() {
  const LogIndex upto = wal_.DamagedUpTo(options_.group);
  if (upto == LogIndex()) return;
  if (machine_.durable().index < upto) {
    if (machine_.applied() != machine_.durable()) machine_.Flush();
    return;
  }
  log::Warn("a part of the log is damaged, but the state holds its effects: the log is cut there",
            {{"member", options_.self}, {"index", upto}, {"group", options_.group.value}});
  cutter_.CutThrough(upto);
}

}  // namespace cairn::replica
