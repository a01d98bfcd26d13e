// Parses the command line of `cairn`, before anything is done.
#pragma once

#include <span>
#include <string>

#include "src/base/status.h"
#include "src/config/config.h"
#include "src/env/file.h"
#include "src/operations/backups/commands/restore_flags.h"
#include "src/operations/offline/commands.h"
#include "src/services/frontend/command.h"

namespace cairn::cli {

// Those of the process and of all services.
std::span<const frontend::Command> AllCommands();

// A verb that has no function `run` has an action of its own.
enum class Action : uint8_t { kPrint, kServe, kVerify, kRecover, kRestore, kRun };

struct Request {
  Action action = Action::kPrint;
  std::string text;                   // kPrint: what to print on stdout, with its end of line
  config::Config config;              // kServe, kRestore
  offline::FolderFlags folder;        // kVerify, kRecover
  backup::RestoreFlags restore = {};  // kRestore
  frontend::Invocation call = {};     // kRun
  bool as_etcd = false;               // the program is called etcd
};

// `arguments` are those of main(), including the program's name: `cairn server --name=m1`. If the
// program is called etcd, the word `server` is left out. Without `look_up`, host names are compared
// as text. InvalidArgument: one line that says what to do.
Result<Request> ReadCommandLine(std::span<const std::string> arguments,
                                config::Environment environment, env::FileSystem& files,
                                const membership::LookUp& look_up = nullptr);
// Whether the log may be there. It compares resolved paths, so spelling and links do not matter.
Status CheckPlaces(const std::string& data_dir, const std::string& wal_dir);
// Adds where to find help.
Status WithHelp(const Status& mistake, const frontend::Command& command);

}  // namespace cairn::cli
