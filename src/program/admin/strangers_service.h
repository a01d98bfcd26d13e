// Keeps this member's frontend::Strangers, and gathers those of all members.
#pragma once

#include <memory>

#include "src/services/common/service.h"

namespace cairn::admin {

// Both must outlive the result.
std::unique_ptr<frontend::Running> ServeStrangers(member::HostView& host,
                                                  etcd::EtcdFrontEnd& front_end);

}  // namespace cairn::admin
