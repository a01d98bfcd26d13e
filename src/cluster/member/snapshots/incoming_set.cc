#include "src/cluster/member/snapshots/incoming_set.h"

#include "src/cluster/background/report.h"
#include "src/env/worker.h"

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
      increment_folder_(member.home.incoming() + ".increment") {}

snapshot::FetchTarget IncomingSet::Target(uint64_t have) const {
  return {.directory = mvcc::DataFolder(folder_),
          .increment_directory = mvcc::DataFolder(increment_folder_),
          .have = have};
}

env::Routine<Status> IncomingSet::Complete(const snapshot::Manifest& fetched) {
  if (fetched.since != 0) co_return co_await AddIncrement(fetched.id);
  const auto verify = [&files = member_.env.files, kind = member_.kind, folder = folder_,
                       last = fetched.id, stop = lifetime_.ended()] {
    const Status removed = RemoveManifest(files, mvcc::DataFolder(folder));
    return removed.ok() ? VerifySet(files, kind, folder, last, *stop) : removed;
  };
  co_return co_await env::OnWorker(member_.worker, verify);
}

env::Routine<Status> IncomingSet::AddIncrement(raft::EntryId last) {
  env::FileSystem* const files = &member_.env.files;
  const auto clearing = env::OnWorker(
      member_.worker, [files, data = mvcc::DataFolder(increment_folder_), folder = folder_] {
        const Status removed = RemoveManifest(*files, data);
        // An earlier fetch of a whole snapshot may have left something there.
        return removed.ok() ? env::RemoveTree(*files, folder) : removed;
      });
  const Status cleared = co_await clearing;
  if (!cleared.ok()) co_return cleared;
  const env::Future<Result<mvcc::Store::CheckpointInfo>> copying;
  member_.store.Checkpoint(folder_, std::string(replica::kConfRecord), copying.Setter());
  const Result<mvcc::Store::CheckpointInfo> copied = co_await copying;
  if (!copied.ok()) co_return copied.status();
  const auto adding =
      env::OnWorker(member_.worker, [files, kind = member_.kind, increment = increment_folder_,
                                     folder = folder_, last, stop = lifetime_.ended()] {
        return AddIncrementSet(*files, kind, increment, folder, last, *stop);
      });
  co_return co_await adding;
}

env::Routine<> IncomingSet::Remove() {
  const auto remove = [&files = member_.env.files, increment = increment_folder_,
                       folder = folder_] {
    return RemoveSets(files, {increment, folder});
  };
  const Status removed = co_await env::OnWorker(member_.worker, remove);
  background::LogFailure("remove a fetched snapshot")(removed);
}

}  // namespace cairn::member
