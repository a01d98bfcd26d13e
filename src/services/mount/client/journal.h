// Journal: the changes that the store has not confirmed, in their order.
//
// The numbers here go on from one session to the next, so they can be compared at any time. Only
// those in the frames begin again at 1.
#pragma once

#include <absl/container/btree_map.h>
#include <absl/container/inlined_vector.h>

#include <cstdint>
#include <deque>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "src/base/bytes.h"
#include "src/services/mount/client/calls.h"
#include "src/services/mount/client/link.h"

namespace cairn::mount {

class Journal {
 public:
  using Inodes = absl::InlinedVector<Ino, 2>;

  Journal(Context& context, GatewaySession& link, Calls& calls);

  uint64_t last() const { return settled_ + entries_.size(); }
  // The items up to this one are durable, or lost.
  uint64_t settled() const { return settled_; }
  // The last item, or 0 if all are settled.
  uint64_t last_unsettled() const { return entries_.empty() ? 0 : last(); }
  // As frames name this item, or 0 if it is settled.
  uint64_t NumberInFrames(uint64_t number) const {
    return number > settled_ ? number - before_session_ : 0;
  }
  bool IsOnItsWay(uint64_t number) const { return settled_ < number && number <= sent_; }
  bool WasLost(uint64_t number) const;
  // The inodes that unconfirmed items change.
  std::set<Ino> Unconfirmed() const;
  bool paused() const { return pause_ != 0; }

  // These return false if the call has to wait.
  bool IsLinked(Call& call);
  bool IsUnpaused(Call& call);
  bool HasRoom(Call& call, size_t data_bytes);
  bool IsSettled(Call& call, uint64_t number);

  // Returns the item's number. A write may become part of the previous item.
  uint64_t Add(Item item, SharedBytes data, Inodes changed);
  // Sends all items now.
  void SendSoon();

  // Both take the session's numbers, and return false for one that cannot be.
  bool OnLinked(uint64_t applied);
  bool OnConfirmed(uint64_t number);
  // 0 ends the pause. Neither a new link nor a new session does.
  void OnPause(uint64_t number);
  // Counts all unconfirmed items as lost, although some may have been applied. Returns how many.
  size_t OnSessionEnded();

 private:
  struct Pending {
    std::string frame;
    absl::InlinedVector<SharedBytes, 1> data;
    Inodes changed;
    size_t cost = 0;
  };

  bool Merge(Item& item, const SharedBytes& data);
  void SendWhenDue();
  void Settle(uint64_t number);
  void ConfirmPause();

  Context& context_;
  GatewaySession& link_;
  Calls& calls_;

  std::deque<Pending> entries_;
  uint64_t before_session_ = 0;
  uint64_t settled_ = 0;
  uint64_t sent_ = 0;  // over this link
  size_t bytes_ = 0;
  size_t unsent_bytes_ = 0;
  std::optional<item::Write> open_write_;  // the last item, if no link has carried it yet
  env::Time due_;                          // for the oldest unsent item
  bool timer_set_ = false;
  uint64_t pause_ = 0;
  uint64_t confirmed_pause_ = 0;  // over this link

  Waiters awaiting_link_;
  Waiters awaiting_room_;
  Waiters awaiting_end_of_pause_;
  absl::btree_map<uint64_t, Waiters> awaiting_item_;
  std::vector<std::pair<uint64_t, uint64_t>> lost_;  // first and last
};

}  // namespace cairn::mount
