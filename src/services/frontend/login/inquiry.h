// Makes pki::kRenewLoginCall at the endpoints of a client file, and finds the site that takes writes.
#pragma once

#include <optional>
#include <string>

#include "src/env/time.h"
#include "src/services/frontend/config/client_file.h"
#include "src/services/frontend/pki.h"

namespace cairn::client {

struct LoginAnswer {
  membership::Url from;
  bool is_home = true;  // it is among the file's `endpoints`
  pki::LoginUpdate update;
};

// Returns the answer of a site that takes writes, or else that of the file's own site. It asks `first`
// first, if the file has that, and blocks. It starts no thread, so it suits a library too.
//
// PermissionDenied: the login has ended. FailedPrecondition: it is none that renews.
Result<LoginAnswer> AskAboutLogin(env::FileSystem& files, const config::ClientFile& file,
                                  const pki::SignedReport& report, const membership::Url& first,
                                  env::Duration timeout);

}  // namespace cairn::client
