#include "src/objects/ledger/new_extent.h"

#include <absl/algorithm/container.h>

#include <utility>

#include "src/objects/ledger/old_formats.h"
#include "src/objects/ledger/stripes.h"

namespace cairn::objects {
namespace {

bool IsUsable(FoundDisk found) {
  return found.up() && found.disk->drain() == pb::DiskRecord::NONE && !found.disk->full();
}

// An upload gets only a stripe that outlasts as many losses as its chain would. ChooseScheme leaves
// each fragment a machine of its own, unless there is only one.
Scheme SchemeForUploads(const pb::Coding& coding, const NodeRecords& nodes) {
  const Scheme scheme = ChooseScheme(coding, nodes);
  return !coding.copies_first() && scheme.parity + 1 >= WantedCopies(nodes) ? scheme : Scheme();
}

// It never takes a narrower stripe, which would take more room for good. Copies are coded later.
Result<NewExtent> PlaceNewStripe(const pb::LedgerCommand::CreateExtent& request,
                                 const pb::LedgerState& state, const NodeRecords& nodes) {
  NewExtent stripe{SchemeForUploads(state.coding(), nodes), {}};
  if (stripe.scheme.coded() && !state.awaits_machines())
    stripe.disks = ChooseStripeDisks(stripe.scheme.width(), request, nodes);
  if (stripe.disks.empty() || !OutlastsAZone(stripe.scheme, stripe.disks, nodes))
    return Status(StatusCode::kFailedPrecondition, Reason::kOther, "no stripe fits now");
  return stripe;
}

}  // namespace

Result<NewExtent> PlaceNewExtent(const pb::LedgerCommand::CreateExtent& request,
                                 const pb::LedgerState& state, const NodeRecords& nodes) {
  if (request.stripe() && !PredatesFormat6(nodes)) return PlaceNewStripe(request, state, nodes);
  Result<std::vector<uint64_t>> disks = ChooseChain(request, nodes);
  if (!disks.ok()) return disks.status();
  if (state.awaits_machines() && disks->size() <= CopiesOnAMachine(nodes)) {
    return Status(StatusCode::kUnavailable, Reason::kOther,
                  "the store is new, and waits for the disks of other members");
  }
  return NewExtent{Scheme(), *std::move(disks)};
}

uint32_t CountUsableDisks(const NodeRecords& nodes) {
  uint32_t count = 0;
  for (const pb::NodeRecord& node : nodes) {
    for (const pb::DiskRecord& disk : node.disks()) count += IsUsable({&node, &disk}) ? 1 : 0;
  }
  return count;
}

bool ShouldRetireStripe(const pb::ExtentRecord& extent, const pb::Coding& coding,
                        const NodeRecords& nodes) {
  const auto is_sound = [&](const pb::Copy& copy) {
    return copy.state() == pb::Copy::GOOD && IsUsable(FindDisk(nodes, copy.disk()));
  };
  return SchemeOf(extent) != SchemeForUploads(coding, nodes) || !HasAllCopies(extent, nodes) ||
         !absl::c_all_of(extent.copies(), is_sound);
}

}  // namespace cairn::objects
