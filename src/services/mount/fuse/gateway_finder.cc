#include "src/services/mount/fuse/gateway_finder.h"

#include <utility>

#include "src/base/text.h"
#include "src/services/etcd/api/errors.h"
#include "src/services/mount/wire/discovery.h"

namespace cairn::mount {
namespace {

Result<std::vector<env::Address>> ReadGateways(std::string_view urls, bool needs_tls) {
  std::vector<env::Address> gateways;
  for (const std::string_view text : SplitList(urls)) {
    const Result<membership::Url> url = membership::ParseUrl(text);
    if (!url.ok()) return url.status();
    // A user who has asked for TLS must not send a password or files without it.
    if (url->tls() || !needs_tls) gateways.push_back(url->ToAddress());
  }
  if (!gateways.empty()) return gateways;
  return Status(StatusCode::kFailedPrecondition,
                "the endpoint has TLS, but no mount port has; give the members "
                "--listen-mount-urls=https://...");
}

// No value if another member, or a later attempt, may do better.
std::optional<Status> FinalError(const Status& error) {
  if (etcd::IsEtcdError(error, Reason::kAuthFailed))
    return Status(StatusCode::kUnauthenticated, "the user or the password is wrong");
  if (etcd::IsEtcdError(error, Reason::kUserEmpty)) {
    return Status(StatusCode::kUnauthenticated,
                  "the cluster has users; log in with --user, or with --cert and --key");
  }
  const bool is_final = error.code() == StatusCode::kNotFound ||
                        error.code() == StatusCode::kFailedPrecondition ||
                        error.code() == StatusCode::kPermissionDenied;
  return is_final ? std::optional(error) : std::nullopt;
}

}  // namespace

void GatewayFinder::Find(Done done) {
  done_ = std::move(done);
  until_ = dialer_.env().executor.NowExact() + dialer_.options().command_timeout;
  Ask(0);
}

void GatewayFinder::Ask(size_t endpoint) {
  errors_.resize(endpoint);
  member_.emplace(dialer_, dialer_.options().endpoints[endpoint]);
  member_->Call(wire::kGatewaysCall, name_, [this, endpoint](Result<std::string> answer) {
    env::Executor& executor = dialer_.env().executor;
    // A callback must not destroy its client.
    timer_ = executor.Schedule(executor.Now(), [this, endpoint, answer = std::move(answer)] {
      member_.reset();
      OnAnswer(endpoint, answer);
    });
  });
}

void GatewayFinder::OnAnswer(size_t endpoint, const Result<std::string>& answer) {
  const std::vector<membership::Url>& endpoints = dialer_.options().endpoints;
  if (answer.ok())
    return std::exchange(done_, {})(ReadGateways(*answer, endpoints[endpoint].tls()));
  if (const auto error = FinalError(answer.status())) return std::exchange(done_, {})(*error);
  errors_.push_back(endpoints[endpoint].text +
                    (answer.status().code() == StatusCode::kUnimplemented
                         ? " is the address of a named store, of etcd, or of an older Cairn"
                         : ": " + answer.status().message()));
  if (endpoint + 1 < endpoints.size()) return Ask(endpoint + 1);
  env::Executor& executor = dialer_.env().executor;
  if (executor.Now() < until_) {
    timer_ = executor.Schedule(executor.Now() + env::milliseconds(250), [this] { Ask(0); });
    return;
  }
  std::exchange(done_, {})(
      Status(StatusCode::kUnavailable,
             Join(errors_, "; ") + ". Name the client ports of running members with --endpoints"));
}

}  // namespace cairn::mount
