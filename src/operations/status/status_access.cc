#include "src/operations/status/status_access.h"

#include <algorithm>

#include "src/base/hex.h"
#include "src/store/auth/login/digest.h"

namespace cairn::status {
namespace {

constexpr std::string_view kSessionPrefix = "status-";
constexpr env::Duration kSessionLife = env::seconds(3600);
constexpr size_t kMostSessions = 256;  // then the least recently used one ends

Status Refused(std::string why) { return {StatusCode::kUnauthenticated, std::move(why)}; }
Status NeedsLogin() { return Refused("users are on, so the status needs a login"); }

std::string HashOf(std::string_view session) {
  return std::string(auth::View(auth::HmacSha256(kSessionPrefix, session)));
}

}  // namespace

void StatusAccess::Admit(const Credentials& credentials, Done done) {
  if (credentials.user.empty() || !directory_.enabled() || !knows_users_().ok())
    return done(AdmitAtOnce(credentials));
  const auth::User* user = directory_.FindUser(credentials.user);
  const auth::Caller caller{credentials.user, user == nullptr ? 0 : user->since};
  login_.LogIn(credentials.user, credentials.password,
               [this, caller, done = std::move(done)](const Result<std::string>& token) mutable {
                 // The password is right, but a restored cluster cannot sign tokens yet.
                 const bool no_secret = token.status().reason() == Reason::kAuthNotEnabled;
                 if (token.ok() || no_secret) return done(Judge(caller));
                 const bool wrong = token.status().reason() == Reason::kAuthFailed;
                 done(wrong ? Refused("the user or the password is wrong") : token.status());
               });
}

Result<auth::Caller> StatusAccess::AdmitAtOnce(const Credentials& credentials) {
  if (Status s = knows_users_(); !s.ok()) return s;
  if (!directory_.enabled()) return auth::Caller();
  if (credentials.token.starts_with(kSessionPrefix)) {
    const auto found = sessions_.find(HashOf(credentials.token));
    if (found == sessions_.end() || executor_.Now() - found->second.used > kSessionLife) {
      return NeedsLogin();
    }
    found->second.used = executor_.Now();
    return Judge(found->second.caller);
  }
  const auto caller =
      callers_.Identify(credentials.token, credentials.common_name, credentials.peer);
  if (caller.status().code() == StatusCode::kUnavailable) return caller.status();
  if (!caller.ok() || *caller == nullptr) return NeedsLogin();
  return Judge(**caller);
}

Result<auth::Caller> StatusAccess::Judge(const auth::Caller& caller) const {
  if (!directory_.CheckCaller(caller).ok()) return NeedsLogin();
  return caller;
}

std::string StatusAccess::OpenSession(const auth::Caller& caller) {
  if (sessions_.size() == kMostSessions) {
    sessions_.erase(
        std::ranges::min_element(sessions_, {}, [](const auto& s) { return s.second.used; }));
  }
  std::string secret(auth::kSecretBytes, '\0');
  executor_.FillSecret(secret);
  std::string session = std::string(kSessionPrefix) + Hex(secret);
  sessions_[HashOf(session)] = {caller, executor_.Now()};
  return session;
}

void StatusAccess::CloseSession(std::string_view session) { sessions_.erase(HashOf(session)); }

}  // namespace cairn::status
