// Parses the command line of `cairn`, before anything is done.
#pragma once

#include <span>
#include <string>
#include <vector>

#include "src/base/status.h"
#include "src/env/file.h"
#include "src/program/cli/restore_flags.h"
#include "src/program/config/config.h"
#include "src/services/common/command.h"

namespace cairn::cli {

enum class Action : uint8_t {
  kPrint,
  kServe,
  kStatus,
  kStore,
  kBackup,
  kVerify,
  kRecover,
  kRestore,
  kOfService,
};

// Flags for a member's folder while no member runs in it.
struct FolderFlags {
  std::string data_dir;
  std::string wal_dir;  // empty: in data_dir
  std::vector<std::string>
      peer_urls;     // kRecover: the member's new peer URLs; empty: they stay the same
  bool yes = false;  // kRecover: do it
};

struct Request {
  Action action = Action::kPrint;
  std::string text;           // kPrint: what to print on stdout, with its end of line
  config::Config config;      // kServe, kRestore
  FolderFlags folder;         // kVerify, kRecover
  RestoreFlags restore = {};  // kRestore
  const frontend::Command* command = nullptr;  // kOfService
  bool as_etcd = false;                        // the program is called etcd
};

// `arguments` are those of main(), including the program's name: `cairn server --name=m1`. If the
// program is called etcd, the word `server` is left out. Without `look_up`, host names are compared
// as text. InvalidArgument: one line that says what to do.
Result<Request> ReadCommandLine(std::span<const std::string> arguments,
                                config::Environment environment, env::FileSystem& files,
                                const membership::LookUp& look_up = nullptr);

}  // namespace cairn::cli
