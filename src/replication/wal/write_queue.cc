#include "src/replication/wal/write_queue.h"

#include <iterator>
#include <optional>
#include <utility>

#include "src/base/check.h"
#include "src/replication/wal/format.h"

namespace cairn::wal {
namespace {

// Only a single large entry makes a record larger than this. The limit bounds what a crash can
// tear, and what one sync writes.
constexpr uint64_t kMaxBatchBytes = 4 << 20;
// Fewer bytes of a yielding group hardly slow a record down, so they are not worth a second sync.
constexpr uint64_t kLeastPassedBytes = 64 << 10;

}  // namespace

uint64_t WriteQueue::MaxBatchBytes() const {
  return std::min<uint64_t>(kMaxBatchBytes, (segment_bytes_ - kFirstRecord) / 4);
}

uint64_t WriteQueue::BytesOf(const raft::Entry& entry) {
  return entry.data.size() + 2 * sizeof(EntryHead);
}

void WriteQueue::Add(Write write, Wal::Done done) {
  const uint64_t limit = MaxBatchBytes();
  std::vector<raft::Entry>& entries = write.entries;
  uint64_t bytes = 0;
  size_t from = 0;
  for (size_t i = 0; i < entries.size(); ++i) {
    CHECK_LE(entries[i].data.size(), max_entry_bytes());
    const uint64_t entry_bytes = BytesOf(entries[i]);
    if (i > from && bytes + entry_bytes > limit) {
      Write part{
          write.group, write.hard_state, {}, write.sync, std::exchange(write.reset, std::nullopt)};
      part.yields = write.yields;
      part.entries.assign(
          std::make_move_iterator(entries.begin() + static_cast<std::ptrdiff_t>(from)),
          std::make_move_iterator(entries.begin() + static_cast<std::ptrdiff_t>(i)));
      if (part.hard_state) {
        part.hard_state->commit = std::min(part.hard_state->commit, part.entries.back().index);
      }
      Push(std::move(part), nullptr);
      from = i;
      bytes = 0;
    }
    bytes += entry_bytes;
  }
  entries.erase(entries.begin(), entries.begin() + static_cast<std::ptrdiff_t>(from));
  Push(std::move(write), std::move(done));
}

void WriteQueue::Push(Write&& write, Wal::Done&& done) {
  waiting_syncs_ += write.sync ? 1 : 0;
  uint64_t bytes = 2 * WriteSectionBytes(write);
  for (const raft::Entry& entry : write.entries) bytes += entry.data.size();
  waiting_.push_back({std::move(write), std::move(done), bytes});
}

void WriteQueue::Close(GroupId group, Purpose purpose, Wal::Done done) {
  const auto silence = [group](Item& item) {
    if (item.write.group == group && item.purpose == Purpose::kWrite) item.done = nullptr;
  };
  std::ranges::for_each(completing_, silence);
  std::ranges::for_each(batch_, silence);
  std::ranges::for_each(waiting_, silence);
  Push({group, std::nullopt, {}}, std::move(done));
  waiting_.back().purpose = purpose;
}

void WriteQueue::FailWaiting(const Status& status) {
  std::ranges::move(waiting_, std::back_inserter(completing_));
  waiting_.clear();
  waiting_syncs_ = 0;
  Complete(status);
}

void WriteQueue::TakeBatch() {
  passed_ = !passed_ && MaybePassYielding();
  if (passed_) return;
  const uint64_t limit = MaxBatchBytes();
  uint64_t bytes = 0;
  while (!waiting_.empty() && (batch_.empty() || bytes + waiting_.front().bytes <= limit)) {
    bytes += waiting_.front().bytes;
    Take(std::move(waiting_.front()));
    waiting_.pop_front();
  }
  // A segment has room for the largest entry, but for no more beside it.
  if (!waiting_.empty() && bytes + limit / 4 <= max_entry_bytes()) {
    Overtake(limit / 4, {waiting_.front().write.group});
  }
}

bool WriteQueue::MaybePassYielding() {
  std::set<GroupId> yielding;
  uint64_t bytes = 0;
  for (const Item& item : waiting_) {
    if (!item.write.yields) continue;
    yielding.insert(item.write.group);
    bytes += item.bytes;
  }
  const auto is_awaited = [&](const Item& item) {
    return item.write.sync && !yielding.contains(item.write.group);
  };
  if (bytes < kLeastPassedBytes || std::ranges::none_of(waiting_, is_awaited)) return false;
  Overtake(MaxBatchBytes(), std::move(yielding));
  return !batch_.empty();
}

void WriteQueue::Take(Item&& item) {
  waiting_syncs_ -= item.write.sync ? 1 : 0;
  batch_.push_back(std::move(item));
}

// A group with a long queue delays the others by one record at most.
void WriteQueue::Overtake(uint64_t room, std::set<GroupId> held) {
  for (Item& item : std::exchange(waiting_, {})) {
    if (item.bytes <= room && !held.contains(item.write.group)) {
      room -= item.bytes;
      Take(std::move(item));
    } else {
      held.insert(item.write.group);
      waiting_.push_back(std::move(item));
    }
  }
}

bool WriteQueue::BatchWantsSync() const {
  return std::ranges::any_of(batch_, [](const Item& item) { return item.write.sync; });
}

void WriteQueue::CompleteBatch(const Status& status) {
  // Emptied first, because a callback may read. It then finds the entries on the disk.
  completing_.swap(batch_);
  Complete(status);
}

void WriteQueue::Complete(const Status& status) {
  for (Item& item : completing_) {
    // A completion may close its own group.
    if (Wal::Done done = std::exchange(item.done, nullptr)) done(status);
  }
  completing_.clear();
}

const raft::Entry* WriteQueue::Find(GroupId group, LogIndex index) const {
  const auto find = [&](const auto& items) -> const raft::Entry* {
    for (auto it = items.rbegin(); it != items.rend(); ++it) {
      const std::vector<raft::Entry>& entries = it->write.entries;
      if (it->write.group != group || entries.empty() || entries[0].index > index) continue;
      // The newest write that begins at or before the index. Later ones begin after it.
      return index <= entries.back().index ? &entries[index - entries[0].index] : nullptr;
    }
    return nullptr;
  };
  const raft::Entry* entry = find(waiting_);
  return entry != nullptr ? entry : find(batch_);
}

}  // namespace cairn::wal
