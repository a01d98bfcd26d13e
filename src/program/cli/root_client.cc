#include "src/program/cli/root_client.h"

#include <utility>

namespace cairn::cli {

Result<std::unique_ptr<ClusterClient>> ClusterClient::Make(const frontend::Invocation& call) {
  auto options = client::ReadOptions(call);
  if (!options.ok()) return options.status();
  auto made = std::make_unique<ClusterClient>();
  auto dialer = client::Dialer::Create(made->real_.env(), *std::move(options));
  if (!dialer.ok()) return dialer.status();
  made->dialer_ = *std::move(dialer);
  made->members_.emplace(*made->dialer_);
  return made;
}

// Each member is tried twice, because a connection may have been lost.
Result<std::string> ClusterClient::Ask(const std::string& path, const std::string& request) {
  Now();  // sets the loop's clock
  std::optional<Result<std::string>> answer;
  members_->Ask(path, request, {etcd::FinalErrorForRoot, /*rounds=*/2, patience_},
                [&](Result<std::string> message) { answer = std::move(message); });
  while (!answer) real_.loop().RunTurn(env::seconds(1));
  return *std::move(answer);
}

Result<std::string> ClusterClient::Tell(const std::string& path, const std::string& request) {
  std::optional<Result<std::string>> answer;
  members_->current().Call(path, request,
                           [&](Result<std::string> message) { answer = std::move(message); });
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
