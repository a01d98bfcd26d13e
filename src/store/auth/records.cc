#include "src/store/auth/records.h"

#include "src/base/check.h"
#include "src/base/wire.h"

namespace cairn::auth {
namespace {

constexpr uint8_t kRecordVersion = 1;

}  // namespace

std::string Encode(const State& state) {
  std::string record;
  WireWriter w(&record);
  w.U8(kRecordVersion);
  w.U8(state.enabled ? 1 : 0);
  w.Varint(state.revision);
  w.String(state.token_secret);
  return record;
}

State DecodeState(std::string_view record) {
  WireReader r(record);
  CHECK_EQ(r.U8(), kRecordVersion);
  State state;
  state.enabled = r.U8() != 0;
  state.revision = r.Varint();
  state.token_secret = r.String();
  CHECK(r.done() && state.revision > 0, "record of authentication");
  return state;
}

std::string Encode(const User& user) {
  std::string record;
  WireWriter w(&record);
  w.U8(kRecordVersion);
  w.U8(user.no_password ? 1 : 0);
  w.Varint(user.since);
  w.String(user.password_hash);
  w.Varint(user.roles.size());
  for (const std::string& role : user.roles) w.String(role);
  return record;
}

User DecodeUser(std::string_view record) {
  WireReader r(record);
  CHECK_EQ(r.U8(), kRecordVersion);
  User user;
  user.no_password = r.U8() != 0;
  user.since = r.Varint();
  user.password_hash = r.String();
  for (uint64_t left = r.Varint(); left > 0 && r.ok(); --left) user.roles.emplace_back(r.String());
  CHECK(r.done(), "record of a user");
  return user;
}

std::string Encode(const Role& role) {
  std::string record;
  WireWriter w(&record);
  w.U8(kRecordVersion);
  w.Varint(role.permissions.size());
  for (const Permission& permission : role.permissions) {
    w.U32(static_cast<uint32_t>(permission.access));
    w.String(permission.key);
    w.String(permission.range_end);
  }
  return record;
}

Role DecodeRole(std::string_view record) {
  WireReader r(record);
  CHECK_EQ(r.U8(), kRecordVersion);
  Role role;
  for (uint64_t left = r.Varint(); left > 0 && r.ok(); --left) {
    Permission& permission = role.permissions.emplace_back();
    permission.access = Access{static_cast<int32_t>(r.U32())};
    permission.key = r.String();
    permission.range_end = r.String();
  }
  CHECK(r.done(), "record of a role");
  return role;
}

}  // namespace cairn::auth
