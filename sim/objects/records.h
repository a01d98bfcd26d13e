// Records: what the store `files` says about bytes, at one revision.
#pragma once

#include <compare>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "src/objects/manager/figures.h"

namespace cairn::sim::bucket {

namespace pb = objects::pb;

// A slice of a list, or the reference for it.
struct Named {
  uint64_t extent = 0;
  uint64_t list = 0;
  uint32_t offset = 0;
  uint32_t length = 0;

  friend auto operator<=>(const Named&, const Named&) = default;
  std::string ToString() const;
};

struct Records {
  struct Disk {
    size_t member = 0;
    std::string path;
  };

  pb::LedgerState state;
  objects::Figures figures;
  std::map<uint64_t, Disk> disks;
  std::map<uint64_t, pb::ExtentRecord> extents;
  std::multiset<Named> references;
  std::multiset<Named> owned;  // by objects and parts

  // The blocks that references touch, by extent.
  std::map<uint64_t, std::set<uint32_t>> LiveBlocks() const;
};

// Nothing if the store's files are damaged.
std::optional<Records> ReadRecords(mvcc::Store& store, ClusterId cluster);

}  // namespace cairn::sim::bucket
