#include "src/cluster/monitor/survey.h"

#include <algorithm>

#include "src/base/log.h"
#include "src/cluster/monitor/background.h"
#include "src/cluster/monitor/service_rows.h"
#include "src/cluster/monitor/site.h"
#include "src/cluster/monitor/stores.h"
#include "src/cluster/monitor/words.h"

namespace cairn::monitor {
namespace {

using cairnpb::Member;
using cairnpb::Vitals;

uint64_t Excess(uint64_t a, uint64_t b) { return a > b ? a - b : 0; }

// The error begins with the address, and often names it again.
std::string ErrorOf(const Link& link) {
  const std::string& error = link.last_error;
  const std::string address = error.substr(0, error.find(' '));
  const std::string twice = address + " connect to " + address;
  return Printable(error.starts_with(twice) ? address + error.substr(twice.size()) : error);
}

// After a crash, the entry that admitted the witness may need a leader to be applied again. But only
// a witness knows of entries and tells nothing of its work.
bool IsWitness(const membership::Member& member, const Contacts& contacts) {
  const Contact* contact = contacts.Find(member.id);
  return member.is_witness || (contact != nullptr && contact->vitals &&
                               !contact->vitals->has_work() && contact->vitals->commit_index() > 0);
}

}  // namespace

Survey::Survey(const Observation& seen, const Contacts& contacts, Mark earlier)
    : seen_(seen), contacts_(contacts), earlier_(earlier), fresh_{{seen.self, &seen.vitals}} {
  for (const auto& [id, contact] : contacts.all()) {
    if (contact.fresh()) fresh_[id] = &*contact.vitals;
  }
  for (const auto& [id, vitals] : fresh_) {
    commit_index_ = std::max(commit_index_, vitals->commit_index());
    term_ = std::max(term_, vitals->term());
  }
  leader_ = FindLeader();
}

const Vitals* Survey::Fresh(NodeId id) const {
  const auto found = fresh_.find(id);
  return found == fresh_.end() ? nullptr : found->second;
}

const Vitals* Survey::Latest(NodeId id) const {
  const Contact* contact = contacts_.Find(id);
  return contact != nullptr && contact->vitals ? &*contact->vitals : Fresh(id);
}

// ---- Majority and leader

bool Survey::Reached(NodeId id) const {
  const Contact* contact = contacts_.Find(id);
  return id == seen_.self || (contact != nullptr && contact->reached);
}

bool Survey::ReachedOnlyByOthers(NodeId id) const {
  const Contact* contact = contacts_.Find(id);
  if (contact == nullptr || contact->reached || !contact->settled()) return false;
  return std::ranges::any_of(fresh_, [id](const auto& other) {
    return std::ranges::count(other.second->reaches(), id.value) > 0;
  });
}

bool Survey::MayVote(NodeId id) const {
  if (const Vitals* vitals = Fresh(id)) return vitals->stopped().empty() && !vitals->rejoining();
  return Reached(id) || ReachedOnlyByOthers(id);
}

uint32_t Survey::CountWorking(const std::vector<NodeId>& voters) const {
  return static_cast<uint32_t>(
      std::ranges::count_if(voters, [this](NodeId id) { return MayVote(id); }));
}

bool Survey::HasMajority() const {
  const auto enough = [this](const std::vector<NodeId>& voters) {
    return voters.empty() || CountWorking(voters) > voters.size() / 2;
  };
  return enough(seen_.voters) && enough(seen_.voters_outgoing);
}

// Members believe in a lost leader for an election timeout. The report does not.
NodeId Survey::FindLeader() const {
  if (!HasMajority()) return kNobody;
  if (const NodeId own(seen_.vitals.leader()); MayVote(own)) return own;
  for (const auto& [id, vitals] : fresh_) {
    const NodeId leader(vitals->leader());
    if (vitals->term() == term_ && leader != seen_.self && MayVote(leader)) return leader;
  }
  return kNobody;
}

Mark Survey::mark() const {
  const Vitals* leader = Fresh(leader_);
  if (leader == nullptr) return {commit_index_};
  return {commit_index_, leader->term(), leader->last_index()};
}

// ---- Lag

std::optional<uint64_t> Survey::MatchOf(NodeId id) const {
  const Vitals* leader = Fresh(leader_);
  if (leader == nullptr) return std::nullopt;
  for (const Vitals::Follower& follower : leader->followers()) {
    // 0: it has not answered this leader yet.
    if (follower.id() == id.value && follower.match_index() > 0) return follower.match_index();
  }
  return std::nullopt;
}

bool Survey::IsBehind(NodeId id) const {
  if (leader_ == kNobody) return false;
  if (const Vitals* vitals = Fresh(id)) return vitals->applied_index() < earlier_.commit_index;
  return Fresh(leader_) != nullptr && MatchOf(id).value_or(0) < earlier_.commit_index;
}

// While entries flow, only two indexes that one member has read at one moment can be subtracted.
std::optional<uint64_t> Survey::LagOf(NodeId id) const {
  const Vitals* fresh = Fresh(id);
  const uint64_t unapplied =
      fresh == nullptr ? 0 : Excess(fresh->commit_index(), fresh->applied_index());
  if (fresh != nullptr && IsBehind(id)) return Excess(commit_index_, fresh->applied_index());
  if (const auto match = MatchOf(id)) {
    return Excess(Fresh(leader_)->commit_index(), *match) + unapplied;
  }
  if (fresh != nullptr && leader_ != kNobody) return unapplied;
  if (const Vitals* latest = Latest(id)) return Excess(commit_index_, latest->applied_index());
  return std::nullopt;
}

// ---- Members

std::string Survey::NameOf(NodeId id) const {
  const auto member = std::ranges::find(seen_.members, id, &membership::Member::id);
  if (member != seen_.members.end() && !member->name.empty()) return Printable(member->name);
  const Vitals* vitals = Latest(id);
  if (vitals != nullptr && !vitals->name().empty()) return vitals->name();
  const auto listed = std::ranges::find(seen_.listed, id, &membership::Member::id);
  return listed != seen_.listed.end() ? Printable(listed->name) : log::Hex(id.value);
}

Member::State Survey::StateOf(const membership::Member& member) const {
  const NodeId id = member.id;
  if (ReachedOnlyByOthers(id)) return Member::CUT_OFF;
  if (!Reached(id)) {
    return member.name.empty() && Latest(id) == nullptr ? Member::UNSTARTED : Member::DOWN;
  }
  if (const Vitals* vitals = Fresh(id)) {
    if (!vitals->stopped().empty()) return Member::STOPPED;
    if (!vitals->damage().empty()) return Member::DAMAGED;
    if (vitals->rejoining()) return Member::NO_VOTE;
    if (leader_ != kNobody && leader_ != id && vitals->leader() == 0) return Member::LEADERLESS;
  } else if (!contacts_.Find(id)->older) {
    return Member::CONNECTING;
  }
  return !IsWitness(member, contacts_) && IsBehind(id) ? Member::BEHIND : Member::OK;
}

Member::Role Survey::RoleOf(const membership::Member& member) const {
  if (member.id == leader_) return Member::LEADER;
  if (member.is_learner) return Member::LEARNER;
  if (member.joining) return Member::JOINING;
  if (IsWitness(member, contacts_)) return Member::WITNESS;
  return leader_ != kNobody && MayVote(member.id) ? Member::FOLLOWER : Member::VOTER;
}

void Survey::DescribeLinks(NodeId id, Member* to) const {
  const Contact* contact = contacts_.Find(id);
  if (contact != nullptr) {
    const Link& link = contact->link;
    to->set_older(contact->older);
    if (const auto ahead = contact->ClockAheadMs()) to->set_clock_ahead_ms(*ahead);
    if (!contact->reached) {
      to->set_unreached_seconds((seen_.now - contact->changed) / env::seconds(1));
      to->set_reason(link.connected_since ? "it is connected, but sends nothing" : ErrorOf(link));
    } else if (link.round_trip > env::Duration(0)) {
      to->set_round_trip_ms(std::chrono::duration<float, std::milli>(link.round_trip).count());
    }
  }
  const Vitals* vitals = Fresh(id);
  if (vitals == nullptr || (contact != nullptr && !contact->settled())) return;
  for (const uint64_t missed : vitals->misses()) {
    const NodeId other(missed);
    const Contact* ours = contacts_.Find(other);
    if (ours != nullptr && !ours->settled()) continue;
    if (Reached(other) || ReachedOnlyByOthers(other)) to->add_cannot_reach(NameOf(other));
  }
}

Member Survey::Describe(const membership::Member& member) const {
  Member to;
  to.set_name(NameOf(member.id));
  to.set_id(log::Hex(member.id.value));
  to.set_role(RoleOf(member));
  to.set_state(StateOf(member));
  for (const std::string& url : member.client_urls) to.add_client_urls(Printable(url));
  for (const std::string& url : member.peer_urls) to.add_peer_urls(Printable(url));
  if (const auto lag = LagOf(member.id); lag && !IsWitness(member, contacts_)) to.set_lag(*lag);
  if (const Vitals* latest = Latest(member.id)) to.set_version(latest->version());
  if (const Vitals* vitals = Fresh(member.id)) {
    to.set_reason(vitals->stopped().empty() ? vitals->damage() : vitals->stopped());
    if (!IsWitness(member, contacts_)) to.set_data_bytes(vitals->data_bytes());
    if (vitals->quota_bytes() > 0) to.set_quota_bytes(vitals->quota_bytes());
    to.set_log_bytes(vitals->log_bytes());
    to.set_uptime_seconds(vitals->uptime_seconds());
    if (vitals->has_machine()) *to.mutable_machine() = vitals->machine();
    to.set_zookeeper_open(vitals->zookeeper_open());
    *to.mutable_unusable_disks() = vitals->unusable_disks();
    if (!vitals->s3_url().empty()) to.set_s3_url(vitals->s3_url());
  }
  if (member.id == seen_.self) to.set_clock_ahead_ms(0);
  DescribeLinks(member.id, &to);
  return to;
}

Tellers Survey::tellers() const {
  Tellers all;
  for (const membership::Member& member : seen_.members) {
    if (!IsWitness(member, contacts_)) all.push_back({NameOf(member.id), Fresh(member.id)});
  }
  return all;
}

cairnpb::Report Survey::Facts() const {
  cairnpb::Report report;
  report.set_cluster_id(log::Hex(seen_.cluster.value));
  report.set_seen_from(NameOf(seen_.self));
  report.set_time_ms(seen_.unix_ms);
  if (leader_ != kNobody) report.set_leader(NameOf(leader_));
  const bool follows = leader_ != kNobody && leader_.value == seen_.vitals.leader();
  report.set_term(follows ? seen_.vitals.term() : term_);
  report.set_voters(static_cast<uint32_t>(seen_.voters.size()));
  report.set_working_voters(CountWorking(seen_.voters));
  report.set_has_majority(HasMajority());
  report.set_stalled(mark().term == earlier_.term && commit_index_ < earlier_.last_index);
  for (const auto& [id, vitals] : fresh_) {
    const bool fewer = !report.has_data_copies() || vitals->data_copies() < report.data_copies();
    if (vitals->has_data_copies() && fewer) report.set_data_copies(vitals->data_copies());
    if (vitals->objects().applied_index() > report.objects().applied_index())
      *report.mutable_objects() = vitals->objects();
    if (vitals->jobs().term() > report.jobs().term()) *report.mutable_jobs() = vitals->jobs();
  }
  report.set_format_version(seen_.format_version);
  report.set_revision(seen_.revision);
  report.set_keys(seen_.keys);
  report.set_leases(seen_.leases);
  report.set_users(seen_.users);
  if (const int64_t time = seen_.vitals.backups().cluster_ms()) report.set_cluster_backup_ms(time);
  if (const int64_t time = BackupMsOf(seen_, kFirstGroup)) report.set_default_backup_ms(time);
  for (const membership::Member& member : seen_.members) {
    *report.add_members() = Describe(member);
    if (const Vitals* vitals = Fresh(member.id)) {
      CountRows(NameOf(member.id), *vitals, &report);
      MergeBackground(NameOf(member.id), *vitals, &report);
      MergeSite(*vitals, &report);
    }
  }
  std::sort(report.mutable_members()->pointer_begin(), report.mutable_members()->pointer_end(),
            [](const Member* a, const Member* b) { return a->name() < b->name(); });
  for (const Observation::Alarm& alarm : seen_.alarms) {
    cairnpb::Alarm* to = report.add_alarms();
    to->set_type(alarm.type);
    to->set_member(NameOf(alarm.member));
  }
  std::map<NodeId, Holder> holders;
  for (const membership::Member& m : seen_.members)
    holders[m.id] = {NameOf(m.id), Reached(m.id), Fresh(m.id)};
  DescribeStores(seen_, holders, &report);
  return report;
}

}  // namespace cairn::monitor
