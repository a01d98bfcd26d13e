// The directory's records in the store: docs/reference/formats/records.md#commands.
#pragma once

#include <string>
#include <string_view>

#include "src/store/auth/directory.h"

namespace cairn::auth {

// Whether authentication is on, and what else there is only once.
inline constexpr std::string_view kStateKey = "auth/state";
inline constexpr std::string_view kUserPrefix = "auth/user/";  // and the name
inline constexpr std::string_view kRolePrefix = "auth/role/";
inline constexpr std::string_view kClosedKey = "auth/closed";  // has no value
inline constexpr std::string_view kCopyKey = "auth/cluster";

struct State {
  bool enabled = false;
  uint64_t revision = 1;
  std::string token_secret;
};

std::string Encode(const State& state);
std::string Encode(const User& user);
std::string Encode(const Role& role);

// The files are checksummed and only Encode makes records, so an unreadable record is our own bug:
// a CHECK fails.
State DecodeState(std::string_view record);
User DecodeUser(std::string_view record);
Role DecodeRole(std::string_view record);

}  // namespace cairn::auth
