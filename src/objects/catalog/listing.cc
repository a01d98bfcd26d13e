#include "src/objects/catalog/listing.h"

#include <algorithm>
#include <utility>

#include "src/objects/catalog/keys.h"
#include "src/objects/catalog/records.h"
#include "src/store/mvcc/key_walk.h"

namespace cairn::objects {
namespace {

constexpr size_t kStepRecords = 256;
constexpr size_t kStepBytes = 512 << 10;
// A seek costs about as much as visiting this many records.
constexpr size_t kRecordsPerSeek = 16;
// After a seek past a prefix, the next record probably begins another.
constexpr size_t kRecordsAfterSkip = 2;
// Reading ahead gives up among more deleted keys. The listing may know how to jump over them.
constexpr size_t kMovesForEachRecord = 8;

}  // namespace

std::string_view RolledUp(std::string_view key, size_t prefix_bytes, std::string_view delimiter) {
  const size_t at = delimiter.empty() ? std::string_view::npos : key.find(delimiter, prefix_bytes);
  return at == std::string_view::npos ? std::string_view() : key.substr(0, at + delimiter.size());
}

// It sees only the files, and ignores errors. The listing itself reads whatever is missing.
void ReadAhead(mvcc::SortedFiles& files, const ListPlan& plan) {
  const std::string end = catalog_keys::Behind(plan.prefix);
  mvcc::Moves moves{.left = kMovesForEachRecord * plan.count};
  const auto open = [&](mvcc::WalkOver over, std::string_view from) {
    return mvcc::OpenFileKeys(files, over, INT64_MAX, from, end, &moves);
  };
  const auto goes_on = [&](const mvcc::FileKeys& keys) {
    return keys.Valid() && keys.key().starts_with(plan.prefix) && moves.Take();
  };
  const auto latest = open(mvcc::WalkOver::kLatest, plan.from);
  while (goes_on(*latest) && !latest->live()) latest->Next();
  if (!goes_on(*latest)) return;
  const auto records = open(mvcc::WalkOver::kVersions, latest->key());
  for (size_t found = 0; found < plan.count && goes_on(*records) && records->Load();) {
    if (records->live()) ++found;
    const std::string_view group = RolledUp(records->key(), plan.prefix.size(), plan.delimiter);
    if (records->live() && !group.empty()) {
      records->SkipTo(catalog_keys::Behind(std::string(group)));
    } else {
      records->Next();
    }
  }
}

Result<std::unique_ptr<Listing>> Listing::Begin(mvcc::Store& store, ListPlan plan, Taker take) {
  // This only fixes the revision. Seek gives the scan its range.
  Result<std::unique_ptr<mvcc::RangeScan>> scan = store.Scan({.keys = {plan.prefix, {}}});
  if (!scan.ok()) return scan.status();
  return std::make_unique<Listing>(*std::move(scan), std::move(plan), std::move(take));
}

Listing::Listing(std::unique_ptr<mvcc::RangeScan> scan, ListPlan plan, Taker take)
    : scan_(std::move(scan)),
      plan_(std::move(plan)),
      end_(catalog_keys::Behind(plan_.prefix)),
      take_(std::move(take)),
      next_(plan_.from) {
  Seek(std::min(plan_.count, plan_.delimiter.empty() ? kStepRecords : kRecordsPerSeek), false);
}

// A scan that has reached its limit would go on to count the rest. So Step seeks again by then.
void Listing::Seek(size_t limit, bool probe) {
  limit_ = limit;
  visited_ = 0;
  probing_ = probe;
  scan_->Restart({.keys = {next_, end_}, .limit = static_cast<int64_t>(limit), .keys_only = probe});
}

void Listing::Visit(const mvcc::KeyValue& record) {
  ++visited_;
  if (verdict_ != Verdict::kMore) return;
  if (probing_) {
    next_ = record.key;
    return;
  }
  skipping_ = record.key < next_;
  if (skipping_) return;
  next_.clear();
  verdict_ = take_(record, &next_);
  skipping_ = !next_.empty();
  if (!skipping_) next_.assign(record.key).push_back('\0');
}

Result<bool> Listing::Step() {
  if (scanned_) return then_();
  Result<bool> more = Scan();
  if (!more.ok() || *more || then_ == nullptr) return more;
  scanned_ = true;
  return true;
}

Result<bool> Listing::Scan() {
  for (size_t spent = 0; spent < kStepRecords;) {
    const size_t before = visited_;
    const Result<bool> more = scan_->Step(kStepRecords + kRecordsPerSeek, kStepBytes,
                                          [&](const mvcc::KeyValue& record) { Visit(record); });
    if (!more.ok()) return more.status();
    if (verdict_ == Verdict::kDamaged) return DamagedCatalog();
    const bool probed = probing_ && visited_ > 0;
    if (verdict_ == Verdict::kEnough || (!*more && !probed)) return false;
    if (visited_ < limit_) {
      // The files keep deleted keys for a while. A scan without values does not see them.
      if (visited_ == before && !probing_) Seek(1, true);
      return true;
    }
    spent += visited_ - before + kRecordsPerSeek;
    Seek(skipping_ && !probed ? kRecordsAfterSkip : std::min(4 * limit_, kStepRecords), false);
  }
  return true;
}

}  // namespace cairn::objects
