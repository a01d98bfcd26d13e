// `cairn import-zookeeper`: copies the tree of a running ZooKeeper into a running cluster.
#pragma once

#include <functional>
#include <span>
#include <string>
#include <string_view>

#include "src/base/status.h"

namespace cairn::cli {

std::string_view ImportUsage();

// `arguments` follow the command's name. `say` gets the lines about progress. InvalidArgument: one
// line that says what is wrong with the flags.
Status RunImport(std::span<const std::string> arguments, std::span<const std::string> environment,
                 std::function<void(const std::string&)> say);

}  // namespace cairn::cli
