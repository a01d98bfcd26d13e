#include "sim/checkers/access.h"

#include <algorithm>
#include <map>
#include <optional>

#include "src/store/auth/login/bcrypt.h"

namespace cairn::sim {
namespace {

using Kind = UserCall::Kind;

std::string Milliseconds(int64_t nanos) { return std::to_string(nanos / 1'000'000) + " ms"; }

class AccessChecker {
 public:
  AccessChecker(const std::vector<UserCall>& calls, const UsersLog& log, const TokenLife& life,
                Violations& violations)
      : calls_(calls), log_(log), life_(life), violations_(violations), idle_since_(calls.size()) {}

  AccessCounts Run() {
    for (const UserCall& call : calls_) {
      if (!violations_.empty()) break;
      switch (call.kind) {
        case Kind::kLogin:
          CheckLogin(call);
          break;
        case Kind::kPut:
          CheckPut(call);
          break;
        case Kind::kRead:
          CheckRead(call);
          break;
        case Kind::kWatch:
          CheckWatch(call);
          break;
      }
      CheckLife(call);
    }
    return counts_;
  }

 private:
  // The points of the log [first, last] at which a call may have been authorized.
  struct Points {
    size_t first, last;
  };
  Points Of(const UserCall& call) const {
    return {log_.PointBefore(call.asked_at), log_.PointBy(call.answered_at)};
  }

  void Report(const UserCall& call, const std::string& what) {
    violations_.Report("access", what + ": " + call.ToString());
  }

  // Bcrypt is slow, and every run asks the same questions again and again.
  bool IsPassword(const std::string& password, const std::string& hash) {
    const auto [known, added] = passwords_.try_emplace({password, hash});
    if (added) known->second = auth::Bcrypt(password, hash) == hash;
    return known->second;
  }

  // The auth revisions that the token of this login may carry. Usually there is one.
  const std::set<uint64_t>& TokenRevisions(size_t login) {
    const auto [known, added] = token_revisions_.try_emplace(login);
    if (!added) return known->second;
    const UserCall& call = calls_[login];
    const Points points = Of(call);
    for (size_t at = points.first; at <= points.last; ++at) {
      const auto& users = log_.state(at).users;
      const auto user = users.find(call.user);
      if (user == users.end() || known->second.contains(user->second.since)) continue;
      if (IsPassword(call.password, user->second.password_hash)) {
        known->second.insert(user->second.since);
      }
    }
    return known->second;
  }

  bool May(const UserCall& call, uint64_t since, size_t at) const {
    return log_.state(at).May(call.user, since, call.kind == Kind::kPut, call.key, call.range_end);
  }

  // Whether the caller had the permission that the call needs at any of the points. With a
  // revision, only points of that revision count.
  bool HadPermission(const UserCall& call, Points points, std::optional<int64_t> revision = {}) {
    for (size_t at = points.first; at <= points.last; ++at) {
      if (revision && log_.revision(at) != *revision) continue;
      for (const uint64_t since : TokenRevisions(call.login)) {
        if (May(call, since, at)) return true;
      }
    }
    return false;
  }

  // Whether the caller was without it at any of the points.
  bool LackedPermission(const UserCall& call, Points points) {
    for (size_t at = points.first; at <= points.last; ++at) {
      for (const uint64_t since : TokenRevisions(call.login)) {
        if (!May(call, since, at)) return true;
      }
    }
    return false;
  }

  // Whether the token's user was gone, or had another password, at some of the points.
  bool WasInvalid(const UserCall& call, Points points) {
    for (size_t at = points.first; at <= points.last; ++at) {
      for (const uint64_t since : TokenRevisions(call.login)) {
        if (!log_.state(at).Is(call.user, since)) return true;
      }
    }
    return false;
  }

  void CheckLogin(const UserCall& call) {
    const size_t number = static_cast<size_t>(&call - calls_.data());
    if (call.outcome == UserCall::Outcome::kOk && TokenRevisions(number).empty()) {
      return Report(call, "a login with a password that the user did not have");
    }
    if (call.outcome != UserCall::Outcome::kDenied) return;
    ++counts_.wrong_passwords;
    const Points points = Of(call);
    for (size_t at = points.first; at <= points.last; ++at) {
      const auto& users = log_.state(at).users;
      const auto user = users.find(call.user);
      if (user == users.end() || !IsPassword(call.password, user->second.password_hash)) return;
    }
    Report(call, "the right password was refused");
  }

  // A refusal must have a reason. `points`: when the call may have been authorized.
  void CheckRefusal(const UserCall& call, Points points) {
    if (call.outcome == UserCall::Outcome::kDenied) {
      ++counts_.denied;
      if (!LackedPermission(call, points))
        Report(call, "refused, although the user had the permission");
    } else if (call.outcome == UserCall::Outcome::kInvalid) {
      ++counts_.invalid_tokens;
      const bool young = call.answered_at - calls_[call.login].asked_at < life_.least;
      if (young && !WasInvalid(call, points)) Report(call, "a valid token was refused");
    } else if (call.outcome == UserCall::Outcome::kNobody) {
      Report(call, "a token was ignored");
    }
  }

  void CheckPut(const UserCall& call) {
    const UsersLog::Put* const put = log_.FindPut(call.value);
    if (call.outcome == UserCall::Outcome::kOk) {
      ++counts_.answered;
      if (put == nullptr) return Report(call, "an acknowledged write is not in the log");
      if (!put->allowed) return Report(call, "a write without a permission took effect");
      if (put->revision != call.revision) return Report(call, "a write has another revision");
    }
    if (put == nullptr) return CheckRefusal(call, Of(call));
    // Whatever became of the answer, the write must act for the user that got the token.
    if (put->allowed && !TokenRevisions(call.login).contains(put->since)) {
      return Report(call, "a write acts for another user than its token");
    }
    CheckRefusal(call, {put->at, put->at});
  }

  void CheckRead(const UserCall& call) {
    Points points = Of(call);
    if (call.outcome != UserCall::Outcome::kOk) return CheckRefusal(call, points);
    ++counts_.answered;
    // A member may answer from an old state, but then the permission must be as old.
    if (call.serializable) points.first = 0;
    if (!HadPermission(call, points, call.revision)) {
      return Report(call, "an answer shows what its user may not read");
    }
    for (const mvccpb::KeyValue& kv : call.found) {
      if (!Exists(kv.value(), kv.mod_revision())) {
        return Report(call, "it shows " + kv.value() + ", which nobody was allowed to write");
      }
    }
  }

  bool Exists(const std::string& value, int64_t revision) const {
    const UsersLog::Put* const put = log_.FindPut(value);
    return put != nullptr && put->allowed && put->revision == revision;
  }

  void CheckWatch(const UserCall& call) {
    if (call.outcome != UserCall::Outcome::kOk) return CheckRefusal(call, Of(call));
    for (const UserCall::Event& event : call.events) {
      ++counts_.events;
      if (!Exists(event.value, event.revision)) {
        return Report(call, "it shows " + event.value + ", which nobody was allowed to write");
      }
      // The member had applied the event, and nothing that was committed after it arrived.
      const Points points{log_.FindPut(event.value)->at + 1, log_.PointBy(event.at)};
      if (!HadPermission(call, points)) {
        return Report(call, "a watch shows " + event.value + " at " + Milliseconds(event.at) +
                                ", but its user has had no permission since that was written");
      }
    }
    if (call.ended_at == 0) return;
    ++counts_.ended_watches;
    if (!LackedPermission(call, {0, log_.PointBy(call.ended_at)})) {
      Report(call, "a watch was ended, although its user always had the permission");
    }
  }

  // Follows how long each token was unused. Calls come in the order in which they were made.
  void CheckLife(const UserCall& call) {
    const size_t number = static_cast<size_t>(&call - calls_.data());
    if (call.kind == Kind::kLogin) {
      idle_since_[number] = call.answered_at;
      return;
    }
    std::optional<int64_t>& since = idle_since_[call.login];
    // A call without an answer may reach its member much later, and renew the token.
    if (call.outcome == UserCall::Outcome::kUnknown) since.reset();
    if (!since) return;
    const int64_t idle = call.asked_at - *since;
    if (idle > life_.most) {
      if (call.outcome != UserCall::Outcome::kInvalid) {
        return Report(call,
                      "a token was still valid that nobody had used for " + Milliseconds(idle));
      }
      ++counts_.expired_tokens;
    }
    since = std::max(*since, call.answered_at);
  }

  const std::vector<UserCall>& calls_;
  const UsersLog& log_;
  const TokenLife life_;
  Violations& violations_;
  AccessCounts counts_;
  std::map<std::pair<std::string, std::string>, bool> passwords_;
  std::map<size_t, std::set<uint64_t>> token_revisions_;
  // By login: the last use of its token. Nothing: unknown.
  std::vector<std::optional<int64_t>> idle_since_;
};

}  // namespace

AccessCounts& AccessCounts::operator+=(const AccessCounts& more) {
  answered += more.answered;
  denied += more.denied;
  invalid_tokens += more.invalid_tokens;
  expired_tokens += more.expired_tokens;
  wrong_passwords += more.wrong_passwords;
  events += more.events;
  ended_watches += more.ended_watches;
  return *this;
}

std::string UserCall::ToString() const {
  static constexpr const char* kKinds[] = {"log in", "put", "read", "watch"};
  static constexpr const char* kOutcomes[] = {"no answer", "ok", "denied", "invalid token",
                                              "nobody"};
  std::string text = user + " at member " + std::to_string(member) + ", " + Milliseconds(asked_at) +
                     " to " + Milliseconds(answered_at) + ": " + kKinds[static_cast<int>(kind)];
  if (kind == Kind::kLogin) text += " with " + password;
  if (kind != Kind::kLogin) text += " " + key + (range_end.empty() ? "" : " to " + range_end);
  if (!value.empty()) text += " = " + value;
  if (serializable) text += " (serializable)";
  text += std::string(": ") + kOutcomes[static_cast<int>(outcome)];
  if (revision > 0) text += " at revision " + std::to_string(revision);
  return text;
}

AccessCounts CheckAccess(const std::vector<UserCall>& calls, const UsersLog& log,
                         const TokenLife& life, Violations& violations) {
  return AccessChecker(calls, log, life, violations).Run();
}

}  // namespace cairn::sim
