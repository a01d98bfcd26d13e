// `cairn apply`: brings a cluster to what a file declares.
#pragma once

#include <functional>

#include "src/program/declare/declaration.h"
#include "src/services/frontend/command.h"

namespace cairn::cli {

frontend::Command ApplyCommand();

// The real files, and the variables of `call`, which outlives the result.
declare::Sources SourcesOf(const frontend::Invocation& call);
// `call` is one of ApplyCommand. It waits for the cluster until --wait is over, or `gives_up` says so.
Result<int> ApplyDeclaration(const declare::Declaration& all, frontend::Invocation call,
                             const std::function<bool()>& gives_up);

}  // namespace cairn::cli
