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
      return kind != kOnce;
  }
}

void AppendGuard(const Guard& guard, size_t more, std::string* to) {
  const size_t size = ProtoWriter::BytesFieldSize(guard.user.size()) +
                      ProtoWriter::VarintFieldSize(guard.user_since) +
                      ProtoWriter::BytesFieldSize(guard.fence_key.size()) +
                      ProtoWriter::VarintFieldSize(static_cast<uint64_t>(guard.fence_revision));
  to->reserve(to->size() + 1 + ProtoWriter::VarintSize(size) + size + more);
  to->push_back(static_cast<char>(command::Kind::kGuarded));
  ProtoWriter writer(to);
  writer.RawVarint(size);
  writer.Bytes(1, guard.user);
  writer.Varint(2, guard.user_since);
  writer.Bytes(3, guard.fence_key);
  writer.Int64(4, guard.fence_revision);
}

}  // namespace

void EncodeCommand(const Guard& guard, command::Kind kind, std::string_view message,
                   std::string* to) {
  if (guard.empty() && guard.request_id.empty()) return command::Encode(kind, message, to);
  to->clear();
  if (!guard.request_id.empty()) {
    WireWriter writer(to);
    writer.U8(static_cast<uint8_t>(kOnce));
    writer.Bytes(guard.request_id);
    writer.U64(guard.request_hash);
  }
  if (!guard.empty()) AppendGuard(guard, 1 + message.size(), to);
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

std::optional<GuardedCommand> DecodeCommand(command::Kind kind, std::string_view body) {
  if (kind == command::Kind::kGuarded) return DecodeGuarded(body);
  if (kind != kOnce) return GuardedCommand{{}, kind, body};
  WireReader reader(body);
  const std::string_view id = reader.Bytes(kRequestIdBytes);
  const uint64_t hash = reader.U64();
  const command::Kind inner{reader.U8()};
  if (!reader.ok() || (inner != command::Kind::kGuarded && !MayBeGuarded(inner))) {
    return std::nullopt;
  }
  std::optional<GuardedCommand> command = DecodeCommand(inner, reader.rest());
  if (!command.has_value()) return command;
  command->guard.request_id = id;
  command->guard.request_hash = hash;
  return command;
}

std::optional<GuardedCommand> DecodeCommand(std::string_view command) {
  if (command.empty()) return std::nullopt;
  return DecodeCommand(command::Kind{static_cast<uint8_t>(command[0])}, command.substr(1));
}

}  // namespace cairn::etcd
