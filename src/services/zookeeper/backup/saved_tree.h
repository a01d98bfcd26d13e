// SavedTree: the tree in a snapshot file, or in a copy of ZooKeeper's data folder. It chooses the
// files as ZooKeeper does at its start, but is stricter: what is known to be lost is an error, and
// what may be lost is a warning. docs/operating/zookeeper-backup.md lists the cases.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/status.h"
#include "src/env/file.h"
#include "src/services/zookeeper/backup/snapshot_reader.h"

namespace cairn::zookeeper {

struct SavedPlace {
  std::string path;          // a snapshot file, the folder version-2, or its parent
  std::string log_folder{};  // a folder likewise; empty: the logs are beside the snapshots
  std::optional<int64_t> last_zxid{};  // later transactions are left out
};

// Hexadecimal, with or without "0x".
std::optional<int64_t> ParseZxid(std::string_view text);

class Replay;

class SavedTree {
 public:
  using Say = std::function<void(const std::string& line)>;

  // Reads and checks the files. `say` gets progress and warnings. Errors say what to do.
  static Result<std::unique_ptr<SavedTree>> Open(env::FileSystem& files, const SavedPlace& place,
                                                 Say say);
  ~SavedTree();

  // Must not outlive the tree.
  std::unique_ptr<NodeSource> NewPass() const;
  bool warned() const { return warned_; }

 private:
  // A file such as snapshot.ZXID or log.ZXID.
  struct Numbered {
    int64_t zxid = 0;
    std::string path;
    friend auto operator<=>(const Numbered&, const Numbered&) = default;
  };

  SavedTree(env::FileSystem& files, SavedPlace place, Say say);

  Status Load();
  Status LoadFile();
  Status LoadFolder(const std::string& folder);
  // Fills snapshots_ and logs_.
  Status FindFiles(const std::string& folder);
  // Makes this the snapshot on which the replay begins.
  Status ReadSnapshot(const Numbered& snapshot);
  Status ReplayLogs();
  Status ReplayLog(const Numbered& log);
  Status CheckFollows(int64_t zxid, const Numbered& log) const;
  Status CheckEnd();
  Status CheckTree();
  // An error, with the ways to go on from the last good transaction.
  Status Lost(const std::string& what) const;
  void Warn(const std::string& what);

  env::FileSystem& files_;
  const SavedPlace place_;
  const Say say_;
  bool warned_ = false;
  std::vector<Numbered> snapshots_, logs_;  // sorted
  std::unique_ptr<env::File> snapshot_;     // null: the logs begin with an empty tree
  std::unique_ptr<Replay> replay_;          // null: the snapshot alone
  int64_t snapshot_end_ = 0;                // the highest zxid within the snapshot
  int64_t reached_ = 0;                     // the tree has all transactions up to this one
  int64_t last_logged_ = 0;
  int64_t replayed_ = 0;
  std::optional<int64_t> digest_;  // at reached_
};

}  // namespace cairn::zookeeper
