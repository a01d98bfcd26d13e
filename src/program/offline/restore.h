// Makes a member of a new cluster from a backup: `cairn restore`. See docs/operating/backup.md.
//
// All members of the new cluster must do this with the same file.
#pragma once

#include <absl/functional/any_invocable.h>

#include <cstdint>
#include <memory>
#include <string>

#include "src/base/status.h"
#include "src/env/env.h"
#include "src/program/config/data_dir.h"
#include "src/program/offline/new_member.h"
#include "src/program/offline/offline.h"

namespace cairn::offline {

struct RestoreOptions {
  std::string backup;  // path
  bool check_hash = true;
  uint64_t bump_revision = 0;  // History::Finish
  // Who the member will be, as at a first start. `complete` and `log` are set here.
  config::Identity identity;
  // Must not hold a member. The files are created here, so `files` must allow that.
  OfflineFolder folder;
};

struct Restored : MemberSummary {
  std::string backup;
  bool was_frozen = false;  // by `cairn migrate`; the new cluster is not
};
// What was restored, and what to do next. For people.
std::string Describe(const Restored& restored);

// `done` runs once, on the executor. Every error has one line that says what to do. The folder then
// holds no member, and may be used again:
//   NotFound, InvalidArgument  there is no such backup, or it is another file
//   DataLoss                   the backup is damaged
//   FailedPrecondition         the folder holds data, or the backup has no hash
//   Unavailable                another process uses the folder
//   others                     from the file system
//
// Keep the returned object until then: destroying it cancels the work.
using RestoreDone = absl::AnyInvocable<void(Result<Restored>)>;
[[nodiscard]] std::shared_ptr<void> Restore(env::Env env, RestoreOptions options, RestoreDone done);

}  // namespace cairn::offline
