#include "src/cluster/membership/commands.h"

#include "src/base/proto.h"
#include "src/base/text.h"
#include "src/store/command/command.h"

namespace cairn::membership {
namespace {

// The numbers of the fields in a body. An update has its URLs in kUpdatedUrlsField.
constexpr uint32_t kIdField = 1, kNameField = 2, kPeerUrlsField = 3, kClientUrlsField = 4,
                   kLearnerField = 5;
constexpr uint32_t kUpdatedUrlsField = 2;

std::string CommandFor(command::Kind kind, const Member& member,
                       uint32_t peer_urls = kPeerUrlsField) {
  std::string command(1, static_cast<char>(kind));
  ProtoWriter writer(&command);
  writer.Varint(kIdField, member.id.value);
  writer.Bytes(kNameField, member.name);
  for (const std::string& url : member.peer_urls) writer.BytesAlways(peer_urls, url);
  for (const std::string& url : member.client_urls) writer.BytesAlways(kClientUrlsField, url);
  writer.Bool(kLearnerField, member.is_learner);
  return command;
}

}  // namespace

std::string PublishCommand(NodeId id, const std::string& name,
                           const std::vector<std::string>& client_urls) {
  return CommandFor(command::Kind::kMemberAttributes, {id, name, {}, client_urls});
}

std::string AddCommand(NodeId id, const std::vector<std::string>& peer_urls, bool learner) {
  return CommandFor(command::Kind::kMemberAdd, {id, {}, peer_urls, {}, learner});
}

std::string UpdateCommand(NodeId id, const std::vector<std::string>& peer_urls) {
  return CommandFor(command::Kind::kMemberUpdate, {id, {}, peer_urls, {}}, kUpdatedUrlsField);
}

std::string RemoveCommand(NodeId id) {
  return CommandFor(command::Kind::kMemberRemove, {id, {}, {}, {}});
}

std::string PromoteCommand(NodeId id) {
  return CommandFor(command::Kind::kMemberPromote, {id, {}, {}, {}});
}

std::string WitnessCommand(NodeId id, const std::string& name) {
  return CommandFor(command::Kind::kMemberWitness, {id, name, {}, {}});
}

// It refuses what protobuf's parser refuses, because that parser applies the command afterwards.
std::optional<Member> DecodeCommandBody(std::string_view body) {
  Member member;
  ProtoReader reader(body);
  while (reader.Next()) {
    switch (reader.key()) {
      case ProtoKey(kIdField, ProtoType::kVarint):
        member.id = NodeId(reader.varint());
        continue;
      case ProtoKey(kLearnerField, ProtoType::kVarint):
        member.is_learner = reader.boolean();
        continue;
      case ProtoKey(kNameField, ProtoType::kBytes):
        member.name = reader.bytes();
        break;
      case ProtoKey(kPeerUrlsField, ProtoType::kBytes):
        member.peer_urls.emplace_back(reader.bytes());
        break;
      case ProtoKey(kClientUrlsField, ProtoType::kBytes):
        member.client_urls.emplace_back(reader.bytes());
        break;
      default:
        continue;
    }
    if (!IsUtf8(reader.bytes())) return std::nullopt;
  }
  if (!reader.ok()) return std::nullopt;
  return member;
}

std::optional<Member> AddedBy(std::string_view command) {
  if (!command.starts_with(static_cast<char>(command::Kind::kMemberAdd))) return std::nullopt;
  return DecodeCommandBody(command.substr(1));
}

}  // namespace cairn::membership
