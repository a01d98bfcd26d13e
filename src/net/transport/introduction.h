// The name that IntroductionClient had in version 0.1. Programs of that release include this file.
#pragma once

#include "src/net/transport/introduction_client.h"
#include "src/net/transport/log_limit.h"

namespace cairn::transport {

using Introduction = IntroductionClient;

}  // namespace cairn::transport
