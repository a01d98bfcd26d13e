// NewMember: makes the folder of a member whose cluster begins with data, for `cairn restore` and
// `cairn migrate`.
//
// All members of that cluster begin with the same state, after the same first entry of the log.
// Raft takes this for a log that was cut there.
//
// Until the member's identity is written, which is the last step, no start accepts the folder. So
// interrupted work can only be repeated.
#pragma once

#include <absl/functional/any_invocable.h>
#include <absl/functional/function_ref.h>

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "src/base/lifetime.h"
#include "src/base/status.h"
#include "src/cluster/datadir/folder.h"
#include "src/cluster/datadir/identity.h"
#include "src/env/env.h"
#include "src/replication/wal/wal.h"
#include "src/store/mvcc/store.h"

namespace cairn::datadir {

struct RestoreOptions {
  std::string backup;  // path
  bool check_hash = true;
  uint64_t bump_revision = 0;  // the revision rises by this much, and counts as compacted
  // The member's identity, as at a first start. `complete` and `log` are set here.
  datadir::Identity identity;
  // Must not hold a member. The files are created here, so `files` must allow that.
  OfflineFolder folder;
  bool skips =
      false;  // stores with fencing tokens are marked for a skip (src/cluster/apply/skip.h)
};

struct MadeMember {
  std::string data_dir;
  Identity identity;
};
// Describes the member and its place, for people.
std::string DescribePlace(const MadeMember& member);
// What to do after a restore. The member called `witness` needs none.
std::string NextSteps(const Identity& identity, const std::string& witness = "");

// Call Begin, fill files(), and call Finish. After any error, call Abandon.
class NewMember {
 public:
  using Done = absl::AnyInvocable<void(const Status&)>;  // runs once, in a later turn

  // `identity`: who the member would be at a first start without data.
  NewMember(env::Env env, OfflineFolder folder, Identity identity);
  NewMember(const NewMember&) = delete;
  NewMember& operator=(const NewMember&) = delete;
  // Cancels the work, and leaves the files as a crash would.
  ~NewMember();

  // Changes nothing. FailedPrecondition: the folder holds data, other than interrupted work.
  Status Check();
  // Checks the same. Unavailable: another process uses the folder.
  void Begin(Done done);

  // These two are valid from the end of Begin until Finish.
  mvcc::SortedFiles& files() { return *files_; }
  // For a temporary file, which the caller removes before Finish.
  std::string ScratchPath() const;

  // `write` commits one more entry of the term 1. `groups` has the last entry of each other group
  // whose folder the caller has made durable.
  //
  // `origin` is any text that identifies the state, and it becomes part of the cluster's id. So
  // members with other data, or with none, cannot pass for members of this cluster.
  void Finish(absl::FunctionRef<void(mvcc::Store&)> write,
              const std::map<GroupId, raft::EntryId>& groups, std::string_view origin, Done done);
  const MadeMember& made() const { return made_; }  // after Finish

  // Removes what was written.
  void Abandon();

 private:
  class Place;

  Status BeginLog();
  void BeginLogAfter(GroupId group, raft::EntryId last, wal::Wal::Done done);
  Status OpenFiles();
  void Flush();
  Status PutInPlace();
  void EndWith(const Status& so_far, Status (NewMember::*last_step)());

  env::Env env_;
  const OfflineFolder folder_;
  const std::unique_ptr<Place> place_;
  Done done_;
  bool begun_ = false;  // something was written that is not complete
  std::unique_ptr<wal::Wal> log_;
  std::string set_;                           // the folder of the store's files
  std::unique_ptr<mvcc::SortedFiles> files_;  // until the store owns them
  std::unique_ptr<mvcc::Store> store_;
  MadeMember made_;
  Lifetime lifetime_;
};

}  // namespace cairn::datadir
