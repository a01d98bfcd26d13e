#include "src/services/zookeeper/machine/commands.h"

#include "src/base/wire.h"

namespace cairn::zookeeper {
namespace {

constexpr uint8_t kSuper = 1, kTtlNodes = 2, kEnforceQuota = 4, kOnlySuperImports = 8;

WireWriter BeginCommand(CommandKind kind, std::string* to) {
  to->clear();
  to->push_back(static_cast<char>(kind));
  return WireWriter(to);
}

}  // namespace

std::string Encode(const StartCommand& command) {
  std::string bytes;
  BeginCommand(CommandKind::kStart, &bytes).String(command.secret);
  return bytes;
}

bool Decode(std::string_view body, StartCommand* command) {
  WireReader r(body);
  command->secret = r.String();
  return r.done() && !command->secret.empty();
}

std::string Encode(CommandKind kind, const SessionCommand& command) {
  std::string bytes;
  WireWriter w = BeginCommand(kind, &bytes);
  w.U64(static_cast<uint64_t>(command.session));
  w.U64(command.owner);
  w.U32(static_cast<uint32_t>(command.timeout_ms));
  return bytes;
}

bool Decode(std::string_view body, SessionCommand* command) {
  WireReader r(body);
  *command = {static_cast<int64_t>(r.U64()), r.U64(), static_cast<int32_t>(r.U32())};
  return r.done() && command->owner != 0 && command->timeout_ms > 0;
}

void Encode(const RequestsCommand& command, std::string* to) {
  WireWriter w = BeginCommand(CommandKind::kRequests, to);
  w.U64(static_cast<uint64_t>(command.session));
  w.U64(command.owner);
  w.Varint(static_cast<uint64_t>(command.time_ms));
  w.U8(static_cast<uint8_t>((command.caller.super ? kSuper : 0) |
                            (command.ttl_nodes ? kTtlNodes : 0) |
                            (command.enforce_quota ? kEnforceQuota : 0) |
                            (command.only_super_imports ? kOnlySuperImports : 0)));
  w.Varint(command.caller.identities.size());
  for (const Identity& identity : command.caller.identities) {
    w.String(identity.scheme);
    w.String(identity.id);
  }
  w.Bytes(command.frames);
}

bool Decode(std::string_view body, RequestsCommand* command) {
  WireReader r(body);
  command->session = static_cast<int64_t>(r.U64());
  command->owner = r.U64();
  command->time_ms = static_cast<int64_t>(r.Varint());
  const uint8_t flags = r.U8();
  command->caller.super = (flags & kSuper) != 0;
  command->ttl_nodes = (flags & kTtlNodes) != 0;
  command->enforce_quota = (flags & kEnforceQuota) != 0;
  command->only_super_imports = (flags & kOnlySuperImports) != 0;
  command->caller.identities.clear();
  for (uint64_t n = r.Varint(); n > 0 && r.ok(); --n) {
    command->caller.identities.push_back({std::string(r.String()), std::string(r.String())});
  }
  command->frames = r.rest();
  return r.ok();
}

std::string Encode(const SweepCommand& command) {
  std::string bytes;
  WireWriter w = BeginCommand(CommandKind::kSweep, &bytes);
  for (const SweepCommand::Item& item : command.items) {
    w.String(item.path);
    w.Varint(static_cast<uint64_t>(item.mzxid));
    w.Varint(static_cast<uint64_t>(item.pzxid));
  }
  return bytes;
}

bool Decode(std::string_view body, SweepCommand* command) {
  WireReader r(body);
  command->items.clear();
  while (!r.rest().empty()) {
    command->items.push_back({std::string(r.String()), static_cast<int64_t>(r.Varint()),
                              static_cast<int64_t>(r.Varint())});
  }
  return r.ok();
}

std::string Encode(const ServerCommand& command) {
  std::string bytes;
  WireWriter w = BeginCommand(CommandKind::kServer, &bytes);
  w.U64(command.member.value);
  w.Varint(static_cast<uint64_t>(command.number));
  w.Varint(static_cast<uint64_t>(command.time_ms));
  w.String(command.address);
  return bytes;
}

bool Decode(std::string_view body, ServerCommand* command) {
  WireReader r(body);
  *command = {NodeId(r.U64()), static_cast<int64_t>(r.Varint()), static_cast<int64_t>(r.Varint()),
              r.String()};
  return r.done() && command->number >= 0;
}

}  // namespace cairn::zookeeper
