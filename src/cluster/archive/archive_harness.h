// For tests: archives of stores in memory.
#pragma once

#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

#include "src/cluster/archive/file.h"
#include "src/cluster/archive/state.h"
#include "src/store/mvcc/store_harness.h"

namespace cairn::archive {

// Small pieces, so that each part has several.
inline std::vector<std::string> PiecesOf(mvcc::StoreHarness& harness,
                                         StateSaver::SaveRecord save = {}) {
  harness.FlushAll();
  const auto files = mvcc::tables::OpenToRead(harness.host().process()->env().files, "/data/store");
  StateSaver saver(**files, std::move(save), /*piece_bytes=*/100);
  std::vector<std::string> pieces;
  for (std::string piece = *saver.Next(); !piece.empty(); piece = *saver.Next())
    pieces.push_back(piece);
  return pieces;
}

struct SavedStore {
  std::string name;
  uint32_t copies = 0;
  std::vector<std::string> pieces = {};
  std::vector<std::string> members = {};
};

// The stores get the groups 1, 2, ...; so the first must be called "default".
inline std::string ArchiveOf(const std::vector<SavedStore>& stores) {
  cairnpb::BackupHead head;
  head.set_format_version(3);
  head.set_last_group(stores.size());
  Writer writer;
  std::string bytes = writer.Begin(head);
  cairnpb::BackupStore store;
  store.set_kind("etcd");
  for (const SavedStore& saved : stores) {
    store.set_group(store.group() + 1);
    store.set_name(saved.name);
    store.set_copies(saved.copies);
    store.mutable_members()->Assign(saved.members.begin(), saved.members.end());
    bytes += writer.Store(store);
    for (const std::string& piece : saved.pieces) bytes += writer.Piece(piece);
  }
  return bytes + writer.End();
}

inline Input InputOfBytes(std::string bytes) {
  return [rest = std::move(bytes)](std::span<char> into) mutable -> Result<size_t> {
    const size_t count = rest.copy(into.data(), into.size());
    rest.erase(0, count);
    return count;
  };
}

}  // namespace cairn::archive
