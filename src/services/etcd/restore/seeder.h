// Seeder: receives a backup in pieces, and makes the first state of a named store from it, a *seed*
// (src/cluster/member/groups/group_folders.h). It works beside a running member, on one backup at a
// time.
//
// What a crash leaves has a name that no store claims, so the next start removes it.
#pragma once

#include <absl/functional/any_invocable.h>

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "src/cluster/member/snapshots/file_sets.h"
#include "src/cluster/placement/store_map.h"
#include "src/env/env.h"
#include "src/env/routine.h"
#include "src/env/timer.h"

namespace cairn::etcd::restore {

class Seeder {
 public:
  struct Options {
    // As in datadir::RestoreOptions.
    bool check_hash = true;
    uint64_t bump_revision = 0;
    // Not empty: users are switched on, and root has the password with this hash.
    std::string root_hash = {};
    std::string kind = std::string(placement::kEtcdKind);  // that the backup must have
    bool sharded = false;
    // The password hash of the cluster's root, unless its users guard every store. A copy of a
    // guarded default store gets this root, so that it is not open. Empty: root has no password.
    std::optional<std::string> cluster_root_hash = {};
    bool skips = false;  // as in datadir::RestoreOptions
  };
  struct Seed {
    uint64_t number;
    bool users;         // are switched on in it
    uint64_t root = 0;  // with Options::sharded: a second seed, without the keys
  };
  // These may run inside the call that takes them. Errors are meant for users.
  using Written = absl::AnyInvocable<void(const Status&)>;
  using Built = absl::AnyInvocable<void(const Result<Seed>& seed)>;

  Seeder(env::Env env, std::string groups_folder, member::FilesKind kind);
  Seeder(const Seeder&) = delete;
  Seeder& operator=(const Seeder&) = delete;
  // Waits for the step that is running.
  ~Seeder();

  // Pieces come in order, each after the answer to the one before. An upload is dropped after an
  // error, and when its sender is silent for half a minute.
  void Write(uint64_t upload, uint64_t offset, std::string bytes, Written done);
  // Uses the upload up; with 0, the seed has no keys. It is durable when `done` runs.
  void Build(uint64_t upload, const Options& options, Built done);
  void Drop(uint64_t upload);
  bool busy() const { return job_ != nullptr; }
  // For a seed that no store will claim.
  void Remove(uint64_t seed);

 private:
  struct Job;

  Status Begin(uint64_t upload);
  bool Awaits(uint64_t upload) const;
  env::Worker& worker();
  env::Routine<Status> MakeSeed(Options options);
  Status PutInPlace(raft::EntryId last);
  void Finish(Built done);

  const env::Env env_;
  const std::string groups_folder_;
  const member::FilesKind kind_;
  std::unique_ptr<Job> job_;
  env::Timer timer_{env_.executor};
  std::unique_ptr<env::Worker> worker_;  // made for the first upload; destroyed first
};

}  // namespace cairn::etcd::restore
