#include "src/store/mvcc/latest_ahead.h"

#include <optional>
#include <utility>

namespace cairn::mvcc {
namespace {

// A block ends after this many keys, deleted or not, or after this many bytes of them,
// because keys may be long.
constexpr size_t kBlockKeys = 4096;
constexpr size_t kBlockBytes = 1 << 20;
// This many blocks are being read or wait for the loop. It hears of them only between two turns, and
// may use up two in a turn.
constexpr int kBlocks = 6;

}  // namespace

void LatestAhead::Start(std::string_view from, std::string_view to, int64_t files_revision) {
  if (reading_ != nullptr && files_revision_ == files_revision && reading_->to == to) return;
  Stop();
  // Most members never need the thread.
  if (worker_ == nullptr) worker_ = executor_.NewWorker("ahead", env::Priority::kOrdinary);
  reading_ = std::make_shared<Reading>();
  reading_->next = from;
  reading_->to = to;
  files_revision_ = files_revision;
  for (int i = 0; i < kBlocks; ++i) ReadNext();
}

void LatestAhead::ReadNext() {
  const auto block = std::make_shared<Block>();
  worker_->Run(
      [&files = files_, reading = reading_, block] {
        if (!reading->ended && !reading->stop) ReadBlock(files, *reading, *block);
      },
      [this, reading = reading_, block] {
        if (reading == reading_ && block->complete) blocks_.push_back(block);
      });
}

std::unique_ptr<FileKeys> LatestAhead::Take(std::string_view from, int64_t files_revision) {
  if (reading_ == nullptr || files_revision_ != files_revision) return nullptr;
  while (!blocks_.empty() && blocks_.front()->EndsBy(from)) {
    blocks_.pop_front();
    ReadNext();
  }
  if (blocks_.empty() || blocks_.front()->from > from) return nullptr;
  return std::make_unique<BlockKeys>(blocks_.front(), from);
}

void LatestAhead::Stop() {
  if (reading_ == nullptr) return;
  reading_->stop = true;
  reading_.reset();
  blocks_.clear();
}

// If the files cannot be read, the loop reads them again and gets the error.
void LatestAhead::ReadBlock(SortedFiles& files, Reading& reading, Block& block) {
  const std::unique_ptr<SortedFiles::Cursor> cursor =
      files.NewCursor(Family::kLatest, SortedFiles::Reach::kStepwise);
  cursor->Seek(reading.next);
  block.from = reading.next;
  block.entries.reserve(kBlockKeys);
  reading.ended = true;
  for (size_t passed = 0; cursor->Load(); cursor->Next(), ++passed) {
    const std::string_view key = cursor->key();
    if (!reading.to.empty() && key >= reading.to) break;
    if (passed == kBlockKeys || block.bytes.size() >= kBlockBytes) {
      block.to = reading.next = key;
      block.complete = true;
      reading.ended = false;
      return;
    }
    if (cursor->deleted()) continue;
    const std::optional<LatestMeta> latest = DecodeLatest(cursor->value());
    if (!latest.has_value()) return;
    block.Add(key, *latest);
  }
  block.to = reading.to;
  block.complete = cursor->status().ok();
}

}  // namespace cairn::mvcc
