#include "src/cluster/member/lineage_keeper.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "src/base/log.h"
#include "src/cluster/member/groups/group_frames.h"
#include "src/cluster/member/lineage_rules.h"
#include "src/raft/codec.h"

namespace cairn::member {
namespace {

using transport::Lineage;

// Tells backups that the cluster has existed under its id before it had this identity.
constexpr uint64_t kUpgradedBit = 1;

bool IsOfNamedStore(uint8_t kind, std::string_view payload) {
  return GroupOfFrame(kind, payload).value_or(kFirstGroup) != kFirstGroup;
}

// A restored state is no history: all members begin with it, and none has published its name there.
bool HasHistory(const FirstGroupStatus& first) {
  const auto has_run = [](const membership::Member& m) { return !m.is_witness && !m.name.empty(); };
  return first.raft.last_index > first.raft.log.base.index ||
         std::ranges::any_of(first.cluster->members, has_run);
}

// Nothing if the payload is no message of the first group's leader.
std::optional<Term> TermOfLeader(const SharedBytes& payload) {
  const auto decoded = raft::Decode(payload);
  if (!decoded.ok()) return std::nullopt;
  const raft::MessageBody& body = decoded->message.body;
  const bool leads = std::holds_alternative<raft::AppendEntries>(body) ||
                     std::holds_alternative<raft::Heartbeat>(body) ||
                     std::holds_alternative<raft::InstallSnapshot>(body);
  return leads ? std::optional(decoded->message.term) : std::nullopt;
}

// A record of its versions would prove less: a restore writes one for each member.
bool HasPublishedName(const FirstGroupStatus& first, NodeId peer) {
  const std::optional<membership::Member> member = first.cluster->Find(peer);
  return member && !member->name.empty();
}

bool GrantsVote(const SharedBytes& payload) {
  const auto decoded = raft::Decode(payload);
  if (!decoded.ok()) return false;
  const auto* const pre_vote = std::get_if<raft::RequestPreVoteReply>(&decoded->message.body);
  const auto* const vote = std::get_if<raft::RequestVoteReply>(&decoded->message.body);
  return (pre_vote != nullptr && pre_vote->granted) || (vote != nullptr && vote->granted);
}

}  // namespace

LineageKeeper::LineageKeeper(env::Env env, const MemberOptions& options,
                             const FirstGroupStatus& first, Parts parts)
    : executor_(env.executor),
      options_(options),
      first_(first),
      parts_(std::move(parts)),
      file_(env, env::ParentOf(options.store_folder)) {}

Status LineageKeeper::Load() {
  if (Status s = Noted(file_.Load()); !s.ok()) return s;
  parts_.required_format = RequiredFormat();
  const version::Version required(RequiredFormat());
  if (required <= options_.speaks.highest) return OkStatus();
  return version::DoesNotSpeak(required, options_.speaks);
}

transport::Gate* LineageKeeper::Guard(transport::Options& options) {
  options.on_older_connected = [this](NodeId peer, uint32_t highest) { older_[peer] = highest; };
  // In the first group, an old program halts at the agreement. The other groups have no such entry,
  // so there it would skip the commands that it does not know.
  options.may_send_to_older = [this](NodeId peer, const transport::Frame&) {
    return older_.at(peer) >= RequiredFormat();
  };
  return this;
}

void LineageKeeper::OnOpened() {
  agreed_ = first_.cluster->agreed;
  file_.SetHistory(HasHistory(first_));
  RecordAgreedFormat();
}

// ---- The identity ----

// Takes the result of each change that may settle it.
Status LineageKeeper::Noted(Status recorded) {
  if (lineage().settled) parts_.identity = lineage().identity;
  return recorded;
}

bool LineageKeeper::Leads() const { return first_.raft.leader == options_.self; }

void LineageKeeper::Lead() {
  if (lineage().settled || !Leads()) return;
  const raft::NodeStatus& status = first_.raft;
  const Term term = status.term;
  const bool just_elected = std::exchange(led_, term) != term;
  if (proposed_ != term)
    settles_at_ = (just_elected ? status.commit_index : status.last_index).Next();
  const bool alone =
      status.conf.voters == std::vector{options_.self} && status.conf.voters_outgoing.empty();
  Lineage next = lineage();
  if (next.identity == 0) {
    next.identity = membership::DrawIdentity(executor_.random());
    if (!next.blank) next.identity |= kUpgradedBit;
  }
  next.term = std::max(term, next.term);  // the status may be older than a later leader's frame
  next.blank = false;
  next.settled = alone || status.commit_index >= settles_at_;
  const Status recorded = Noted(file_.Record(next));
  if (recorded.ok()) proposed_ = term;
  // With an entry and no identity, this member would later look like one of another cluster.
  if (just_elected && lineage().blank) parts_.stop_first_group(recorded);
}

bool LineageKeeper::NeedsEntry() const {
  return !lineage().settled && Leads() && proposed_ == first_.raft.term &&
         first_.raft.last_index < settles_at_;
}

bool LineageKeeper::HasSeen(NodeId peer) const {
  return HasPublishedName(first_, peer) || first_.cluster->speaks.contains(peer);
}

// A member publishes itself through a leader, whose identity it has recorded before. So a founder
// that is merely late has no name in the state, and its vote counts.
bool LineageKeeper::MayHaveLostData(NodeId peer, const Lineage& theirs) const {
  const Lineage& own = lineage();
  const bool lacks_history =
      own.settled ? theirs.identity != own.identity && !membership::PredatesIdentity(theirs)
                  : theirs.blank && membership::PredatesIdentity(own);
  if (!lacks_history) return false;
  // The leader publishes for a witness, and an empty witness always asks to rejoin.
  const std::optional<membership::Member> member = first_.cluster->Find(peer);
  if (member && member->is_witness) return false;
  // After a start, the entry that tells of the peer may still wait to be replayed.
  return HasPublishedName(first_, peer) || first_.raft.applied_index < first_.raft.commit_index;
}

// Empty members that are a majority begin without asking to rejoin. Only an old member can tell
// that they have acknowledged entries before, which its own log may lack.
bool LineageKeeper::RefuseVote(NodeId peer, const Lineage& theirs, const SharedBytes& payload) {
  if (!MayHaveLostData(peer, theirs) || !GrantsVote(payload)) return false;
  if (HasPublishedName(first_, peer) && refused_votes_.Allow(executor_.Now())) {
    log::Error(
        "a member has lost its data, so its vote does not count; see "
        "docs/operating/repair.md#members-of-different-clusters",
        {{"peer", peer}});
  }
  return true;
}

Status LineageKeeper::Judge(NodeId peer, const Lineage& theirs) const {
  const Lineage& own = lineage();
  if (own.identity == theirs.identity) return OkStatus();
  if (own.former != 0 && own.former == theirs.identity && first_.cluster->Removed(peer)) {
    return {StatusCode::kAborted, "the cluster was recovered, and the other member removed"};
  }
  // Every entry of this cluster came with its identity, so the peer has its own from elsewhere.
  const bool older_data = membership::PredatesIdentity(theirs) && !own.mixed &&
                          (own.settled || Leads()) && !HasSeen(peer);
  if (older_data || membership::Conflict(own, theirs))
    return membership::DifferentClusters(own, theirs);
  return OkStatus();
}

// A blank member learns only from a leader. Otherwise blank members could take an old cluster's
// identity, and then elect one of themselves.
bool LineageKeeper::LearnFrom(const Lineage& theirs) {
  const Lineage& own = lineage();
  const bool same = own.identity != 0 && own.identity == theirs.identity;
  if (theirs.settled && !own.settled && (same || membership::PredatesIdentity(own)))
    return Noted(file_.Adopt(theirs)).ok();
  return true;
}

bool LineageKeeper::FollowLeader(const Lineage& theirs, const SharedBytes& payload) {
  const Lineage& own = lineage();
  if (own.settled && own.identity == theirs.identity) return true;  // saves the decoding
  const std::optional<Term> term = TermOfLeader(payload);
  if (!term || *term < first_.raft.term) return true;
  const LeaderVerdict verdict = JudgeLeader(own, theirs, *term);
  if (verdict == LeaderVerdict::kAdopt) return Noted(file_.Adopt(theirs)).ok();
  return verdict == LeaderVerdict::kTake;
}

// ---- The format ----

void LineageKeeper::OnAgreed(version::Version agreed) {
  agreed_ = agreed;
  RecordAgreedFormat();
}

// False: the disk has failed.
bool LineageKeeper::RecordAgreedFormat() { return RecordFormat(agreed_.value); }

bool LineageKeeper::RecordFormat(uint32_t format) {
  if (format <= lineage().format || format < version::kOldestServed.value) return true;
  if (!parts_.lock_out_old_programs().ok()) return false;
  Lineage next = lineage();
  next.format = format;
  if (!file_.Record(next).ok()) return false;
  parts_.required_format = RequiredFormat();
  return true;
}

// A lower format in the lineage may be a mere precaution, on which the cluster never agreed.
uint32_t LineageKeeper::RequiredFormat() const {
  return lineage().format >= version::kOldestServed.value ? lineage().format : 0;
}

// ---- Frames ----

bool LineageKeeper::OnSending(const transport::Frame& frame) {
  Lead();
  return RecordAgreedFormat() || !IsOfNamedStore(frame.kind, frame.head);
}

bool LineageKeeper::OnReceiving(const transport::Remote& from, uint8_t kind,
                                const SharedBytes& payload) {
  if (!from.lineage || from.highest_format < RequiredFormat()) return false;
  const Lineage& theirs = *from.lineage;
  if (!LearnFrom(theirs)) return false;
  if (!IsOfNamedStore(kind, payload.view())) {
    if (replica::FrameKind{kind} != replica::FrameKind::kRaft) return true;
    return !RefuseVote(from.id, theirs, payload) && FollowLeader(theirs, payload);
  }
  // Restored members have named stores before the first group has decided who belongs together.
  const Lineage& own = lineage();
  const bool together = own.identity == theirs.identity || own.mixed || theirs.mixed;
  return together && !own.blank && !theirs.blank && RecordFormat(theirs.format);
}

}  // namespace cairn::member
