// ReadFailures: reports failed reads of the store to whoever looks for damage.
#pragma once

#include <functional>
#include <utility>

#include "src/base/status.h"
#include "src/services/frontend/etcd/errors.h"

namespace cairn::etcd {

class ReadFailures {
 public:
  // `observer` is called for each failed read, whatever the reason. It may be empty.
  explicit ReadFailures(std::function<void(const Status&)> observer)
      : observer_(std::move(observer)) {}
  ReadFailures(const ReadFailures&) = delete;
  ReadFailures& operator=(const ReadFailures&) = delete;

  // Reports a failed read, and returns the error for the client.
  Status Report(const Status& why) const {
    if (observer_) observer_(why);
    return why.code() == StatusCode::kDataLoss ? Corrupt(why) : ToEtcdError(why);
  }

 private:
  const std::function<void(const Status&)> observer_;
};

}  // namespace cairn::etcd
