// `cairn user`: the users of the cluster, and their rights in all services.
#pragma once

#include "src/services/common/command.h"

namespace cairn::etcd::users {

frontend::Command UserCommand();

}  // namespace cairn::etcd::users
