// The admin pages that read the whole tree. They work in slices, and need no leader. Destroy them
// before the service; that fails their open calls.
#pragma once

#include <functional>
#include <memory>
#include <optional>

#include "src/net/http/server.h"
#include "src/services/frontend/sliced_work.h"
#include "src/services/zookeeper/admin/admin.h"
#include "src/services/zookeeper/backup/snapshot_writer.h"

namespace cairn::zookeeper {

inline constexpr std::string_view kPageBusy =
    "this page serves one request at a time; try again later";

void Reply(http::HttpCall call, const AdminPage& page);

// A checksum of all nodes and sessions at one zxid. One call at a time.
class HashPage final : private frontend::SlicedWork {
 public:
  explicit HashPage(Service& service);
  ~HashPage() override;

  // Without a zxid, it takes the newest.
  void Answer(std::optional<int64_t> zxid, http::HttpCall call);

 private:
  bool RunSlice() override;

  Service& service_;
  http::HttpCall call_;
  std::unique_ptr<mvcc::RangeScan> scan_;  // null while idle
  int64_t zxid_ = 0;
  uint64_t hash_ = 0;
};

// Sends a snapshot file as fast as its client reads. One call at a time.
class SnapshotPage final : private frontend::SlicedWork {
 public:
  // `sent` runs after each whole file.
  SnapshotPage(Service& service, std::function<void(int64_t zxid)> sent);
  ~SnapshotPage() override;

  void Answer(http::HttpCall call);

 private:
  bool RunSlice() override;
  void Fail(std::string_view why);

  Service& service_;
  const std::function<void(int64_t)> sent_;
  const std::shared_ptr<std::function<void()>> wake_;  // calls may outlive this object
  http::HttpCall call_;
  std::optional<SnapshotWriter> writer_;  // empty while idle
  int64_t zxid_ = 0;
  bool begun_ = false;  // the status 200 has been sent
};

}  // namespace cairn::zookeeper
