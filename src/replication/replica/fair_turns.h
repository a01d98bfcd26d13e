// FairTurns: makes a busy replica yield to a much lighter one of its process
// (docs/operating/capacity.md#what-stores-share). It bounds what the replica does at once, never
// what it does in a second. Work that is put off continues in the loop's next turn, so no timer
// leaves the loop idle.
//
// A replica without neighbours does not even read the clock for this.
#pragma once

#include <cstdint>
#include <optional>

#include "src/base/types.h"
#include "src/env/time.h"
#include "src/replication/replica/neighbours.h"
#include "src/replication/replica/turns.h"

namespace cairn::replica {

class FairTurns {
 public:
  FairTurns(GroupId group, const Neighbour& neighbour, Turns& turns)
      : group_(group), neighbour_(neighbour), turns_(turns) {}

  // Something has arrived that a client waits for. Call it before the replica's turn.
  void NoteWork() {
    if (!neighbour_.alone()) Announce();
  }
  void NoteRead() {
    if (!neighbour_.alone()) AnnounceRead();
  }
  // The replica has appended entries of this weight (throttle.h).
  void NoteWrite(uint64_t weight);

  // False: the replica sits this turn out. It gets the next one.
  bool MaybeBegin();
  void End();

  // Whether a much lighter group has written lately, as of MaybeBegin.
  bool beside_writer() const { return beside_writer_; }

 private:
  void Announce();
  void AnnounceRead();
  void Age();
  void Offer(LightUsers::User& lightest, env::Duration remembered) const;
  bool Outweighs(const LightUsers::User& other) const;

  const GroupId group_;
  const Neighbour& neighbour_;
  Turns& turns_;
  env::Duration use_{0};            // of the loop; it halves with each period
  int64_t period_ = 0;              // in which it last did
  std::optional<env::Time> began_;  // the turn that is being timed
  bool beside_writer_ = false;
  bool sat_out_ = false;  // the last turn
};

}  // namespace cairn::replica
