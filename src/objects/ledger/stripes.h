// Which stripes the machines allow, and what a stripe outlasts: pure functions of the records.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "src/objects/ledger/placement.h"
#include "src/objects/stripe.h"

namespace cairn::objects {

inline Scheme SchemeOf(const pb::ExtentRecord& extent) {
  return Scheme::Of(extent.stripe().scheme());
}
inline Fragment FragmentOf(const pb::Copy& copy) { return Fragment::Of(copy.generation()); }

// Of the file on the i-th disk of a conversion. All have one serial number.
inline uint32_t GenerationIn(const pb::LedgerCommand::Recode& recode, uint32_t i) {
  const Scheme scheme = Scheme::Of(recode.scheme());
  return Fragment{scheme, scheme.coded() ? i : 0}.bits() + recode.generation();
}

// That of a new store.
inline pb::Coding UsualCoding() {
  pb::Coding coding;
  coding.set_on(true);
  coding.set_after_ms(3'600'000);
  coding.set_least_blocks((8 << 20) / kBlockBytes);
  return coding;
}

// One fragment fits on each machine, or on each disk of the only machine. Those that are away count.
uint32_t WidestStripe(const NodeRecords& nodes);
// Of new stripes; whole copies if there are to be none. No zone gets more fragments than the parity.
Scheme ChooseScheme(const pb::Coding& coding, const NodeRecords& nodes,
                    uint32_t widest = UINT32_MAX);
// What it takes to put the good fragments out of reach.
pb::Stripe MeasureStripe(const pb::ExtentRecord& extent, const NodeRecords& nodes);
// The same for whole copies. All 0: each has a zone of its own, or the ledger does not record this.
pb::Stripe MeasureSpread(const pb::ExtentRecord& extent, const NodeRecords& nodes);
bool AreAlike(const pb::Stripe& a, const pb::Stripe& b);
// The least of each figure. Before format version 6, copies are taken to have reached their zones.
pb::Stripe FindWeakest(const pb::LedgerState& state, const NodeRecords& nodes);

// A copy or fragment that answers. The ranges count within its file.
struct FileState {
  uint32_t generation = 0;
  std::vector<BlockRange> bad = {}, fillers = {};
};
// Those of the extent's blocks `live` that the files can neither give nor decode.
std::vector<BlockRange> UnreadableBlocks(std::vector<BlockRange> live,
                                         std::span<const FileState> files);
// The same for all blocks, if the files on the disks that are up were sound.
std::vector<BlockRange> BlocksOutOfReach(const pb::ExtentRecord& extent, const NodeRecords& nodes);

}  // namespace cairn::objects
