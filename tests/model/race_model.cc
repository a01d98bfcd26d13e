#include "tests/model/race_model.h"

#include <absl/hash/hash.h>

#include <optional>

#include "src/operations/sites/protocol/race.h"

namespace cairn::standby::model {
namespace {

// A set of claims has a bit for each round and value.
constexpr uint64_t kValues = 4;

uint64_t BitOf(const Claim& claim) { return uint64_t{1} << (claim.round * kValues + claim.value); }

std::vector<Claim> ClaimsIn(uint64_t set) {
  std::vector<Claim> claims;
  for (uint64_t bit = 0; bit < 64; ++bit) {
    if ((set >> bit & 1) != 0) claims.push_back({bit / kValues, bit % kValues});
  }
  return claims;
}

struct Racer {
  Race race;
  uint64_t must_list = 0;  // not 0: it has written, and these were there then
  bool ended = false;
};

struct RaceState {
  uint64_t Hash() const {
    uint64_t hash = absl::HashOf(written, winner);
    for (const Racer& racer : racers)
      hash = absl::HashOf(hash, BitOf(racer.race.next()), racer.must_list, racer.ended);
    return hash;
  }

  std::vector<Racer> racers;
  uint64_t written = 0, winner = 0;
};

}  // namespace

cairn::model::Searched Search(const RaceWorld& world, uint64_t max_states) {
  RaceState first;
  for (const uint64_t value : world.wanted) first.racers.push_back({Race(value)});
  return cairn::model::SearchAll(first, max_states, [&](const RaceState& state, const auto& visit) {
    for (size_t i = 0; i < state.racers.size(); ++i) {
      const Racer& racer = state.racers[i];
      if (racer.ended || racer.race.next().round > world.rounds) continue;
      if (racer.must_list == 0) {
        RaceState next = state;
        next.written |= BitOf(racer.race.next());
        next.racers[i].must_list = world.stale_listings ? BitOf(racer.race.next()) : next.written;
        visit(next, "write", nullptr);
        continue;
      }
      const uint64_t may_list = state.written & ~racer.must_list;
      for (uint64_t some = may_list;; some = (some - 1) & may_list) {
        RaceState next = state;
        const std::optional<uint64_t> won =
            next.racers[i].race.OnListed(ClaimsIn(racer.must_list | some));
        next.racers[i].must_list = 0;
        next.racers[i].ended = won.has_value();
        next.winner = won.value_or(state.winner);
        const bool differs = state.winner != 0 && next.winner != state.winner;
        visit(next, "list", differs ? "two values win" : nullptr);
        if (some == 0) break;
      }
    }
  });
}

}  // namespace cairn::standby::model
