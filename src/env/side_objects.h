// SideObjects: keeps objects on a side loop, for owners on a home loop. An object is made, used and
// destroyed on its own loop. Its owner only has a handle, and the two talk by messages, which arrive
// in order.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <utility>

#include "src/env/executor.h"

namespace cairn::env {

// Use it on the home loop. Destroy it after its handles, once both loops have stopped.
class SideObjects {
  using Objects = std::map<uint64_t, std::shared_ptr<void>>;

 public:
  // An object's way back to its owner. Use it on the side loop.
  class Owner {
   public:
    // Runs `task` on the home loop, unless the handle is gone by then.
    void Post(Task task) const {
      home_->Post([alive = alive_, then = std::move(task)]() mutable {
        if (!alive.expired()) then();
      });
    }

   private:
    friend SideObjects;
    Owner(Executor& home, std::weak_ptr<const void> alive)
        : home_(&home), alive_(std::move(alive)) {}

    Executor* home_;
    std::weak_ptr<const void> alive_;
  };

  // The object follows its handle's end, after the messages that were sent before.
  class Handle {
   public:
    Handle(SideObjects& all, uint64_t id) : all_(all), id_(id) {}
    Handle(const Handle&) = delete;
    Handle& operator=(const Handle&) = delete;
    ~Handle() {
      all_.Post([id = id_](Objects& objects) { objects.erase(id); });
    }

    // Runs `message(object)` on the side loop. `T` is the type that was made.
    template <class T, class Message>
    void Post(Message message) const {
      all_.Post([id = id_, run = std::move(message)](Objects& objects) mutable {
        run(*static_cast<T*>(objects.at(id).get()));
      });
    }

   private:
    SideObjects& all_;
    const uint64_t id_;
  };

  SideObjects(Executor& home, Executor& side) : home_(home), side_(side) {}

  Executor& home() const { return home_; }
  Executor& side() const { return side_; }

  // Runs `make(owner)` on the side loop, and keeps the std::unique_ptr that it returns.
  template <class Make>
  std::shared_ptr<const Handle> Add(Make make) {
    auto handle = std::make_shared<const Handle>(*this, ++last_id_);
    Post([id = last_id_, owner = Owner(home_, handle), run = std::move(make)](
             Objects& objects) mutable { objects[id] = run(std::move(owner)); });
    return handle;
  }

 private:
  template <class Change>
  void Post(Change change) {
    side_.Post([all = std::weak_ptr(objects_), run = std::move(change)]() mutable {
      if (const std::shared_ptr<Objects> objects = all.lock()) run(*objects);
    });
  }

  Executor& home_;
  Executor& side_;
  uint64_t last_id_ = 0;
  const std::shared_ptr<Objects> objects_ = std::make_shared<Objects>();  // the side loop's
};

}  // namespace cairn::env
