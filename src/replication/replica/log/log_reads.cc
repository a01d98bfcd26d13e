#include "src/replication/replica/log/log_reads.h"

#include <algorithm>
#include <functional>
#include <utility>

namespace cairn::replica {
namespace {

// The disk is read on the loop, a piece in each turn. This takes about 200 us from the page cache.
constexpr size_t kReadInTurn = 256 << 10;

}  // namespace

void LogReads::Answer(const raft::LogRead& read) {
  if (bytes_read_ >= kReadInTurn) {
    late_.push_back(read);
    return turns_.RequestLater();
  }
  answering_ = true;
  wal_.ReadAsync(group_, read.first, read.last, std::min(read.max_bytes, kReadInTurn),
                 turns_.Guard(std::bind_front(&LogReads::OnRead, this, read)));
  answering_ = false;
}

void LogReads::OnRead(const raft::LogRead& read, Result<std::vector<raft::Entry>> entries) {
  if (!answering_) {  // the log is on another loop
    if (!turns_.running() || (!entries.ok() && !IsNeeded(read))) return;
    turns_.Request();
  }
  if (!entries.ok()) {
    if (entries.status().code() == StatusCode::kDataLoss && HoldDamaged(read)) return;
    if (entries.status().code() == StatusCode::kResourceExhausted) {
      starved_.push_back(read);  // the process has no free descriptor
      return;
    }
    return turns_.Stop(entries.status());
  }
  for (const raft::Entry& entry : *entries) bytes_read_ += entry.data.size();
  node_.Step(raft::LogReadDone{read.id, std::move(entries).value()});
}

// True: the read waits until the entry is restored or cut.
bool LogReads::HoldDamaged(const raft::LogRead& read) {
  lost_.Poll();
  if (lost_.Contains(read.first)) {
    lost_reads_.push_back(read);
    return true;
  }
  const bool to_be_cut = read.first <= std::min(wal_.DamagedUpTo(group_), machine_.applied().index);
  if (to_be_cut) starved_.push_back(read);
  return to_be_cut;
}

void LogReads::BeginTurn() {
  bytes_read_ = 0;
  Retry(late_);
}

// The entries may have been cut or replaced. Then the core no longer asks for them.
bool LogReads::IsNeeded(const raft::LogRead& read) const {
  const raft::NodeStatus status = node_.status();
  return read.first >= status.first_index && read.last <= status.stable_index;
}

void LogReads::Retry(std::vector<raft::LogRead>& reads) {
  for (const raft::LogRead& read : std::exchange(reads, {})) {
    if (!turns_.running()) return;
    if (IsNeeded(read)) Answer(read);
  }
}

}  // namespace cairn::replica
