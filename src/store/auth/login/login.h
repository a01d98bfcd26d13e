// Login: finds out who a client is, by its password or by its token. What somebody may do is
// the directory's business.
//
//     password  --LogIn-->   token
//     token     --Verify-->  Caller, in each call
//
// Each member does this alone: a login writes nothing to the log. Tokens carry all that members need
// to know. A token ends with its life, and with its user or that user's password.
//
// It belongs to the loop of its directory, and `done` runs there.
#pragma once

#include <absl/functional/any_invocable.h>

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/lifetime.h"
#include "src/base/status.h"
#include "src/env/env.h"
#include "src/env/guarded.h"
#include "src/store/auth/directory.h"
#include "src/store/auth/login/login_options.h"
#include "src/store/auth/login/passwords.h"
#include "src/store/auth/login/signing_key.h"
#include "src/store/auth/login/token_cache.h"
#include "src/store/auth/login/tokens.h"

namespace cairn::auth {

// Limits the time that the loops spend on invalid tokens, for all stores together.
struct TokenPauses {
  // Unknown tokens are refused until then, unless their connection has sent no invalid one lately.
  env::Time next_unknown;
  // Until when a connection counts as one that has. Its name chooses the place, so a few
  // connections share one.
  static constexpr int kPlaces = 4096;
  std::vector<env::Time> suspected_until = std::vector<env::Time>(kPlaces);
};
using TokenThrottle = env::Guarded<TokenPauses>;

class Login {
 public:
  using LoggedIn = absl::AnyInvocable<void(Result<std::string> token)>;
  using CallerPtr = std::shared_ptr<const Caller>;

  // Reads the files of keys. `env` and `directory` must outlive this object. InvalidArgument has one
  // line that says what to do.
  static Result<std::unique_ptr<Login>> Make(const env::Env& env, const Directory& directory,
                                             const LoginOptions& options);
  // With another kind of tokens than the options say. For the rest see Logins. `passwords` may be on
  // another loop, if they outlive the turns of both.
  Login(env::Executor& executor, const Directory& directory, const LoginOptions& options,
        std::unique_ptr<Tokens> tokens, std::shared_ptr<Passwords> passwords = nullptr,
        std::string realm = {},
        std::shared_ptr<TokenThrottle> throttle = std::make_shared<TokenThrottle>());
  // May wait for one hash. No `done` runs afterwards.
  ~Login() = default;

  // Makes a token for a user. The caller must first have caught up with the cluster
  // (frontend/catch_up.h), because this member may lack a new user or password. `done` may run inside
  // this call. As in etcd, an unknown user is refused without a hash. Errors:
  //   kAuthFailed         there is no such user, it has no password, or the password is wrong
  //   Unavailable         too many passwords wait for their check
  //   FailedPrecondition  this member cannot make tokens
  void LogIn(std::string_view user, std::string_view password, LoggedIn done);

  // The same without a token. A store's own user is tried first, and then that of the cluster.
  using Checked = absl::AnyInvocable<void(Result<Caller>)>;
  void CheckPassword(std::string_view user, std::string_view password, Checked done);

  // Makes the hash of a new password, for AddUser and ChangePassword. Check first that the client may
  // do that, because a hash takes long. Errors as for Passwords::Hash.
  void HashPassword(std::string_view password, Passwords::Hashed done);

  // Whose token this is. Every call with a token asks, so a token that was used here lately costs one
  // search and no allocation. Do not ask while authentication is off. Errors:
  //   kInvalidAuthToken  the token is damaged, has expired, or its user or password is gone
  //   kOldAuthRevision   another program made it, and users or roles have changed since
  //   Unavailable        it is new here, and too many invalid tokens came lately, one of them over
  //                      this connection
  // A token may know a user or a password that this member has yet to learn of. It is valid, and the
  // directory must judge its caller on a newer state.
  // `connection` is the name of the one that it came over.
  Result<CallerPtr> Verify(std::string_view token, std::string_view connection);

  // Only this member knows that use has kept a token alive. When its clients' calls go to another
  // member from now on, that one imports what this one exports.
  std::string ExportTokens();
  void ImportTokens(std::string_view bytes);

  size_t tokens() const { return seen_.size(); }

 private:
  void CheckOne(const std::string& user, std::string_view password, Checked done);
  // Takes over the directory's secret if it has changed.
  void FollowDirectory();
  // For a token that is new here, or must be read again.
  Result<Claims> Read(std::string_view token, std::string_view connection);
  Result<CallerPtr> FindCaller(const Claims& claims) const;

  env::Executor& executor_;
  const Directory& directory_;
  const std::unique_ptr<Tokens> tokens_;
  TokenCache seen_;
  const std::shared_ptr<TokenThrottle> throttle_;
  uint64_t generation_;  // of the directory, when `secret_` was taken from it
  std::string secret_;
  const std::string realm_;
  const std::shared_ptr<Passwords> passwords_;
  Lifetime lifetime_;
};

// Makes a Login for each store of a process. They share the keys, the throttle and the Passwords,
// which live on the loop of `env`. Destroy it when no loop runs any more.
class Logins {
 public:
  // Like Login::Make.
  static Result<std::unique_ptr<Logins>> Make(const env::Env& env, const LoginOptions& options);
  // `realm` identifies a named store, and has no slash. No token or password is valid in two realms.
  // Any loop may call this, with its executor.
  std::unique_ptr<Login> For(const Directory& directory, const std::string& realm,
                             env::Executor& loop) const;

 private:
  Logins(env::Executor& executor, const LoginOptions& options);

  const LoginOptions options_;
  const std::shared_ptr<Passwords> passwords_;
  const std::shared_ptr<TokenThrottle> throttle_ = std::make_shared<TokenThrottle>();
  std::optional<SigningKey> key_;  // for JSON web tokens
};

}  // namespace cairn::auth
