// LogRoom: divides the room in a leader's log, which is full while too much is uncommitted.
#pragma once

namespace cairn::replica {

class LogRoom {
 public:
  // A command found no room since this turn's Share began, so others need not try.
  bool full() const { return full_; }
  void FoundFull() { full_ = true; }

  // Submits our clients' commands and those of other members, which take turns in going first. Each
  // function returns false if the log had no room for any of its commands. Then it goes first
  // again, because otherwise a large command might wait forever.
  template <class Ours, class Forwarded>
  void Share(Ours submit_ours, Forwarded submit_forwarded) {
    full_ = false;  // as far as we know
    const bool any = ours_first_ ? submit_ours() : submit_forwarded();
    ours_first_ ? submit_forwarded() : submit_ours();
    if (any) ours_first_ = !ours_first_;
  }

 private:
  bool full_ = false;
  bool ours_first_ = false;  // in the next turn
};

}  // namespace cairn::replica
