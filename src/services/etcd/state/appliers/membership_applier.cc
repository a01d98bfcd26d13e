#include "src/services/etcd/state/appliers/membership_applier.h"

#include <algorithm>
#include <optional>

#include "src/base/mutation.h"
#include "src/cluster/membership/errors.h"
#include "src/raft/conf_change/conf_change.h"
#include "src/services/etcd/state/answer.h"
#include "src/store/command/command.h"

namespace cairn::etcd {
namespace {

template <class Message>
bool Parse(std::string_view body, Message* message) {
  return message->ParseFromArray(body.data(), static_cast<int>(body.size()));
}

template <class Response>
std::string Reply(const apply::Context& context, const membership::Cluster& cluster,
                  Response response) {
  if (!context.reply_wanted) return {};
  FillHeader(HeaderOf(context), response.mutable_header());
  FillMembers(cluster, response.mutable_members());
  return response.SerializeAsString();
}

}  // namespace

etcdserverpb::Member ToProto(const membership::Member& member) {
  etcdserverpb::Member m;
  m.set_id(member.id.value);
  for (const std::string& url : member.peer_urls) m.add_peerurls(url);
  m.set_islearner(member.is_learner);
  // Clients take a voter with a name for one that has started and votes.
  if (member.joining) return m;
  m.set_name(member.name);
  for (const std::string& url : member.client_urls) m.add_clienturls(url);
  return m;
}

void FillMembers(const membership::Cluster& cluster,
                 google::protobuf::RepeatedPtrField<etcdserverpb::Member>* to) {
  for (const membership::Member& member : cluster.Members()) *to->Add() = ToProto(member);
}

void FillHeader(const HeaderBase& base, etcdserverpb::ResponseHeader* to) {
  to->set_cluster_id(base.cluster.value);
  to->set_member_id(base.member.value);
  to->set_raft_term(base.term.value);
}

Result<std::string> MembershipApplier::Apply(apply::Context& context, command::Kind kind,
                                             std::string_view body) {
  switch (kind) {
    case command::Kind::kMemberAttributes:
      return Publish(context, body, /*as_witness=*/false);
    case command::Kind::kMemberUpdate:
      return Update(context, body);
    case command::Kind::kMemberAdd:
    case command::Kind::kMemberRemove:
    case command::Kind::kMemberPromote:
    case command::Kind::kMemberRestore:
    case command::Kind::kMemberWitness:
      break;
    default:
      return next_->Apply(context, kind, body);
  }
  // These commands are only valid together with a change of the configuration.
  if (context.conf == nullptr) {
    return Status(StatusCode::kInvalidArgument, Reason::kOther,
                  "not a change of the configuration");
  }
  switch (kind) {
    case command::Kind::kMemberAdd:
      return Add(context, body);
    case command::Kind::kMemberRemove:
      return Remove(context, body);
    case command::Kind::kMemberPromote:
      return Promote(context, body);
    case command::Kind::kMemberWitness:
      return Publish(context, body, /*as_witness=*/true);
    default:
      return Restore(context, body);
  }
}

Result<std::string> MembershipApplier::Publish(apply::Context& context, std::string_view body,
                                               bool as_witness) {
  etcdserverpb::Member published;
  if (!Parse(body, &published)) return command::Malformed();
  std::optional<membership::Member> member = cluster_.Find(NodeId(published.id()));
  if (!member) return membership::MemberNotFound();
  member->name = published.name();
  member->is_witness = member->is_witness || as_witness;
  member->client_urls.assign(published.clienturls().begin(), published.clienturls().end());
  cluster_.Save(context.txn(), *member);
  return std::string();
}

Result<std::string> MembershipApplier::Update(apply::Context& context, std::string_view body) {
  etcdserverpb::MemberUpdateRequest request;
  if (!Parse(body, &request)) return command::Malformed();
  std::optional<membership::Member> member = cluster_.Find(NodeId(request.id()));
  if (!member) return membership::MemberNotFound();
  member->peer_urls.assign(request.peerurls().begin(), request.peerurls().end());
  std::ranges::sort(member->peer_urls);
  if (membership::UsesAnyOf(cluster_.Members(), member->id, member->peer_urls)) {
    return membership::PeerUrlsExist();
  }
  cluster_.Save(context.txn(), *member);
  return Reply(context, cluster_, etcdserverpb::MemberUpdateResponse());
}

Result<std::string> MembershipApplier::Add(apply::Context& context, std::string_view body) {
  etcdserverpb::Member added;
  if (!Parse(body, &added)) return command::Malformed();
  membership::Member member;
  member.id = NodeId(added.id());
  member.peer_urls.assign(added.peerurls().begin(), added.peerurls().end());
  std::ranges::sort(member.peer_urls);
  member.is_learner = added.islearner();
  member.joining = !added.islearner();
  cluster_.Save(context.txn(), member);
  etcdserverpb::MemberAddResponse response;
  *response.mutable_member() = ToProto(member);
  return Reply(context, cluster_, std::move(response));
}

// During a joint configuration the member stays until that ends (Applier::RemoveDeparted). The
// client gets its answer then.
Result<std::string> MembershipApplier::Remove(apply::Context& context, std::string_view body) {
  etcdserverpb::MemberRemoveRequest request;
  if (!Parse(body, &request)) return command::Malformed();
  const NodeId id(request.id());
  if (!raft::conf_change::Holds(*context.conf, id)) cluster_.Remove(context.txn(), id);
  if (!context.reply_wanted) return std::string();
  etcdserverpb::MemberRemoveResponse response;
  FillHeader(HeaderOf(context), response.mutable_header());
  for (const membership::Member& member : cluster_.Members()) {
    if (member.id != id) *response.add_members() = ToProto(member);
  }
  return response.SerializeAsString();
}

Result<std::string> MembershipApplier::Promote(apply::Context& context, std::string_view body) {
  etcdserverpb::MemberPromoteRequest request;
  if (!Parse(body, &request)) return command::Malformed();
  std::optional<membership::Member> member = cluster_.Find(NodeId(request.id()));
  if (!member) return membership::MemberNotFound();
  member->is_learner = member->joining = false;
  if (!MUTATION("promotion-not-durable")) cluster_.Save(context.txn(), *member);
  return Reply(context, cluster_, etcdserverpb::MemberPromoteResponse());
}

// Undoes a change: the member becomes what it was before.
Result<std::string> MembershipApplier::Restore(apply::Context& context, std::string_view body) {
  const Result<membership::Member> before = membership::DecodeMember(body);
  if (!before.ok()) return command::Malformed();
  std::optional<membership::Member> member = cluster_.Find(before->id);
  if (!member) return membership::MemberNotFound();
  member->is_learner = before->is_learner;
  member->joining = before->joining;
  cluster_.Save(context.txn(), *member);
  return std::string();
}

}  // namespace cairn::etcd
