// Reader: reads single records of the tree, as of the last whole entry.
#pragma once

#include <absl/functional/function_ref.h>

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "src/services/zookeeper/tree/records.h"
#include "src/store/mvcc/store.h"

namespace cairn::zookeeper {

class Reader {
 public:
  enum class Found : uint8_t {
    kYes,
    kNo,
    kOnDisk,  // only if it may not wait: fetch key(), and read again
    kFailed,  // see failure()
  };
  struct How {
    int64_t revision = 0;  // 0: the newest
    bool may_wait = true;  // for the disk
  };
  using Visitor = absl::FunctionRef<void(const NodeRecord&)>;

  explicit Reader(mvcc::Store& store) : store_(store) {}

  // Shows the ACL and the data to `visit`, and then completes *node with its counters. So the visit
  // may happen although the result is not kYes.
  Found Read(std::string_view path, How how, Node* node, Visitor visit);
  std::optional<SessionRecord> Session(int64_t id);

  std::string_view key() const { return key_; }
  const Status& failure() const { return failure_; }

 private:
  // Reads key_.
  Found Get(How how, absl::FunctionRef<bool(const mvcc::KeyValue&)> decode);
  Found Fail(Status why);

  mvcc::Store& store_;
  std::string key_;
  Status failure_;
};

}  // namespace cairn::zookeeper
