#include "src/program/cli/root_client.h"

#include <utility>

#include "src/base/text.h"
#include "src/services/etcd/api/errors.h"

namespace cairn::cli {

Result<std::unique_ptr<ClusterClient>> ClusterClient::Make(std::span<const std::string> arguments,
                                                           std::span<const std::string> environment,
                                                           std::vector<std::string>* rest) {
  auto options = client::ReadOptions(arguments, environment, rest);
  if (!options.ok()) return options.status();
  auto made = std::make_unique<ClusterClient>();
  auto dialer = client::Dialer::Create(made->real_.env(), *std::move(options));
  if (!dialer.ok()) return dialer.status();
  made->dialer_ = *std::move(dialer);
  return made;
}

// Each member is tried twice, because a connection may have been lost.
Result<std::string> ClusterClient::Ask(const std::string& path, const std::string& request) {
  const std::vector<membership::Url>& endpoints = options().endpoints;
  std::vector<std::string> errors(endpoints.size());
  const env::Time until = Now() + patience_;
  for (size_t attempt = 0; attempt < 2 * endpoints.size() || Now() < until; ++attempt) {
    if (attempt >= 2 * endpoints.size() && attempt % endpoints.size() == 0) Pause();
    Result<std::string> answer = Tell(path, request);
    if (answer.ok()) return answer;
    const Status& why = answer.status();
    if (why.code() == StatusCode::kPermissionDenied || etcd::IsEtcdError(why, Reason::kUserEmpty)) {
      return Status(StatusCode::kPermissionDenied,
                    "this needs the role root of the default store; log in with --user, or with "
                    "--cert and --key");
    }
    if (etcd::IsEtcdError(why, Reason::kAuthFailed))
      return Status(StatusCode::kUnauthenticated, why.message());
    errors[endpoint_] = endpoints[endpoint_].text +
                        (why.code() == StatusCode::kUnimplemented
                             ? " is the address of a named store, of etcd, or of an older Cairn"
                             : ": " + why.message());
    client_.reset();
    endpoint_ = (endpoint_ + 1) % endpoints.size();
  }
  return Status(StatusCode::kUnavailable, Join(errors, "; "));
}

Result<std::string> ClusterClient::Tell(const std::string& path, const std::string& request) {
  if (!client_) client_.emplace(*dialer_, options().endpoints[endpoint_]);
  std::optional<Result<std::string>> answer;
  client_->Call(path, request, [&](Result<std::string> message) { answer = std::move(message); });
  while (!answer) real_.loop().RunTurn(env::seconds(1));
  return *std::move(answer);
}

env::Time ClusterClient::Now() {
  real_.loop().RunTurn(env::Duration(0));
  return real_.loop().Now();
}

void ClusterClient::Pause() {
  env::posix::Loop& loop = real_.loop();
  const env::Time next = Now() + env::milliseconds(250);
  while (loop.Now() < next) loop.RunTurn(next - loop.Now());
}

}  // namespace cairn::cli
