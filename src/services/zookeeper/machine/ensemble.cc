#include "src/services/zookeeper/machine/ensemble.h"

#include "src/base/fields.h"
#include "src/base/log.h"

namespace cairn::zookeeper {

int64_t Ensemble::NumberOf(NodeId member) const {
  for (const auto& [number, server] : servers) {
    if (server.member == member) return number;
  }
  return 0;
}

bool Ensemble::Apply(const ServerCommand& command) {
  const auto before = servers;
  int64_t number = NumberOf(command.member);
  servers.erase(number);
  if (command.address.empty()) return number != 0;
  if (command.number != 0 && !servers.contains(command.number)) number = command.number;
  while (number == 0 || servers.contains(number)) ++number;
  servers[number] = {command.member, std::string(command.address)};
  return servers != before;
}

std::string Ensemble::ConfigText() const {
  std::string text;
  for (const auto& [number, server] : servers) {
    text += "server." + std::to_string(number) + "=" + server.address + "\n";
  }
  return text + "version=" + log::Hex(static_cast<uint64_t>(version));
}

void Fields(auto& io, Is<Ensemble::Server> auto& v) { io(codec::Fixed(v.member), v.address); }
void Fields(auto& io, Is<Ensemble> auto& v) { io(v.secret, v.version, codec::Rest(v.servers)); }

std::string Encode(const Ensemble& ensemble) { return codec::Encode(ensemble); }

bool Decode(std::string_view record, Ensemble* ensemble) {
  return codec::Decode(record, *ensemble);
}

}  // namespace cairn::zookeeper
