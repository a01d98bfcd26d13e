#include "src/services/frontend/client/endpoint_list.h"

#include <memory>
#include <utility>

#include "src/services/frontend/etcd/errors.h"

namespace cairn::client {

Attempt UnaryAttempt(std::string path, std::string request) {
  return [path = std::move(path), request = std::move(request)](
             Client& client, Client::OnReply done) { client.Call(path, request, std::move(done)); };
}

Attempt StreamAttempt(std::string path, std::string request, Client::Requests requests,
                      std::function<std::optional<Status>(std::string_view, bool is_first)> read) {
  return [method = std::move(path), message = std::move(request), requests,
          reader = std::move(read)](Client& client, Client::OnReply done) {
    const auto reply = std::make_shared<Client::OnReply>(std::move(done));  // null once it has run
    const auto end = [reply](const Status& status) {
      if (*reply == nullptr) return;
      std::exchange(*reply, nullptr)(status.ok() ? Result<std::string>(std::string()) : status);
    };
    client.Stream(
        method, message, requests,
        [reply, end, reader, is_first = true](std::string_view piece) mutable {
          if (*reply == nullptr) return;
          if (const auto status = reader(piece, std::exchange(is_first, false))) end(*status);
        },
        [end, requests](const Status& status) {
          const bool early = status.ok() && requests == Client::Requests::kOpen;
          end(early ? Status(StatusCode::kUnavailable, "no answer") : status);
        });
  };
}

Client& EndpointList::current() {
  if (!client_) client_.emplace(dialer_, rotation_.current());
  return *client_;
}

void EndpointList::Ask(Attempt attempt, Rule rule, Client::OnReply done) {
  attempt_ = std::move(attempt);
  rule_ = rule;
  done_ = std::move(done);
  began_ = dialer_.env().executor.NowExact();
  rotation_.ResetFailures();
  errors_ = {};
  Try();
}

void EndpointList::Try() {
  attempt_(current(), [this](Result<std::string> answer) {
    // A callback must not destroy its client.
    timer_.Soon([this, own = std::move(answer)]() mutable { OnAnswer(std::move(own)); });
  });
}

void EndpointList::OnAnswer(Result<std::string> answer) {
  if (answer.ok()) return std::exchange(done_, {})(std::move(answer));
  const Status why = answer.status();
  const auto final_error = rule_.final_error != nullptr ? rule_.final_error(why) : std::nullopt;
  if (final_error) return std::exchange(done_, {})(*final_error);
  const std::string what = why.code() == StatusCode::kUnimplemented
                               ? " is the address of a named store, of etcd, or of an older Cairn"
                               : ": " + why.message();
  errors_.Note(rotation_.index(), {why.code(), why.reason(), client_->endpoint().text + what});
  client_.reset();
  rotation_.FailOver();
  const auto pause = rule_.retry.PauseAfter(rotation_.failures(), rotation_.size(),
                                            dialer_.env().executor.NowExact() - began_);
  if (!pause) return std::exchange(done_, {})(errors_.Sum());
  timer_.After(*pause, [this] { Try(); });
}

std::optional<Status> FinalUnlessOutage(const Status& why) {
  return IsOutage(why) ? std::nullopt : std::optional(why);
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
