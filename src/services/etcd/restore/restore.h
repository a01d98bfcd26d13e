// Makes a member of a new cluster from a backup: `cairn restore`. See docs/operating/backup.md.
//
// All members of the new cluster must do this with the same file.
#pragma once

#include <absl/functional/any_invocable.h>

#include <memory>
#include <string>

#include "src/base/status.h"
#include "src/cluster/datadir/new_member.h"
#include "src/env/env.h"
#include "src/services/etcd/restore/filled_member.h"

namespace cairn::etcd::restore {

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
[[nodiscard]] std::shared_ptr<void> Restore(env::Env env, datadir::RestoreOptions options,
                                            RestoreDone done);

}  // namespace cairn::etcd::restore
