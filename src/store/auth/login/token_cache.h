// TokenCache: the tokens that clients have used here lately, so that a call need not read its token
// again. It is bounded. When it is full, the user with the most tokens loses the one that was not
// used for longest. So nobody can push out the tokens of others by logging in many times.
#pragma once

#include <absl/container/flat_hash_map.h>

#include <cstdint>
#include <list>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "src/store/auth/login/digest.h"
#include "src/store/auth/login/tokens.h"

namespace cairn::auth {

class TokenCache {
 public:
  struct Entry;
  // The tokens of each user, about in order of their last use, the latest first.
  using Users = std::map<std::string, std::list<Entry*>, std::less<>>;

  struct Entry {
    const std::string token;
    const Claims claims;
    env::Time expires;
    env::Time moved;  // to the front of the lists
    // Who the user is by the directory's `generation`. Null: this was not looked up yet.
    std::shared_ptr<const Caller> caller = nullptr;
    uint64_t generation = 0;
    // Its place in users_.
    Users::iterator user = {};
    std::list<Entry*>::iterator place = {};
  };

  explicit TokenCache(size_t most) : most_(most) {}
  TokenCache(const TokenCache&) = delete;
  TokenCache& operator=(const TokenCache&) = delete;

  // Null: the token is unknown or must be read again. An entry is valid until the next call. Finding
  // one counts as a use.
  Entry* Find(std::string_view token, env::Time now);
  // Whether the token is valid at this time without further use.
  bool LastsUntil(std::string_view token, env::Time time) const {
    const auto found = by_token_.find(token);
    return found != by_token_.end() && found->second->expires >= time;
  }
  // Returns whether the token was known, even if it must be read again.
  bool Forget(std::string_view token);
  // `token` must be unknown.
  Entry& Add(std::string_view token, Claims claims, env::Time now);
  void Clear();
  const std::list<Entry>& entries() const { return entries_; }
  size_t size() const { return entries_.size(); }

 private:
  struct Same {
    bool operator()(std::string_view a, std::string_view b) const { return SameSecret(a, b); }
  };
  using Entries = std::list<Entry>;

  void MakeRoom();
  void Remove(const Entry& entry);
  // Call it before and after a user's number of tokens changes.
  void Uncount(Users::iterator user) { by_count_.erase({user->second.size(), user->first}); }
  void Count(Users::iterator user) { by_count_.emplace(user->second.size(), user->first); }

  const size_t most_;
  Entries entries_;  // about in order of their last use, the latest first
  absl::flat_hash_map<std::string_view, Entries::iterator, absl::Hash<std::string_view>, Same>
      by_token_;
  Users users_;
  std::set<std::pair<size_t, std::string_view>> by_count_;  // users by their number of tokens
};

}  // namespace cairn::auth
