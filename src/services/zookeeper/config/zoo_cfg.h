// ZooKeeper's configuration file, zoo.cfg. Its keys become flags
// (docs/using/zookeeper.md#settings-and-monitoring).
#pragma once

#include "src/base/status.h"
#include "src/services/frontend/config/flags.h"
#include "src/services/zookeeper/config/zookeeper_flags.h"

namespace cairn::config {

// Replaces --zookeeper-config-file, if it is given, by the flags that the file stands for. Flags
// that are given stay as they are. A key is refused if ignoring it would admit other clients than
// ZooKeeper does. InvalidArgument names the file and the line.
Status AddZooCfg(TextOfFile read, FlagValues* values);

}  // namespace cairn::config
