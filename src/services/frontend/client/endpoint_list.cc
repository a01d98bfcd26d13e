#include "src/services/frontend/client/endpoint_list.h"

#include <utility>

#include "src/base/text.h"
#include "src/services/frontend/etcd/errors.h"

namespace cairn::client {

Client& EndpointList::current() {
  if (!client_) client_.emplace(dialer_, rotation_.current());
  return *client_;
}

void EndpointList::Ask(std::string path, std::string request, Rule rule, Client::OnReply done) {
  path_ = std::move(path);
  request_ = std::move(request);
  rule_ = rule;
  done_ = std::move(done);
  until_ = dialer_.env().executor.NowExact() + rule.timeout;
  rotation_.ResetFailures();
  errors_.assign(dialer_.options().endpoints.size(), "");
  Try();
}

void EndpointList::Try() {
  current().Call(path_, request_, [this](Result<std::string> answer) {
    // A callback must not destroy its client.
    timer_.Soon([this, own = std::move(answer)]() mutable { OnAnswer(std::move(own)); });
  });
}

void EndpointList::OnAnswer(Result<std::string> answer) {
  constexpr env::Duration kBetweenRounds = env::milliseconds(250);
  if (answer.ok()) return std::exchange(done_, {})(std::move(answer));
  const Status why = answer.status();
  if (const auto error = rule_.final_error(why)) return std::exchange(done_, {})(*error);
  errors_[rotation_.index()] =
      client_->endpoint().text +
      (why.code() == StatusCode::kUnimplemented
           ? " is the address of a named store, of etcd, or of an older Cairn"
           : ": " + why.message());
  client_.reset();
  rotation_.FailOver();
  if (rotation_.failed_rounds() < rule_.rounds) return Try();
  if (dialer_.env().executor.NowExact() >= until_)
    return std::exchange(done_, {})(Status(StatusCode::kUnavailable, Join(errors_, "; ")));
  if (!rotation_.round_ended()) return Try();
  timer_.After(kBetweenRounds, [this] { Try(); });
}

std::optional<Status> FinalErrorForRoot(const Status& why) {
  if (why.code() == StatusCode::kPermissionDenied || etcd::IsEtcdError(why, Reason::kUserEmpty)) {
    return Status(StatusCode::kPermissionDenied,
                  "this needs the role root of the default store; log in with --user, or with "
                  "--cert and --key");
  }
  if (!etcd::IsEtcdError(why, Reason::kAuthFailed)) return std::nullopt;
  return Status(StatusCode::kUnauthenticated, why.message());
}

}  // namespace cairn::client
