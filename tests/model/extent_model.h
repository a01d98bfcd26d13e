// The life of one extent, as docs/internals/objects.md describes it: a writer, two owners, a backup,
// the collector, and repairs. The search visits every order of their steps. Commands and orders may
// come late or twice, and all copies of the chain but one may lose blocks silently.
//
// It models the rules, not the code. sim/s3 runs the code.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace cairn::objects::model {

// Each breaks one rule. The search must then find a loss.
enum class Bug : uint8_t {
  kNone,
  kAckBeforeTail,
  kCommitAfterRelease,
  kCopyNotChecked,
  kFreeWhileHeld,
  kOtherOwnerIgnored,
  kBackupIgnored,
  kLengthFromADisk,
  kRepairBeforeSeal,
  kHeldRepairedByReferences,
  kGoodBeforeComplete,
  kDropBeforeSuccessor,
  kDeleteOfAnyGeneration,
  kEnd,
};

struct ExtentWorld {
  std::string name;
  int chain = 3;       // at most 3
  int new_copies = 0;  // for repair or drain; at most 2. With any, there is a spare disk
  bool second_owner = false;
  bool backup = false;
  Bug bug = Bug::kNone;
};

struct ExtentSearch {
  uint64_t states = 0;
  uint64_t steps = 0;
  bool complete = false;
  bool drained = false;  // a healthy copy was deleted, and its blocks were still named
  std::string loss;      // what was lost, and the shortest way to it; empty: nothing
};

ExtentSearch Search(const ExtentWorld& world, uint64_t max_states);

// Scale 0 takes a second.
std::vector<ExtentWorld> ExtentWorlds(int scale);

}  // namespace cairn::objects::model
