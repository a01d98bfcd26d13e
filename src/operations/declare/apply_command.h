// `cairn apply`: brings a cluster to what a file declares.
#pragma once

#include <functional>

#include "src/operations/declare/declaration.h"
#include "src/services/frontend/command.h"

namespace cairn::declare {

// The exit status if the cluster takes no writes.
inline constexpr int kPutOff = 3;

frontend::Command ApplyCommand();

// The real files, and the variables of `call`, which outlives the result.
Sources SourcesOf(const frontend::Invocation& call);
// `call` is one of ApplyCommand. It waits for the cluster until --wait is over, or `gives_up` says so.
Result<int> ApplyDeclaration(const Declaration& all, frontend::Invocation call,
                             const std::function<bool()>& gives_up);

}  // namespace cairn::declare
