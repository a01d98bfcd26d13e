#include "src/store/mvcc/files/latest_family.h"

#include <absl/functional/function_ref.h>

#include <limits>
#include <memory>

#include "src/base/check.h"
#include "src/base/quoted.h"
#include "src/store/mvcc/key_walk.h"

namespace cairn::mvcc {
namespace {

constexpr char kRightMark = '\0', kRebuiltMark = '\1';

// What both families say of a key. `newest` is not live if `versions` has no such key, or a
// tombstone. `stored` has no value if `latest` has no entry.
using KeyVisitor = absl::FunctionRef<void(std::string_view key, const LatestMeta& newest,
                                          std::optional<std::string_view> stored)>;

Result<RestOfKeys> VisitBoth(SortedFiles& files, std::string_view from, PieceBounds bounds,
                             KeyVisitor visit) {
  Moves no_limit;
  const auto versions = OpenFileKeys(files, WalkOver::kVersions,
                                     std::numeric_limits<int64_t>::max(), from, {}, &no_limit);
  const auto latest = files.NewCursor(Family::kLatest);
  latest->Seek(from);
  size_t keys = 0, bytes = 0;
  while (versions->Valid() || latest->Valid()) {
    int order = versions->Valid() ? -1 : 1;
    if (versions->Valid() && latest->Valid()) order = versions->key().compare(latest->key());
    const std::string_view key = order <= 0 ? versions->key() : latest->key();
    if (keys == bounds.keys || bytes >= bounds.bytes) return RestOfKeys(key);
    if (order <= 0 && !versions->Load()) break;
    ++keys;
    bytes += key.size() + (order <= 0 ? versions->value().size() : 0);
    const LatestMeta newest =
        order <= 0 ? LatestMeta{versions->mod(), versions->meta()} : LatestMeta{};
    visit(key, newest, order >= 0 ? std::optional(latest->value()) : std::nullopt);
    if (order <= 0) versions->Next();
    if (order >= 0) latest->Next();
  }
  if (Status s = versions->status(); !s.ok()) return s;
  if (Status s = latest->status(); !s.ok()) return s;
  return RestOfKeys();
}

// Counts the keys in [from, to). Without `to`, there is no end.
Result<int64_t> CountKeys(SortedFiles& files, std::string_view from, const RestOfKeys& to,
                          int64_t revision) {
  Moves no_limit;
  const auto keys = OpenFileKeys(files, WalkOver::kVersions, revision, from, {}, &no_limit);
  int64_t count = 0;
  for (; keys->Valid() && (!to || keys->key() < *to); keys->Next()) count += keys->live();
  if (Status s = keys->status(); !s.ok()) return s;
  return count;
}

}  // namespace

Result<LatestState> ReadLatestState(SortedFiles& files) {
  std::string point, mark;
  const Result<bool> has_point = files.Get(Family::kSystem, kDurablePointKey, &point);
  if (!has_point.ok()) return has_point.status();
  if (!*has_point) return LatestState::kRight;
  const Result<bool> marked = files.Get(Family::kSystem, kLatestMarkKey, &mark);
  if (!marked.ok()) return marked.status();
  // A release that does not know the mark leaves it unchanged, so it then belongs to an older
  // point.
  if (!*marked || mark.empty() || std::string_view(mark).substr(1) != point) {
    return LatestState::kUnknown;
  }
  return mark.front() == kRightMark ? LatestState::kRight : LatestState::kRebuilt;
}

std::string EncodeLatestMark(LatestState state, const DurablePoint& point) {
  CHECK(state != LatestState::kUnknown);
  return std::string(1, state == LatestState::kRight ? kRightMark : kRebuiltMark) +
         EncodeDurablePoint(point);
}

Result<RestOfKeys> CompareLatest(SortedFiles& files, std::string_view from, PieceBounds bounds) {
  Status differs;
  std::string wanted;
  Result<RestOfKeys> rest = VisitBoth(
      files, from, bounds,
      [&](std::string_view key, const LatestMeta& newest, std::optional<std::string_view> stored) {
        if (!differs.ok()) return;
        if (newest.meta.live()) EncodeLatest(newest, &wanted);
        if (newest.meta.live() ? stored == wanted : !stored) return;
        const std::string truth = newest.meta.live() ? "its newest version has revision " +
                                                           std::to_string(newest.mod.main)
                                                     : "it does not exist";
        differs = {StatusCode::kAborted, "store: the family `latest` is wrong about the key " +
                                             Quoted(key) + ": " + truth};
      });
  if (!differs.ok()) return differs;
  return rest;
}

Status RemoveLatestMark(SortedFiles& files) {
  const auto batch = files.NewBatch();
  batch->Delete(Family::kSystem, kLatestMarkKey);
  return batch->Commit();
}

Result<RebuiltPiece> RebuildLatest(SortedFiles& files, std::string_view from, int64_t revision,
                                   PieceBounds bounds) {
  const auto batch = files.NewBatch();
  std::string entry;
  Result<RestOfKeys> rest = VisitBoth(
      files, from, bounds,
      [&](std::string_view key, const LatestMeta& newest, std::optional<std::string_view>) {
        if (!newest.meta.live()) return batch->Delete(Family::kLatest, key);
        EncodeLatest(newest, &entry);
        batch->Put(Family::kLatest, key, entry);
      });
  if (!rest.ok()) return rest.status();
  const Result<int64_t> keys = CountKeys(files, from, *rest, revision);
  if (!keys.ok()) return keys.status();
  if (Status s = batch->Commit(); !s.ok()) return s;
  return RebuiltPiece{*std::move(rest), *keys};
}

}  // namespace cairn::mvcc
