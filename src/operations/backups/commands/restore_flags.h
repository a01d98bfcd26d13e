// The command line of `cairn restore`.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "src/base/status.h"
#include "src/config/config.h"
#include "src/operations/backups/wiring/access.h"
#include "src/services/frontend/command.h"
#include "src/services/frontend/service.h"

namespace cairn::backup {

frontend::Command RestoreCommand();

struct RestoreFlags {
  std::string backup;  // a path, or the number in a repository
  bool check_hash = true;
  uint64_t bump_revision = 0;
  // As in offline::ArchiveOptions.
  std::string store = {};
  std::optional<std::string> witness = {};
  std::optional<Access> repository = {};
  std::vector<std::string> without = {};  // stores of that repository
  bool skips = true;                      // by the clock; etcd's flag turns that off
  std::span<const frontend::Service> services = {};
};

// `config` gets the settings of the new member, as for its first start. InvalidArgument: one line that says what to do.
Result<RestoreFlags> ReadRestoreFlags(const frontend::Invocation& call,
                                      const membership::LookUp& look_up, config::Config* config);

}  // namespace cairn::backup
