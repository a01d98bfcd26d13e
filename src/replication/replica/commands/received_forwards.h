// ReceivedForwards: remembers what a leader has received in its term, so that it never appends a
// copy of a forwarded command. So the sender may repeat a command as often as it likes.
//
// This is exact: the sender reports the number below which none of its commands can be new. The
// memory ends with the term, because a leader only accepts what was sent to it in its own term.
#pragma once

#include <absl/container/btree_map.h>

#include <cstdint>

namespace cairn::replica {

enum class Sight : uint8_t { kFirst, kCopy, kRefused /* a copy of what was refused */ };

class ReceivedForwards {
 public:
  void Reset() { from_.clear(); }
  // kFirst when a number is seen for the first time. So whatever the leader then does with the
  // command, it does once.
  Sight See(uint64_t incarnation, uint64_t sequence, uint64_t settled_below);
  // The command was seen and not settled since. It was not appended, and never will be.
  void Refuse(uint64_t incarnation, uint64_t sequence);

 private:
  struct Seen {
    uint64_t settled_below = 0;
    absl::btree_map<uint64_t, Sight> above;  // kCopy or kRefused: the answer for a copy
  };
  absl::btree_map<uint64_t, Seen> from_;  // by incarnation
};

}  // namespace cairn::replica
