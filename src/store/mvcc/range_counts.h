// RangeCounts: saves scans from counting keys one by one. It knows how many keys there are in the
// whole store, in pieces of it (key_counts.h), and after a page of a list (page_counts.h).
//
// If a scan had to count many keys, they are counted once more in the background, piece by piece.
// The next scan there uses these counts.
//
// On the store's thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "src/env/timer.h"
#include "src/store/mvcc/applied_point.h"
#include "src/store/mvcc/key_counts.h"
#include "src/store/mvcc/page_counts.h"
#include "src/store/mvcc/reader.h"
#include "src/store/mvcc/scan.h"

namespace cairn::mvcc {

class RangeCounts {
 public:
  // All references outlive it. `piece_keys`: see KeyCounts.
  RangeCounts(env::Executor& executor, const ReadView& view, ScanWorkers& workers,
              const AppliedPoint& applied, size_t piece_keys)
      : executor_(executor),
        view_(view),
        workers_(workers),
        applied_(applied),
        counts_(piece_keys) {}

  // The open transaction has made the key (1) or deleted it (-1).
  void Add(std::string_view key, int64_t n) { counts_.Add(key, n); }

  // What a scan of `spec` at `revision` can use. The scan ends before this object.
  KnownCounts KnownFor(const RangeSpec& spec, int64_t revision) const;

 private:
  struct Range {
    std::string from, to;  // `to` empty: no end
    std::unique_ptr<ScanAhead> ahead;
  };

  void Learn(std::string_view from, std::string_view to);
  void LearnSoon();
  void LearnPiece();

  env::Executor& executor_;
  const ReadView& view_;
  ScanWorkers& workers_;
  const AppliedPoint& applied_;
  KeyCounts counts_;  // with the changes of the open transaction
  PageCounts pages_;
  std::optional<Range> learning_;  // what is being counted for counts_
  env::Timer timer_{executor_};    // the next piece of it
  bool urgent_ = false;  // scans count again meanwhile, which costs more than the pauses save
  const KnownCounts::OnLongCount on_long_count_ = [this](std::string_view from,
                                                         std::string_view to) { Learn(from, to); };
  const KnownCounts::OnPage on_page_ = [this](int64_t revision, std::string_view from,
                                              std::string_view to, int64_t keys) {
    pages_.Add(revision, from, to, keys);
  };
};

}  // namespace cairn::mvcc
