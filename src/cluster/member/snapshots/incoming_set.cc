#include "src/cluster/member/snapshots/incoming_set.h"

#include <utility>

namespace cairn::member {
namespace {

// The manifest belongs to the fetch. A database must only find its own files.
Status RemoveManifest(env::FileSystem& files, const std::string& data_folder) {
  return files.Remove(data_folder + "/" + std::string(snapshot::kManifestName));
}

}  // namespace

IncomingSet::IncomingSet(const SnapshotMember& member)
    : member_(member),
      folder_(member.home.incoming()),
      increment_folder_(member.home.incoming() + ".increment"),
      work_(member.worker) {}

snapshot::FetchTarget IncomingSet::Target(uint64_t have) const {
  return {.directory = mvcc::DataFolder(folder_),
          .increment_directory = mvcc::DataFolder(increment_folder_),
          .have = have};
}

void IncomingSet::Complete(const snapshot::Manifest& fetched, Done done) {
  if (fetched.since == 0) return CompleteWhole(fetched.id, std::move(done));
  CompleteIncrement(fetched.id, std::move(done));
}

void IncomingSet::CompleteWhole(raft::EntryId last, Done done) {
  work_.Run(
      [&files = member_.env.files, kind = member_.kind, folder = folder_,
       last](const std::atomic<bool>& stop) {
        const Status removed = RemoveManifest(files, mvcc::DataFolder(folder));
        return removed.ok() ? VerifySet(files, kind, folder, last, stop) : removed;
      },
      std::move(done));
}

void IncomingSet::CompleteIncrement(raft::EntryId last, Done done) {
  work_.Run(
      [&files = member_.env.files, data = mvcc::DataFolder(increment_folder_),
       folder = folder_](const std::atomic<bool>&) {
        const Status removed = RemoveManifest(files, data);
        // An earlier fetch of a whole snapshot may have left something there.
        return removed.ok() ? env::RemoveTree(files, folder) : removed;
      },
      [this, last, done = std::move(done)](const Status& cleared) mutable {
        if (!cleared.ok()) return done(cleared);
        member_.store.Checkpoint(
            folder_, std::string(replica::kConfRecord),
            work_.Guard([this, last, done = std::move(done)](const auto& copied) mutable {
              copied.ok() ? AddIncrement(last, std::move(done)) : done(copied.status());
            }));
      });
}

void IncomingSet::AddIncrement(raft::EntryId last, Done done) {
  work_.Run(
      [&files = member_.env.files, kind = member_.kind, increment = increment_folder_,
       folder = folder_, last](const std::atomic<bool>& stop) {
        return AddIncrementSet(files, kind, increment, folder, last, stop);
      },
      std::move(done));
}

void IncomingSet::Remove(env::Task done) {
  work_.Run([&files = member_.env.files, folders = std::vector{increment_folder_, folder_}](
                const std::atomic<bool>&) { return RemoveSets(files, folders); },
            [done = std::move(done)](const Status&) mutable { done(); });
}

}  // namespace cairn::member
