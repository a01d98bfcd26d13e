#include "src/store/auth/records.h"

#include "src/base/check.h"
#include "src/base/file_fields.h"

namespace cairn::auth {
namespace {

constexpr uint8_t kRecordVersion = 1;
constexpr uint8_t kUserWithIdVersion = 2;

template <class T>
T DecodeRecord(std::string_view record, const char* what) {
  T value;
  const bool whole = codec::Decode(record, value);
  CHECK(whole, what);
  return value;
}

}  // namespace

void Fields(auto& io, Is<State> auto& v) {
  io(codec::Always(kRecordVersion), codec::Loose(v.enabled), v.revision, v.token_secret);
  io.Check(v.revision > 0);
}
void Fields(auto& io, Is<User> auto& v) {
  uint8_t version = v.id != 0 ? kUserWithIdVersion : kRecordVersion;
  io(codec::Fixed(version), codec::Loose(v.no_password), v.since, v.password_hash, v.roles);
  if (version == kUserWithIdVersion) io(v.id);
  io.Check(version == (v.id != 0 ? kUserWithIdVersion : kRecordVersion));
}
void Fields(auto& io, Is<Permission> auto& v) { io(codec::Fixed(v.access), v.key, v.range_end); }
void Fields(auto& io, Is<Role> auto& v) { io(codec::Always(kRecordVersion), v.permissions); }

std::string Encode(const State& state) { return codec::Encode(state); }
std::string Encode(const User& user) { return codec::Encode(user); }
std::string Encode(const Role& role) { return codec::Encode(role); }

State DecodeState(std::string_view record) {
  return DecodeRecord<State>(record, "record of authentication");
}
User DecodeUser(std::string_view record) { return DecodeRecord<User>(record, "record of a user"); }
Role DecodeRole(std::string_view record) { return DecodeRecord<Role>(record, "record of a role"); }

}  // namespace cairn::auth
