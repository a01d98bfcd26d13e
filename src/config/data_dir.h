// DataDir: the data directory of one member, and the member's identity.
//
//   <data-dir>/member/LOCK      held while a process uses the folder
//   <data-dir>/member/identity  the member's identity (docs/reference/formats/disk.md#identity)
//   <data-dir>/member/wal/      the log, unless --wal-dir puts it elsewhere
//   <data-dir>/member/store/    the state machine's files
//
// The identity is written first. It is marked complete once the member listens and may begin.
//
// A member whose folder is complete may have voted and acknowledged entries. If its log is missing,
// that is a loss, which the other members repair if there are any
// (docs/internals/snapshots.md#damage). A member whose folder is incomplete has never sent
// anything, so the folder may still be given to another member.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "src/base/random.h"
#include "src/base/status.h"
#include "src/base/types.h"
#include "src/cluster/datadir/identity.h"
#include "src/config/config.h"
#include "src/env/file.h"

namespace cairn::config {

using datadir::Identity;

class DataDir {
 public:
  // Locks the folder and creates it for a new member. `config` says who this member should be.
  // Where the configuration omits the name or the first members, the folder's values count. A
  // cluster that begins with this member alone draws a random id.
  //
  // Every error message says what to do:
  //   Unavailable         another process uses the folder
  //   FailedPrecondition  the folder or the log belongs to another member, cluster or program, or
  //                       the log is missing and must not be begun again
  //   Aborted             the member was removed, or began here after losing its data
  //   DataLoss            the identity is damaged
  //   others              from the file system
  static Result<std::unique_ptr<DataDir>> Open(env::FileSystem& files, Random& random,
                                               const Config& config);

  // From the folder, or from the configuration if the folder is new.
  const Identity& identity() const { return identity_; }
  const std::string& wal_dir() const { return wal_dir_; }
  std::string store_dir() const { return member_dir_ + "/store"; }

  // Call it before a log with this id is begun.
  Status NoteLog(uint64_t log_id);
  // Call it once nothing can fail any more, before this member sends anything.
  Status MarkComplete();
  // This member was removed: no later start may take part.
  Status MarkRemoved();
  // Records whether this is the only voter, so that a later start knows what to expect of others.
  Status NoteAlone(bool alone);

  // True: no member has begun in the folder yet, so its identity is still open. FailedPrecondition
  // as for Open: the folder holds something else.
  static Result<bool> IsNew(env::FileSystem& files, const Config& config);
  // For a member that runs: the identity that Open would find, or its refusal. It only reads.
  // FailedPrecondition also if no member has begun in the folder.
  static Result<Identity> TryAgain(env::FileSystem& files, const Config& config);
  // For a new member. FailedPrecondition: version 0.1.0 read the same flags as another directory,
  // and a member lives there. A new start would hide its data.
  static Status CheckPlaceBefore(env::FileSystem& files, const Config& config);

 private:
  DataDir(env::FileSystem& files, const Config& config);

  Status LockAll(const std::string& data_dir, bool own_wal_dir);
  Status RefuseForeignFiles(const std::string& data_dir);
  Status Load(Random& random, const Config& config);
  Status Adopt(Identity found, const Config& config);
  Status CheckLog(const Config& config, const std::string& whose, Identity* identity);
  Status Begin(Random& random, const Config& config, const std::optional<Identity>& unfinished);
  Status NoteExpectedMembers(const Config& config);
  Result<bool> HasLog();
  Status RefuseRemains();
  Status ForgetRestore();
  bool IsSaved();
  Status Save();
  Status Change(Identity next);

  env::FileSystem& files_;
  std::string data_dir_;
  std::string member_dir_;
  std::string wal_dir_;
  Identity identity_;
  bool warns_ = true;
  std::vector<std::unique_ptr<env::FileLock>> locks_;
};

}  // namespace cairn::config
