#include "src/services/sharding/state/stored_parts.h"

#include <tuple>

#include "src/base/check.h"
#include "src/base/mutation.h"
#include "src/base/ordered_key.h"
#include "src/services/sharding/state/coding.h"

namespace cairn::sharding {
namespace {

constexpr std::string_view kPartPrefix = "part/";  // then the revision of its prepare

std::string PartKey(int64_t revision) {
  return OrderedKey(kPartPrefix, static_cast<uint64_t>(revision));
}

}  // namespace

Status StoredParts::Load(mvcc::Store& store) {
  bool sound = true;
  Status read = store.VisitRecords(kPartPrefix, [&](std::string_view key, std::string_view record) {
    const uint64_t revision = NumberInKey(key, kPartPrefix.size());
    sound = sound && Keep(static_cast<int64_t>(revision), record);
  });
  return !read.ok() || sound ? read : coding::Damaged("a transaction's part");
}

Refusal StoredParts::Obstacle(const Footprint& command) const {
  if (MUTATION("shard-write-passes-lock") && !command.part) return Refusal::kNone;
  if (MUTATION("shard-prepare-passes-lock") && command.part) return Refusal::kNone;
  bool blocked = false, by_older = false;
  const auto meet = [&](const Part* part) {
    blocked = true;
    if (!command.part) return;
    // An earlier try of the same transaction is being released, so it is worth waiting for.
    const TryId &stored = *part->footprint.part, &own = *command.part;
    by_older = by_older || std::tie(stored.age, stored.nonce) < std::tie(own.age, own.nonce);
  };
  const auto search = [&](const Holders& holders, mvcc::KeyRange range) {
    for (auto at = holders.lower_bound(range.key);
         at != holders.end() && Contains(range, at->first); ++at) {
      meet(at->second);
    }
  };
  for (const mvcc::KeyRange& range : command.writes) search(compared_, range);
  if (command.part) {
    for (const mvcc::KeyRange& range : command.compares) search(written_, range);
  }
  if (!MUTATION("shard-request-id-not-held")) search(request_ids_, {command.request_id, {}});
  for (const Part* part : with_ranges_) {
    if (Conflict(command, part->footprint)) meet(part);
  }
  return by_older ? Refusal::kYield : blocked ? Refusal::kBlocked : Refusal::kNone;
}

std::string_view StoredParts::Find(const TryId& id) const {
  const auto found = parts_.find(id);
  return found == parts_.end() ? std::string_view() : found->second.command;
}

bool StoredParts::VisitKeys(const Part& part,
                            absl::FunctionRef<void(Holders&, std::string_view)> visit) {
  bool single = true;
  const auto visit_all = [&](Holders& holders, const std::vector<mvcc::KeyRange>& ranges) {
    for (const mvcc::KeyRange& range : ranges) {
      if (range.range_end.empty()) visit(holders, range.key);
      single = single && range.range_end.empty();
    }
  };
  visit_all(compared_, part.footprint.compares);
  visit_all(written_, part.footprint.writes);
  if (!part.footprint.request_id.empty()) visit(request_ids_, part.footprint.request_id);
  return single;
}

bool StoredParts::Keep(int64_t revision, std::string_view prepare) {
  const auto decoded = prepare.empty() ? std::nullopt : codec::Parse<Prepare>(prepare.substr(1));
  if (!decoded.has_value() || parts_.contains(decoded->id)) return false;
  Part& part = parts_[decoded->id];
  part.prepared = revision;
  part.command = prepare;
  if (!ReadFootprint(part.command, &part.footprint) || !part.footprint.part) return false;
  by_revision_.emplace(revision, decoded->id);
  if (!VisitKeys(part,
                 [&](Holders& holders, std::string_view key) { holders.emplace(key, &part); })) {
    with_ranges_.insert(&part);
  }
  return true;
}

void StoredParts::Add(mvcc::WriteTxn& txn, int64_t revision, std::string_view prepare) {
  CHECK(Keep(revision, prepare));
  txn.AddRecord(PartKey(revision), prepare);
}

void StoredParts::Erase(mvcc::WriteTxn& txn, const TryId& id) {
  const auto found = parts_.find(id);
  if (found == parts_.end()) return;
  const Part& part = found->second;
  VisitKeys(part, [&](Holders& holders, std::string_view key) {
    auto at = holders.lower_bound(key);
    while (at->second != &part) ++at;
    holders.erase(at);
  });
  with_ranges_.erase(&part);
  txn.EraseRecord(PartKey(part.prepared));
  by_revision_.erase(part.prepared);
  parts_.erase(found);
}

void StoredParts::EraseBelow(mvcc::WriteTxn& txn, int64_t revision) {
  while (!parts_.empty() && oldest() < revision) Erase(txn, TryId(by_revision_.begin()->second));
}

}  // namespace cairn::sharding
