#include "src/replication/replica/reads/pending_reads.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace cairn::replica {
namespace {

void MoveTo(std::vector<PendingReads::Read>& to, std::vector<PendingReads::Read>& from) {
  to.insert(to.end(), std::make_move_iterator(from.begin()), std::make_move_iterator(from.end()));
  from.clear();
}

void TakeExpiredOf(std::vector<PendingReads::Read>& reads, env::Time now,
                   std::vector<PendingReads::Read>& expired) {
  auto due = std::stable_partition(reads.begin(), reads.end(),
                                   [now](const PendingReads::Read& r) { return r.deadline > now; });
  expired.insert(expired.end(), std::make_move_iterator(due), std::make_move_iterator(reads.end()));
  reads.erase(due, reads.end());
}

}  // namespace

std::optional<raft::ReadId> PendingReads::BeginRound(env::Time now) {
  if (round_ != raft::ReadId() || waiting_.empty()) return std::nullopt;
  round_ = raft::ReadId(next_id_++);
  round_began_ = now;
  std::swap(in_round_, waiting_);
  return round_;
}

bool PendingReads::Confirmed(raft::ReadId id, LogIndex index) {
  if (id != round_ || id == raft::ReadId()) return false;
  round_ = raft::ReadId();
  // A later round may be answered by a leader whose commit index is lower than what an earlier
  // round already waits for. Waiting for the higher index keeps the queue ordered and is always
  // safe.
  if (!confirmed_.empty()) index = std::max(index, confirmed_.back().index);
  for (Read& read : in_round_) {
    if (read.confirmed) read.deadline = read.confirmed(index);
  }
  confirmed_.push_back(Confirmation{index, round_began_, std::move(in_round_)});
  in_round_.clear();
  return true;
}

bool PendingReads::Dropped(raft::ReadId id) {
  if (id != round_ || id == raft::ReadId()) return false;
  round_ = raft::ReadId();
  MoveTo(in_round_, waiting_);
  std::swap(in_round_, waiting_);
  in_round_.clear();
  return true;
}

bool PendingReads::DropIfOlder(env::Time now, env::Duration timeout) {
  return round_ != raft::ReadId() && now - round_began_ > timeout && Dropped(round_);
}

std::optional<PendingReads::Read> PendingReads::TakeServable(LogIndex applied) {
  while (!confirmed_.empty() && confirmed_.front().index <= applied) {
    std::vector<Read>& reads = confirmed_.front().reads;
    if (served_ < reads.size()) return std::move(reads[served_++]);
    confirmed_.pop_front();
    served_ = 0;
  }
  return std::nullopt;
}

void PendingReads::DropServed() {
  if (served_ == 0) return;
  std::vector<Read>& reads = confirmed_.front().reads;
  reads.erase(reads.begin(), reads.begin() + static_cast<ptrdiff_t>(served_));
  served_ = 0;
}

std::vector<PendingReads::Read> PendingReads::TakeExpired(env::Time now) {
  DropServed();
  std::vector<Read> expired;
  for (size_t i = 0; i < confirmed_.size(); ++i) TakeExpiredOf(confirmed_[i].reads, now, expired);
  TakeExpiredOf(in_round_, now, expired);
  TakeExpiredOf(waiting_, now, expired);
  return expired;
}

std::vector<PendingReads::Read> PendingReads::TakeAll() {
  DropServed();
  std::vector<Read> all;
  for (size_t i = 0; i < confirmed_.size(); ++i) MoveTo(all, confirmed_[i].reads);
  confirmed_.clear();
  MoveTo(all, in_round_);
  MoveTo(all, waiting_);
  round_ = raft::ReadId();
  return all;
}

size_t PendingReads::count() const {
  size_t n = waiting_.size() + in_round_.size() - served_;
  for (size_t i = 0; i < confirmed_.size(); ++i) n += confirmed_[i].reads.size();
  return n;
}

}  // namespace cairn::replica
