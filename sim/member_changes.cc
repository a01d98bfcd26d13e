#include "sim/member_changes.h"

#include <utility>
#include <vector>

#include "proto/etcd/rpc.pb.h"
#include "src/store/command/command.h"

namespace cairn::sim {

using env::sim::Process;

namespace {

std::string Command(command::Kind kind, const google::protobuf::Message& message) {
  std::string command;
  command::Encode(kind, message.SerializeAsString(), &command);
  return command;
}

}  // namespace

MemberChanges::MemberChanges(env::sim::World& world, Cluster& cluster, const RunOptions& options)
    : world_(world), cluster_(cluster), options_(options), random_(options.seed ^ 0x6d656d62) {}

bool MemberChanges::Strike() {
  size_t i = cluster_.AnyMember(random_);
  if (random_.Chance(0.5)) i = cluster_.Leader().value_or(i);
  return StrikeAt(i);
}

void MemberChanges::StrikeAtChangeOfLeader() {
  const std::optional<size_t> leader = cluster_.Leader();
  const bool begins = leader.has_value() && leader != leader_;
  leader_ = leader;
  if (stopped_) return;
  if (begins && random_.Chance(0.5)) StrikeAt(*leader);
  if (!leader.has_value() && random_.Chance(0.02)) StrikeAt(cluster_.AnyMember(random_));
}

bool MemberChanges::StrikeAt(size_t i) {
  member::GroupMember* asked = cluster_.member(i);
  if (asked == nullptr || !asked->replica().health().ok()) return false;
  std::string command = random_.Chance(0.4) ? Add() : RemoveOrPromote(*asked);
  if (command.empty()) return false;
  Ask(i, command);
  return true;
}

std::string MemberChanges::Add() {
  for (size_t i = 0; i < cluster_.size(); ++i) {
    if (cluster_.used(i)) continue;
    etcdserverpb::Member member;
    member.set_id(cluster_.id(i).value);
    member.add_peerurls(cluster_.url(i));
    member.set_islearner(random_.Chance(0.4));
    if (member.islearner() && random_.Chance(0.5)) {
      etcdserverpb::MemberPromoteRequest request;
      request.set_id(member.id());
      impatient_ = Command(command::Kind::kMemberPromote, request);
      ask_at_ = world_.now() + env::milliseconds(10) + env::Duration(random_.Below(400'000'000));
    }
    return Command(command::Kind::kMemberAdd, member);
  }
  return {};
}

std::string MemberChanges::RemoveOrPromote(member::GroupMember& asked) {
  const std::vector<membership::Member> members = asked.cluster().Members();
  if (members.empty()) return {};
  size_t chosen = random_.Below(members.size());
  // Usually picks a learner, because learners are added to be promoted. Otherwise often picks the
  // leader.
  for (size_t i = 0; i < members.size() && random_.Chance(0.7); ++i) {
    if (members[i].is_learner) chosen = i;
  }
  if (members[chosen].is_learner && random_.Chance(0.8)) {
    etcdserverpb::MemberPromoteRequest request;
    request.set_id(members[chosen].id.value);
    return Command(command::Kind::kMemberPromote, request);
  }
  NodeId id = members[chosen].id;
  const NodeId leader = asked.replica().leader();
  if (random_.Chance(0.3) && leader != kNobody) id = leader;
  if (!MayRemove(id, members)) return {};
  to_go_.insert(id);
  etcdserverpb::MemberRemoveRequest request;
  request.set_id(id.value);
  return Command(command::Kind::kMemberRemove, request);
}

// A member that has lost its log needs a majority without itself, which two voters cannot provide.
// So if logs get damaged, three voters must always remain, whichever requested removals succeed. A
// member with a damaged state needs one other member that has the state.
bool MemberChanges::MayRemove(NodeId id, const std::vector<membership::Member>& members) {
  if (members.size() <= 2) return false;
  const size_t least = options_.fault_on[static_cast<int>(Fault::kDamageLog)]     ? 3
                       : options_.fault_on[static_cast<int>(Fault::kDamageStore)] ? 2
                                                                                  : 0;
  if (least == 0) return true;
  size_t stay = 0;
  for (const size_t voter : cluster_.Voters()) {
    stay += cluster_.id(voter) != id && !to_go_.contains(cluster_.id(voter)) ? 1 : 0;
  }
  return stay >= least;
}

void MemberChanges::Ask(size_t i, const std::string& command) {
  cluster_.Post(i, kFirstGroup, [this, command](Process& loop, member::GroupMember* member) {
    if (member == nullptr) return;
    member->replica().ProposeConfChange(command, loop.Now() + options_.request_timeout,
                                        [this](const Result<std::string>& outcome) {
                                          if (outcome.ok()) ++done_;
                                        });
  });
}

void MemberChanges::Publish(size_t i) {
  cluster_.Post(i, kFirstGroup, [this, i](Process& loop, member::GroupMember* member) {
    if (member == nullptr) return;
    etcdserverpb::Member attributes;
    attributes.set_id(cluster_.id(i).value);
    attributes.set_name("m" + std::to_string(i));
    member->replica().Propose(Command(command::Kind::kMemberAttributes, attributes),
                              loop.Now() + options_.request_timeout,
                              [](const Result<std::string>&) {});
  });
}

void MemberChanges::Keep() {
  if (!options_.fault_on[static_cast<int>(Fault::kMembers)]) return;
  StrikeAtChangeOfLeader();
  if (const auto leader = cluster_.Leader();
      !impatient_.empty() && ask_at_ <= world_.now() && leader.has_value()) {
    Ask(*leader, std::exchange(impatient_, {}));
  }
  for (size_t i = 0; i < cluster_.size(); ++i) {
    if (!cluster_.used(i) && cluster_.IsMember(i)) cluster_.Start(i);
    member::GroupMember* member = cluster_.member(i);
    if (member == nullptr || !random_.Chance(0.05)) continue;
    const auto known = member->cluster().Find(cluster_.id(i));
    if (known && known->name.empty()) Publish(i);
  }
}

}  // namespace cairn::sim
