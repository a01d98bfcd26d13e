// Sites that race for a mark, with the code of src/operations/sites/protocol/race.h. The search visits
// every order of their writes and listings. A listing may show any of the claims that come while it runs.
#pragma once

#include <cstdint>
#include <vector>

#include "tests/model/search.h"

namespace cairn::standby::model {

struct RaceWorld {
  std::vector<uint64_t> wanted;  // by racer; a site that begins again is a further one
  uint64_t rounds = 5;           // racers that stay level go on for ever
  bool stale_listings = false;   // the search must then find two winners
};

cairn::model::Searched Search(const RaceWorld& world, uint64_t max_states);

}  // namespace cairn::standby::model
