#include "src/objects/ledger/extent_table.h"

#include <absl/algorithm/container.h>

#include <algorithm>
#include <set>
#include <utility>

#include "src/base/log.h"
#include "src/base/mutation.h"
#include "src/base/probe.h"
#include "src/objects/ledger/absence.h"
#include "src/objects/ledger/new_extent.h"
#include "src/objects/ledger/old_formats.h"
#include "src/objects/ledger/stripes.h"
#include "src/objects/ledger/unswept.h"

namespace cairn::objects {
namespace {

// With a conversion's files, a record still has fewer than a pull may name.
constexpr int kMostCopiesBeforeRecode = 40;

pb::Copy* FindCopy(pb::ExtentRecord* record, uint64_t disk, uint32_t generation) {
  for (pb::Copy& copy : *record->mutable_copies()) {
    if (copy.disk() == disk && copy.generation() == generation) return &copy;
  }
  return nullptr;
}

pb::Copy* FindGoodCopy(pb::ExtentRecord* record, uint64_t disk) {
  for (pb::Copy& copy : *record->mutable_copies()) {
    if (copy.disk() == disk && copy.state() == pb::Copy::GOOD) return &copy;
  }
  return nullptr;
}

Status CopyNotNeeded() {
  return {StatusCode::kFailedPrecondition, Reason::kOther, "the copy is not needed now"};
}

void AddCopy(pb::ExtentRecord* record, uint64_t disk, uint32_t generation, pb::Copy::State state) {
  pb::Copy* copy = record->add_copies();
  copy->set_disk(disk);
  copy->set_generation(generation);
  copy->set_state(state);
  record->set_generation(std::max(record->generation(), SerialOf(generation)));
}

template <class Predicate>
void EraseCopies(pb::ExtentRecord* record, Predicate erased) {
  auto& copies = *record->mutable_copies();
  copies.erase(std::remove_if(copies.begin(), copies.end(), erased), copies.end());
}

// A good file with the same content as `copy`, on a machine with at least two files more. A repair
// makes such a stand-in while the machine of `copy` is lost. Null: there is none.
pb::Copy* FindStandIn(pb::ExtentRecord* record, const NodeRecords& nodes, const pb::Copy& copy) {
  const FoundDisk home = FindDisk(nodes, copy.disk());
  if (PredatesFormat6(nodes) || home.disk == nullptr || !Stays(*home.disk) ||
      FindGoodCopy(record, copy.disk()) != nullptr)
    return nullptr;
  pb::Copy* newest = nullptr;
  for (pb::Copy& other : *record->mutable_copies()) {
    if (other.state() != pb::Copy::GOOD || FragmentOf(other) != FragmentOf(copy)) continue;
    const pb::NodeRecord* node = FindDisk(nodes, other.disk()).node;
    if (node != nullptr && GoodFilesOn(*node, *record) > GoodFilesOn(*home.node, *record) + 1)
      newest = &other;
  }
  return newest;
}

// For a complete file on a disk that is up. One that adds nothing does not count, and so goes the way
// of a damaged one. Otherwise it would stay for ever.
void Admit(pb::ExtentRecord& record, const NodeRecords& nodes, pb::Copy* copy) {
  if (record.has_stripe() || HasAllCopies(record, nodes)) {
    if (pb::Copy* stand_in = FindStandIn(&record, nodes, *copy))
      stand_in->set_state(pb::Copy::DAMAGED);
  }
  if (record.has_stripe()) {
    const bool twice = absl::c_any_of(record.copies(), [&](const pb::Copy& other) {
      return other.state() == pb::Copy::GOOD &&
             (other.disk() == copy->disk() || FragmentOf(other) == FragmentOf(*copy));
    });
    return copy->set_state(twice ? pb::Copy::DAMAGED : pb::Copy::GOOD);
  }
  const pb::NodeRecord* node = FindDisk(nodes, copy->disk()).node;
  bool surplus = GoodCopies(record) >= kMaxCopies;
  const bool needed = !PredatesFormat6(nodes) && !HasAllCopies(record, nodes);
  uint32_t beside = 0;
  for (const pb::Copy& other : record.copies()) {
    if (other.state() != pb::Copy::GOOD || FindDisk(nodes, other.disk()).node != node) continue;
    surplus |= other.disk() == copy->disk() || (!needed && ++beside >= CopiesOnAMachine(nodes));
  }
  copy->set_state(surplus ? pb::Copy::DAMAGED : pb::Copy::GOOD);
}

bool IsKept(const pb::Copy& copy) {
  return copy.state() == pb::Copy::GOOD || copy.state() == pb::Copy::AWAY;
}

bool MaybeMarkDamaged(pb::Copy* copy) {
  if (copy == nullptr || !IsKept(*copy)) return false;
  copy->set_state(pb::Copy::DAMAGED);
  return true;
}

// A fragment's generation has room for about a million.
bool HasSerialsLeft(const pb::ExtentRecord& record) {
  return record.generation() + 1 < 1u << kSerialBits;
}

// It stays readable until the collector has seen that the good ones are enough.
void MakeStray(pb::Copy* copy) {
  copy->set_state(pb::Copy::DAMAGED);
  copy->set_stray(IsFragment(copy->generation()));
  copy->set_recodes(false);
}

bool HasPackedStray(const pb::ExtentRecord& record) {
  return absl::c_any_of(record.copies(), [](const pb::Copy& copy) {
    return copy.stray() && FragmentOf(copy).packed;
  });
}

void AbandonRecode(pb::ExtentRecord* record) {
  for (pb::Copy& copy : *record->mutable_copies()) {
    if (IsRecoding(copy)) MakeStray(&copy);
  }
}

// None of its present files counts any more.
void ChangeScheme(uint32_t scheme, uint32_t fragment_blocks, pb::ExtentRecord* record) {
  for (pb::Copy& copy : *record->mutable_copies()) {
    if (copy.state() != pb::Copy::DROPPED) MakeStray(&copy);
  }
  record->clear_stripe();
  record->clear_packing();
  if (scheme != 0) record->mutable_stripe()->set_scheme(scheme);
  record->set_fragment_blocks(fragment_blocks);
}

// Only its fragments of data count any more.
void GiveUpParity(uint32_t fragment_blocks, pb::ExtentRecord* record) {
  for (pb::Copy& copy : *record->mutable_copies()) {
    if (!FragmentOf(copy).is_parity()) continue;
    copy.state() == pb::Copy::DROPPED ? copy.set_stray(true) : MakeStray(&copy);
  }
  record->set_fragment_blocks(fragment_blocks);
}

void CountAlike(const pb::Stripe& stripe, bool adding,
                google::protobuf::RepeatedPtrField<pb::Stripe>* all) {
  const auto found = absl::c_find_if(*all, [&](const auto& s) { return AreAlike(s, stripe); });
  pb::Stripe& alike = found != all->end() ? *found : (*all->Add() = stripe);
  alike.set_extents(adding ? alike.extents() + 1 : alike.extents() - 1);
  if (alike.extents() == 0) all->erase(found);
}

bool DropSurplus(pb::ExtentRecord* record, const NodeRecords& nodes) {
  const bool enough = HasAllCopies(*record, nodes);
  bool dropped = false;
  for (pb::Copy& copy : *record->mutable_copies()) {
    if (copy.state() == pb::Copy::GOOD || copy.state() == pb::Copy::DROPPED) continue;
    if (IsMove(copy) || IsRecoding(copy)) continue;
    // Its machine may return, and it is then worth more than its stand-in.
    if (copy.state() == pb::Copy::AWAY && FindStandIn(record, nodes, copy) != nullptr) continue;
    const bool replaced = absl::c_any_of(record->copies(), [&](const pb::Copy& other) {
      return other.disk() == copy.disk() && other.state() == pb::Copy::GOOD &&
             FragmentOf(other) == FragmentOf(copy);
    });
    if (!enough && !replaced) continue;
    copy.set_state(pb::Copy::DROPPED);
    dropped = true;
  }
  return dropped;
}

}  // namespace

bool IsLeftOver(const pb::ExtentRecord& extent, const pb::Copy& copy, const NodeRecords& nodes) {
  const bool of_repair = copy.state() == pb::Copy::PENDING && !IsMove(copy) && !IsRecoding(copy);
  const bool uncollected = copy.state() == pb::Copy::DAMAGED && !extent.waiting();
  return (of_repair || uncollected) && extent.session() == 0 && !PredatesFormat6(nodes) &&
         HasAllCopies(extent, nodes);
}

bool NeedsReadBeforeDrop(const pb::ExtentRecord& extent, const NodeRecords& nodes) {
  if (extent.has_stripe() || GoodCopies(extent) >= kMaxCopies) return false;
  pb::ExtentRecord smaller = extent;
  return DropSurplus(&smaller, nodes);
}

ExtentTable::Indexed ExtentTable::IndexOf(const pb::ExtentRecord& record) {
  Indexed indexed;
  if (!IsDead(record)) {
    const uint32_t good = GoodCopies(record);
    indexed.stripe = record.has_stripe() ? record.stripe() : record.spread();
    indexed.good = record.has_stripe() && good > 0 ? kMaxCopies : std::min(good, kMaxCopies);
    if (good < (record.has_stripe() ? SchemeOf(record).parity + 1 : kMaxCopies))
      indexed.weak = good;
  }
  indexed.disks.reserve(record.copies_size());
  for (const pb::Copy& copy : record.copies()) {
    indexed.disks.push_back(copy.disk());
    if (record.tallied() && copy.state() == pb::Copy::GOOD)
      indexed.good_disks.push_back(copy.disk());
    indexed.moving |= IsMove(copy);
    indexed.recoding |= IsRecoding(copy);
    if (IsKept(copy) && record.live_blocks() > 0) indexed.keepers.push_back(copy.disk());
  }
  indexed.blocks = BlocksOfEachCopy(record);
  indexed.reclaimable = record.reclaimable_blocks();
  indexed.other_parity = HasOtherParity(record);
  absl::c_sort(indexed.disks);
  indexed.disks.erase(std::unique(indexed.disks.begin(), indexed.disks.end()), indexed.disks.end());
  for (const uint64_t disk : indexed.disks) {
    const auto needs_it = [disk](const pb::Copy& copy) {
      return copy.disk() == disk && copy.state() != pb::Copy::DROPPED;
    };
    if (absl::c_none_of(record.copies(), needs_it)) indexed.dropped.push_back(disk);
  }
  indexed.waiting = record.waiting();
  indexed.unswept = IsUnswept(record) && !record.waiting();
  indexed.tallied = record.tallied();
  indexed.tally = TallyOf(record);
  return indexed;
}

ExtentTable::Entry* ExtentTable::Load(uint64_t extent) {
  const auto [at, added] = entries_.try_emplace(extent);
  Entry& entry = at->second;
  if (!added) return &entry;
  if (!txn_.Get(LedgerKey::Extent(extent), &entry.record)) {
    entries_.erase(at);
    return nullptr;
  }
  entry.stored = IndexOf(entry.record);
  NoteAbsences(nodes_.all(), &entry.record);
  return &entry;
}

ExtentTable::Entry* ExtentTable::Change(uint64_t extent) {
  Entry* entry = Load(extent);
  if (entry != nullptr) entry->changed = true;
  return entry;
}

ExtentTable::Entry* ExtentTable::ChangeNamed(uint64_t extent) {
  Entry* entry = Change(extent);
  if (entry == nullptr) txn_.Note(DamagedLedger());
  return entry;
}

const pb::ExtentRecord* ExtentTable::Find(uint64_t extent) {
  const Entry* entry = Load(extent);
  return entry != nullptr ? &entry->record : nullptr;
}

Result<uint64_t> ExtentTable::Create(const Command::CreateExtent& request) {
  const Result<NewExtent> placed = PlaceNewExtent(request, txn_.state(), nodes_.all());
  if (!placed.ok()) return placed.status();
  const uint64_t extent = txn_.NextId();
  Entry& entry = entries_[extent];
  entry.changed = true;
  entry.record.set_random(request.random());
  entry.record.set_session(request.session());
  if (placed->scheme.coded()) entry.record.mutable_stripe()->set_scheme(placed->scheme.code());
  for (uint32_t i = 0; i < placed->disks.size(); ++i)
    AddCopy(&entry.record, placed->disks[i], placed->GenerationOf(i), pb::Copy::GOOD);
  return extent;
}

void ExtentTable::Seal(const Command::Seal& seal) {
  const pb::ExtentRecord* found = Find(seal.extent());
  if (found == nullptr || found->session() != seal.session() || found->sealed()) return;
  pb::ExtentRecord& record = Change(seal.extent())->record;
  record.set_sealed(true);
  record.set_blocks(std::min(seal.blocks(), kExtentBlocks));
  record.set_live_blocks(record.blocks());
  if (record.has_stripe()) record.set_fragment_blocks(record.blocks() / SchemeOf(record).data);
}

void ExtentTable::Release(uint64_t extent) {
  Entry* entry = ChangeNamed(extent);
  if (entry == nullptr) return;
  entry->record.set_session(0);
  entry->record.set_sealed(true);
  entry->collect = true;
}

void ExtentTable::AddReference(uint64_t extent) {
  Entry* entry = ChangeNamed(extent);
  if (entry != nullptr) entry->record.set_references(entry->record.references() + 1);
}

void ExtentTable::RemoveReference(uint64_t extent, const pb::Slice* slice) {
  Entry* entry = ChangeNamed(extent);
  if (entry == nullptr) return;
  const bool forgets_others = MUTATION("objects-other-owner-ignored");
  entry->record.set_references(forgets_others ? 0 : entry->record.references() - 1);
  if (slice != nullptr && !PredatesFormat6(txn_.state()) && entry->record.session() == 0 &&
      !IsDead(entry->record)) {
    NoteRemoval(*slice, &entry->record);
  } else {
    entry->collect = true;
  }
}

void ExtentTable::Adopt(uint64_t extent, const pb::ExtentRecord& theirs, bool keeps) {
  Entry* entry = Change(extent);
  if (entry == nullptr) entry = &entries_[extent];
  entry->changed = true;
  pb::ExtentRecord& record = entry->record;
  if (record.random() != theirs.random()) {
    // This cluster had the number for other bytes. Their files become orphans.
    record.clear_copies();
    ChangeScheme(0, 0, &record);
    record.set_random(theirs.random());
  }
  record.set_session(0);
  record.set_sealed(true);
  record.set_blocks(theirs.blocks());
  if (record.references() == 0) record.set_live_blocks(theirs.live_blocks());
  record.set_grows(record.grows() || theirs.session() != 0);
  if (keeps) record.set_references(record.references() + 1);
}

void ExtentTable::EndAdoption(uint64_t extent, bool grows) {
  RemoveReference(extent);
  if (Entry* entry = Change(extent)) entry->record.set_grows(grows);
}

// The refill may take blocks from the last good copies. Earlier ones would only pile up.
void ExtentTable::Outdate(uint64_t extent) {
  Entry* entry = ChangeNamed(extent);
  if (entry == nullptr) return;
  const bool has_good = GoodCopies(entry->record) > 0;
  for (pb::Copy& copy : *entry->record.mutable_copies()) {
    if (copy.state() == pb::Copy::PENDING || (has_good && copy.state() == pb::Copy::DAMAGED)) {
      copy.set_state(pb::Copy::DROPPED);
      entry->collect = true;
    }
  }
  ChangeScheme(0, 0, &entry->record);
  entry->record.clear_lost();
}

void ExtentTable::Damage(const Command::Damage& damage) {
  const pb::ExtentRecord* found = Find(damage.extent());
  if (found == nullptr || found->random() != damage.random()) return;
  if (IsFragment(damage.generation()) && !damage.of_fragment()) return;
  if (found->has_packing() && !damage.knows_packing()) return;
  Entry* entry = Change(damage.extent());
  pb::Copy* copy = FindCopy(&entry->record, damage.disk(), damage.generation());
  if (!MaybeMarkDamaged(copy)) return;
  // Readers, scrubs and disks all report here, and each copy gets this far once.
  const FoundDisk at = FindDisk(nodes_.all(), damage.disk());
  if (at.disk != nullptr) {
    log::Warn("a copy of an extent is damaged", {{"node", at.node->name()},
                                                 {"path", at.disk->path()},
                                                 {"extent", damage.extent()},
                                                 {"good_copies", GoodCopies(entry->record)}});
  }
  // Restored records expect blocks that a later delete or packing has freed. The disk is not to blame.
  const bool unread = at.disk != nullptr && at.disk->unread_from() != 0 &&
                      damage.extent() >= at.disk->unread_from() &&
                      damage.extent() < txn_.state().old_extents_end();
  const bool packed = IsFragment(damage.generation()) && HasPackedStray(entry->record);
  if (!unread && !packed) nodes_.AddFault(damage.disk());
  txn_.ChangeState().set_bad_blocks(txn_.state().bad_blocks() + damage.blocks());
  entry->collect = HasAllCopies(entry->record, nodes_.all());
}

void ExtentTable::NoteLoss(const Command::Loss& loss) {
  if (Entry* entry = Change(loss.extent())) *entry->record.mutable_lost() = loss.bounds();
}

void ExtentTable::Survey(const Command::Survey& survey) {
  const pb::DiskRecord* disk = FindDisk(nodes_.all(), survey.disk()).disk;
  if (disk == nullptr || disk->turn() != survey.turn() || disk->surveyed() == disk->turn()) return;
  for (const Command::Survey::Item& item : survey.items()) {
    const pb::ExtentRecord* found = Find(item.extent());
    if (found == nullptr || found->random() != item.random()) continue;
    Entry* entry = Change(item.extent());
    if (disk->state() == pb::DiskRecord::UP) {
      SurveyFiles(disk->id(), item, entry);
    } else if (disk->state() == pb::DiskRecord::REMOVED) {
      EraseCopies(&entry->record, [&](const pb::Copy& copy) { return copy.disk() == disk->id(); });
    } else {
      for (pb::Copy& copy : *entry->record.mutable_copies()) {
        if (copy.disk() != disk->id() || copy.state() != pb::Copy::GOOD) continue;
        copy.set_state(pb::Copy::AWAY);
      }
    }
  }
  if (survey.last()) nodes_.EndSurvey(survey.disk());
}

void ExtentTable::SurveyFiles(uint64_t disk, const Command::Survey::Item& item, Entry* entry) {
  pb::ExtentRecord& record = entry->record;
  for (const uint32_t generation : item.absent()) {
    MaybeMarkDamaged(FindCopy(&record, disk, generation));
  }
  for (const uint32_t generation : item.present()) {
    record.clear_lost();
    pb::Copy* copy = FindCopy(&record, disk, generation);
    if (copy == nullptr) {
      if (MUTATION("objects-restore-ignores-fragments") && IsFragment(generation)) continue;
      PROBE("stripes", "a disk has a file that the ledger does not know");
      // Nobody knows which blocks this file has, but those with a right checksum are right.
      AddCopy(&record, disk, generation, pb::Copy::DAMAGED);
      MakeStray(&*record.mutable_copies()->rbegin());
    } else if (copy->state() == pb::Copy::AWAY) {
      Admit(record, nodes_.all(), copy);
    }
  }
  const auto is_good = [](const pb::Copy& copy) { return copy.state() == pb::Copy::GOOD; };
  entry->collect = record.owed() || !absl::c_all_of(record.copies(), is_good);
}

Result<uint32_t> ExtentTable::BeginCopy(const Command::BeginCopy& begin) {
  if (begin.replaces() != 0) return BeginMove(begin);
  const pb::ExtentRecord* found = Find(begin.extent());
  const Fragment fragment = Fragment::Of(begin.fragment());
  const auto is_good_there = [&](const pb::Copy& copy) {
    return copy.state() == pb::Copy::GOOD && FragmentOf(copy).scheme == fragment.scheme &&
           (copy.disk() == begin.disk() ||
            (fragment.scheme.coded() && FragmentOf(copy) == fragment));
  };
  if (found == nullptr || !found->sealed() || IsDead(*found) ||
      !FindDisk(nodes_.all(), begin.disk()).surveyed() || HasAllCopies(*found, nodes_.all()) ||
      fragment.scheme != (GoodCopies(*found) > 0 ? SchemeOf(*found) : Scheme()) ||
      (fragment.scheme.coded() &&
       (!HasSerialsLeft(*found) || fragment != FragmentAt(*found, fragment.index))) ||
      absl::c_any_of(found->copies(), is_good_there)) {
    return CopyNotNeeded();
  }
  Entry* entry = Change(begin.extent());
  AbandonRecode(&entry->record);
  // Only a refill has several. Its stripe has other fillers than one that has come back.
  const bool of_refill =
      std::ranges::count(entry->record.copies(), pb::Copy::PENDING, &pb::Copy::state) > 1;
  for (pb::Copy& copy : *entry->record.mutable_copies()) {
    if (copy.state() != pb::Copy::PENDING) continue;
    copy.set_replaces(0);
    if (!of_refill && copy.disk() == begin.disk() && FragmentOf(copy) == fragment)
      return copy.generation();
    // Restored records may not know that a fragment was finished, and it may now be the k-th.
    const bool may_help = IsFragment(copy.generation()) && !fragment.scheme.coded();
    may_help ? MakeStray(&copy) : copy.set_state(pb::Copy::DROPPED);
    entry->collect = true;
  }
  const uint32_t generation = fragment.bits() + entry->record.generation() + 1;
  AddCopy(&entry->record, begin.disk(), generation, pb::Copy::PENDING);
  return generation;
}

// A move never makes a copy count less: the old one is given up only when the new one is good.
Result<uint32_t> ExtentTable::BeginMove(const Command::BeginCopy& begin) {
  Entry* entry = Load(begin.extent());
  if (entry == nullptr || entry->record.session() != 0) return CopyNotNeeded();
  pb::ExtentRecord& record = entry->record;
  pb::Copy* old = FindGoodCopy(&record, begin.replaces());
  if (old == nullptr) return CopyNotNeeded();
  if (begin.disk() == 0) {
    if (!CanSpare(record, nodes_.all(), begin.replaces())) return CopyNotNeeded();
    old->set_state(pb::Copy::DAMAGED);
    entry->changed = entry->collect = true;
    return uint32_t{0};
  }
  const FoundDisk to = FindDisk(nodes_.all(), begin.disk());
  const auto is_pending = [](const pb::Copy& copy) { return copy.state() == pb::Copy::PENDING; };
  if (!to.surveyed() || to.disk->drain() != pb::DiskRecord::NONE ||
      FindGoodCopy(&record, begin.disk()) != nullptr || !HasAllCopies(record, nodes_.all()) ||
      (record.has_stripe() && !HasSerialsLeft(record)) ||
      absl::c_any_of(record.copies(), is_pending)) {
    return CopyNotNeeded();
  }
  entry->changed = true;
  if (MUTATION("objects-move-drops-first")) old->set_state(pb::Copy::DROPPED);
  const uint32_t generation = FragmentOf(*old).bits() + record.generation() + 1;
  AddCopy(&record, begin.disk(), generation, pb::Copy::PENDING);
  record.mutable_copies()->rbegin()->set_replaces(begin.replaces());
  return generation;
}

void ExtentTable::EndCopy(const Command::EndCopy& end) {
  Entry* entry = Load(end.extent());
  pb::Copy* copy = entry ? FindCopy(&entry->record, end.disk(), end.generation()) : nullptr;
  if (copy != nullptr && end.cancels() && IsLeftOver(entry->record, *copy, nodes_.all())) {
    if (copy->state() == pb::Copy::PENDING) MakeStray(copy);
    entry->changed = entry->collect = true;
    return;
  }
  if (copy == nullptr || copy->state() != pb::Copy::PENDING || copy->recodes()) return;
  if (end.cancels() && !IsMove(*copy)) return;  // a repair has taken it over
  entry->changed = true;
  if (end.lacks_blocks()) return copy->set_partial(true);
  entry->collect = true;
  const uint64_t replaced = copy->replaces();
  copy->set_replaces(0);
  if (end.cancels()) return copy->set_state(pb::Copy::DROPPED);
  entry->record.clear_lost();
  if (copy->partial()) return copy->set_state(pb::Copy::DAMAGED);
  if (FragmentOf(*copy).scheme != SchemeOf(entry->record)) {
    // A whole copy takes over from a stripe, unless that has come back meanwhile.
    if (GoodCopies(entry->record) > 0) return MakeStray(copy);
    PROBE("stripes", "a whole copy takes over from a stripe");
    ChangeScheme(0, 0, &entry->record);
  }
  pb::LedgerState& state = txn_.ChangeState();
  replaced != 0 ? state.set_moved_copies(state.moved_copies() + 1)
                : state.set_repaired_copies(state.repaired_copies() + 1);
  copy->set_state(pb::Copy::AWAY);
  if (!FindDisk(nodes_.all(), end.disk()).up()) return;
  pb::ExtentRecord& record = entry->record;
  pb::Copy* old = FindGoodCopy(&record, replaced);
  if (old != nullptr) old->set_state(pb::Copy::DAMAGED);
  Admit(record, nodes_.all(), copy);
  // Another copy may have gone meanwhile, or have returned to the new one's machine.
  if (old != nullptr && (!HasAllCopies(record, nodes_.all()) ||
                         FindStandIn(&record, nodes_.all(), *old) != nullptr)) {
    Admit(record, nodes_.all(), old);
  }
}

Status ExtentTable::BeginRecode(Command::Recode recode, Entry* entry, pb::LedgerReply* reply) {
  pb::ExtentRecord& record = entry->record;
  const Scheme scheme = Scheme::Of(recode.scheme());
  const std::set<uint64_t> disks(recode.disks().begin(), recode.disks().end());
  const bool repacks = recode.packs() && record.has_stripe() && scheme == SchemeOf(record) &&
                       HasAllCopies(record, nodes_.all());
  const size_t count = repacks          ? scheme.parity
                       : scheme.coded() ? scheme.width()
                                        : WantedCopies(nodes_.all());
  const auto is_pending = [](const pb::Copy& copy) { return copy.state() == pb::Copy::PENDING; };
  const auto takes = [&](uint64_t disk) { return FindDisk(nodes_.all(), disk).surveyed(); };
  // Readers could mix the fragments of an earlier attempt with the new ones. The way back does not
  // wait for a repair, which may never end.
  const auto hinders = [&](const pb::Copy& copy) {
    if (!scheme.coded()) return IsRecoding(copy);
    return is_pending(copy) || (copy.stray() && copy.state() != pb::Copy::DROPPED);
  };
  const bool busy =
      absl::c_any_of(record.copies(), hinders) || (scheme.coded() && !HasSerialsLeft(record));
  if (busy || record.session() != 0 || GoodCopies(record) == 0 ||
      (scheme.coded() == record.has_stripe() && !repacks) || disks.size() != count ||
      static_cast<size_t>(recode.disks_size()) != count || !absl::c_all_of(disks, takes) ||
      record.copies_size() > kMostCopiesBeforeRecode) {
    return CopyNotNeeded();
  }
  entry->changed = true;
  for (pb::Copy& copy : *record.mutable_copies()) {
    if (is_pending(copy) || MUTATION("objects-recode-drops-first"))
      copy.set_state(pb::Copy::DROPPED);
  }
  recode.set_generation(record.generation() + 1);
  for (uint32_t i = 0; i < count; ++i) {
    AddCopy(&record, recode.disks(static_cast<int>(i)), GenerationIn(recode, i), pb::Copy::PENDING);
    record.mutable_copies()->rbegin()->set_recodes(true);
  }
  reply->set_generation(recode.generation());
  return OkStatus();
}

// As in a move, the old files count until all new ones do.
Status ExtentTable::Recode(const Command::Recode& recode, pb::LedgerReply* reply) {
  Entry* entry = Load(recode.extent());
  if (entry == nullptr) return CopyNotNeeded();
  if (recode.refills()) return RefillStripe(recode, entry);
  if (recode.step() == Command::Recode::BEGIN) return BeginRecode(recode, entry, reply);
  std::vector<pb::Copy*> made;
  for (pb::Copy& copy : *entry->record.mutable_copies()) {
    if (IsRecoding(copy) && SerialOf(copy.generation()) == recode.generation())
      made.push_back(&copy);
  }
  if (made.empty()) return OkStatus();
  entry->changed = entry->collect = true;
  AbandonRecode(&entry->record);
  const auto is_there = [&](const pb::Copy* copy) {
    return FindDisk(nodes_.all(), copy->disk()).surveyed();
  };
  if (recode.step() == Command::Recode::FAIL) {
    for (pb::Copy* copy : made) copy->set_state(pb::Copy::DROPPED);
  } else if (recode.step() == Command::Recode::END && std::ssize(made) == recode.disks_size() &&
             absl::c_all_of(made, is_there) &&
             FragmentOf(*made.back()).packed == DecodeCover(recode.packing().cover()).has_value()) {
    if (FragmentOf(*made[0]).packed) {
      GiveUpParity(recode.fragment_blocks(), &entry->record);
    } else {
      ChangeScheme(FragmentOf(*made[0]).scheme.code(), recode.fragment_blocks(), &entry->record);
    }
    if (FragmentOf(*made.back()).packed) {
      *entry->record.mutable_packing() = recode.packing();
      entry->record.set_live_blocks(recode.packing().blocks());
    }
    for (pb::Copy* copy : made) {
      copy->set_stray(false);
      Admit(entry->record, nodes_.all(), copy);
    }
  }
  return OkStatus();
}

// No file has the bytes meanwhile, so this is no conversion, and the coder leaves it alone.
Status ExtentTable::RefillStripe(Command::Recode recode, Entry* entry) {
  pb::ExtentRecord& record = entry->record;
  const auto takes = [&](uint64_t disk) { return FindDisk(nodes_.all(), disk).surveyed(); };
  if (recode.step() == Command::Recode::BEGIN) {
    const Scheme scheme = Scheme::Of(recode.scheme());
    const std::set<uint64_t> disks(recode.disks().begin(), recode.disks().end());
    // A repair has only one. That stays until the stripe is whole, because it may have been finished.
    const auto pending_fragments = absl::c_count_if(record.copies(), [](const pb::Copy& copy) {
      return copy.state() == pb::Copy::PENDING && !copy.recodes() && IsFragment(copy.generation());
    });
    if (!scheme.coded() || disks.size() != scheme.width() ||
        std::ssize(disks) != recode.disks_size() || !absl::c_all_of(disks, takes) ||
        record.session() != 0 || IsDead(record) || GoodCopies(record) > 0 ||
        pending_fragments > 1 || !HasSerialsLeft(record) ||
        record.copies_size() > kMostCopiesBeforeRecode) {
      return CopyNotNeeded();
    }
    entry->changed = true;
    recode.set_generation(record.generation() + 1);
    uint32_t index = 0;
    for (const uint64_t disk : recode.disks())
      AddCopy(&record, disk, GenerationIn(recode, index++), pb::Copy::PENDING);
    return OkStatus();
  }
  std::vector<pb::Copy*> made;
  for (pb::Copy& copy : *record.mutable_copies()) {
    if (copy.state() == pb::Copy::PENDING && SerialOf(copy.generation()) == recode.generation())
      made.push_back(&copy);
  }
  if (made.empty()) return OkStatus();
  entry->changed = entry->collect = true;
  const Scheme scheme = FragmentOf(*made[0]).scheme;
  // If the old disks have come back, their files count, and these are not needed.
  if (recode.step() != Command::Recode::END || made.size() != scheme.width() ||
      GoodCopies(record) > 0 ||
      !absl::c_all_of(made, [&](const pb::Copy* copy) { return takes(copy->disk()); })) {
    for (pb::Copy* copy : made) copy->set_state(pb::Copy::DROPPED);
    return OkStatus();
  }
  ChangeScheme(scheme.code(), recode.fragment_blocks(), &record);
  for (pb::Copy* copy : made) {
    copy->set_stray(false);
    Admit(record, nodes_.all(), copy);
  }
  return OkStatus();
}

void ExtentTable::Collected(const Command::Collected::Item& item) {
  const pb::ExtentRecord* found = Find(item.extent());
  if (found == nullptr || (!found->waiting() && !IsUnswept(*found))) return;
  Entry* entry = Change(item.extent());
  pb::ExtentRecord& record = entry->record;
  const auto confirmed = [&](const pb::Copy& copy) {
    return absl::c_any_of(item.confirmed(), [&](const pb::Copy& done) {
      return done.disk() == copy.disk() && done.generation() == copy.generation() &&
             (done.state() == pb::Copy::DROPPED) == (copy.state() == pb::Copy::DROPPED);
    });
  };
  EraseCopies(&record, [&](const pb::Copy& copy) {
    return copy.state() == pb::Copy::DROPPED && confirmed(copy);
  });
  if (record.queued() != item.queued() || record.swept_bytes() > item.removed_bytes()) return;
  record.set_live_blocks(std::min(item.live_blocks(), kExtentBlocks));
  if (record.has_stripe()) record.set_fragment_blocks(item.fragment_blocks());

  bool owed = false, again = false, vouched = true;
  for (const pb::Copy& copy : record.copies()) {
    if (copy.state() == pb::Copy::PENDING) continue;
    const FoundDisk disk = FindDisk(nodes_.all(), copy.disk());
    if (!confirmed(copy) && disk.up()) {
      // A drain must end even if its disk fails every order.
      if (disk.disk->drain() == pb::DiskRecord::NONE) return;
      again = true;
    }
    owed |= !confirmed(copy);
    if (copy.state() == pb::Copy::GOOD) vouched &= confirmed(copy) && disk.surveyed();
  }
  // A drain may have begun, or a disk have gone away, since the collector saw the record.
  const auto no_longer_good = [&](const pb::Copy& done) {
    return done.state() == pb::Copy::GOOD && FindGoodCopy(&record, done.disk()) == nullptr;
  };
  const bool unread = item.unread() || absl::c_any_of(item.confirmed(), no_longer_good);
  if (unread && !PredatesFormat6(nodes_.all()) && NeedsReadBeforeDrop(record, nodes_.all())) return;
  // Copies are given up only for others that have just answered, on disks whose files are known.
  pb::ExtentRecord smaller = record;
  if (!DropSurplus(&smaller, nodes_.all())) {
    record.set_waiting(again);
    record.set_owed(owed);
    if (!again) record.set_swept_bytes(std::min(item.removed_bytes(), record.removed_bytes()));
    if (!again && !IsUnswept(record)) record.clear_unswept_parts();
  } else if (vouched) {
    record = std::move(smaller);
    entry->collect = true;
  }
}

void ExtentTable::Save() {
  for (auto& [extent, entry] : entries_) {
    if (!entry.changed) continue;
    pb::ExtentRecord& record = entry.record;
    if (GoodCopies(record) > 0) record.clear_lost();
    if (IsDead(record)) {
      for (pb::Copy& copy : *record.mutable_copies()) copy.set_state(pb::Copy::DROPPED);
    }
    Remeasure(nodes_.all(), &record);
    record.set_tallied(!PredatesFormat6(txn_.state()));
    if (!PredatesFormat6(txn_.state())) {
      record.set_reclaimable_blocks(ReclaimableBlocks(record));
      // The collector has left the data alone meanwhile.
      entry.collect |= record.has_stripe() && entry.stored.other_parity && !HasOtherParity(record);
    }
    if (entry.collect) record.clear_unswept_parts();
    const bool due = entry.collect || (!record.waiting() && IsWorthCollecting(record));
    if (due && (record.session() == 0 || MUTATION("objects-free-while-held"))) {
      record.set_queued(record.queued() + 1);
      record.set_waiting(true);
    }
    if (IsDead(record) && record.copies().empty()) {
      txn_.Delete(LedgerKey::Extent(extent));
      Reindex(extent, entry.stored, Indexed());
    } else {
      txn_.Put(LedgerKey::Extent(extent), record);
      Reindex(extent, entry.stored, IndexOf(record));
    }
  }
  entries_.clear();
}

void ExtentTable::CountStripe(const pb::Stripe& stripe, bool adding) {
  pb::LedgerState& state = txn_.ChangeState();
  CountAlike(stripe, adding,
             stripe.scheme() != 0 ? state.mutable_stripes() : state.mutable_spreads());
}

void ExtentTable::Tally(const Indexed& from, const Indexed& to) {
  const bool same = AreAlike(from.tally, to.tally) && from.good_disks == to.good_disks;
  for (const bool adding : {false, true}) {
    const Indexed& side = adding ? to : from;
    const Indexed& other = adding ? from : to;
    for (const uint64_t id : side.good_disks) {
      if (pb::DiskRecord* disk = same ? nullptr : nodes_.Change(id))
        CountAlike(side.tally, adding, disk->mutable_tallies());
    }
    for (const uint64_t id : side.disks) {
      if (!side.tallied || (other.tallied && absl::c_linear_search(other.disks, id))) continue;
      if (pb::DiskRecord* disk = nodes_.Change(id))
        disk->set_tallied(adding ? disk->tallied() + 1 : disk->tallied() - 1);
    }
  }
}

void ExtentTable::Reindex(uint64_t extent, const Indexed& from, const Indexed& to) {
  Tally(from, to);
  if (from.unswept != to.unswept) txn_.Mark(LedgerKey::Unswept(extent), to.unswept);
  if (from.reclaimable != to.reclaimable) {
    txn_.ChangeState().set_reclaimable_blocks(txn_.state().reclaimable_blocks() + to.reclaimable -
                                              from.reclaimable);
  }
  for (const bool adding : {false, true}) {
    const Indexed& side = adding ? to : from;
    const Indexed& other = adding ? from : to;
    const auto moved = [&](uint64_t count) { return adding ? count + 1 : count - 1; };
    if (side.good != other.good && side.good != Indexed::kDead) {
      uint64_t& count = (*txn_.ChangeState().mutable_extents())[static_cast<int>(side.good)];
      count = moved(count);
    }
    if (side.weak != other.weak && side.weak != Indexed::kDead)
      txn_.Mark(LedgerKey::Weak(side.weak, extent), adding);
    if ((side.stripe.scheme() != 0 || side.stripe.disks() != 0) &&
        !AreAlike(side.stripe, other.stripe))
      CountStripe(side.stripe, adding);
    if (side.recoding && !other.recoding) {
      txn_.ChangeState().set_recoding_extents(moved(txn_.state().recoding_extents()));
    }
    if (side.waiting && !other.waiting) {
      txn_.ChangeState().set_queued_extents(moved(txn_.state().queued_extents()));
      txn_.Mark(LedgerKey::Queued(extent), adding);
    }
    if (side.moving && !other.moving) {
      txn_.ChangeState().set_moving_copies(moved(txn_.state().moving_copies()));
    }
    for (const uint64_t id : side.keepers) {
      if (side.blocks == other.blocks && side.keepers == other.keepers) break;
      if (pb::DiskRecord* disk = nodes_.Change(id)) {
        disk->set_blocks(adding ? disk->blocks() + side.blocks : disk->blocks() - side.blocks);
      }
    }
    for (const uint64_t id : side.dropped) {
      if (absl::c_linear_search(other.dropped, id)) continue;
      if (pb::DiskRecord* disk = nodes_.Change(id)) disk->set_dropped(moved(disk->dropped()));
    }
    for (const uint64_t id : side.disks) {
      if (absl::c_linear_search(other.disks, id)) continue;
      txn_.Mark(LedgerKey::OnDisk(id, extent), adding);
      if (pb::DiskRecord* disk = nodes_.Change(id)) disk->set_copies(moved(disk->copies()));
    }
  }
}

}  // namespace cairn::objects
