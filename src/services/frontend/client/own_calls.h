// The calls that any user of the cluster may make about itself. src/operations/users/account serves them.
#pragma once

#include <string>

#include "src/base/fields.h"
#include "src/base/status.h"
#include "src/services/frontend/call.h"

namespace cairn::client {

struct Identity {
  std::string user;             // empty while authentication is off
  bool root = true;             // it has that role, or needs none
  bool signed_on = false;       // it comes from a provider
  bool keys_open_files = true;  // apply::KeysOpenFiles
};
void Fields(auto& io, Is<Identity> auto& v) {
  io(v.user, v.root, v.signed_on, v.keys_open_files);
  io.SkipRest();
}

struct PasswordChange {
  std::string old_password, new_password;
};
void Fields(auto& io, Is<PasswordChange> auto& v) { io(v.old_password, v.new_password); }

inline constexpr frontend::Call<frontend::Empty, Identity> kWhoamiCall{
    "/cairnpb.Users/Whoami", frontend::Permission::kUser, frontend::OnlyReads};
// All login tokens of the user end.
inline constexpr frontend::Call<PasswordChange, frontend::Empty> kOwnPasswordCall{
    "/cairnpb.Users/ChangeOwnPassword", frontend::Permission::kUser, frontend::WritesOwnLine};

}  // namespace cairn::client
