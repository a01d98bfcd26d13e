#include "src/services/zookeeper/machine/commands.h"

#include "src/base/fields.h"

namespace cairn::zookeeper {
namespace {

constexpr uint8_t kSuper = 1, kTtlNodes = 2, kEnforceQuota = 4, kOnlySuperImports = 8,
                  kHasUser = 16;

}  // namespace

void Fields(auto& io, Is<SessionCommand> auto& v) {
  io(codec::Fixed(v.session), codec::Fixed(v.owner), codec::Fixed(v.timeout_ms));
  io.Check(v.owner != 0 && v.timeout_ms > 0);
}
void Fields(auto& io, Is<SweepCommand::Item> auto& v) { io(v.path, v.mzxid, v.pzxid); }
void Fields(auto& io, Is<ServerCommand> auto& v) {
  io(codec::Fixed(v.member), v.number, v.time_ms, v.address);
  io.Check(v.number >= 0);
}

std::string Encode(const StartCommand& command) {
  return codec::Encode(codec::Fixed(CommandKind::kStart), command.secret);
}

bool Decode(std::string_view body, StartCommand* command) {
  return codec::Decode(body, command->secret) && !command->secret.empty();
}

std::string Encode(CommandKind kind, const SessionCommand& command) {
  return codec::Encode(codec::Fixed(kind), command);
}

bool Decode(std::string_view body, SessionCommand* command) {
  return codec::Decode(body, *command);
}

void Encode(const RequestsCommand& command, std::string* to) {
  to->clear();
  WireWriter w(to);
  const auth::Caller& user = command.caller.user;
  w.U8(static_cast<uint8_t>(CommandKind::kRequests));
  w.U64(static_cast<uint64_t>(command.session));
  w.U64(command.owner);
  w.Varint(static_cast<uint64_t>(command.time_ms));
  w.U8(static_cast<uint8_t>(
      (command.caller.super ? kSuper : 0) | (command.ttl_nodes ? kTtlNodes : 0) |
      (command.enforce_quota ? kEnforceQuota : 0) |
      (command.only_super_imports ? kOnlySuperImports : 0) | (user.name.empty() ? 0 : kHasUser)));
  if (!user.name.empty()) codec::Append(to, user.name, user.since);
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
  auth::Caller& user = command->caller.user;
  user.name.clear();
  if ((flags & kHasUser) != 0) codec::Read(r, user.name, user.since);
  command->caller.identities.clear();
  for (uint64_t n = r.Varint(); n > 0 && r.ok(); --n) {
    command->caller.identities.push_back({std::string(r.String()), std::string(r.String())});
  }
  command->frames = r.rest();
  return r.ok();
}

std::string Encode(const SweepCommand& command) {
  return codec::Encode(codec::Fixed(CommandKind::kSweep), codec::Rest(command.items));
}

bool Decode(std::string_view body, SweepCommand* command) {
  return codec::Decode(body, codec::Rest(command->items));
}

std::string Encode(const ServerCommand& command) {
  return codec::Encode(codec::Fixed(CommandKind::kServer), command);
}

bool Decode(std::string_view body, ServerCommand* command) { return codec::Decode(body, *command); }

}  // namespace cairn::zookeeper
