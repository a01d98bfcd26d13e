// CallingUser: who makes a call about itself, once the member has caught up and knows that user.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "src/base/audit.h"
#include "src/base/status.h"
#include "src/services/frontend/call_table.h"
#include "src/services/frontend/etcd/errors.h"
#include "src/store/auth/signed_on.h"

namespace cairn::account {

struct CallingUser {
  std::string user;      // empty while authentication is off
  uint64_t user_id = 0;  // auth::User::id; 0 unless the cluster is closed
  bool root = false;     // it has that role, or needs none
  bool signed_on = false;
  std::string peer;

  // Call this with the outcome of a proposal. Only the role root may fill the cluster's own file of
  // changes, which the target "default" chooses.
  void Audit(std::string_view name, std::string_view details, const Status& outcome) const {
    audit::Write(audit::Kind::kChange, {.service = "cairn",
                                        .call = name,
                                        .user = user,
                                        .peer = peer,
                                        .target = root ? "default" : "",
                                        .request = details,
                                        .error = outcome.message()});
  }
};

inline Result<CallingUser> UserOfCall(const auth::Directory& users,
                                      const frontend::OpenCall& call) {
  CallingUser me{.user = "", .root = call.root, .peer = call.peer};
  if (!users.enabled()) return me;
  const auth::User* const user = users.FindUser(call.caller.name);
  // A certificate may have any name.
  if (user == nullptr) return etcd::EtcdError(Reason::kPermissionDenied);
  me.user = call.caller.name;
  me.user_id = users.closed() ? user->id : 0;
  me.signed_on = !auth::SignOnSecret(user).empty();
  return me;
}

}  // namespace cairn::account
