// WriteQueue: the writes that are not durable yet, in the order in which they were given. They wait
// until the next record takes a batch of them. Until that record is durable, their entries can be
// read from here.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <set>
#include <vector>

#include "src/replication/wal/wal.h"

namespace cairn::wal {

class WriteQueue {
 public:
  enum class Purpose : uint8_t { kWrite, kClose, kEnd };
  struct Item {
    Write write;
    Wal::Done done;  // only the last part of a large write has it
    // The size of its section, which is written twice, and its data.
    uint64_t bytes = 0;
    Purpose purpose = Purpose::kWrite;  // the others have an empty write
  };

  // The size of the log's segments limits that of entries and batches.
  explicit WriteQueue(uint64_t segment_bytes) : segment_bytes_(segment_bytes) {}
  size_t max_entry_bytes() const { return segment_bytes_ / 2; }
  // A write is not split while the BytesOf its entries are at most this.
  uint64_t MaxBatchBytes() const;
  static uint64_t BytesOf(const raft::Entry& entry);

  // ---- Waiting ----
  // Splits a write that is too large for one record into parts that are each valid alone.
  void Add(Write write, Wal::Done done);
  // Drops the completions of the group's writes. `done` follows the last of them.
  void Close(GroupId group, Purpose purpose, Wal::Done done);
  bool HasWaiting() const { return !waiting_.empty(); }
  bool WantsSync() const { return waiting_syncs_ > 0; }
  void FailWaiting(const Status& status);

  // ---- The batch of one record ----
  // Takes the oldest writes. If not all fit, small writes overtake those of other groups. Beside
  // large writes that yield, the others get every second record to themselves.
  void TakeBatch();
  const std::vector<Item>& batch() const { return batch_; }
  // Whether a caller waits for it. Otherwise it only holds commit indexes, or nothing.
  bool BatchWantsSync() const;
  void CompleteBatch(const Status& status);

  // ---- Reading ----
  // The newest version of an entry; null: it is not here.
  const raft::Entry* Find(GroupId group, LogIndex index) const;
  // The lowest index of the group's entries here, or `otherwise` if that is lower.
  LogIndex FirstIndex(GroupId group, LogIndex otherwise) const {
    return FirstIn(batch_, group, FirstWaiting(group, otherwise));
  }
  // The same without the batch.
  LogIndex FirstWaiting(GroupId group, LogIndex otherwise) const {
    return FirstIn(waiting_, group, otherwise);
  }

 private:
  template <class Items>
  static LogIndex FirstIn(const Items& items, GroupId group, LogIndex otherwise) {
    LogIndex first = otherwise;
    for (const Item& item : items) {
      const Write& write = item.write;
      if (write.group == group && !write.entries.empty()) {
        first = std::min(first, write.entries[0].index);
      }
    }
    return first;
  }
  void Push(Write&& write, Wal::Done&& done);
  void Complete(const Status& status);
  void Take(Item&& item);
  bool MaybePassYielding();
  void Overtake(uint64_t room, std::set<GroupId> held);

  const uint64_t segment_bytes_;
  std::deque<Item> waiting_;
  size_t waiting_syncs_ = 0;  // the number of them that ask for a sync
  std::vector<Item> batch_;
  bool passed_ = false;           // the last batch has passed writes that yield
  std::vector<Item> completing_;  // their completions are being called
};

}  // namespace cairn::wal
