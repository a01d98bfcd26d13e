// The files that --auth-token names.
#pragma once

#include "src/env/file.h"
#include "src/store/auth/login/login_options.h"
#include "src/store/auth/login/signing_key.h"

namespace cairn::auth {

// InvalidArgument has one line that says what to do.
Result<SigningKey> ReadSigningKey(env::FileSystem& files, const JwtOptions& jwt);

}  // namespace cairn::auth
