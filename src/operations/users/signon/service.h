// Sign-on with OpenID Connect (docs/operating/sign-on.md). A member checks a provider's token, and
// makes a user of its subject (src/store/auth/signed_on.h).
#pragma once

#include "src/services/frontend/service.h"

namespace cairn::signon {

frontend::Service AsService();

}  // namespace cairn::signon
