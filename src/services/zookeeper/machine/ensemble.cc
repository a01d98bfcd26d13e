#include "src/services/zookeeper/machine/ensemble.h"

#include "src/base/log.h"
#include "src/base/wire.h"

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

std::string Encode(const Ensemble& ensemble) {
  std::string record;
  WireWriter w(&record);
  w.String(ensemble.secret);
  w.Varint(static_cast<uint64_t>(ensemble.version));
  for (const auto& [number, server] : ensemble.servers) {
    w.Varint(static_cast<uint64_t>(number));
    w.U64(server.member.value);
    w.String(server.address);
  }
  return record;
}

bool Decode(std::string_view record, Ensemble* ensemble) {
  WireReader r(record);
  ensemble->secret = r.String();
  ensemble->version = static_cast<int64_t>(r.Varint());
  while (!r.rest().empty()) {
    const auto number = static_cast<int64_t>(r.Varint());
    ensemble->servers[number] = {NodeId(r.U64()), std::string(r.String())};
  }
  return r.ok();
}

}  // namespace cairn::zookeeper
