#include "src/objects/ledger/invariants.h"

#include <algorithm>
#include <map>
#include <numeric>
#include <set>

#include "src/objects/ledger/list_table.h"
#include "src/objects/ledger/placement.h"
#include "src/objects/ledger/records.h"
#include "src/objects/ledger/unswept.h"

namespace cairn::objects {
namespace {

void AuditChangedExtent(mvcc::Audit& audit, const std::string& key,
                        const pb::ExtentRecord* before) {
  const auto require = [&](bool holds, const char* rule) { audit.Require(holds, rule, key); };
  const uint64_t number = LedgerKey::FirstNumber(key);
  const mvcc::Audit::Record* record = audit.Find(key);
  // A deleted extent counts as dead, and has no copies.
  const auto& extent =
      record != nullptr ? record->As<pb::ExtentRecord>() : pb::ExtentRecord::default_instance();
  require(extent.references() == audit.Under(OrderedKey("Lr", number)).size(),
          "an extent counts its references");
  require(extent.waiting() == audit.Has(LedgerKey::Queued(number).view()),
          "the collector's queue has exactly the waiting extents");
  require((IsUnswept(extent) && !extent.waiting()) == audit.Has(LedgerKey::Unswept(number).view()),
          "the sweep finds each extent that has lost references, and does not wait");
  require(record == nullptr || extent.sealed() || extent.session() != 0,
          "a released extent is sealed");
  std::set<uint64_t> disks;
  for (const pb::Copy& copy : extent.copies()) {
    disks.insert(copy.disk());
    require(!IsDead(extent) || copy.state() == pb::Copy::DROPPED, "a dead extent keeps no copy");
    require(audit.Has(LedgerKey::OnDisk(copy.disk(), number).view()),
            "each copy is listed under its disk");
  }
  if (before == nullptr) return;
  // Disks may have freed the bytes already.
  require(!IsDead(*before) || IsDead(extent), "a dead extent stays dead");
  require(extent.session() == 0 || extent.session() == before->session(),
          "only its first session holds an extent");
  for (const pb::Copy& copy : before->copies()) {
    require(
        disks.contains(copy.disk()) || !audit.Has(LedgerKey::OnDisk(copy.disk(), number).view()),
        "a disk lists no extent that has left it");
  }
}

void AuditExtents(mvcc::Audit& audit, const pb::LedgerState& state) {
  for (const auto& [key, before] : audit.Changed("Le"))
    AuditChangedExtent(audit, key, before ? &before->As<pb::ExtentRecord>() : nullptr);
  uint64_t alive = 0, references = 0;
  for (const auto& [key, record] : audit.Under("Le")) {
    const auto& extent = record.As<pb::ExtentRecord>();
    if (!IsDead(extent)) ++alive;
    references += extent.references();
  }
  audit.Require(references == audit.Under("Lr").size(), "each reference belongs to an extent");
  audit.Require(
      alive == std::accumulate(state.extents().begin(), state.extents().end(), uint64_t{0}),
      "the ledger counts its live extents");
  audit.Require(state.queued_extents() == audit.Under("Lq").size(),
                "the ledger counts its waiting extents");
}

// What a session holds outlives it, until the manager releases that.
void AuditHoldings(mvcc::Audit& audit) {
  std::map<uint64_t, uint64_t> holders, pins;
  for (const auto& [key, record] : audit.Under("Lh")) {
    const auto& holding = record.As<pb::Holding>();
    if (holding.has_extent()) holders[holding.extent()] = LedgerKey::FirstNumber(key);
    if (holding.has_pinned()) ++pins[holding.pinned()];
  }
  std::map<uint64_t, uint64_t> named, counted;
  for (const auto& [key, record] : audit.Under("Le")) {
    const uint64_t session = record.As<pb::ExtentRecord>().session();
    if (session != 0) named[LedgerKey::FirstNumber(key)] = session;
  }
  for (const auto& [key, record] : audit.Under("Ln"))
    counted[LedgerKey::FirstNumber(key)] = record.As<pb::PinRecord>().count();
  audit.Require(holders == named, "an extent names the session that holds it");
  audit.Require(pins == counted, "a pin counts its readers");
}

// The first `purged` slices have lost their references and pages. A standby may have set aside those
// of a `dropped` list.
void AuditSlices(mvcc::Audit& audit, const pb::SliceList& list, bool dropped, uint32_t purged) {
  uint32_t index = purged;
  uint64_t bytes = 0;
  const auto visit = [&](const auto& slices) {
    for (const pb::Slice& slice : slices) {
      const LedgerKey key = LedgerKey::Reference(slice.extent(), list.id(), index++);
      const mvcc::Audit::Record* found = audit.Find(key.view());
      if (found == nullptr && dropped) found = audit.Find(AsideKey(key.view()));
      audit.Require(found != nullptr && found->As<pb::Reference>().offset() == slice.offset() &&
                        found->As<pb::Reference>().length() == slice.length(),
                    "each slice has its reference", key.view());
      bytes += slice.length();
    }
  };
  visit(list.slices());
  if (list.slices().empty()) {
    for (const auto& [key, page] : audit.Under(OrderedKey("Lp", list.id())))
      visit(page.As<pb::SlicePage>().slices());
  }
  audit.Require(index == list.count() && (purged > 0 || bytes == list.bytes()),
                "a list counts its slices and bytes");
}

// A list with two owners would be freed too early, and one without any never.
void AuditLists(mvcc::Audit& audit, const pb::LedgerState& state, const OwnedLists& lists) {
  std::set<uint64_t> changed;
  for (const auto& [key, before] : audit.Changed("Lr")) changed.insert(NumberInKey(key, 10));
  for (const auto& [key, before] : audit.Changed("Lp")) changed.insert(LedgerKey::FirstNumber(key));
  std::vector<uint64_t> ids;
  size_t slices = 0;
  const auto own = [&](const pb::SliceList& list, bool dropped = false, uint32_t purged = 0) {
    if (list.count() == 0) return;
    ids.push_back(list.id());
    slices += list.count() - purged;
    if (changed.contains(list.id())) AuditSlices(audit, list, dropped, purged);
  };
  for (const pb::SliceList* list : lists) own(*list);
  for (const auto& [key, segment] : audit.Under("Lo")) own(segment.As<pb::SliceList>());
  for (const auto& [key, holding] : audit.Under("Lh")) own(holding.As<pb::Holding>().draft());
  for (const auto& [key, pin] : audit.Under("Ln"))
    own(pin.As<pb::PinRecord>().dropped(), /*dropped=*/true);
  for (const auto& [key, trash] : audit.Under("Lt")) {
    const uint64_t at = LedgerKey::FirstNumber(key);
    audit.Require(at >= state.trash_begin() && at < state.trash_end(),
                  "the purge will come to all trash", key);
    own(trash.As<pb::SliceList>(), /*dropped=*/true,
        std::max(at == state.trash_begin() ? state.purged_slices() : 0,
                 at == state.unheld_begin() ? state.unheld_purged_slices() : 0));
  }
  std::sort(ids.begin(), ids.end());
  audit.Require(std::ranges::adjacent_find(ids) == ids.end(), "no list has two owners");
  audit.Require(slices == audit.Under("Lr").size() + audit.Under("La").size(),
                "exactly the slices of owned lists have references");
}

}  // namespace

void CheckLedgerInvariants(mvcc::Audit& audit, const pb::LedgerState& state,
                           const lease::Lessor& lessor, const OwnedLists& lists) {
  audit.RequireNoFall(state.last_id(), "the ledger's last id never falls");
  audit.RequireNoFall(state.trash_begin(), "no purge is taken back");
  audit.Require(audit.Under("Ls").size() == lessor.count(), "sessions and leases end together");
  if (audit.Touched("L")) {
    AuditExtents(audit, state);
    AuditHoldings(audit);
  }
  if (audit.Touched("")) AuditLists(audit, state, lists);
}

}  // namespace cairn::objects
