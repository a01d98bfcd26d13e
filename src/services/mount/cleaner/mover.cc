#include "src/services/mount/cleaner/mover.h"

#include "src/base/log.h"

namespace cairn::mount {
namespace {

constexpr size_t kScannedAtOnce = 128;
constexpr env::Duration kBetweenScans = env::milliseconds(2);
// These keep an entry short.
constexpr size_t kMovedChunks = 256;
constexpr size_t kMovedPieces = 2048;
// One failure may be a file with lost bytes, which must not keep the others from being moved.
constexpr int kMaxMoveFailures = 8;
constexpr env::Duration kAfterMoveFailure = env::seconds(1);

}  // namespace

void Mover::Begin(Pass pass) {
  next_key_ = KeyOf(pass.table);
  pass_ = std::move(pass);
  Scan();
}

Result<Chunk> Mover::Choose(ChunkId id) const {
  const std::string key = KeyOf(Table::kChunks, id.first.value, id.second);
  Chunk pieces;
  bool whole = true;
  const auto read = parts_.store.Range({.keys = {key, {}}}, [&](const mvcc::KeyValue& kv) {
    if (kv.mod_revision <= pass_->unchanged_since) whole = DecodeRecord(kv.value, &pieces);
  });
  if (!read.ok() || !whole) return read.ok() ? DamagedRecord() : read.status();
  Chunk chosen;
  for (size_t i = 0; i < pieces.size() && chosen.size() < kMovedPieces; ++i) {
    const bool touches = (i > 0 && pieces[i - 1].end() == pieces[i].start) ||
                         (i + 1 < pieces.size() && pieces[i].end() == pieces[i + 1].start);
    if (pass_->wanted ? pass_->wanted(pieces[i]) : touches) chosen.push_back(pieces[i]);
  }
  return chosen;
}

void Mover::Scan() {
  std::vector<ChunkId> found;
  const auto rest = ReadPage(parts_.store, *next_key_, EndOf(pass_->table), kScannedAtOnce,
                             [&](const mvcc::KeyValue& kv) {
                               const ChunkId id{Ino(NumberIn(kv.key, 0)), NumberIn(kv.key, 1)};
                               if (found.empty() || found.back() != id) found.push_back(id);
                             });
  if (!rest.ok()) return pass_.reset();
  bool full = false;
  next_key_.reset();
  for (auto id = found.begin(); id != found.end() && !full; ++id) {
    if (*rest || id + 1 != found.end()) {
      next_key_ = KeyOf(pass_->table, id->first.value, id->second + 1);
    } else {
      next_key_.reset();
    }
    const Result<Chunk> pieces = Choose(*id);
    if (!pieces.ok() || pieces->empty()) continue;
    chosen_.push_back(*id);
    chosen_pieces_ += pieces->size();
    for (const Piece& piece : *pieces) chosen_bytes_ += piece.length;
    full = chosen_bytes_ >= parts_.options.copy_bytes || chosen_.size() >= kMovedChunks ||
           chosen_pieces_ >= kMovedPieces;
  }
  if (!full && next_key_) return timer_.After(kBetweenScans, [this] { Scan(); });
  if (chosen_.empty()) return pass_.reset();
  // Old records may name freed bytes, and a read of those would report good copies as damaged.
  copy_began_ = parts_.executor.Now();
  parts_.replica.ReadIndex(parts_.Deadline(), lifetime_.Guard([this](const Status& fresh) {
    fresh.ok() ? Copy() : GoOn(fresh);
  }));
}

void Mover::Copy() {
  cmd::Relocate relocate;
  std::vector<Source> sources;
  for (const ChunkId& id : chosen_) {
    Result<Chunk> pieces = Choose(id);
    if (!pieces.ok()) return GoOn(pieces.status());
    if (pieces->empty()) continue;
    const Status found = AddSources(parts_.store, id.first, id.second, *pieces, &sources);
    if (!found.ok()) return GoOn(found);
    relocate.moves.push_back({id.first, id.second, *std::move(pieces)});
  }
  if (sources.empty()) return GoOn(OkStatus());
  parts_.copy(std::move(sources), parts_.machine.head().floor,
              lifetime_.Guard([this, relocate = std::move(relocate)](
                                  Result<std::vector<NewSegment>> segments) mutable {
                if (!segments.ok()) return GoOn(segments.status());
                for (const NewSegment& segment : *segments) {
                  parts_.copied_bytes += segment.slice.length;
                }
                relocate.segments = *std::move(segments);
                parts_.Propose(std::move(relocate),
                               lifetime_.Guard([this](const Status& status) { GoOn(status); }));
              }));
}

// It rests for as long as it has worked, so clients keep half of the disks' time.
void Mover::GoOn(const Status& status) {
  chosen_.clear();
  chosen_bytes_ = chosen_pieces_ = 0;
  failures_ = status.ok() ? 0 : failures_ + 1;
  if (failures_ == kMaxMoveFailures) {
    log::Warn("the cleaner of a file system cannot move bytes", {{"error", status}});
    failures_ = 0;
    next_key_.reset();
  }
  timer_.After(status.ok() ? parts_.executor.Now() - copy_began_ : kAfterMoveFailure,
               [this] { next_key_ ? Scan() : pass_.reset(); });
}

}  // namespace cairn::mount
