#include "src/services/mount/client/quota.h"

#include <algorithm>
#include <cerrno>
#include <utility>

namespace cairn::mount {

absl::InlinedVector<Ino, 2> Quota::AccountsOf(const Inode& place) {
  if (place.subtree == Ino()) return {wire::kWholeFileSystem};
  return {wire::kWholeFileSystem, place.subtree};
}

bool Quota::IsFull(Ino account) const {
  if (account == wire::kWholeFileSystem) return link_.space().full;
  return std::ranges::binary_search(link_.space().full_subtrees, account);
}

bool Quota::DisksAreFull() const {
  return link_.space().full &&
         !std::ranges::binary_search(link_.space().full_subtrees, wire::kWholeFileSystem);
}

int Quota::Check(const Inode& place, uint64_t bytes, bool mapped) const {
  for (const Ino id : AccountsOf(place)) {
    if (!IsFull(id)) continue;
    const auto it = accounts_.find(id);
    const Account account = it == accounts_.end() ? Account() : it->second;
    if (bytes <= account.credit && !DisksAreFull()) continue;
    if (mapped && account.excess + bytes <= context_.options.journal_bytes) continue;
    return id == wire::kWholeFileSystem ? ENOSPC : EDQUOT;
  }
  return 0;
}

void Quota::OnAdded(const Inode& place, uint64_t bytes) {
  for (const Ino id : AccountsOf(place)) {
    Account& account = accounts_[id];
    account.credit -= std::min(account.credit, bytes);
    account.excess = IsFull(id) ? account.excess + bytes : 0;
  }
}

void Quota::OnFreed(const Inode& place, uint64_t bytes) {
  for (const Ino id : AccountsOf(place)) {
    accounts_[id].credit += bytes;
    accounts_[id].recent += bytes;
  }
}

void Quota::OnRemoved(const Inode& inode, uint64_t bytes) {
  // A file that stays open elsewhere frees nothing, so removals must not give credit without end.
  for (const Ino id : AccountsOf(inode)) {
    if (accounts_[id].excess > context_.options.journal_bytes) return;
  }
  OnFreed(inode, kRecordBytes + bytes);
}

void Quota::Sweep() {
  const bool expires = context_.executor.Now() >= next_expiry_;
  if (expires) next_expiry_ = context_.executor.Now() + 2 * context_.options.pin;
  for (auto it = accounts_.begin(); it != accounts_.end();) {
    Account& account = it->second;
    if (expires) account.credit = std::min(account.credit, std::exchange(account.recent, 0));
    if (!IsFull(it->first)) account.excess = 0;
    it = account.credit == 0 && account.excess == 0 ? accounts_.erase(it) : std::next(it);
  }
}

}  // namespace cairn::mount
