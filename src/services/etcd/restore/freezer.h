// The alarms with which `cairn migrate` freezes an etcd (src/operations/imports/etcd/freeze.h).
#pragma once

#include <vector>

#include "src/store/alarm/alarms.h"

namespace cairn::etcd::restore {

// An alarm names any member. This one is "cairn" in ASCII, and tells the freeze from real alarms.
inline constexpr NodeId kFreezer{0x636169726e};

// The freeze was meant for the old etcd alone. Returns whether there was one.
inline bool DropFreeze(std::vector<alarm::Alarm>* alarms) {
  return std::erase_if(*alarms, [](const alarm::Alarm& one) { return one.member == kFreezer; }) > 0;
}

}  // namespace cairn::etcd::restore
