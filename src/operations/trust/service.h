// The cluster's own certificates: who may join, and whom it trusts (docs/operating/certificates.md).
#pragma once

#include "src/services/frontend/service.h"

namespace cairn::pki {

frontend::Service AsService();

}  // namespace cairn::pki
