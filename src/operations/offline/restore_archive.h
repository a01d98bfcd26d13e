// Makes a member of a new cluster from a file of `cairn backup`: `cairn restore`. See
// docs/operating/backup.md.
//
// All members of the new cluster must do this with the same file and options. Each then chooses the
// same places for the stores, and keeps only its own copies.
#pragma once

#include <absl/functional/any_invocable.h>

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "src/cluster/archive/file.h"
#include "src/cluster/archive/state.h"
#include "src/cluster/datadir/new_member.h"

namespace cairn::offline {

struct ArchiveOptions {
  // Only this store. One of etcd's kind becomes the default store. Empty: all.
  std::string store = {};
  // The name of the first member that will be a witness; empty: none. No value: the member with the
  // name of the old witness, if there is one.
  std::optional<std::string> witness = {};
  // Is read instead of datadir::RestoreOptions::backup, which then only names it.
  archive::Input pipe = {};
};

struct RestoredArchive {
  struct Store {
    std::string name, kind;
    std::vector<std::string> members;
    std::optional<archive::LoadedState> state;  // no value: this member has no copy
  };
  std::string backup;
  int64_t unix_seconds = 0;  // when it was made
  std::vector<Store> stores;
  std::vector<std::string> left_out;
  std::string only;     // ArchiveOptions::store
  std::string witness;  // if it is this member, nothing was written
  datadir::MadeMember member;
  bool kept_root = false;  // the root of the saved cluster guards the store `only`
};
// What was restored, and what to do next. For people.
std::string Describe(const RestoredArchive& restored);

// `done`, the errors and the result are as for etcd::restore::Restore. NotFound: the file has no such store.
using RestoreArchiveDone = absl::AnyInvocable<void(Result<RestoredArchive>)>;
[[nodiscard]] std::shared_ptr<void> RestoreArchive(env::Env env, datadir::RestoreOptions options,
                                                   ArchiveOptions archive, RestoreArchiveDone done);

}  // namespace cairn::offline
