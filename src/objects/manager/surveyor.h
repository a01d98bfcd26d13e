// DiskSurveyor: after a disk has come or gone, it makes the records of its copies agree. A disk that
// is up lists its files for that.
#pragma once

#include <cstdint>
#include <utility>
#include <vector>

#include "src/objects/manager/desk.h"

namespace cairn::objects {

// Surveys one disk in one of its turns. It goes through the extents a page at a time.
class DiskSurveyor {
 public:
  DiskSurveyor(ManagerDesk& desk, pb::DiskRecord disk, env::Address node)
      : desk_(desk), disk_(std::move(disk)), node_(std::move(node)), scanner_(desk), timer_(desk) {}

  // Begins, or goes on after a failure.
  void Tick();

 private:
  static constexpr uint64_t kNoEnd = UINT64_MAX;

  void BeginPage();
  void OnFiles(std::vector<CopyId> files);
  // The first extent with a file or a record from `from` on, or the end of the page.
  uint64_t NextExtent(uint64_t from) const;
  void CompareSome();

  ManagerDesk& desk_;
  const pb::DiskRecord disk_;
  const env::Address node_;
  uint64_t from_ = 1, to_ = kNoEnd;  // the page's extents
  // The records are read as they were before the listing. A later copy may well be absent from it.
  int64_t revision_ = 0;
  std::vector<CopyId> files_;
  std::vector<uint64_t> recorded_;  // extents with a copy on the disk
  LedgerScanner scanner_;
  PassTimer timer_;
  Lifetime lifetime_;
};

}  // namespace cairn::objects
