#include "src/etcd/state/member_commands.h"

#include "proto/etcd/rpc.pb.h"
#include "src/command/command.h"

namespace cairn::etcd {
namespace {

std::string Encoded(command::Kind kind, const google::protobuf::Message& message) {
  std::string command;
  command::Encode(kind, message.SerializeAsString(), &command);
  return command;
}

}  // namespace

std::string PublishCommand(NodeId id, const std::string& name,
                           const std::vector<std::string>& client_urls) {
  etcdserverpb::Member member;
  member.set_id(id.value);
  member.set_name(name);
  member.mutable_clienturls()->Assign(client_urls.begin(), client_urls.end());
  return Encoded(command::Kind::kMemberAttributes, member);
}

std::string AddCommand(NodeId id, const std::vector<std::string>& peer_urls, bool learner) {
  etcdserverpb::Member member;
  member.set_id(id.value);
  member.mutable_peerurls()->Assign(peer_urls.begin(), peer_urls.end());
  member.set_islearner(learner);
  return Encoded(command::Kind::kMemberAdd, member);
}

std::string UpdateCommand(NodeId id, const std::vector<std::string>& peer_urls) {
  etcdserverpb::MemberUpdateRequest request;
  request.set_id(id.value);
  request.mutable_peerurls()->Assign(peer_urls.begin(), peer_urls.end());
  return Encoded(command::Kind::kMemberUpdate, request);
}

std::string RemoveCommand(NodeId id) {
  etcdserverpb::MemberRemoveRequest request;
  request.set_id(id.value);
  return Encoded(command::Kind::kMemberRemove, request);
}

std::string PromoteCommand(NodeId id) {
  etcdserverpb::MemberPromoteRequest request;
  request.set_id(id.value);
  return Encoded(command::Kind::kMemberPromote, request);
}

std::string WitnessCommand(NodeId id, const std::string& name) {
  etcdserverpb::Member member;
  member.set_id(id.value);
  member.set_name(name);
  return Encoded(command::Kind::kMemberWitness, member);
}

std::optional<membership::Member> AddedBy(std::string_view command) {
  if (command.empty() ||
      command::Kind{static_cast<uint8_t>(command[0])} != command::Kind::kMemberAdd) {
    return std::nullopt;
  }
  etcdserverpb::Member added;
  if (!added.ParseFromArray(command.data() + 1, static_cast<int>(command.size() - 1))) {
    return std::nullopt;
  }
  membership::Member member;
  member.id = NodeId(added.id());
  member.peer_urls.assign(added.peerurls().begin(), added.peerurls().end());
  member.is_learner = added.islearner();
  return member;
}

}  // namespace cairn::etcd
