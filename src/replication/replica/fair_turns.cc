#include "src/replication/replica/fair_turns.h"

#include <algorithm>
#include <utility>

#include "src/base/mutation.h"

namespace cairn::replica {
namespace {

constexpr env::Duration kPeriod = env::milliseconds(50);
// What a unit of weight costs outside the replica's turns: in the sockets, the front end and the log.
constexpr env::Duration kUseOfWeight = env::microseconds(2);
// A group yields if it uses 1 to 2% of the loop, and this many times as much as another.
constexpr env::Duration kLeastBusyUse = env::milliseconds(1);
constexpr int kTimesAsBusy = 4;
// The time of a yielding group in one turn of the loop.
constexpr env::Duration kShortTurn = env::microseconds(250);
// For how long others yield after a group's work. A read only finds the present turn in its way. But
// a write finds all that is uncommitted, so even one write a second must keep the others' windows.
constexpr env::Duration kWorkRemembered = env::milliseconds(100);
constexpr env::Duration kWriteRemembered = env::milliseconds(1500);

}  // namespace

void FairTurns::Age() {
  const int64_t period = turns_.Now().since_start / kPeriod;
  const int64_t passed = std::clamp<int64_t>(period - std::exchange(period_, period), 0, 62);
  use_ = env::Duration(use_.count() >> passed);
}

void FairTurns::Offer(LightUsers::User& lightest, env::Duration remembered) const {
  const env::Time now = turns_.Now();
  if (lightest.group == group_ || now >= lightest.until || use_ <= lightest.use) {
    lightest = {group_, use_, now + remembered};
  }
}

bool FairTurns::Outweighs(const LightUsers::User& other) const {
  return other.group != group_ && turns_.Now() < other.until && use_ >= kLeastBusyUse &&
         use_ > kTimesAsBusy * other.use;
}

void FairTurns::Announce() {
  Age();
  Offer(neighbour_.light_users().in_turn, env::Duration(1));
  Offer(neighbour_.light_users().working, kWorkRemembered);
}

void FairTurns::AnnounceRead() {
  Announce();
  use_ += kUseOfWeight;
}

void FairTurns::NoteWrite(uint64_t weight) {
  if (neighbour_.alone()) return;
  use_ += static_cast<int64_t>(weight) * kUseOfWeight;
  Offer(neighbour_.light_users().writing, kWriteRemembered);
}

bool FairTurns::MaybeBegin() {
  beside_writer_ = false;
  turns_.Limit(std::nullopt);
  if (neighbour_.alone() || MUTATION("busy-store-never-yields")) return true;
  Age();
  const LightUsers& others = neighbour_.light_users();
  beside_writer_ = Outweighs(others.writing) || Outweighs(neighbour_.writer_elsewhere());
  const bool yields = Outweighs(others.writing) || Outweighs(others.working);
  // It has had its time in this turn of the loop.
  if (yields && turns_.requested_later()) return false;
  // The lighter group's frames and answers leave at the end of this turn, so that must come soon.
  if (Outweighs(others.in_turn) && (!sat_out_ || MUTATION("busy-store-starves"))) {
    sat_out_ = true;
    turns_.RequestLater();
    return false;
  }
  sat_out_ = false;
  began_ = turns_.NowExact();
  if (yields) turns_.Limit(*began_ + kShortTurn);
  return true;
}

void FairTurns::End() {
  if (began_) use_ += turns_.NowExact() - *began_;
  began_.reset();
}

}  // namespace cairn::replica
