#include "src/services/frontend/login/inquiry.h"

#include <algorithm>
#include <deque>
#include <utility>

#include "src/base/retry.h"
#include "src/env/posix/guest_env.h"
#include "src/net/http/client/client.h"
#include "src/net/tls/network.h"

namespace cairn::client {
namespace {

// A program waits for the outcome, so a silent endpoint holds up the next only this long.
constexpr env::Duration kHeadStart = env::milliseconds(250);
constexpr size_t kLongestUpdate = 1 << 20;

class LoginInquiry final : private http::UnaryReceiver {
 public:
  LoginInquiry(const config::ClientFile& file, const membership::Url& first)
      : urls_(file.endpoints), homes_(urls_.size()) {
    if (const auto at = std::ranges::find(urls_, first); at != urls_.end())
      std::rotate(urls_.begin(), at, urls_.end());
    urls_.insert(urls_.end(), file.other_sites.begin(), file.other_sites.end());
  }

  // It shows no certificate, because the handshake would refuse the very one that needs renewing.
  Result<LoginAnswer> Run(env::FileSystem& files, const std::string& ca_file,
                          const std::string& request, env::Duration timeout) {
    env::posix::GuestEnv loop;
    const env::Env env{loop.env().executor, files, loop.env().network};
    tls::Settings settings;
    settings.ca_file = ca_file;
    settings.protocols = {"h2"};
    const auto network = tls::Wrap(env, settings);
    if (!network.ok()) return Status(StatusCode::kUnavailable, network.status().message());
    http::ClientOptions options;
    options.max_message_bytes = kLongestUpdate;
    std::deque<http::GrpcClient> clients;
    env::Time due;
    while (!decided_ && (waiting_ > 0 || next_ < urls_.size())) {
      if (next_ < urls_.size() && (waiting_ == 0 || env.executor.NowExact() >= due)) {
        http::GrpcClient& client = clients.emplace_back(
            env, (*network)->Connect(urls_[next_].ToAddress()), options, nullptr);
        client.Unary(client.AddMethod(pki::kRenewLoginCall.path), request, this, next_++, timeout);
        ++waiting_;
        due = env.executor.NowExact() + kHeadStart;
      }
      loop.RunTurn(next_ < urls_.size() ? due : env::Time::Never());
    }
    if (answer_ && answer_->update.takes_writes) return *answer_;
    // A login that was made at a standby is unknown at the site that serves.
    if (answer_ && refusal_.code() != StatusCode::kPermissionDenied) return *answer_;
    if (refusal_.ok()) return errors_.Sum();
    if (refusal_.code() == StatusCode::kFailedPrecondition) return refusal_;
    return Status(StatusCode::kPermissionDenied, refusal_.message());
  }

 private:
  void OnReply(uint64_t index, const Status& status, std::string_view message) override {
    --waiting_;
    if (decided_) return;
    const bool is_home = index < homes_;
    const auto update = frontend::ParseAnswer<pki::LoginUpdate>(
        status.ok() ? Result<std::string>(std::string(message)) : status);
    const Status why = update.status();
    const StatusCode code = why.code();
    if (update.ok() && (update->takes_writes || is_home)) {
      answer_ = LoginAnswer{urls_[index], is_home, *update};
      decided_ = update->takes_writes;
      next_ = std::max(next_, homes_);
    } else if (code == StatusCode::kPermissionDenied || code == StatusCode::kNotFound) {
      refusal_ = why;
      // Only a site that takes writes says NotFound, and any may know of a revocation.
      decided_ = is_home || code == StatusCode::kPermissionDenied;
    } else if (is_home &&
               (code == StatusCode::kFailedPrecondition || code == StatusCode::kUnimplemented)) {
      refusal_ = {StatusCode::kFailedPrecondition, why.message()};
      decided_ = true;
    } else if (!update.ok()) {
      errors_.Note(index, {code, why.reason(), urls_[index].text + ": " + why.message()});
    }
  }

  std::vector<membership::Url> urls_;
  const size_t homes_;  // so many of them come from `endpoints`
  size_t next_ = 0, waiting_ = 0;
  bool decided_ = false;
  std::optional<LoginAnswer> answer_;
  Status refusal_;
  EndpointErrors errors_;
};

}  // namespace

Result<LoginAnswer> AskAboutLogin(env::FileSystem& files, const config::ClientFile& file,
                                  const pki::SignedReport& report, const membership::Url& first,
                                  env::Duration timeout) {
  return LoginInquiry(file, first).Run(files, file.cacert, codec::Encode(report), timeout);
}

}  // namespace cairn::client
