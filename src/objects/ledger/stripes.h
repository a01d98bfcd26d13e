// Which stripes the machines allow, and what a stripe outlasts: pure functions of the records.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "src/objects/ledger/placement.h"
#include "src/objects/stripe_layout.h"

namespace cairn::objects {

inline Scheme SchemeOf(const pb::ExtentRecord& extent) {
  return Scheme::Of(extent.stripe().scheme());
}
inline Fragment FragmentOf(const pb::Copy& copy) { return Fragment::Of(copy.generation()); }

inline Fragment FragmentAt(const pb::ExtentRecord& extent, uint32_t index) {
  return {SchemeOf(extent), index, extent.has_packing() && index >= SchemeOf(extent).data};
}

// Of the file on the i-th disk of a conversion. All have one serial number. With fewer disks than
// fragments, it makes only the parity.
inline uint32_t GenerationIn(const pb::LedgerCommand::Recode& recode, uint32_t i) {
  const Scheme scheme = Scheme::Of(recode.scheme());
  if (!scheme.coded()) return recode.generation();
  const uint32_t index = scheme.width() - static_cast<uint32_t>(recode.disks_size()) + i;
  return Fragment{scheme, index, recode.packs() && index >= scheme.data}.bits() +
         recode.generation();
}

// ---- Dead blocks. `live` counts the blocks of the extent.

Layout LayoutOf(const pb::ExtentRecord& extent);
// The blocks of its file that a copy or fragment must have.
std::vector<BlockRange> KeptBlocks(const pb::ExtentRecord& extent, const pb::Copy& copy,
                                   std::span<const BlockRange> live);
// The same, as a mean over the fragments.
uint32_t FragmentBlocksOf(const Layout& layout, std::span<const BlockRange> live);
// Whether some parity has, or is about to get, another layout than the record. It needs other blocks
// of the data, and restored records may rely on it as long as its file exists.
bool HasOtherParity(const pb::ExtentRecord& extent);
inline bool MayPunch(const pb::ExtentRecord& extent, const pb::Copy& copy) {
  return !IsFragment(copy.generation()) || (!copy.stray() && !HasOtherParity(extent));
}
// About how many blocks of the disks a packing would free. The fragments of a packed stripe differ in
// length, so this expects a packing to do no better than the last one.
uint32_t ReclaimableBlocks(const pb::ExtentRecord& extent);
bool ShouldPack(const pb::ExtentRecord& extent);
// Whether a new stripe should be packed from the start.
bool IsSparse(Scheme scheme, std::span<const BlockRange> live);

// ---- Schemes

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
// While a zone is away or full, the others could get more fragments than may be lost.
bool OutlastsAZone(Scheme scheme, std::span<const uint64_t> disks, const NodeRecords& nodes);
// What it takes to put the good fragments out of reach.
pb::Stripe MeasureStripe(const pb::ExtentRecord& extent, const NodeRecords& nodes);
// The same for whole copies. All 0: each has a zone of its own, or the ledger does not record this.
pb::Stripe MeasureSpread(const pb::ExtentRecord& extent, const NodeRecords& nodes);
bool AreAlike(const pb::Stripe& a, const pb::Stripe& b);
// The least of each figure.
pb::Stripe FindWeakest(const pb::LedgerState& state, const NodeRecords& nodes);

// A copy or fragment that answers. The ranges count within its file.
struct FileState {
  uint32_t generation = 0;
  std::vector<BlockRange> bad = {}, fillers = {};
  bool stray = false;
};
// Those of the extent's blocks `live` that the files can neither give nor decode. Packed parity counts
// only if it has the record's layout.
std::vector<BlockRange> UnreadableBlocks(const pb::ExtentRecord& extent,
                                         std::vector<BlockRange> live,
                                         std::span<const FileState> files);
// The same for all blocks, if the files on the disks that are up were sound.
std::vector<BlockRange> BlocksOutOfReach(const pb::ExtentRecord& extent, const NodeRecords& nodes);

}  // namespace cairn::objects
