// A user's limit as operators write and read it, and `cairn user limit`.
#pragma once

#include <string>
#include <string_view>

#include "src/services/frontend/client/output.h"
#include "src/store/auth/limit.h"

namespace cairn::users {

// Each text is a rate for one second, or "none". An empty one leaves that part as it is.
Result<auth::LimitChange> ParseLimit(std::string user, std::string_view requests,
                                     std::string_view bytes);
// Such as "200 requests and 19.1 MiB a second".
std::string DescribeLimit(const auth::Limit& limit);
client::Listing ListLimits(const auth::Limits& limits);

Result<int> RunLimit(const frontend::Invocation& call);

}  // namespace cairn::users
