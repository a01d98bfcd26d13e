// OwnCall: a call of a user about itself, once the member has caught up and knows that user.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "src/base/audit.h"
#include "src/base/status.h"
#include "src/env/time.h"

namespace cairn::account {

struct OwnCall {
  std::string user;      // empty while authentication is off
  uint64_t user_id = 0;  // auth::User::id; 0 unless the cluster is closed
  bool root = false;     // it has that role, or needs none
  bool signed_on = false;
  std::string peer, request;
  env::Time deadline;
  std::function<void(Result<std::string>)> answer;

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

}  // namespace cairn::account
