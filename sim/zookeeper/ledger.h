// Ledger: what the programs that use recipes believe. All times are the world's.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "src/env/time.h"

namespace cairn::sim::zk {

inline constexpr std::string_view kLock = "/lock", kElection = "/election", kBarrier = "/barrier",
                                  kQueue = "/queue";

struct Ledger {
  // A program acts as the holder of the lock, as the leader, or as the one who keeps the barrier
  // up.
  struct Hold {
    std::string_view what;
    int64_t session;
    env::Time from, to;
  };
  struct Passage {
    env::Time arrived, passed;
  };

  std::vector<Hold> holds;
  std::vector<Passage> passages;  // of the barrier
  // Paths of the queue's items.
  std::set<std::string> offered;
  std::multiset<std::string> claimed;  // a consumer has asked to delete it, and was not refused
  struct Taking {
    std::string item;
    int64_t zxid;
  };
  std::vector<Taking> taken;
};

}  // namespace cairn::sim::zk
