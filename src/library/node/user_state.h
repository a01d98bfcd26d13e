// UserState: the user's state machine and its clients, guarded against exceptions and against going
// back in time.
//
// A running node may open its files again, and then replays the log from its newest snapshot. The
// user's state may be further than that, so this class skips what it holds already.
#pragma once

#include <exception>
#include <string>
#include <string_view>

#include "cairn/node.h"
#include "src/library/node/clients.h"
#include "src/library/node/directory.h"

namespace cairn::node {

// Runs the user's code. Internal: it has thrown.
template <class F>
Status RunUser(std::string_view name, const F& function) {
  try {
    function();
    return OkStatus();
  } catch (const std::exception& error) {
    return {StatusCode::kInternal, std::string(name) + " has failed: " + error.what()};
  } catch (...) {
    return {StatusCode::kInternal, std::string(name) + " has failed"};
  }
}

template <class F>
Result<std::string> CallUser(std::string_view name, const F& function) {
  std::string answer;
  if (Status s = RunUser(name, [&] { answer = function(); }); !s.ok()) return s;
  return answer;
}

class UserState {
 public:
  UserState(StateMachine& machine, ClientLimits limits) : machine_(machine), clients_(limits) {}

  // The state holds the commands up to here, and no later one.
  LogIndex index() const { return index_; }
  bool has_clients() const { return !clients_.empty(); }

  // Aborted: the entry is refused, and has changed nothing. Any other error is the user's.
  Result<std::string> Apply(LogIndex index, std::string_view entry);
  // Fills the clients and the state of `image`.
  Status Freeze(Image* image);
  Status Restore(const LoadedSnapshot& snapshot);

 private:
  StateMachine& machine_;
  Clients clients_;
  LogIndex index_;
};

}  // namespace cairn::node
