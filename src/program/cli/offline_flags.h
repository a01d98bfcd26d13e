// The command lines of `cairn restore`, `verify` and `recover`. main() runs them.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "src/base/status.h"
#include "src/program/config/config.h"
#include "src/services/backup/wiring/access.h"
#include "src/services/frontend/command.h"

namespace cairn::cli {

frontend::Command RestoreCommand();
frontend::Command VerifyCommand();
frontend::Command RecoverCommand();

// Flags for a member's folder while no member runs in it.
struct FolderFlags {
  std::string data_dir;
  std::string wal_dir;                 // empty: in data_dir
  std::vector<std::string> peer_urls;  // recover: the new ones; empty: they stay the same
  bool yes = false;                    // recover: do it
  bool skip_sharded = false;           // recover: write no sharded store anew
};

struct RestoreFlags {
  std::string backup;  // a path, or the number in a repository
  bool check_hash = true;
  uint64_t bump_revision = 0;
  // As in offline::ArchiveOptions.
  std::string store = {};
  std::optional<std::string> witness = {};
  std::optional<backup::Access> repository = {};
  std::vector<std::string> without = {};  // stores of that repository
  bool skips = true;                      // by the clock; etcd's flag turns that off
};

// InvalidArgument: one line that says what to do.
Result<FolderFlags> ReadFolderFlags(const frontend::Invocation& call);
// `config` gets the settings of the new member, as for its first start.
Result<RestoreFlags> ReadRestoreFlags(const frontend::Invocation& call,
                                      const membership::LookUp& look_up, config::Config* config);

}  // namespace cairn::cli
