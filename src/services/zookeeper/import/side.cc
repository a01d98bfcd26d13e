#include "src/services/zookeeper/import/side.h"

#include <utility>

#include "src/base/quoted.h"

namespace cairn::zookeeper::importing {

Side::Side(std::string name, const env::Env& env, RunTurn turn, Client::Options options,
           std::function<Status()> greet)
    : name_(std::move(name)),
      executor_(env.executor),
      turn_(std::move(turn)),
      timeout_(options.session_timeout),
      greet_(std::move(greet)),
      client_(env, std::move(options)) {}

Result<std::vector<Answer>> Side::Ask(std::span<const Call> calls) {
  std::vector<Answer> answers;
  size_t in_flight = 0;
  env::Time deadline = executor_.NowExact() + timeout_;
  const auto send = [&](size_t i) {
    ++in_flight;
    client_.Send(calls[i], [&, i](const Client::Reply& reply) {
      --in_flight;
      if (reply.lost() || i != answers.size()) return;
      answers.push_back({reply.error, std::string(reply.body)});
      deadline = executor_.Now() + timeout_;
    });
  };
  for (bool again = false; answers.size() < calls.size();) {
    if (executor_.Now() >= deadline) return Unanswered(calls[answers.size()]);
    if (in_flight == 0 && client_.connected()) {
      if (std::exchange(greeted_, client_.session()) != client_.session()) {
        if (Status s = greet_(); !s.ok()) return s;
        continue;
      }
      // After a loss they go one by one, so that a call that breaks connections can be named.
      const size_t end = std::exchange(again, true) ? answers.size() + 1 : calls.size();
      for (size_t i = answers.size(); i < end; ++i) send(i);
    }
    turn_(deadline - executor_.Now());
  }
  return answers;
}

Result<Error> Side::Ask(const Call& call) {
  const auto answers = Ask({&call, 1});
  if (!answers.ok()) return answers.status();
  return answers->front().error;
}

Status Side::Unanswered(const Call& call) const {
  std::string text = name_ + " does not answer";
  if (!client_.trouble().empty()) text += " (" + client_.trouble() + ")";
  // A member closes the connection after a request that is too large.
  if (call.op == Op::kImportNode && greeted_ != 0) {
    text += ". The next node is " + Quoted(JuteReader(call.body).String()) +
            ", which needs a --zookeeper-max-frame-bytes of " +
            std::to_string(kRequestHeaderBytes + call.body.size()) + " at least";
  }
  return {StatusCode::kUnavailable, text};
}

Status Side::Refusal(Error error, std::string_view what) const {
  return {StatusCode::kFailedPrecondition,
          name_ + " refuses " + std::string(what) + ": " + WhyRefused(error)};
}

std::string WhyRefused(Error error) {
  std::string why = "error " + std::to_string(static_cast<int32_t>(error));
  if (error == Error::kNoAuth) {
    why =
        "a permission is missing; give ZooKeeper's super user as --auth, and to Cairn as "
        "--zookeeper-super-digest; or give --cert and --zookeeper-super-subject";
  }
  if (error == Error::kNotReadOnly) why = "another run has taken the import over, or finished it";
  if (error == Error::kSystemError) why = "it may be out of space; see its log";
  return why;
}

}  // namespace cairn::zookeeper::importing
