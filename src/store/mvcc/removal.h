// Removal: decides up to which revision the files may drop what compactions hide. The Reclaimer
// does the work.
//
// Two things set the limit:
// - A reader's pin keeps what its revision needs.
// - Removal never goes above the durable point's compacted revision. After a crash the log is
//   applied again from that point on, and its reads must find what they found the first time.
//
// On the store's thread.
#pragma once

#include <algorithm>
#include <cstdint>
#include <utility>

#include "src/env/executor.h"
#include "src/store/mvcc/applied_point.h"
#include "src/store/mvcc/files/reclaimer.h"
#include "src/store/mvcc/files/sorted_files.h"
#include "src/store/mvcc/scan.h"

namespace cairn::mvcc {

class Removal {
 public:
  // `executor`, `files` and `applied` outlive it. All pins end before it. `observer` is for the
  // Reclaimer.
  Removal(env::Executor& executor, SortedFiles& files, const AppliedPoint& applied,
          Reclaimer::Observer observer)
      : applied_(applied), reclaimer_(executor, files, std::move(observer)) {}
  Removal(const Removal&) = delete;
  Removal& operator=(const Removal&) = delete;

  // A reader that needs a revision for longer than one call pins it here.
  Pins& pins() { return pins_; }
  // The lowest revision at which anybody may still read. Below `compacted`, this needs a pin.
  int64_t LowestRead(int64_t compacted) const { return std::min(compacted, pins_.Lowest()); }

  // The files now have a durable point with this compacted revision.
  void OnDurable(int64_t compacted) {
    durable_compacted_ = compacted;
    RaiseBound();
    reclaimer_.OnFilesChanged();
  }
  int64_t durable_compacted() const { return durable_compacted_; }

  // Removes all that is compacted by now, as soon as nothing holds it back.
  void RemoveAll() { reclaimer_.Remove(applied_.compacted_revision()); }
  int64_t removed_revision() const { return reclaimer_.removed_revision(); }

 private:
  void RaiseBound() {
    reclaimer_.DropHiddenBelow(LowestRead(durable_compacted_),
                               {.revision = applied_.revision(), .keys = applied_.keys()});
  }

  const AppliedPoint& applied_;
  int64_t durable_compacted_ = 0;
  Pins pins_{[this] {
    RaiseBound();
    reclaimer_.OnScanEnded();
  }};
  Reclaimer reclaimer_;
};

}  // namespace cairn::mvcc
