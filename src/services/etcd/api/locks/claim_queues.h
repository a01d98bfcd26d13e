// ClaimQueues: who is next for a lock or an election.
//
// Each contender has a key that begins with "NAME/". The oldest of these keys has the lock, and
// each of the others waits until all older ones are deleted. Contenders may be anywhere: at other
// members, or clients that put such keys themselves, as `etcdctl lock` does.
//
// A queue is what this member knows of the keys of one name: it reads them once and watches them
// afterwards. A deletion therefore costs no search, and it wakes the next contender only. The queue
// exists while somebody waits here.
#pragma once

#include <absl/functional/any_invocable.h>

#include <cstdint>
#include <map>
#include <memory>
#include <string>

#include "src/base/status.h"
#include "src/services/etcd/api/read_failures.h"
#include "src/services/etcd/state/range/range_answer.h"
#include "src/services/frontend/sliced_work.h"
#include "src/store/mvcc/store.h"
#include "src/store/mvcc/watch/watch_hub.h"

namespace cairn::etcd {

class ClaimQueues {
 public:
  enum class Turn : uint8_t {
    kAtOnce,        // no older key existed
    kAfterWaiting,  // all older keys are gone; the contender's own key may be gone meanwhile, too
    kKeyGone,       // the contender's key is gone
  };
  // An error means that the keys cannot be read, or do not fit into memory. `revision`: the one at
  // which the turn came.
  using Done = absl::AnyInvocable<void(const Result<Turn>&, int64_t revision)>;

  class Queue;
  // A contender's place in a queue, which it leaves when this is destroyed.
  class Place {
   public:
    Place(std::weak_ptr<Queue> queue, std::string key, int64_t revision, Done done);
    Place(const Place&) = delete;
    Place& operator=(const Place&) = delete;
    ~Place();

   private:
    friend class Queue;
    const std::weak_ptr<Queue> queue_;
    const std::string key_;
    const int64_t revision_;  // at which the key was created
    Done done_;
    std::multimap<int64_t, Place*>::iterator at_;  // while it waits
    bool waits_ = false;
    uint64_t round_ = 0;  // see Queue::round_
  };

  // `budget` is the memory for all queues. The references must outlive this object.
  ClaimQueues(mvcc::Store& store, mvcc::WatchHub& watch_hub, const ReadFailures& failures,
              std::shared_ptr<frontend::SliceQueue> slices, std::shared_ptr<IndexBudget> budget);
  ClaimQueues(const ClaimQueues&) = delete;
  ClaimQueues& operator=(const ClaimQueues&) = delete;
  ~ClaimQueues();

  // Waits until all keys with this prefix that are older than `key` are gone. This member must have
  // applied the entry that created `key` at `revision`. `done` runs once, at the end of a turn and
  // never within this call. It may destroy the place.
  std::unique_ptr<Place> Join(const std::string& prefix, std::string key, int64_t revision,
                              Done done);
  size_t size() const { return queues_.size(); }

 private:
  mvcc::Store& store_;
  mvcc::WatchHub& watch_hub_;
  const ReadFailures& failures_;
  const std::shared_ptr<frontend::SliceQueue> slices_;
  const std::shared_ptr<IndexBudget> budget_;
  std::map<std::string, std::shared_ptr<Queue>> queues_;  // by prefix
};

}  // namespace cairn::etcd
