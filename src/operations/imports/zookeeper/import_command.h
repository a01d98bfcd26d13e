// `cairn import-zookeeper`: copies the tree of a running ZooKeeper into a running cluster.
#pragma once

#include "src/services/frontend/command.h"

namespace cairn::zookeeper {

frontend::Command ImportCommand();

}  // namespace cairn::zookeeper
