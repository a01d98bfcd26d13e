// The choices of a seed for a run with two sites.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "src/env/time.h"

namespace cairn::sim::sites {

// The faults that only this workload has.
enum class Mishap : uint8_t {
  kStaysDown,  // a member
  kSiteDown,
  kMajorityLost,  // for good; the survivor is recovered
  // Of the repository:
  kAway,   // for a member, a site or all
  kBlind,  // some members of a site never reach it again
  kSlow,
  kLate,  // a write fails, and lands afterwards
  kFull,
  kRot,
  kEnd
};
inline constexpr std::array<const char*, static_cast<size_t>(Mishap::kEnd)> kMishapNames = {
    "stays-down", "site-down", "majority-lost", "away", "blind", "slow", "late", "full", "rot"};

struct Settings {
  // The first site has RunOptions::members, and begins as the one that serves.
  size_t second_members = 1;
  int backup_every_seconds = 2;
  bool prunes = false;
  uint32_t named_copies = 1;
  std::array<bool, 2> has_master_key = {};
  bool second_has_own_setting = false;

  bool remembers_missing_names = false;
  bool has_locks = true;
  env::Duration latency{0};     // of the repository, at most
  env::Duration write_time{0};  // the same, until a new file appears
  std::vector<Mishap> mishaps;

  double mistakes = 0;        // the part of all orders that are random
  double forces = 0;          // the part of all switches that are not planned
  env::Duration patience{0};  // after about this time, an operator takes an order back
  // The steps of a switch are short, so few would meet a fault or an order by chance. A site that
  // enters one of these roles or phases usually gets a fault. They have a bit each.
  uint32_t hot_roles = 0, hot_phases = 0;
  double orders_at_changes = 0;  // the chance that a change of a record wakes an operator
};

}  // namespace cairn::sim::sites
