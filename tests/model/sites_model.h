// Sites that share a repository, with the real decisions of src/operations/sites/protocol. The search
// visits every order of the operators' orders, the members' tasks, writes, backups and faults.
//
// Any member may believe that it leads, and may stop for any time before a task that others can see.
// The tasks themselves are models; sim/sites runs their code. A claim is one step, because race_model.h
// shows that it has one winner.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "tests/model/search.h"

namespace cairn::standby::model {

// Each makes a task break its promise. The search must then find a fault.
enum class Bug : uint8_t {
  kNone,
  kLastClaimWins,
  kMountsGoOn,
  kRotUnseen,
  kKeyUnchecked,
  kDownMembersUnseen,
  kRecoveryLiftsFence,
  kFormersUnwatched,
  kRivalUnseen,
  kEnd,
};

struct SitesWorld {
  std::string name;
  std::vector<int> members;  // of each site; the first serves, and the others follow it
  // How often each may happen:
  int orders = 3, writes = 1, backups = 0;
  int failures = 0;  // of a task, with or without its effect
  int harms = 0;     // a backup rots, a standby lacks its key, or a member goes for good
  int recoveries = 0;
  Bug bug = Bug::kNone;
};

struct SitesSearch : cairn::model::Searched {
  bool switched = false, forced = false, rehearsed = false;  // somewhere on the way
};

SitesSearch Search(const SitesWorld& world, uint64_t max_states);

// Scale 0 takes seconds.
std::vector<SitesWorld> SitesWorlds(int scale);

}  // namespace cairn::standby::model
