// Driver: the ready node of cairn/node.h without a thread, on any env::Env. It takes the node from
// founding through its sessions to its stop. Calls wait here while no replica can take them.
//
// All calls and completions are on the executor's thread.
#pragma once

#include <absl/functional/any_invocable.h>

#include <memory>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "cairn/node.h"
#include "src/env/timer.h"
#include "src/library/node/directory.h"
#include "src/library/node/settings.h"
#include "src/library/node/user_state.h"

namespace cairn::node {

class Founding;
class Session;

struct Command {
  std::string bytes;  // an encoded Envelope
};
struct NewClient {};
struct Read {
  Node::Reader reader;
  bool stale = false;
};
struct Transfer {
  NodeId to;
};
struct TakeSnapshot {
  // The driver sets these.
  std::optional<LogIndex> through = {};
  uint64_t unsaved_before = 0;
};
using Request = std::variant<Command, NewClient, Read, Change, Transfer, TakeSnapshot>;

class Driver {
 public:
  using Done = absl::AnyInvocable<void(Reply)>;

  // The settings are valid.
  Driver(env::Env env, Settings settings, StateMachine& machine);
  // Call Stop and let the turn end first, unless the executor runs nothing more.
  ~Driver();

  Reply Start();
  // Answers all calls by the end of the turn. Do not call it from a callback.
  void Stop();
  // `done` runs once, perhaps inside the call. The caller limits how many calls are unanswered.
  // A `timeout` of 0 is that of the settings.
  void Submit(Request request, Done done, env::Duration timeout = {});
  NodeInfo Info() const;

 private:
  struct Call {
    Request request;
    env::Time deadline;
    Done done;
    Status refusal = {};  // why the last attempt had no effect
  };
  using CallPtr = std::unique_ptr<Call>;

  Status Open();
  Status BeginSession(const Identity& identity, bool first);
  void OnSessionChanged();
  Status FollowSession();
  void End(const Status& why);
  Reply ReplyForEnd(const Status& why) const;
  void Tick();

  void Attempt(CallPtr call);
  void AttemptWaiting();
  void PassToReplica(CallPtr call);
  void AwaitSnapshot(CallPtr call);
  void Settle(CallPtr call, Result<std::string> result);
  Reply ReplyForTimeout(const Call& call) const;

  const env::Env env_;
  const Settings settings_;
  UserState user_;
  Reply health_;
  std::vector<CallPtr> waiting_;
  std::optional<Directory> directory_;
  // While the node runs it has one of these two.
  std::unique_ptr<Founding> founding_;
  std::unique_ptr<Session> session_;
  env::Timer tick_;
  env::Timer change_;
};

}  // namespace cairn::node
