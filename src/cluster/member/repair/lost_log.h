// What a member does when its log is gone or cannot be read. It puts the remains aside and begins a
// new log. It also records that a leader must readmit it before it promises anything again: the
// rejoin request (docs/internals/snapshots.md, "Identity or hard state lost").
//
//   wal.plea         exists until the member is readmitted; says why
//   wal.damaged      the log that was put aside since the rejoin request began, for inspection
//   wal.damaged.N    earlier and further ones, from 2 on; the program never removes them
//   wal.damaged.new  a log that was being put aside when the process crashed
//
// All are in the log's folder, because that may be a disk of its own, and files cannot be renamed
// to another disk. Only the log's own files are moved, by their names, because the folder may hold
// other things.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/status.h"
#include "src/base/types.h"
#include "src/env/file.h"

namespace cairn::member {

// Why this member must be readmitted; nullopt: it need not be. The existence of the file decides.
// Error: the file could not be looked for, so nothing is known, or an earlier version has recorded
// the rejoin request elsewhere. The message says what to do.
Result<std::optional<std::string>> FindRejoin(env::FileSystem& files,
                                              const std::string& log_folder);

// The rejoin request counts from the next start on. The log stays as it is.
Status NoteRejoin(env::FileSystem& files, const std::string& log_folder, std::string_view why);

// What to do with a log if another one was already put aside for the same rejoin request.
enum class FurtherLog {
  kRemove,  // nobody relies on its contents
  kKeep,
};

// The rejoin request is durable before the log is touched; then the log is put aside. May be called
// again after a crash during the call.
Status PutLogAside(env::FileSystem& files, const std::string& log_folder, std::string_view why,
                   FurtherLog further);
// Completes a PutLogAside that a crash interrupted. Call it before a log is opened while there is a
// rejoin request.
Status FinishPuttingAside(env::FileSystem& files, const std::string& log_folder);

// Call it when the member is readmitted.
Status ForgetRejoin(env::FileSystem& files, const std::string& log_folder);

// Tells the operator how to replace a member that has lost everything.
std::string HowToReplace(const std::string& name);

}  // namespace cairn::member
