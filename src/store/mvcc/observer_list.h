// ObserverList: the functions that are called for one kind of event. Each is registered under its
// owner's name.
#pragma once

#include <absl/functional/any_invocable.h>

#include <utility>
#include <vector>

namespace cairn::mvcc {

template <class... Args>
class ObserverList {
 public:
  using Observer = absl::AnyInvocable<void(Args...)>;

  // The observer stays until Remove(owner). `owner` is only a name. An observer must not change the
  // list, nor end the object that it observes.
  void Add(const void* owner, Observer observer) {
    entries_.push_back({owner, std::move(observer)});
  }
  void Remove(const void* owner) {
    std::erase_if(entries_, [owner](const Entry& entry) { return entry.owner == owner; });
  }
  // In the order in which they were added.
  void Notify(Args... args) {
    for (Entry& entry : entries_) entry.observer(args...);
  }

 private:
  struct Entry {
    const void* owner;
    Observer observer;
  };
  std::vector<Entry> entries_;
};

}  // namespace cairn::mvcc
