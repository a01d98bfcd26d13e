// Finds the keys that a command will change or compare, before it is applied. These are only hints,
// by which the store reads ahead (Store::Expect) and the leader makes batches.
#pragma once

#include <absl/functional/function_ref.h>

#include <string_view>

#include "src/store/command/command.h"

namespace cairn::etcd {

// Visits the single keys of a put, a deletion or a transaction, including both of its branches, and
// the key of a fence.
// Ranges are skipped. Visits nothing if the command is malformed.
void VisitExpectedKeys(command::Kind kind, std::string_view body,
                       absl::FunctionRef<void(std::string_view key)> visit);

// The key of a put, or of a transaction's first condition; empty for other commands. It is cheap,
// because it reads nothing else.
std::string_view FirstKey(command::Kind kind, std::string_view body);

// Whether it is a put, a deletion or a transaction that names no range and nests no transaction.
// Its size then bounds the number of its keys.
bool HasOnlySingleKeys(command::Kind kind, std::string_view body);

}  // namespace cairn::etcd
