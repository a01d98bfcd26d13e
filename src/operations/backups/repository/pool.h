// Pool: lends each thread a connection of its own, and keeps the idle ones.
#pragma once

#include <functional>
#include <memory>
#include <mutex>
#include <utility>
#include <vector>

#include "src/base/status.h"

namespace cairn::backup {

template <class Connection>
class Pool {
 public:
  using Make = std::function<Result<std::unique_ptr<Connection>>()>;
  explicit Pool(Make make) : make_(std::move(make)) {}

  // `use` returns a Status or a Result.
  template <class Use>
  std::invoke_result_t<Use, Connection&> With(Use use) {
    Result<std::unique_ptr<Connection>> connection = Take();
    if (!connection.ok()) return connection.status();
    auto result = use(**connection);
    const std::lock_guard lock(mutex_);
    idle_.push_back(*std::move(connection));
    return result;
  }

 private:
  Result<std::unique_ptr<Connection>> Take() {
    const std::lock_guard lock(mutex_);
    if (idle_.empty()) return make_();
    std::unique_ptr<Connection> connection = std::move(idle_.back());
    idle_.pop_back();
    return connection;
  }

  const Make make_;
  std::mutex mutex_;
  std::vector<std::unique_ptr<Connection>> idle_;
};

}  // namespace cairn::backup
