// UserState: the user's state machine, guarded against exceptions and against going back in time.
//
// A running node may open its files again, and then replays the log from its newest snapshot. The
// user's state may be further than that, so this class skips what it holds already.
#pragma once

#include <exception>
#include <string>
#include <string_view>

#include "cairn/node.h"
#include "src/base/status.h"
#include "src/base/types.h"

namespace cairn::node {

// Runs the user's code. Internal: it has thrown.
template <class F>
Result<std::string> CallUser(std::string_view name, const F& function) {
  try {
    return function();
  } catch (const std::exception& error) {
    return Status(StatusCode::kInternal, std::string(name) + " has failed: " + error.what());
  } catch (...) {
    return Status(StatusCode::kInternal, std::string(name) + " has failed");
  }
}

class UserState {
 public:
  explicit UserState(StateMachine& machine) : machine_(machine) {}

  // The state holds the commands up to here, and no later one.
  LogIndex index() const { return index_; }

  Result<std::string> Apply(LogIndex index, std::string_view command) {
    if (index <= index_) return std::string();
    index_ = index;
    return CallUser("Apply", [&] { return machine_.Apply(index.value, command); });
  }

  Result<std::string> Snapshot() {
    return CallUser("Snapshot", [&] { return machine_.Snapshot(); });
  }

  Status Restore(LogIndex index, std::string_view snapshot) {
    if (index <= index_) return OkStatus();
    index_ = index;
    const auto restore = [&] {
      machine_.Restore(snapshot);
      return std::string();
    };
    return CallUser("Restore", restore).status();
  }

 private:
  StateMachine& machine_;
  LogIndex index_;
};

}  // namespace cairn::node
