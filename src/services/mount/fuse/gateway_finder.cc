#include "src/services/mount/fuse/gateway_finder.h"

#include <utility>

#include "src/base/text.h"
#include "src/services/frontend/etcd/errors.h"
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
  auto found = [this, done = std::move(done)](const Result<std::string>& answer) mutable {
    const bool tls = answer.ok() && members_->current().endpoint().tls();
    members_.reset();
    if (answer.ok()) return done(ReadGateways(*answer, tls));
    const Status why = answer.status();
    if (why.code() != StatusCode::kUnavailable || IsRefusedByTls(why)) return done(why);
    done(Status(why.code(),
                why.message() + ". Name the client ports of running members with --endpoints"));
  };
  members_.emplace(dialer_).Ask(client::UnaryAttempt(wire::kGatewaysCall.path, name_),
                                {FinalError, {.timeout = dialer_.options().command_timeout}},
                                std::move(found));
}

}  // namespace cairn::mount
