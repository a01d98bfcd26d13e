#include "src/services/etcd/client/endpoint_list.h"

#include <utility>

#include "src/base/text.h"
#include "src/services/etcd/api/errors.h"

namespace cairn::etcd {

Client& EndpointList::current() {
  if (!client_) client_.emplace(dialer_, dialer_.options().endpoints[endpoint_]);
  return *client_;
}

void EndpointList::Ask(std::string path, std::string request, Rule rule, Client::OnReply done) {
  path_ = std::move(path);
  request_ = std::move(request);
  rule_ = rule;
  done_ = std::move(done);
  until_ = dialer_.env().executor.NowExact() + rule.patience;
  failures_ = 0;
  errors_.assign(dialer_.options().endpoints.size(), "");
  Try();
}

void EndpointList::Try() {
  current().Call(path_, request_, [this](Result<std::string> answer) {
    // A callback must not destroy its client.
    env::Executor& executor = dialer_.env().executor;
    timer_ = executor.Schedule(executor.Now(), [this, answer = std::move(answer)]() mutable {
      OnAnswer(std::move(answer));
    });
  });
}

void EndpointList::OnAnswer(Result<std::string> answer) {
  constexpr env::Duration kBetweenRounds = env::milliseconds(250);
  if (answer.ok()) return std::exchange(done_, {})(std::move(answer));
  const Status why = answer.status();
  if (const auto error = rule_.final_error(why)) return std::exchange(done_, {})(*error);
  errors_[endpoint_] = client_->endpoint().text +
                       (why.code() == StatusCode::kUnimplemented
                            ? " is the address of a named store, of etcd, or of an older Cairn"
                            : ": " + why.message());
  client_.reset();
  const size_t count = errors_.size();
  endpoint_ = (endpoint_ + 1) % count;
  if (++failures_ < rule_.rounds * count) return Try();
  env::Executor& executor = dialer_.env().executor;
  if (executor.NowExact() >= until_)
    return std::exchange(done_, {})(Status(StatusCode::kUnavailable, Join(errors_, "; ")));
  if (failures_ % count != 0) return Try();
  timer_ = executor.Schedule(executor.Now() + kBetweenRounds, [this] { Try(); });
}

std::optional<Status> FinalErrorForRoot(const Status& why) {
  if (why.code() == StatusCode::kPermissionDenied || IsEtcdError(why, Reason::kUserEmpty)) {
    return Status(StatusCode::kPermissionDenied,
                  "this needs the role root of the default store; log in with --user, or with "
                  "--cert and --key");
  }
  if (!IsEtcdError(why, Reason::kAuthFailed)) return std::nullopt;
  return Status(StatusCode::kUnauthenticated, why.message());
}

}  // namespace cairn::etcd
