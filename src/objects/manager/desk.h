// What the manager's tasks share. They read this member's records without a ReadIndex. Those may be
// old, and the member may no longer lead: every order and command is safe whenever it arrives.
#pragma once

#include <absl/functional/any_invocable.h>

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "src/base/lifetime.h"
#include "src/objects/ledger/placement.h"
#include "src/objects/ledger/records.h"
#include "src/objects/manager/manager.h"

namespace cairn::objects {

class ManagerDesk {
 public:
  ManagerDesk(Manager::Parts given, const ManagerOptions& chosen)
      : parts(std::move(given)), options(chosen) {}

  // Every member calls it once a tick, so that a new leader knows how old things are. The ledger has
  // no times, because the clocks of machines may differ. A restart begins all waits again.
  void Observe();
  env::Time now() const { return parts.executor.Now(); }

  // These are as of the last tick or command.
  const pb::LedgerState& state() const { return state_; }
  const NodeRecords& nodes() const { return nodes_; }
  bool frozen() const;
  // How many extents a task should work on at once, to keep the disks busy.
  size_t Width() const;
  int64_t unix_ms() const { return parts.executor.UnixNanos() / 1'000'000; }
  // The lists before this position have been in the trash for long enough.
  uint64_t ripe_trash_end() const { return ripe_trash_end_; }
  // When this member first saw the disk's current turn.
  env::Time TurnBegan(const pb::DiskRecord& disk) const;

  // Nothing: there is no such extent, or the store has failed.
  std::optional<pb::ExtentRecord> FindExtent(uint64_t extent) const;
  void Propose(const pb::LedgerCommand& command,
               absl::AnyInvocable<void(const Result<pb::LedgerReply>&)> done);

  const Manager::Parts parts;
  const ManagerOptions options;

 private:
  struct Seen {
    uint64_t number = 0;
    env::Time at;
  };
  void Refresh();

  pb::LedgerState state_;
  NodeRecords nodes_;
  std::map<uint64_t, Seen> turns_;  // by disk
  std::deque<Seen> trash_ends_;     // that are not ripe yet
  uint64_t ripe_trash_end_ = 0;
  Lifetime lifetime_;
};

// Reads a range of keys at one revision, a piece at a time, and leaves most of the loop's time to
// others. It does one read at a time. `done` runs in a later turn, and may begin the next.
class LedgerScanner {
 public:
  template <class T>
  using Then = absl::AnyInvocable<void(Result<std::vector<T>>)>;

  using Visit = absl::AnyInvocable<bool(const mvcc::KeyValue&)>;  // false: it has enough
  using End = absl::AnyInvocable<void(const Status&)>;

  explicit LedgerScanner(const ManagerDesk& desk) : desk_(desk) {}

  void Read(std::string_view from, std::string_view to, Visit visit, End end);
  // The first `max` keys of [from, to).
  void ReadKeys(const LedgerKey& from, const LedgerKey& to, size_t max, Then<std::string> done);
  // The blocks that references touch.
  void ReadLiveBlocks(uint64_t extent, Then<BlockRange> done);

 private:
  void Step(Visit visit, End end);

  const ManagerDesk& desk_;
  std::unique_ptr<mvcc::RangeScan> scan_;
  Lifetime lifetime_;
};

// Decides when a task begins its next pass over the records.
class PassTimer {
 public:
  explicit PassTimer(const ManagerDesk& desk) : desk_(desk) {}

  bool MaybeBegin();
  // The next pass may begin at once.
  void EndEagerly();
  // The task rests for longer than the pass took, and longer with each pass in a row that `failed`.
  void End(bool failed);

 private:
  const ManagerDesk& desk_;
  env::Time began_, next_;
  env::Duration penalty_{0};
};

}  // namespace cairn::objects
