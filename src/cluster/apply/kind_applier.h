// What a kind of store implements to give its commands their meaning.
#pragma once

#include <string>
#include <string_view>

#include "src/base/status.h"
#include "src/cluster/apply/context.h"
#include "src/store/command/command.h"

namespace cairn::apply {

// The result of a command whose reply says nothing but whether it was done.
inline Result<std::string> EmptyReply(const Status& status) {
  if (!status.ok()) return status;
  return std::string();
}

class CommandApplier {
 public:
  virtual ~CommandApplier() = default;
  // Applies the command, or passes it on. After an error the command has changed nothing. The
  // exception is an error with outcome_unknown(): the command was applied, but its answer could not
  // be made.
  virtual Result<std::string> Apply(Context& context, command::Kind kind,
                                    std::string_view body) = 0;
};

// Ends a chain of appliers: it refuses the kinds that none of them knows.
class UnknownApplier final : public CommandApplier {
 public:
  Result<std::string> Apply(Context&, command::Kind, std::string_view) override {
    return command::Unknown();
  }
};

// Gets all commands of a store (src/cluster/member/store_kind.h).
class KindApplier : public CommandApplier {
 public:
  // As StateMachine::Expect.
  virtual void Expect(command::Kind /*kind*/, std::string_view /*body*/) {}
  // As StateMachine::MayBatch. Neither the command nor its completion may then rely on an index of
  // its own.
  virtual bool MayBatch(command::Kind /*kind*/, std::string_view /*body*/) const { return false; }
  // Whether the command changes nothing that a client could miss, so that the alarm FENCED lets it pass.
  virtual bool PassesFence(command::Kind /*kind*/, std::string_view /*body*/) const {
    return false;
  }
  // The command is applied and visible to readers. Its client has no reply yet.
  virtual void Committed() {}
};

}  // namespace cairn::apply
