#include "src/store/auth/login/login.h"

#include <algorithm>
#include <utility>

#include "src/base/checksum.h"
#include "src/base/mutation.h"
#include "src/base/wire.h"
#include "src/env/loops.h"
#include "src/store/auth/login/jwt.h"
#include "src/store/auth/login/key_files.h"
#include "src/store/auth/login/simple_tokens.h"
#include "src/store/auth/login/temporary_password.h"
#include "src/store/auth/rights.h"
#include "src/store/auth/signed_on.h"

namespace cairn::auth {
namespace {

// Invalid tokens take at most a tenth of the loop's time: after each, no unknown token is read for
// ten times as long as the check took. If none came lately, checks may first take 10 ms in a row.
//
// That alone would let a flood of them keep out everybody with a new token. So connections that have
// sent no invalid token lately are exempt. A connection is suspected for so long afterwards that these
// exemptions take at most another tenth, however many connections there are.
constexpr int kPauseTimes = 10;
constexpr env::Duration kMostCredit = std::chrono::milliseconds(100);

Status InvalidToken() {
  return {StatusCode::kUnauthenticated, Reason::kInvalidAuthToken, "invalid auth token"};
}

}  // namespace

Logins::Logins(env::Executor& executor, const LoginOptions& options)
    : options_(options),
      passwords_(std::make_shared<Passwords>(
          executor, PasswordOptions{.bcrypt_cost = options.bcrypt_cost})) {}

Result<std::unique_ptr<Logins>> Logins::Make(const env::Env& env, const LoginOptions& options) {
  std::unique_ptr<Logins> logins(new Logins(env.executor, options));
  if (!options.jwt) return logins;
  auto key = ReadSigningKey(env.files, *options.jwt);
  if (!key.ok()) return key.status();
  logins->key_.emplace(*std::move(key));
  return logins;
}

std::unique_ptr<Login> Logins::For(const Directory& directory, const std::string& realm,
                                   env::Executor& loop) const {
  std::unique_ptr<Tokens> tokens;
  if (key_) {
    tokens = std::make_unique<Jwt>(loop, *key_, options_.jwt->life, realm);
  } else {
    tokens = std::make_unique<SimpleTokens>(loop, options_.token_life);
  }
  return std::make_unique<Login>(loop, directory, options_, std::move(tokens), passwords_, realm,
                                 throttle_);
}

Result<std::unique_ptr<Login>> Login::Make(const env::Env& env, const Directory& directory,
                                           const LoginOptions& options) {
  const auto logins = Logins::Make(env, options);
  if (!logins.ok()) return logins.status();
  return (*logins)->For(directory, "", env.executor);
}

Login::Login(env::Executor& executor, const Directory& directory, const LoginOptions& options,
             std::unique_ptr<Tokens> tokens, std::shared_ptr<Passwords> passwords,
             std::string realm, std::shared_ptr<TokenThrottle> throttle)
    : executor_(executor),
      directory_(directory),
      tokens_(std::move(tokens)),
      seen_(options.most_tokens),
      throttle_(std::move(throttle)),
      generation_(directory.generation()),
      secret_(directory.token_secret()),
      realm_(std::move(realm)),
      passwords_(passwords != nullptr
                     ? std::move(passwords)
                     : std::make_shared<Passwords>(
                           executor, PasswordOptions{.bcrypt_cost = options.bcrypt_cost})) {
  tokens_->SetSecret(secret_);
}

void Login::FollowDirectory() {
  if (directory_.generation() == generation_) return;
  generation_ = directory_.generation();
  if (directory_.token_secret() == secret_) return;
  secret_ = directory_.token_secret();
  tokens_->SetSecret(secret_);
  seen_.Clear();
}

void Login::LogIn(std::string_view user, std::string_view password, LoggedIn done) {
  CheckPassword(user, password,
                [this, done = std::move(done)](const Result<Caller>& caller) mutable {
                  if (!caller.ok()) return done(caller.status());
                  FollowDirectory();
                  done(tokens_->Issue(*caller, directory_.RevisionFor(caller->name)));
                });
}

void Login::CheckPassword(std::string_view user, std::string_view password, Checked done) {
  if (directory_.cluster() == nullptr || user.starts_with(kOfCluster))
    return CheckOne(std::string(user), password, std::move(done));
  if (!directory_.own_enabled()) return CheckOne(ClusterUser(user), password, std::move(done));
  CheckOne(std::string(user), password,
           [this, other = ClusterUser(user), kept = std::string(password),
            done = std::move(done)](Result<Caller> own) mutable {
             if (own.status().reason() != Reason::kAuthFailed) return done(std::move(own));
             CheckOne(other, kept, std::move(done));
           });
}

void Login::CheckOne(const std::string& user, std::string_view password, Checked done) {
  const User* const found = directory_.FindUser(user);
  if (found != nullptr &&
      IsTemporaryPassword(password, SignOnSecret(found), executor_.UnixNanos() / 1'000'000))
    return done(Caller{user, found->since});
  // Earlier versions have restored users without a password together with a hash from etcd.
  if (found == nullptr || found->no_password || found->password_hash.empty()) {
    return done(Status(StatusCode::kInvalidArgument, Reason::kAuthFailed,
                       "the user or the password is wrong"));
  }
  // If the user or its password changes meanwhile, the token is invalid from the beginning.
  const Caller caller{user, found->since};
  auto check = [passwords = passwords_.get(), who = Caller{realm_ + "/" + user, caller.since},
                hash = found->password_hash,
                given = std::string(password)](env::Reply<Status> back) {
    passwords->Check(who, hash, given, std::move(back));
  };
  env::Ask<Status>(executor_, passwords_->executor(), std::move(check),
                   lifetime_.Guard([caller, done = std::move(done)](Status checked) mutable {
                     if (!checked.ok()) return done(std::move(checked));
                     done(caller);
                   }));
}

void Login::HashPassword(std::string_view password, Passwords::Hashed done) {
  using Hash = Result<std::string>;
  auto hash = [passwords = passwords_.get(), given = std::string(password)](env::Reply<Hash> back) {
    passwords->Hash(given, std::move(back));
  };
  env::Ask<Hash>(executor_, passwords_->executor(), std::move(hash),
                 lifetime_.Guard(std::move(done)));
}

std::string Login::ExportTokens() {
  FollowDirectory();
  std::string bytes;
  WireWriter writer(&bytes);
  writer.String(View(HmacSha256(secret_, realm_)));
  for (const TokenCache::Entry& entry : seen_.entries()) {
    const env::Duration left = entry.expires - executor_.Now();
    if (!entry.claims.renewed_by_use || !entry.claims.since || left <= env::Duration(0)) continue;
    writer.String(entry.token);
    writer.String(entry.claims.user);
    writer.Varint(*entry.claims.since);
    writer.Varint(static_cast<uint64_t>(entry.claims.valid_for.count()));
    writer.Varint(static_cast<uint64_t>(left.count()));
  }
  return bytes;
}

void Login::ImportTokens(std::string_view bytes) {
  FollowDirectory();
  WireReader reader(bytes);
  // A new secret ends all tokens.
  if (reader.String() != View(HmacSha256(secret_, realm_))) return;
  const env::Time now = executor_.Now();
  while (!reader.done()) {
    const std::string_view token = reader.String();
    Claims claims{.user = std::string(reader.String()),
                  .since = reader.Varint(),
                  .valid_for = env::Duration(reader.Varint()),
                  .renewed_by_use = true};
    const env::Duration left(reader.Varint());
    if (!reader.ok()) return;
    if (seen_.LastsUntil(token, now + left)) continue;
    seen_.Forget(token);
    seen_.Add(token, std::move(claims), now).expires = now + left;
  }
}

Result<Login::CallerPtr> Login::Verify(std::string_view token, std::string_view connection) {
  FollowDirectory();
  const env::Time now = executor_.Now();
  TokenCache::Entry* entry = seen_.Find(token, now);
  if (entry == nullptr) {
    Result<Claims> claims = Read(token, connection);
    if (!claims.ok()) return claims.status();
    entry = &seen_.Add(token, *std::move(claims), now);
  }
  if (entry->caller == nullptr || entry->generation != generation_) {
    auto caller = FindCaller(entry->claims);
    if (!caller.ok()) return caller;
    entry->caller = *std::move(caller);
    entry->generation = generation_;
  }
  return entry->caller;
}

// A signature takes up to some milliseconds to check, and anybody can send a wrong one. A token that
// was valid before is always read, and costs no pause if it has expired since.
Result<Claims> Login::Read(std::string_view token, std::string_view connection) {
  const bool known = seen_.Forget(token);
  const env::Time began = executor_.NowExact();
  const size_t place = Checksum(connection) % TokenPauses::kPlaces;
  if (const auto pauses = throttle_->Lock();
      !known && began < pauses->next_unknown && began < pauses->suspected_until[place]) {
    return Status(StatusCode::kUnavailable, Reason::kOther,
                  "too many invalid tokens, try again later");
  }
  std::optional<Claims> claims = tokens_->Read(token);
  if (claims) return *std::move(claims);
  if (!known) {
    const env::Duration pause = kPauseTimes * (executor_.NowExact() - began);
    const auto pauses = throttle_->Lock();
    pauses->next_unknown = std::max(pauses->next_unknown, began - kMostCredit) + pause;
    pauses->suspected_until[place] = began + TokenPauses::kPlaces * pause;
  }
  return InvalidToken();
}

Result<Login::CallerPtr> Login::FindCaller(const Claims& claims) const {
  const User* const user = directory_.FindUser(claims.user);
  const uint64_t since = user != nullptr ? user->since : 0;
  if (!claims.since) {
    if (claims.revision < directory_.RevisionFor(claims.user)) {
      return Status(StatusCode::kInvalidArgument, Reason::kOldAuthRevision,
                    "users or roles have changed since the token was made");
    }
    return std::make_shared<const Caller>(Caller{claims.user, since});
  }
  if (MUTATION("token-of-deleted-user")) {
    return std::make_shared<const Caller>(Caller{claims.user, since});
  }
  const bool still_to_come = *claims.since > directory_.RevisionFor(claims.user);
  if (since != *claims.since && !still_to_come) return InvalidToken();
  return std::make_shared<const Caller>(Caller{claims.user, *claims.since});
}

}  // namespace cairn::auth
