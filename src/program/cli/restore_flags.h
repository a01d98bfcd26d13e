// The command line of `cairn restore`: the flags of `etcdctl snapshot restore`.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>

#include "src/base/status.h"
#include "src/program/config/config.h"

namespace cairn::cli {

std::string RestoreUsage();

struct RestoreFlags {
  std::string backup;  // path
  bool check_hash = true;
  uint64_t bump_revision = 0;
  // As in offline::ArchiveOptions.
  std::string store = {};
  std::optional<std::string> witness = {};
};

// `arguments` follow the word `restore`. The flags may stand before and after the file, as for
// etcdctl. `config` gets the settings of the new member, as for its first start. InvalidArgument:
// one line that says what to do.
Result<RestoreFlags> ReadRestoreFlags(std::span<const std::string> arguments,
                                      const membership::LookUp& look_up, config::Config* config);

}  // namespace cairn::cli
