#include "src/program/cli/root_client.h"

#include <utility>

namespace cairn::cli {

Result<std::unique_ptr<ClusterClient>> ClusterClient::Make(const frontend::Invocation& call) {
  // A password from a pipe or a terminal can be read only once.
  static const Result<client::Options> kOptions = client::ReadOptions(call);
  if (!kOptions.ok()) return kOptions.status();
  auto made = std::make_unique<ClusterClient>();
  auto dialer = client::Dialer::Create(made->real_.env(), *kOptions);
  if (!dialer.ok()) return dialer.status();
  made->dialer_ = *std::move(dialer);
  made->members_.emplace(*made->dialer_);
  return made;
}

// Each member is tried twice, because a connection may have been lost.
Result<std::string> ClusterClient::Ask(const std::string& path, const std::string& request,
                                       std::optional<Status> (*final_error)(const Status&),
                                       env::Duration timeout) {
  real_.loop().RunTurn({});  // timeouts count from the loop's clock, which has stood still
  std::optional<Result<std::string>> answer;
  members_->Ask(path, request, {final_error, /*rounds=*/2, timeout},
                [&](Result<std::string> message) { answer = std::move(message); });
  while (!answer) real_.loop().RunTurn(env::seconds(1));
  return *std::move(answer);
}

Result<std::string> ClusterClient::Tell(const std::string& path, const std::string& request) {
  real_.loop().RunTurn({});
  std::optional<Result<std::string>> answer;
  members_->current().Call(path, request,
                           [&](Result<std::string> message) { answer = std::move(message); });
  while (!answer) real_.loop().RunTurn(env::seconds(1));
  return *std::move(answer);
}

}  // namespace cairn::cli
