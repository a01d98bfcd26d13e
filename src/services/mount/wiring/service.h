// The service of file systems, as the process sees it. On a member it runs as a guest of S3's
// service, whose object store it shares.
#pragma once

#include <memory>

#include "src/services/common/service.h"
#include "src/services/s3/wiring/guest.h"

namespace cairn::mount {

// Its flags and commands.
frontend::Service AsService();
// As Service::configure.
Result<std::shared_ptr<const s3::Guest>> Configure(const config::FlagValues& values,
                                                   config::Common* member);

}  // namespace cairn::mount
