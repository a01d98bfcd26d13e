// Segments: the files of the log. Records go to one of them, the active one. The next one is
// prepared ahead of time. Segments that no group needs are put aside for reuse, or removed.
#pragma once

#include <absl/functional/any_invocable.h>

#include <cstdint>
#include <memory>
#include <string>
#include <variant>
#include <vector>

#include "src/env/env.h"
#include "src/replication/wal/recovery.h"
#include "src/replication/wal/segment_files.h"
#include "src/replication/wal/wal.h"

namespace cairn::wal {

class Segments {
 public:
  using Done = absl::AnyInvocable<void(const Status&)>;

  // `options` outlives the object. `active` is open for writing, and so is `next` if `found` has a
  // prepared segment. `prepared` runs whenever PrepareNext has finished, `retire_failed` when
  // Retire could not put a segment aside.
  Segments(env::Env env, const Options& options, const RecoveredLog& found,
           std::unique_ptr<env::File> active, std::unique_ptr<env::File> next, Done prepared,
           Done retire_failed);

  // The segments in use are [first, active]: see SetFirst.
  uint64_t first() const { return first_; }
  const SegmentInfo& active() const { return active_.info; }
  env::File& active_file() { return *active_.file; }
  std::string PathOf(uint64_t number) const;
  // The size of the segments from this one up to the active one, without that.
  uint64_t BytesFrom(uint64_t number) const;
  // See FirstSegmentBytes.
  bool IsActiveShort() const { return active_.info.number == 1 && began_short_; }

  // ---- The next segment ----
  bool HasNext() const { return std::holds_alternative<OpenSegment>(next_); }
  // Does nothing if the next segment exists or is being prepared. After an error it waits for a
  // while, unless the segment is needed at once.
  void PrepareNext(bool at_once);
  // The next segment becomes the active one.
  void Switch();

  // See Wal.
  void Upgrade(Done done);

  // ---- Old segments ----
  // A record says that segments below `number` are not needed.
  void SetFirst(uint64_t number) { first_ = number; }
  // That record is durable, so the segments may be put aside.
  void Retire();

  // ---- Damaged segments ----
  // Notes that the segment is damaged beyond repair. False: this is already known, or the segment
  // is no longer needed.
  bool MaybeLeave(uint64_t number);
  // The highest such segment that is still in use; 0: none.
  uint64_t damaged() const { return damaged_ < first_ ? 0 : damaged_; }
  // The active segment is damaged. The next one replaces it as soon as it is prepared.
  bool IsLeavingActive() const { return damaged_ >= active_.info.number; }
  // Overwrites a damaged place below `limit`, and syncs. NotFound: the segment was put aside.
  void Rewrite(uint64_t number, uint64_t offset, SharedBytes bytes, uint64_t limit, Done done);

 private:
  struct OpenSegment {
    SegmentInfo info;
    std::unique_ptr<env::File> file;
  };
  struct Missing {
    env::Time again_at;  // do not prepare it before, unless it is needed at once
  };
  struct Preparing {};

  void OnPrepared(const SegmentPlan& plan, Result<std::unique_ptr<env::File>> file);

  env::Env env_;
  const Options& options_;
  const uint64_t log_id_;
  Done prepared_;
  Done retire_failed_;

  uint64_t lowest_file_;  // the lowest segment that Retire has not seen
  uint64_t first_;
  const bool began_short_;  // segment 1 is short, and was there when the log was opened
  OpenSegment active_;
  std::variant<Missing, Preparing, OpenSegment> next_;
  uint64_t damaged_ = 0;
  // Once the upgrade is asked for, it must not be undone. Only once it is durable, it may be used.
  bool upgrade_asked_, upgraded_;
  std::vector<std::string> spares_;
  const uint64_t first_own_;  // the first segment that this process prepares
  uint64_t first_sound_ = 0;  // after an error or a repair, the spares of earlier segments get fill
  size_t coming_spares_ = 0;  // being put aside

  // Prepares, puts aside and repairs segments, one at a time. So a segment cannot be reused while
  // it is repaired. Declared last, because its work must end before the rest is destroyed.
  std::unique_ptr<env::Worker> worker_;
};

}  // namespace cairn::wal
