#include "src/store/mvcc/scan_ahead.h"

#include <algorithm>
#include <atomic>
#include <string>

#include "src/env/worker.h"
#include "src/store/mvcc/memory/empty_ranges.h"

namespace cairn::mvcc {
namespace {

// Each waiting scan holds one block, and other scans may queue behind its reading.
constexpr size_t kMostKeysAhead = 2048, kMostBytesAhead = 128 << 10;
// Stands for metadata that the scan does not need.
constexpr VersionMeta kSomeLiveKey{.version = 1};

// Runs on a worker, with copies of all that the loop changes.
struct BlockReading {
  Result<KeyBlock> operator()() {
    KeyBlock block{.from = from, .to = to, .bytes = {}, .entries = {}};
    if (*stop) return block;
    files.empty_ranges = &empty_ranges;
    KeyWalk walk(files, over, revision, from, to, kMostKeysAhead);
    for (size_t shown = 0; walk.Valid(); walk.Next()) {
      if (shown == most_keys || block.bytes.size() >= kMostBytesAhead || *stop) {
        block.to = walk.key();
        break;
      }
      const bool shows = walk.Passes(spec) && !spec.count_only &&
                         (spec.keys_only ? walk.LoadMeta() : walk.LoadValue());
      if (!walk.Valid()) break;
      block.Add(walk.key(), {walk.mod(), walk.has_meta() ? walk.meta() : kSomeLiveKey},
                shows && !spec.keys_only ? walk.value() : std::string_view());
      if (shows) ++shown;
    }
    if (Status s = walk.status(); !s.ok()) return s;
    if (walk.paused()) block.to = walk.resume_key();
    return block;
  }

  ReadView files;  // without the memory
  EmptyRanges empty_ranges;
  RangeSpec spec;
  WalkOver over;
  int64_t revision;
  std::string from, to;
  size_t most_keys;
  std::shared_ptr<const std::atomic<bool>> stop;
};

}  // namespace

void ScanWorkers::Run(env::Task work, env::Task done) {
  Thread& thread = *std::ranges::min_element(threads_, {}, &Thread::jobs);
  if (!thread.worker) thread.worker = executor_.NewWorker("scan-ahead", env::Priority::kOrdinary);
  ++thread.jobs;
  thread.worker->Run(std::move(work), [&thread, then = std::move(done)]() mutable {
    --thread.jobs;
    then();
  });
}

void ScanAhead::Read(const RangeSpec& spec, WalkOver over, std::string_view from,
                     std::string_view to) {
  // The limit is too low if the windows have deleted some of the keys. So the blocks grow.
  const size_t wanted = spec.limit > 0 ? static_cast<size_t>(spec.limit) : kMostKeysAhead;
  most_keys_ = std::min(std::max(wanted, 2 * most_keys_), kMostKeysAhead);
  reading_ = true;
  block_ = nullptr;
  state_ = StateOfFiles();
  const ReadView files{.table = nullptr,
                       .values = nullptr,
                       .files = view_.files,
                       .windows = {},
                       .files_revision = view_.files_revision,
                       .files_may_reach = view_.files_may_reach,
                       .latest = view_.latest};
  env::OnWorker(workers_,
                BlockReading{files, *view_.empty_ranges, spec, over, revision_, std::string(from),
                             std::string(to), most_keys_, lifetime_.ended()},
                lifetime_.Guard([this](Result<KeyBlock> read) {
                  reading_ = false;
                  status_ = read.status();
                  if (read.ok()) block_ = std::make_shared<const KeyBlock>(*std::move(read));
                  if (done_) std::exchange(done_, nullptr)();
                }));
}

std::unique_ptr<FileKeys> ScanAhead::Take(std::string_view from) const {
  if (block_ == nullptr || from < block_->from || block_->EndsBy(from) || state_ != StateOfFiles())
    return nullptr;
  return std::make_unique<BlockKeys>(block_, from);
}

ScanAhead::FilesState ScanAhead::StateOfFiles() const {
  return {std::min(view_.files_revision, revision_), view_.files_may_reach <= revision_};
}

}  // namespace cairn::mvcc
