// FdWatch: runs a task in each turn of the loop in which a descriptor is ready.
#pragma once

#include <utility>

#include "src/base/check.h"
#include "src/env/posix/loop.h"

namespace cairn::env::posix {

class FdWatch final : private FdHandler {
 public:
  // `events` are those of epoll. `fd` must stay open. `on_ready` may destroy this object as its last
  // step.
  FdWatch(Loop& loop, int fd, uint32_t events, Task on_ready)
      : loop_(loop), fd_(fd), token_(loop.Register(this)), on_ready_(std::move(on_ready)) {
    const Status watched = loop_.Watch(token_, fd_, events);
    CHECK(watched.ok(), watched.message());
  }
  FdWatch(const FdWatch&) = delete;
  FdWatch& operator=(const FdWatch&) = delete;
  ~FdWatch() {
    loop_.Unwatch(fd_);
    loop_.Unregister(token_);
  }

 private:
  void OnReady(uint32_t) override { on_ready_(); }

  Loop& loop_;
  const int fd_;
  const FdToken token_;
  Task on_ready_;
};

}  // namespace cairn::env::posix
