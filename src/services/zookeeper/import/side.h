// Side: the source or the target of an import. Its functions run the loop until they are done.
#pragma once

#include <functional>
#include <span>
#include <string>
#include <vector>

#include "src/base/status.h"
#include "src/services/zookeeper/client/client.h"

namespace cairn::zookeeper::importing {

// Runs one turn of the loop, and waits at most this long for something to happen.
using RunTurn = std::function<void(env::Duration)>;

// The limits for one call of Side::Ask. ZooKeeper slows all its clients down at 1,000 open
// requests, and it keeps all replies in memory until they are read.
inline constexpr size_t kBatchNodes = 512, kBatchBytes = 4 << 20;

struct Answer {
  Error error = Error::kOk;
  std::string body;
};

// What an error means during an import, and what to do about it.
std::string WhyRefused(Error error);

class Side {
 public:
  // `name` is for messages. `greet` runs before the first calls of each session.
  Side(std::string name, const env::Env& env, RunTurn turn, Client::Options options,
       std::function<Status()> greet);

  // Sends all calls at once. It repeats those that a lost connection has left unanswered, so they
  // must be idempotent. Unavailable: no call was answered for a session timeout. Do not use the
  // side after an error.
  Result<std::vector<Answer>> Ask(std::span<const Call> calls);
  Result<Error> Ask(const Call& call);

  int64_t last_zxid() const { return client_.last_zxid(); }
  // For an answer that the import cannot go on with.
  Status Refusal(Error error, std::string_view what) const;

 private:
  Status Unanswered(const Call& call) const;

  const std::string name_;
  env::Executor& executor_;
  const RunTurn turn_;
  const env::Duration timeout_;
  const std::function<Status()> greet_;
  int64_t greeted_ = 0;  // the session
  Client client_;
};

}  // namespace cairn::zookeeper::importing
