// Serves kChangeCall. It also admits applicants (applicants.h), and tells the cluster
// if this member's `address` has changed.
#pragma once

#include <memory>

#include "src/config/config.h"
#include "src/services/frontend/service.h"

namespace cairn::member {
class Host;
}

namespace cairn::members {

// `peers` has the network of the peer ports. The references outlive the result.
std::unique_ptr<frontend::Running> ServeMembers(env::Env peers, member::Host& host,
                                                router::EtcdFrontEnd& front_end,
                                                frontend::CallTable& calls,
                                                const config::Config& config);

}  // namespace cairn::members
