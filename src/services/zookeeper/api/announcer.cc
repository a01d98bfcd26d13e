#include "src/services/zookeeper/api/announcer.h"

#include <algorithm>

#include "src/cluster/background/report.h"
#include "src/replication/replica/replica.h"
#include "src/services/zookeeper/api/wall_clock.h"
#include "src/services/zookeeper/machine/machine.h"

namespace cairn::zookeeper {
namespace {

constexpr env::Duration kAnnounceEvery = env::seconds(1);
constexpr env::Duration kAnnounceTimeout = env::seconds(5);
constexpr size_t kTreeSecretBytes = 32;

bool NamesAddressesForClients(const Ensemble& ensemble) {
  return std::ranges::any_of(ensemble.servers, [](const auto& server) {
    return server.second.address.find(';') != std::string::npos;
  });
}

}  // namespace

Announcer::Announcer(env::Executor& executor, const Copy& copy, const Options& options)
    : executor_(executor), copy_(copy), options_(options) {
  PollAfter(env::Duration(0));
}

void Announcer::PollAfter(env::Duration pause) {
  timer_.After(pause, [this] { Poll(); });
}

// This member may lag. Then it proposes what has been done already, which changes nothing.
void Announcer::Poll() {
  const std::string command = NextCommand();
  if (command.empty()) return PollAfter(kAnnounceEvery);
  copy_.replica.Propose(command, executor_.Now() + kAnnounceTimeout,
                        lifetime_.Guard([this](const Result<std::string>& reply) {
                          background::LogFailure("announce this server",
                                                 std::string(kStoreName))(reply);
                          PollAfter(reply.ok() ? env::Duration(0) : kAnnounceEvery);
                        }));
}

std::string Announcer::NextCommand() {
  if (!copy_.machine.started()) {
    std::string secret(kTreeSecretBytes, '\0');
    executor_.FillSecret(secret);
    return Encode(StartCommand{secret});
  }
  Ensemble ensemble = copy_.machine.ensemble();
  const int64_t now = UnixMillis(executor_);
  for (const auto& [number, server] : ensemble.servers) {
    if (!copy_.members.WasRemoved(server.member)) continue;
    return Encode(ServerCommand{.member = server.member, .time_ms = now});
  }
  std::string address = copy_.members.OwnAddress();
  if (options_.address_like_others && !NamesAddressesForClients(ensemble)) {
    address.resize(std::min(address.find(';'), address.size()));
  }
  const ServerCommand own{copy_.self, options_.server_id, now, address};
  return !address.empty() && ensemble.Apply(own) ? Encode(own) : std::string();
}

}  // namespace cairn::zookeeper
