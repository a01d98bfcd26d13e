// The command line of `cairn mount`, with the options of fstab.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "src/base/status.h"
#include "src/services/frontend/client/options.h"
#include "src/services/frontend/command.h"

namespace cairn::mount {

struct MountArguments {
  std::string name;
  std::string snapshot;  // empty: the live tree
  std::string path;      // in the file system, as NormalPath gives it
  std::string source;    // for the table of mounts, which `mount --all` compares with fstab
  std::string folder;
  client::Options cluster;
  bool foreground = false;
  bool read_only = false;
  bool sync_close = true;
  bool dirsync = false;
  bool no_export = false;
  std::optional<uint32_t> threads;          // not set: by the cores
  std::vector<std::string> kernel_options;  // such as "noexec", in the order given
};

// InvalidArgument: one line that says what to do.
Result<MountArguments> ReadMountArguments(const frontend::Invocation& given);

}  // namespace cairn::mount
