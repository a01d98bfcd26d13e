// The family `latest` repeats for each key what `versions` says about its newest version. This file
// deals with whether `latest` is right (docs/reference/formats/disk.md, "Whether latest is
// right"):
// - the mark in the files that says so
// - a comparison of both families
// - the rebuild of `latest`, after a release without the mark has written it
//
// Comparison and rebuild go through the keys in pieces. No batch may be written during a piece.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "src/base/status.h"
#include "src/store/mvcc/codec.h"
#include "src/store/mvcc/files/sorted_files.h"

namespace cairn::mvcc {

enum class LatestState : uint8_t {
  kUnknown,  // to be rebuilt
  kRight,
  // Right since a rebuild. Before that, decisions may have relied on wrong entries. So the records
  // that say which lease holds a key may differ from the versions.
  kRebuilt,
};

// Reads the mark. Files without a durable point are new: kRight.
Result<LatestState> ReadLatestState(SortedFiles& files);
// The entry for kLatestMarkKey. It goes into the batch with the durable point `point`. kUnknown has
// no entry.
std::string EncodeLatestMark(LatestState state, const DurablePoint& point);

struct PieceBounds {
  size_t keys = 200'000;
  size_t bytes = 32 << 20;  // of keys and values of the versions that are read
};

// Where the next piece begins. No value: this was the last one.
using RestOfKeys = std::optional<std::string>;

// Aborted if the two families differ.
Result<RestOfKeys> CompareLatest(SortedFiles& files, std::string_view from, PieceBounds bounds);

// Makes the next store that opens the files rebuild the family.
Status RemoveLatestMark(SortedFiles& files);

struct RebuiltPiece {
  RestOfKeys rest;
  int64_t keys = 0;  // keys in the piece that exist at `revision`
};
// Writes the entries of all keys again, in one batch, even those that are right. If two of
// RocksDB's files disagree about a key, a later merge may still choose the wrong entry.
Result<RebuiltPiece> RebuildLatest(SortedFiles& files, std::string_view from, int64_t revision,
                                   PieceBounds bounds);

}  // namespace cairn::mvcc
