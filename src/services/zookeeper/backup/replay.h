// Replay: the tree that a snapshot and the transactions after it make together.
//
// ZooKeeper writes a snapshot while it serves. So each node in it shows some moment after the
// snapshot's zxid. But a transaction tells its outcome, not a difference, and that settles it:
//
// - If the logs create or delete a path, they alone say what is there in the end.
// - Any other node is the snapshot's, with the last data, ACL and counters from the logs.
//
// Memory grows with the paths that the logs name, and with the ephemeral nodes. The snapshot is
// read as a stream, and the data of nodes stays in the logs until it is needed.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "src/env/file.h"
#include "src/services/zookeeper/backup/log_reader.h"
#include "src/services/zookeeper/backup/snapshot_reader.h"

namespace cairn::zookeeper {

class Replay {
 public:
  // `zxid` is the one in the snapshot's name.
  Replay(env::FileSystem& files, int64_t zxid) : files_(files), zxid_(zxid) {}

  // First the snapshot's ephemeral nodes, because older logs do not say which ones a session had.
  void AddEphemeral(std::string_view path, int64_t session);
  // Then the logs, in order. `transaction` is the last that `log` has returned.
  void BeginLog(std::string path) { logs_.push_back(std::move(path)); }
  void Apply(const Transaction& transaction, const LogReader& log);

  // Must not outlive the replay. Its DataLoss may say that the logs do not fit the snapshot.
  std::unique_ptr<NodeSource> Over(std::unique_ptr<NodeSource> snapshot) const;

 private:
  class Pass;

  struct LoggedData {
    size_t log = 0;
    uint64_t offset = 0;
    std::optional<uint32_t> bytes;  // nothing: null
  };

  // What the logs say about one path.
  struct Outcome {
    enum class Fate : uint8_t { kKept, kCreated, kDeleted };
    Fate fate = Fate::kKept;
    bool has_cversion = false;
    std::optional<LoggedData> data;  // if set, so are mzxid, mtime and version
    std::string_view acl;            // into acls_; if set, so is aversion
    Stat stat;
  };

  void Apply(const NodeChange& change, const Transaction& transaction, const LogReader& log);
  void Delete(const std::string& path, int64_t zxid);
  void ForgetEphemeral(const std::string& path);
  Outcome& OutcomeOf(std::string_view path);

  env::FileSystem& files_;
  std::vector<std::string> logs_;
  std::map<std::string, Outcome, std::less<>> outcomes_;  // a parent sorts before its children
  std::set<std::string, std::less<>> acls_;
  std::map<std::string, int64_t, std::less<>> owners_;         // of the ephemeral nodes
  std::set<std::pair<int64_t, std::string_view>> ephemerals_;  // the same by owner
  int64_t zxid_;
  int64_t last_close_ = 0;  // the zxid of the last end of a session
};

}  // namespace cairn::zookeeper
