// S3's service, as the process sees it.
#pragma once

#include <memory>
#include <vector>

#include "src/services/common/service.h"
#include "src/services/s3/gateway/gateway.h"
#include "src/services/s3/wiring/guest.h"

namespace cairn::s3 {

frontend::Service AsService();
// Its Service::configure, for a gateway that also has the paths of other services. `guest` may be
// null.
Result<std::unique_ptr<frontend::Setup>> Configure(const config::FlagValues& values,
                                                   config::Common* member,
                                                   std::vector<OwnPath> own_paths,
                                                   std::shared_ptr<const Guest> guest = nullptr);

}  // namespace cairn::s3
