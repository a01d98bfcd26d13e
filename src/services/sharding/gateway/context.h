// Context: all that the work of one store's gateway shares on one loop. It owns the open calls.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "src/env/executor.h"
#include "src/net/http/server.h"
#include "src/services/etcd/api/budgets.h"
#include "src/services/etcd/api/limits.h"
#include "src/services/etcd/state/answer.h"
#include "src/services/frontend/sliced_work.h"
#include "src/services/sharding/gateway/identities.h"
#include "src/services/sharding/gateway/own_writes.h"
#include "src/services/sharding/order/calls.h"
#include "src/services/sharding/order/sharded_store.h"

namespace cairn::sharding {

class Job;

struct Context {
  env::Executor& executor;
  ShardedStore& store;
  Calls& calls;
  const etcd::Limits& limits;
  etcd::Budgets& budgets;
  // Clients compare the terms of a store's answers, and each group has its own. So this is constant.
  const etcd::HeaderBase header;
  http::Routes& clients;  // the gateway's own methods
  http::Routes& root;     // the same methods at a copy of the root
  Identities& identities;
  const std::shared_ptr<frontend::SliceQueue> slices;
  std::vector<std::shared_ptr<Job>> jobs = {};
  OwnWrites own_writes = {};
  std::string buffer = {};  // for a request that is sent at once

  // One of etcd's answers, with a header of this gateway in front of `rest`.
  std::string Answer(int64_t revision, std::string_view rest) const {
    constexpr size_t kHeaderBytes = 48;
    std::string answer;
    answer.reserve(kHeaderBytes + rest.size());
    etcd::AppendHeader(header, revision, &answer);
    return std::move(answer.append(rest));
  }
  // The pause before the next try. It grows with each one, and stays short enough for a split.
  env::Duration PauseAfter(uint32_t tries) const;
};

// Work that waits for other members. Its owner keeps it in a shared_ptr, and may drop that at any
// time, also within a callback. No callback runs afterwards.
class Work : public std::enable_shared_from_this<Work> {
 public:
  explicit Work(Context& context) : context_(context) {}
  Work(const Work&) = delete;
  Work& operator=(const Work&) = delete;
  virtual ~Work() = default;

 protected:
  Context& context() const { return context_; }
  env::Time Time() const { return context_.executor.Now(); }

  // Makes a callback of `callback`.
  template <class Callback>
  auto Guard(Callback callback) {
    return [weak = weak_from_this(), callback = std::move(callback)](auto&&... arguments) mutable {
      if (const auto self = weak.lock()) callback(std::forward<decltype(arguments)>(arguments)...);
    };
  }
  // The same for a method of the derived class T. It costs no allocation.
  template <auto method, class T>
  auto Then(T*) {
    return [weak = weak_from_this()](auto&&... arguments) {
      if (const auto self = weak.lock())
        (static_cast<T*>(self.get())->*method)(std::forward<decltype(arguments)>(arguments)...);
    };
  }

 private:
  Context& context_;
};

}  // namespace cairn::sharding
