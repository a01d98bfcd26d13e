#include "src/services/mount/client/journal.h"

#include <algorithm>

#include "src/base/log.h"
#include "src/base/mutation.h"

namespace cairn::mount {
namespace {

// An xattr is the largest item.
constexpr size_t kLargestItemBytes = kMaxXattrBytes + 1024;

}  // namespace

Journal::Journal(Context& context, GatewaySession& link, Calls& calls)
    : context_(context), link_(link), calls_(calls) {}

bool Journal::WasLost(uint64_t number) const {
  return std::any_of(lost_.begin(), lost_.end(), [number](const auto& range) {
    return range.first <= number && number <= range.second;
  });
}

std::set<Ino> Journal::Unconfirmed() const {
  std::set<Ino> inodes;
  for (const Pending& entry : entries_) inodes.insert(entry.changed.begin(), entry.changed.end());
  return inodes;
}

bool Journal::IsLinked(Call& call) {
  if (!link_.linked()) call.Await(awaiting_link_);
  return link_.linked();
}

bool Journal::IsUnpaused(Call& call) {
  if (!paused() || MUTATION("mount-change-in-pause")) return true;
  call.Await(awaiting_end_of_pause_);
  return false;
}

bool Journal::HasRoom(Call& call, size_t data_bytes) {
  const size_t limit =
      std::min(context_.options.journal_bytes, wire::kMaxUnconfirmedBytes - kLargestItemBytes);
  if (entries_.empty() || bytes_ + data_bytes <= limit) return true;
  SendSoon();
  call.Await(awaiting_room_);
  return false;
}

bool Journal::IsSettled(Call& call, uint64_t number) {
  if (number <= settled_) return true;
  SendSoon();
  call.Await(awaiting_item_[number]);
  return false;
}

bool Journal::Merge(Item& item, const SharedBytes& data) {
  auto* write = std::get_if<item::Write>(&item.change);
  if (write == nullptr || !open_write_ || open_write_->ino != write->ino ||
      open_write_->offset + open_write_->length != write->offset ||
      open_write_->length + write->length > kMaxWriteBytes) {
    return false;
  }
  write->offset = open_write_->offset;
  write->length += open_write_->length;
  Pending& entry = entries_.back();
  if (!entry.data.back().TryExtend(data)) entry.data.push_back(data);
  entry.frame.clear();
  bytes_ -= entry.cost;
  unsent_bytes_ -= entry.cost;
  return true;
}

uint64_t Journal::Add(Item item, SharedBytes data, Inodes changed) {
  if (unsent_bytes_ == 0) due_ = context_.executor.Now() + context_.options.journal_delay;
  if (!Merge(item, data)) {
    ++context_.stats.items;
    entries_.emplace_back().changed = std::move(changed);
    if (!data.empty()) entries_.back().data.push_back(std::move(data));
  }
  const auto* write = std::get_if<item::Write>(&item.change);
  open_write_ = write != nullptr ? std::optional(*write) : std::nullopt;

  Pending& entry = entries_.back();
  const size_t data_bytes = DataBytes(item);
  wire::Encode(wire::Change{last() - before_session_, std::move(item)}, data_bytes, &entry.frame);
  entry.cost = wire::kItemOverheadBytes + entry.frame.size() + data_bytes;
  bytes_ += entry.cost;
  unsent_bytes_ += entry.cost;

  if (unsent_bytes_ >= kMaxWriteBytes) {
    SendSoon();
  } else if (!timer_set_) {
    SendWhenDue();
  }
  return last();
}

// The items for which the timer was set may have left with a `close`. If it sent the next file's first
// items early, that file would take two commits.
void Journal::SendWhenDue() {
  const env::Duration rest = due_ - context_.executor.Now();
  timer_set_ = rest > env::Duration(0);
  if (!timer_set_) return SendSoon();
  context_.After(rest, [this] { SendWhenDue(); });
}

void Journal::SendSoon() {
  if (!link_.linked()) return;
  for (; sent_ < last(); ++sent_) {
    const Pending& entry = entries_[sent_ - settled_];
    link_.SendChange(sent_ + 1 - before_session_, entry.frame, entry.data);
  }
  unsent_bytes_ = 0;
  open_write_.reset();
}

bool Journal::OnLinked(uint64_t applied) {
  confirmed_pause_ = 0;
  if (applied < settled_ - before_session_ || !OnConfirmed(applied)) return false;
  sent_ = settled_;
  calls_.Wake(awaiting_link_);
  SendSoon();
  return true;
}

bool Journal::OnConfirmed(uint64_t number) {
  if (number > last() - before_session_) return false;
  Settle(before_session_ + number);
  ConfirmPause();
  return true;
}

void Journal::OnPause(uint64_t number) {
  if (std::exchange(pause_, number) == number) return;
  log::Info(paused() ? "changes wait, because the site is about to hand over" : "changes go on");
  if (!paused()) return calls_.Wake(awaiting_end_of_pause_);
  SendSoon();
  ConfirmPause();
}

void Journal::ConfirmPause() {
  if (!paused() || (!entries_.empty() && !MUTATION("mount-pause-without-journal"))) return;
  if (std::exchange(confirmed_pause_, pause_) != pause_) link_.Send(wire::Paused{pause_});
}

void Journal::Settle(uint64_t number) {
  for (; settled_ < number; ++settled_) {
    bytes_ -= entries_.front().cost;
    entries_.pop_front();
  }
  if (entries_.empty()) open_write_.reset();
  while (!awaiting_item_.empty() && awaiting_item_.begin()->first <= settled_) {
    calls_.Wake(awaiting_item_.begin()->second);
    awaiting_item_.erase(awaiting_item_.begin());
  }
  calls_.Wake(awaiting_room_);
}

size_t Journal::OnSessionEnded() {
  const size_t count = entries_.size();
  if (count > 0 && !MUTATION("mount-loss-not-reported")) lost_.emplace_back(settled_ + 1, last());
  Settle(last());
  before_session_ = sent_ = settled_;
  unsent_bytes_ = 0;
  return count;
}

}  // namespace cairn::mount
