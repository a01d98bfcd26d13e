// The command line of `cairn migrate`.
#pragma once

#include <span>
#include <string>

#include "src/base/status.h"
#include "src/program/config/config.h"
#include "src/services/common/client/options.h"

namespace cairn::cli {

std::string MigrateUsage();

struct MigrateFlags {
  client::Options etcd;
  std::string etcd_data_dir;
  env::Duration timeout = env::seconds(60);
  bool freeze = false;  // makes no member
};

// `arguments` follow the word `migrate`. `config` gets the settings of the new member.
// InvalidArgument: one line that says what to do.
Result<MigrateFlags> ReadMigrateFlags(std::span<const std::string> arguments,
                                      std::span<const std::string> environment,
                                      const membership::LookUp& look_up, config::Config* config);

}  // namespace cairn::cli
