// Requests: the requests that one copy has taken and not answered yet. They wait here until the
// program or the way to the primary takes them. This class decides which of them may be tried again.
//
// The oldest request is taken first, unless clients give up while they wait. The oldest one's client
// is then about to leave too, and no answer would come in time. So the newest goes first.
#pragma once

#include <absl/functional/any_invocable.h>

#include <deque>
#include <memory>
#include <optional>
#include <string>

#include "src/base/lifetime.h"
#include "src/env/executor.h"
#include "src/services/primary/pair/messages.h"
#include "src/services/primary/pair/options.h"

namespace cairn::primary {

using OnReply = absl::AnyInvocable<void(Reply)>;

struct Request {
  std::string key = {};  // empty: none
  std::string input = {};
  std::string login = {};  // USER:PASSWORD; empty: none
  bool passed_on = false;  // by a backup, which tries again itself
  OnReply done = nullptr;  // null once it has run
  absl::AnyInvocable<bool()> client_may_have_left = nullptr;  // asked if it has waited

  std::optional<env::Time> came = {};  // set if it has waited at the gate

  // For Requests alone.
  bool taken = false;
  bool in_doubt = false;  // an earlier try may have had an effect
  env::TimerId timer = {};
};
using RequestPtr = std::shared_ptr<Request>;

class Requests {
 public:
  // `on_waiting` runs at the end of a turn in which requests have begun to wait.
  Requests(env::Executor& executor, const PairOptions& options, env::Task on_waiting);

  size_t open() const { return open_; }
  // Why requests wait at present. It is the answer to those whose time runs out.
  void SetObstacle(std::string text) { obstacle_ = std::move(text); }

  // Whether its client is taken to have left. Such a request should not run.
  bool IsAbandoned(Request& request) const;

  // Its `done` runs once, perhaps inside this call.
  void Add(Request request);
  // Null if none waits. Finish or Return must follow, but its time may run out first.
  RequestPtr Take();
  void Finish(Request& request, Reply reply);
  // The try has brought no answer. If the request may have had an effect, only a key allows another.
  void Return(const RequestPtr& request, bool in_doubt);
  // Answers the waiting requests of backups, or all.
  void RefuseWaiting(bool all);

 private:
  env::Executor& executor_;
  const PairOptions& options_;
  const env::Duration longest_wait_;
  std::deque<RequestPtr> waiting_;
  size_t open_ = 0;
  size_t open_bytes_ = 0;
  env::Time overloaded_until_;
  std::string obstacle_;
  env::TurnTask on_waiting_;
  Lifetime lifetime_;
};

}  // namespace cairn::primary
