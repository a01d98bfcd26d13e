// The records of limits, and the command that changes them.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "src/store/auth/directory.h"
#include "src/store/auth/limit.h"
#include "src/store/command/command.h"

namespace cairn::auth {

// Only members propose it, to the default store, from format version 7 on.
inline constexpr command::Kind kSetLimit{55};

inline constexpr std::string_view kLimitPrefix = "auth/limit/";  // and the user's name
// Counts their changes, so that a member need not read all to learn that nothing is new.
inline constexpr std::string_view kLimitChangesKey = "auth/limits";

inline std::string LimitCommand(const LimitChange& change) {
  return static_cast<char>(kSetLimit) + codec::Encode(change);
}

inline Limit LimitOf(const mvcc::Store& store, std::string_view user) {
  const std::string record = store.System(std::string(kLimitPrefix).append(user)).value_or("");
  return codec::Parse<Limit>(record).value_or(Limit());
}

inline Limits ReadLimits(const mvcc::Store& store) {
  Limits all;
  store.VisitSystem(kLimitPrefix, [&all](std::string_view key, std::string_view record) {
    all.emplace(key.substr(kLimitPrefix.size()), codec::Parse<Limit>(record).value_or(Limit()));
  });
  return all;
}

inline void SaveLimit(const mvcc::Store& store, mvcc::WriteTxn& txn, std::string_view user,
                      const Limit& limit) {
  if (limit == LimitOf(store, user)) return;
  const std::string key = std::string(kLimitPrefix).append(user);
  limit == Limit() ? txn.EraseSystem(key) : txn.SetSystem(key, codec::Encode(limit));
  const auto changes = codec::Parse<uint64_t>(store.System(kLimitChangesKey).value_or(""));
  txn.SetSystem(kLimitChangesKey, codec::Encode(changes.value_or(0) + 1));
}

// The limit of a user from a provider outlasts its sign-on, and can be lifted without one.
inline Status ApplyLimit(const Directory& directory, const mvcc::Store& store, mvcc::WriteTxn& txn,
                         std::string_view body) {
  const auto change = codec::Parse<LimitChange>(body);
  if (!change) return command::Malformed();
  const Limit before = LimitOf(store, change->user);
  if (before == Limit() && !directory.users().contains(change->user))
    return {StatusCode::kFailedPrecondition, Reason::kUserNotFound, "user name not found"};
  SaveLimit(store, txn, change->user, change->AppliedTo(before));
  return OkStatus();
}

}  // namespace cairn::auth
