// Serves etcd::members::kChangeCall. It also admits applicants (applicants.h), and tells the cluster
// if this member's `address` has changed.
#pragma once

#include <memory>

#include "src/program/config/config.h"
#include "src/services/common/service.h"

namespace cairn::member {
class Host;
}

namespace cairn::admin {

// `peers` has the network of the peer ports. The references outlive the result.
std::unique_ptr<frontend::Running> ServeMembers(env::Env peers, member::Host& host,
                                                etcd::EtcdFrontEnd& front_end,
                                                const config::Config& config);

}  // namespace cairn::admin
