#include "src/store/auth/login/token_cache.h"

#include <utility>

#include "src/base/mutation.h"

namespace cairn::auth {
namespace {

// Moving an entry touches its neighbours too, so not every use does it.
constexpr env::Duration kBetweenMoves = env::seconds(1);

}  // namespace

TokenCache::Entry* TokenCache::Find(std::string_view token, env::Time now) {
  const auto found = by_token_.find(token);
  if (found == by_token_.end()) return nullptr;
  const Entries::iterator entry = found->second;
  if (now >= entry->expires && !MUTATION("token-outlives-its-life")) return nullptr;
  if (entry->claims.renewed_by_use) entry->expires = now + entry->claims.valid_for;
  if (now - entry->moved >= kBetweenMoves) {
    entry->moved = now;
    entries_.splice(entries_.begin(), entries_, entry);
    std::list<Entry*>& same_user = entry->user->second;
    same_user.splice(same_user.begin(), same_user, entry->place);
  }
  return &*entry;
}

bool TokenCache::Forget(std::string_view token) {
  const auto found = by_token_.find(token);
  if (found == by_token_.end()) return false;
  Remove(*found->second);
  return true;
}

TokenCache::Entry& TokenCache::Add(std::string_view token, Claims claims, env::Time now) {
  // Two for each new one, so that old tokens never pile up.
  for (int i = 0; i < 2 && !entries_.empty(); ++i) {
    const Entry& last = entries_.back();
    if (now < last.expires + last.claims.known_for) break;
    Remove(last);
  }
  if (entries_.size() >= most_) MakeRoom();
  const env::Time expires = now + claims.valid_for;
  Entry& entry = entries_.emplace_front(Entry{std::string(token), std::move(claims), expires, now});
  by_token_.emplace(entry.token, entries_.begin());
  entry.user = users_.try_emplace(entry.claims.user).first;
  Uncount(entry.user);
  entry.user->second.push_front(&entry);
  entry.place = entry.user->second.begin();
  Count(entry.user);
  return entry;
}

void TokenCache::MakeRoom() {
  const auto& [most, user] = *by_count_.rbegin();
  const Entry& last = entries_.back();
  const bool has_most = last.user->second.size() == most;
  Remove(has_most ? last : *users_.find(user)->second.back());
}

void TokenCache::Remove(const Entry& entry) {
  const Users::iterator user = entry.user;
  Uncount(user);
  user->second.erase(entry.place);
  if (user->second.empty()) {
    users_.erase(user);
  } else {
    Count(user);
  }
  const auto found = by_token_.find(entry.token);
  const Entries::iterator position = found->second;
  by_token_.erase(found);
  entries_.erase(position);
}

void TokenCache::Clear() {
  by_token_.clear();
  by_count_.clear();
  users_.clear();
  entries_.clear();
}

}  // namespace cairn::auth
