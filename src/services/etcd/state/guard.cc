#include "src/services/etcd/state/guard.h"

#include "src/base/proto.h"
#include "src/base/wire.h"

namespace cairn::etcd {
namespace {

bool Parse(std::string_view message, Guard* to) {
  ProtoReader reader(message);
  while (reader.Next()) {
    switch (reader.key()) {
      case ProtoKey(1, ProtoType::kBytes):
        to->user = reader.bytes();
        break;
      case ProtoKey(2, ProtoType::kVarint):
        to->user_since = reader.varint();
        break;
      case ProtoKey(3, ProtoType::kBytes):
        to->fence_key = reader.bytes();
        break;
      case ProtoKey(4, ProtoType::kVarint):
        to->fence_revision = reader.int64();
        break;
    }
  }
  return reader.ok();
}

bool MayBeGuarded(command::Kind kind) {
  switch (kind) {
    case command::Kind::kGuarded:
    case command::Kind::kMemberAdd:
    case command::Kind::kMemberRemove:
    case command::Kind::kMemberPromote:
    case command::Kind::kMemberRestore:
      return false;
    default:
      return true;
  }
}

}  // namespace

void EncodeCommand(const Guard& guard, command::Kind kind, std::string_view message,
                   std::string* to) {
  if (guard.empty()) return command::Encode(kind, message, to);
  const size_t size = ProtoWriter::BytesFieldSize(guard.user.size()) +
                      ProtoWriter::VarintFieldSize(guard.user_since) +
                      ProtoWriter::BytesFieldSize(guard.fence_key.size()) +
                      ProtoWriter::VarintFieldSize(static_cast<uint64_t>(guard.fence_revision));
  to->clear();
  to->reserve(2 + ProtoWriter::VarintSize(size) + size + message.size());
  to->push_back(static_cast<char>(command::Kind::kGuarded));
  ProtoWriter writer(to);
  writer.RawVarint(size);
  writer.Bytes(1, guard.user);
  writer.Varint(2, guard.user_since);
  writer.Bytes(3, guard.fence_key);
  writer.Int64(4, guard.fence_revision);
  to->push_back(static_cast<char>(kind));
  to->append(message);
}

std::optional<GuardedCommand> DecodeGuarded(std::string_view body) {
  WireReader reader(body);
  GuardedCommand command;
  const std::string_view guard = reader.String();
  command.kind = command::Kind{reader.U8()};
  command.body = reader.rest();
  if (!reader.ok() || !Parse(guard, &command.guard)) return std::nullopt;
  if (command.guard.empty() || !MayBeGuarded(command.kind)) return std::nullopt;
  const bool fenced = !command.guard.fence_key.empty();
  if (fenced != (command.guard.fence_revision != 0) || command.guard.fence_revision < 0) {
    return std::nullopt;
  }
  return command;
}

}  // namespace cairn::etcd
