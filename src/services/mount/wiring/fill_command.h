// The verbs of `cairn fs` that make a file system with the files of another one.
#pragma once

#include <cstdint>
#include <optional>

#include "src/services/frontend/command.h"

namespace cairn::mount {

// Whether `cairn fs create` has a flag that belongs to backups.
bool NamesBackup(const frontend::Invocation& call);
// `cairn fs clone`, or such a `create`. Without a `quota`, it has the origin's.
Result<int> RunFill(const frontend::Invocation& call, std::optional<int64_t> quota);

}  // namespace cairn::mount
