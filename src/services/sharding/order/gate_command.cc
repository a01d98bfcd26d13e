#include "src/services/sharding/order/gate_command.h"

#include "src/services/sharding/state/commands.h"
#include "src/services/sharding/state/parts.h"

namespace cairn::sharding {

std::optional<etcd::GuardedCommand> InnerCommand(std::string_view command) {
  if (command.starts_with(kLeasesUnchecked)) command.remove_prefix(1);
  if (command.starts_with(static_cast<char>(kPrepare))) {
    const std::optional<Prepare> prepare = codec::Parse<Prepare>(command.substr(1));
    if (!prepare) return std::nullopt;
    command = prepare->command;
  }
  return etcd::DecodeCommand(command);
}

}  // namespace cairn::sharding
