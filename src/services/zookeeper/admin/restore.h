// Restore: one call of the admin page `restore` (docs/operating/zookeeper-backup.md).
//
// 1. It receives the snapshot into a file without a name, so a crash leaves nothing behind.
// 2. It checks the whole file. Until here the tree is unchanged.
// 3. It imports the nodes, as `cairn import-zookeeper --snapshot` does.
//
// ZooKeeper's operators restore each server in turn. So if the tree has nodes already, step 3
// compares them with the file, and equal ones count as restored.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "src/env/env.h"
#include "src/env/routine.h"
#include "src/net/http/server.h"
#include "src/services/zookeeper/admin/own_session.h"
#include "src/services/zookeeper/import/snapshot_calls.h"

namespace cairn::zookeeper {

class Restore {
 public:
  // `service` must outlive the restore. The file goes into `folder`.
  static std::shared_ptr<Restore> Begin(env::FileSystem& files, const std::string& folder,
                                        Service& service, http::HttpCall call);
  Restore(const Restore&) = delete;
  Restore& operator=(const Restore&) = delete;
  // Fails the call if it is still open.
  ~Restore();

  bool finished() const { return stage_ == Stage::kFinished; }

 private:
  class Upload;
  enum class Stage : uint8_t { kChecking, kLoading, kComparing, kFinished };

  Restore(env::FileSystem& files, std::string folder, Service& service, http::HttpCall call);

  // These run on the worker.
  Status OpenFile();
  Status Append(std::string_view piece);
  Status ReadBatch(size_t bytes);

  void Receive(std::string_view piece, bool last);
  env::Routine<Status> Import();
  // Reads the whole file, and does with each batch what the stage asks for.
  env::Routine<Status> Pass(Stage stage);
  Status CheckSizes() const;
  Status Compare();
  void Finish(const Status& status);

  env::FileSystem& files_;
  const std::string folder_;
  Service& service_;
  http::HttpCall call_;
  Stage stage_ = Stage::kChecking;
  std::optional<OwnSession> session_;
  std::optional<Call> root_;  // the file's first node
  int64_t swept_ = 0;         // nodes that the comparison has found to be swept
  // The loop uses these only while the worker is idle.
  std::unique_ptr<env::File> file_;
  uint64_t file_bytes_ = 0;
  std::optional<importing::SnapshotCalls> pass_;
  std::vector<Call> batch_;
  env::Routine<Status> import_ = Import();     // starts once the file is whole
  const std::unique_ptr<env::Worker> worker_;  // destroyed first
};

}  // namespace cairn::zookeeper
