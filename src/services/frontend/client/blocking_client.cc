#include "src/services/frontend/client/blocking_client.h"

#include "src/base/invalid.h"

namespace cairn::client {

Status BlockingClient::Open() {
  if (options_.endpoints.empty()) return Invalid("no member's address is known");
  if (dialer_ == nullptr) {
    auto dialer = Dialer::Create(real_.env(), options_);
    if (!dialer.ok()) return dialer.status();
    dialer_ = *std::move(dialer);
  }
  if (!members_) members_.emplace(*dialer_);
  return OkStatus();
}

Result<std::string> BlockingClient::Search(Attempt attempt, EndpointList::Rule rule) {
  return Await(
      [&](Client::OnReply done) { members_->Ask(std::move(attempt), rule, std::move(done)); });
}

Result<std::string> BlockingClient::TryOnce(const Attempt& attempt) {
  return Await([&](Client::OnReply done) { attempt(members_->current(), std::move(done)); });
}

Result<std::string> BlockingClient::Await(const std::function<void(Client::OnReply)>& begin) {
  if (Status s = Open(); !s.ok()) return s;
  real_.loop().RunTurn({});  // timeouts count from the loop's clock, which has stood still
  std::optional<Result<std::string>> answer;
  begin([&answer](Result<std::string> message) { answer = std::move(message); });
  while (!answer) {
    if (Status s = still_runs_(); !s.ok()) {
      members_.reset();
      return s;
    }
    real_.loop().RunTurn(env::milliseconds(100));
  }
  return *std::move(answer);
}

}  // namespace cairn::client
