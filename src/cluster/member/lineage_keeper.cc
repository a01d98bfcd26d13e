#include "src/cluster/member/lineage_keeper.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "src/base/log.h"
#include "src/cluster/member/group_member.h"
#include "src/cluster/member/groups/group_frames.h"
#include "src/cluster/version/lineages.h"
#include "src/raft/codec.h"
#include "src/store/command/command.h"

namespace cairn::member {
namespace {

using transport::Lineage;
using version::kLineages;

// Tells backups that the cluster has existed under its id before it had this identity.
constexpr uint64_t kUpgradedBit = 1;

bool IsOfNamedStore(uint8_t kind, std::string_view payload) {
  return GroupOfFrame(kind, payload).value_or(kFirstGroup) != kFirstGroup;
}

// A restored state is no history: all members begin with it, and none has published its name there.
bool HasHistory(GroupMember& first) {
  const raft::NodeStatus status = first.replica().status();
  const auto has_run = [](const membership::Member& m) { return !m.is_witness && !m.name.empty(); };
  return status.last_index > status.log.base.index ||
         std::ranges::any_of(first.cluster().Members(), has_run);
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
bool HasPublishedName(GroupMember& first, NodeId peer) {
  const std::optional<membership::Member> member = first.cluster().Find(peer);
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
                             std::function<Status()> lock_out_old_programs)
    : options_(options),
      lock_out_old_programs_(std::move(lock_out_old_programs)),
      file_(env, env::ParentOf(options.store_folder)) {}

Status LineageKeeper::Load() {
  if (Status s = file_.Load(); !s.ok()) return s;
  const version::Version required(RequiredFormat());
  if (required <= options_.speaks.highest) return OkStatus();
  return version::DoesNotSpeak(required, options_.speaks);
}

transport::Gate* LineageKeeper::Guard(transport::Options& options) {
  if (options_.speaks.highest < kLineages) return nullptr;
  options.on_older_connected = [this](NodeId peer, uint32_t highest) { older_[peer] = highest; };
  options.may_send_to_older = std::bind_front(&LineageKeeper::OnSendingToOlder, this);
  return this;
}

void LineageKeeper::Follow(GroupMember* first) {
  if (options_.speaks.highest < kLineages) return;
  if (first_ != nullptr) first_->replica_observers().Remove(this);
  first_ = first;
  if (first == nullptr) return;
  file_.SetHistory(HasHistory(*first));
  // Release 0.4.0 has run here, and did not record what it took.
  const std::optional<version::Range> before = first->versions().Of(options_.self);
  if (before && before->highest == version::kFifth) RecordFormat(version::kFifth.value);
  RecordAgreedFormat();
  first->replica_observers().Add(this, [this] { Lead(); });
  Poll();
}

// ---- The identity ----

bool LineageKeeper::Leads() const {
  return first_ != nullptr && first_->replica().leader() == options_.self;
}

// This runs before a new leader's first message, and before any message that tells of a commit.
void LineageKeeper::Lead() {
  if (lineage().settled || !Leads()) return;
  const Term term = first_->replica().term();
  const bool just_elected = std::exchange(led_, term) != term;
  // An older program would acknowledge entries without recording the identity.
  if (lineage().mixed && first_->versions().agreed() < kLineages) return file_.SetHistory(true);
  const raft::NodeStatus status = first_->replica().status();
  if (proposed_ != term)
    settles_at_ = (just_elected ? status.commit_index : status.last_index).Next();
  const bool alone =
      status.conf.voters == std::vector{options_.self} && status.conf.voters_outgoing.empty();
  Lineage next = lineage();
  if (next.identity == 0) {
    next.identity = membership::DrawIdentity(first_->env().executor.random());
    if (!next.blank) next.identity |= kUpgradedBit;
  }
  next.term = term;
  next.blank = false;
  next.settled = alone || status.commit_index >= settles_at_;
  const Status recorded = file_.Record(next);
  if (recorded.ok()) proposed_ = term;
  // With an entry and no identity, this member would later look like one of another cluster.
  if (just_elected && lineage().blank) first_->replica().Stop(recorded);
}

// An idle leader needs an entry to settle the identity. Publishing its versions again is harmless.
void LineageKeeper::Poll() {
  if (lineage().settled) return;
  env::Executor& executor = first_->env().executor;
  executor.Schedule(executor.Now() + options_.replica.heartbeat_interval, [this, &executor] {
    if (first_ == nullptr) return;
    Lead();
    Poll();
    replica::Replica& replica = first_->replica();
    if (lineage().settled || !Leads() || proposed_ != replica.term()) return;
    if (replica.status().last_index >= settles_at_) return;
    std::string command;
    command::Encode(command::Kind::kMemberVersion,
                    version::EncodePublished({options_.self, options_.speaks}), &command);
    replica.Propose(command, executor.Now() + options_.replica.election_timeout,
                    [](const Result<std::string>&) {});
  });
}

bool LineageKeeper::HasSeen(NodeId peer) const {
  if (first_ == nullptr) return false;
  return HasPublishedName(*first_, peer) || first_->versions().Of(peer).has_value();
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
  const std::optional<membership::Member> member = first_->cluster().Find(peer);
  if (member && member->is_witness) return false;
  // After a start, the entry that tells of the peer may still wait to be replayed.
  const raft::NodeStatus status = first_->replica().status();
  return HasPublishedName(*first_, peer) || status.applied_index < status.commit_index;
}

// Empty members that are a majority begin without asking to rejoin. Only an old member can tell
// that they have acknowledged entries before, which its own log may lack.
bool LineageKeeper::RefuseVote(NodeId peer, const Lineage& theirs, const SharedBytes& payload) {
  if (!MayHaveLostData(peer, theirs) || !GrantsVote(payload)) return false;
  if (HasPublishedName(*first_, peer) && refused_votes_.Allow(first_->env().executor.Now())) {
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
  if (own.former != 0 && own.former == theirs.identity && first_ != nullptr &&
      first_->cluster().Removed(peer)) {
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
    return file_.Adopt(theirs).ok();
  return !same || !theirs.mixed || RecordMixed();
}

bool LineageKeeper::FollowLeader(const Lineage& theirs, const SharedBytes& payload) {
  const Lineage& own = lineage();
  const bool predates = membership::PredatesIdentity(theirs);
  if (own.settled && (own.identity == theirs.identity || predates)) return true;
  if (predates && theirs.identity == 0 && membership::PredatesIdentity(own)) return true;
  const std::optional<Term> term = TermOfLeader(payload);
  if (!term || *term < first_->replica().term()) return true;
  if (own.settled) return false;
  if (theirs.settled || theirs.term >= std::max(*term, own.term)) return file_.Adopt(theirs).ok();
  // The leader has proposed nothing. It waits for older programs, or its disk has failed.
  if (!predates || !RecordMixed()) return false;
  file_.SetHistory(true);
  return true;
}

bool LineageKeeper::RecordMixed() {
  Lineage next = lineage();
  next.mixed = true;
  return file_.Record(next).ok();
}

// ---- The format ----

bool LineageKeeper::RecordAgreedFormat() {
  if (first_ == nullptr || first_->versions().agreed() < version::kFifth) return true;
  return RecordFormat(first_->versions().agreed().value);
}

bool LineageKeeper::RecordFormat(uint32_t format) {
  if (format <= lineage().format) return true;
  if (format >= kLineages.value && !lock_out_old_programs_().ok()) return false;
  Lineage next = lineage();
  next.format = format;
  return file_.Record(next).ok();
}

// A lower format in the lineage may be a mere precaution, on which the cluster never agreed.
uint32_t LineageKeeper::RequiredFormat() const {
  return lineage().format >= kLineages.value ? lineage().format : 0;
}

// ---- Frames ----

bool LineageKeeper::OnSending(const transport::Frame& frame) {
  Lead();
  return RecordAgreedFormat() || !IsOfNamedStore(frame.kind, frame.head);
}

// In the first group, an old program halts at the agreement. The other groups have no such entry,
// so there it would skip the commands that it does not know.
bool LineageKeeper::OnSendingToOlder(NodeId peer, const transport::Frame& frame) {
  const uint32_t highest = older_.at(peer);
  if (highest < RequiredFormat()) return false;
  if (highest < kLineages.value && !RecordMixed()) return false;
  return highest >= lineage().format || !IsOfNamedStore(frame.kind, frame.head);
}

bool LineageKeeper::OnReceiving(const transport::Remote& from, uint8_t kind,
                                const SharedBytes& payload) {
  if (first_ == nullptr || from.highest_format < RequiredFormat()) return false;
  if (!from.lineage && !RecordMixed()) return false;
  // A program that tells no lineage may hold any format that it speaks.
  const uint32_t untold = std::min(from.highest_format, version::kFifth.value);
  const Lineage theirs = from.lineage.value_or(Lineage{.mixed = true, .format = untold});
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
