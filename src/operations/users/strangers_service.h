// Keeps this member's frontend::Strangers, and gathers those of all members.
#pragma once

#include <memory>

#include "src/services/frontend/service.h"

namespace cairn::users {

// All must outlive the result.
std::unique_ptr<frontend::Running> ServeStrangers(member::HostView& host,
                                                  router::EtcdFrontEnd& front_end,
                                                  frontend::CallTable& calls);

}  // namespace cairn::users
