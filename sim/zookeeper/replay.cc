#include "sim/zookeeper/replay.h"

#include <fmt/format.h>

#include "src/services/zookeeper/machine/commands.h"
#include "src/store/command/command.h"
#include "src/store/lease/entries.h"

namespace cairn::sim::zk {
namespace {

template <class Command>
Command Decoded(std::string_view body) {
  Command command;
  CHECK(Decode(body, &command), "the log holds a command that cannot be read");
  return command;
}

}  // namespace

bool EndsSession(std::string_view command) {
  if (!command.starts_with(static_cast<char>(zookeeper::CommandKind::kRequests))) {
    return command.starts_with(static_cast<char>(command::Kind::kLeaseExpire));
  }
  JuteReader frames(Decoded<zookeeper::RequestsCommand>(command.substr(1)).frames);
  while (!frames.rest().empty()) {
    if (zookeeper::ReadRequest(frames.String()).op == Op::kCloseSession) return true;
  }
  return false;
}

Replay::Replay(Counts& counts, Violations& violations) : counts_(counts), violations_(violations) {
  counts_.insert({{"writes", 0}, {"expired sessions", 0}, {"swept containers", 0}});
}

void Replay::Apply(const Committed& entry) {
  using enum zookeeper::CommandKind;
  if (entry.command.empty()) return;
  const auto kind = static_cast<uint8_t>(entry.command[0]);
  const std::string_view body = std::string_view(entry.command).substr(1);
  if (command::Kind{kind} == command::Kind::kLeaseExpire) return Expire(entry, body);
  switch (zookeeper::CommandKind{kind}) {
    case kStart:
      if (!std::exchange(started_, true)) model_.ChangeNothing();
      return;
    case kOpen:
      return Connect(entry, body, /*open=*/true);
    case kAttach:
      return Connect(entry, body, /*open=*/false);
    case kRequests:
      return Requests(entry, body);
    case kSweep:
      return Sweep(body);
    case kServer: {
      const auto line = Decoded<zookeeper::ServerCommand>(body);
      if (started_ && std::exchange(servers_[line.member], line.address) != line.address)
        model_.ChangeNothing();
    }
  }
}

Replay::Session* Replay::Alive(int64_t id) {
  const auto found = sessions_.find(id);
  return found != sessions_.end() && found->second.alive() ? &found->second : nullptr;
}

void Replay::Connect(const Committed& entry, std::string_view body, bool open) {
  const auto command = Decoded<zookeeper::SessionCommand>(body);
  if (open) sessions_[command.session].opened = entry.id.index;
  Session* session = Alive(command.session);
  if (session == nullptr) return;
  session->owner = command.owner;
  model_.ChangeNothing();
  counts_["moves of sessions"] += open ? 0 : 1;
}

void Replay::Requests(const Committed& entry, std::string_view body) {
  const auto command = Decoded<zookeeper::RequestsCommand>(body);
  for (JuteReader frames(command.frames); !frames.rest().empty();) {
    const zookeeper::Request request = zookeeper::ReadRequest(frames.String());
    Session* session = Alive(command.session);
    if (session == nullptr) return;
    counts_["late writes"] += session->owner != command.owner ? 1 : 0;
    if (session->owner != command.owner) continue;
    if (!session->writes.empty() && session->writes.rbegin()->first >= request.xid) {
      violations_.Report(
          "order", fmt::format("session {:x}: write {} is applied after write {}", command.session,
                               request.xid, session->writes.rbegin()->first));
    }
    Outcome& outcome = session->writes[request.xid];
    outcome.zxid_before = model_.zxid();
    if (request.op == Op::kCloseSession) {
      End(entry, command.session);
    } else {
      outcome.answer = model_.Write(request, command.session, command.time_ms);
    }
    outcome.zxid_after = model_.zxid();
    ++counts_["writes"];
  }
}

void Replay::Expire(const Committed& entry, std::string_view body) {
  const lease::Expire expire = lease::DecodeExpire(body).value();
  if (expire.term != entry.id.term) return;
  for (const int64_t id : expire.ids) {
    Session* session = Alive(id);
    if (session == nullptr || session->opened > expire.decided_at) continue;
    session->expired = true;
    End(entry, id);
    ++counts_["expired sessions"];
  }
}

void Replay::End(const Committed& entry, int64_t id) {
  sessions_[id].ended = env::Time{env::Duration(entry.seen_at)};
  model_.EndSession(id);
}

void Replay::Sweep(std::string_view body) {
  for (const auto& item : Decoded<zookeeper::SweepCommand>(body).items) {
    const Model::Node* node = model_.Find(item.path, model_.zxid());
    if (node == nullptr || node->stat.mzxid != item.mzxid || node->stat.pzxid != item.pzxid)
      continue;
    if (!node->container || !node->children.empty() || node->stat.cversion == 0) {
      return violations_.Report("sweep", item.path + " is not a container that has become empty");
    }
    model_.Sweep(item.path);
    ++counts_["swept containers"];
  }
}

}  // namespace cairn::sim::zk
