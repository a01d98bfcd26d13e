// `cairn verify` and `cairn recover`, which work on the folder of a stopped member.
#pragma once

#include <span>
#include <string>
#include <vector>

#include "src/base/status.h"
#include "src/services/frontend/command.h"
#include "src/services/frontend/service.h"

namespace cairn::offline {

frontend::Command VerifyCommand();
frontend::Command RecoverCommand();

// Flags for a member's folder while no member runs in it.
struct FolderFlags {
  std::string data_dir;
  std::string wal_dir;                 // empty: in data_dir
  std::vector<std::string> peer_urls;  // recover: the new ones; empty: they stay the same
  bool yes = false;                    // recover: do it
  bool skip_sharded = false;           // recover: write no sharded store anew
  std::span<const frontend::Service> services = {};
};

// InvalidArgument: one line that says what to do.
Result<FolderFlags> ReadFolderFlags(const frontend::Invocation& call);

// These return the exit status.
int Verify(const FolderFlags& flags);
int Recover(const FolderFlags& flags);

}  // namespace cairn::offline
