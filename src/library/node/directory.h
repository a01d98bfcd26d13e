// Directory: the files of a node beside its log. docs/reference/formats/disk.md#ready-node
// describes them, and what a crash leaves. All calls block. It keeps nothing but the lock, so
// workers may use it too.
//
// Errors: DataLoss for damage, InvalidArgument for a later format, otherwise those of the disk.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "src/env/file.h"
#include "src/library/node/roster.h"
#include "src/library/node/sealed_file.h"

namespace cairn::node {

struct Identity {
  NodeId self;
  // The node may have made promises that it does not know any more
  // (docs/internals/snapshots.md#damage).
  bool rejoining = false;
  Charter charter;
};

// What a snapshot holds.
struct Image {
  raft::EntryId last;
  Roster roster;
  std::string clients = {};
  std::function<Status(std::streambuf&)> write_state = {};  // may be called once
};

struct SnapshotFile {
  raft::EntryId last;  // index 0: there is no snapshot
  uint64_t bytes = 0;
  bool fetched = false;  // it came from another node, so the log need not hold `last`

  std::string name() const;
};

struct LoadedSnapshot {
  SnapshotFile file;
  Roster roster;
  std::string clients = {};
  std::unique_ptr<SealedReader> state = {};  // null if there is no snapshot
};

class Directory {
 public:
  // Creates and locks it.
  static Result<Directory> Open(env::FileSystem& files, const std::string& path);

  std::string log() const { return path_ + "/wal"; }
  std::string snapshots() const { return path_ + "/snapshots"; }
  std::string incoming() const { return snapshots() + "/incoming"; }

  // nullopt: the node has no data yet. Write the first identity after the log is created.
  Result<std::optional<Identity>> ReadIdentity() const;
  Status WriteIdentity(const Identity& identity) const;
  // The id that is to replace the shared one (OwnId). 0: there is none.
  Result<ClusterId> ReadProposedId() const;
  Status WriteProposedId(ClusterId id) const;

  // The newest snapshot, or else the state before the first entry. Removes all other snapshots.
  Result<LoadedSnapshot> Recover(const Charter& charter) const;
  Result<SnapshotFile> Save(const Image& image, const std::atomic<bool>& cancelled) const;
  // Verifies the file `name` in incoming(), and then makes it the newest snapshot.
  Result<SnapshotFile> CheckIncoming(const std::string& name) const;
  Status Install(const std::string& name, const SnapshotFile& file) const;
  Status RemoveSnapshotsBut(const std::vector<std::string>& names) const;

 private:
  Directory(env::FileSystem& files, std::string path, std::unique_ptr<env::FileLock> lock)
      : files_(&files), path_(std::move(path)), lock_(std::move(lock)) {}

  std::string identity_path() const { return path_ + "/node"; }
  std::string proposed_id_path() const { return path_ + "/proposed-id"; }
  Result<std::string> ReadSmall(const std::string& path, Seal seal) const;
  Result<LoadedSnapshot> Load(const std::string& path, bool fetched) const;

  env::FileSystem* files_;
  std::string path_;
  std::unique_ptr<env::FileLock> lock_;
};

}  // namespace cairn::node
