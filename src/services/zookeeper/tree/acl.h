// Access control lists. Each is the bytes of a vector<ACL>. A stored one is empty if it is
// kOpenAcl.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "src/services/zookeeper/tree/caller.h"
#include "src/services/zookeeper/wire/protocol.h"

namespace cairn::zookeeper {

inline constexpr size_t kMaxAclBytes = 64 << 10;

// Whether the caller has at least one of these permissions.
bool Permits(std::string_view stored, const Caller& caller, int32_t permissions);

// Replaces *stored with the list to store for a client's list. It has no duplicates, and the
// caller's identities instead of the scheme "auth". False: the list is invalid.
bool SettleAcl(std::string_view given, const Caller& caller, std::string* stored);

// Writes the list for a client. Only administrators see the hashes of passwords.
void ShowAcl(std::string_view stored, bool administrator, JuteWriter& to);

}  // namespace cairn::zookeeper
