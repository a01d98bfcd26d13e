#include "src/services/mount/cleaner/mover.h"

#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace cairn::mount {
namespace {

constexpr size_t kScannedAtOnce = 128;
constexpr env::Duration kBetweenScans = env::milliseconds(1);  // each chunk costs a read
// These keep an entry short.
constexpr size_t kMovedChunks = 256;
constexpr size_t kMovedPieces = 2048;
// One failure may be a file with lost bytes, which must not keep the others from being moved.
constexpr int kMaxMoveFailures = 8;
constexpr env::Duration kAfterMoveFailure = env::seconds(1);

using ChunkOfFile = std::pair<Ino, uint64_t>;

// The wanted pieces of the chunk, as it is now.
Result<Chunk> ChoosePieces(const CleanerParts& parts, const PiecesToMove& which, ChunkOfFile id) {
  const std::string key = KeyOf(Table::kChunks, id.first.value, id.second);
  Chunk pieces;
  bool whole = true;
  const auto read = parts.store.Range({.keys = {key, {}}}, [&](const mvcc::KeyValue& kv) {
    if (kv.mod_revision <= which.unchanged_since) whole = DecodeRecord(kv.value, &pieces);
  });
  if (!read.ok() || !whole) return read.ok() ? DamagedRecord() : read.status();
  Chunk chosen;
  for (size_t i = 0; i < pieces.size() && chosen.size() < kMovedPieces; ++i) {
    const bool touches = (i > 0 && pieces[i - 1].end() == pieces[i].start) ||
                         (i + 1 < pieces.size() && pieces[i].end() == pieces[i + 1].start);
    if (which.wanted ? which.wanted(pieces[i]) : touches) chosen.push_back(pieces[i]);
  }
  return chosen;
}

env::Routine<Status> MoveChunks(const CleanerParts& parts, const PiecesToMove& which,
                                const std::vector<ChunkOfFile>& chunks, background::Job& job) {
  // Old records may name freed bytes, and a read of those would report good copies as damaged.
  const Status fresh = co_await background::ReadIndex(parts.replica, parts.Deadline());
  if (!fresh.ok()) co_return fresh;
  cmd::Relocate relocate;
  std::vector<Source> sources;
  for (const ChunkOfFile& id : chunks) {
    Result<Chunk> pieces = ChoosePieces(parts, which, id);
    if (!pieces.ok()) co_return pieces.status();
    if (pieces->empty()) continue;
    const Status found = AddSources(parts.store, id.first, id.second, *pieces, &sources);
    if (!found.ok()) co_return found;
    relocate.moves.push_back({id.first, id.second, *std::move(pieces)});
  }
  if (sources.empty()) co_return OkStatus();
  const auto copied = parts.copy(std::move(sources), parts.machine.head().floor);
  Result<std::vector<NewSegment>> segments = co_await copied;
  if (!segments.ok()) co_return segments.status();
  for (const NewSegment& segment : *segments) {
    parts.copied_bytes += segment.slice.length;
    job.Advance(segment.slice.length);
  }
  relocate.segments = *std::move(segments);
  co_return co_await parts.Propose(relocate);
}

// As many chunks as one command moves. Empty: the table is at its end.
env::Routine<std::vector<ChunkOfFile>> FindChunks(const CleanerParts& parts,
                                                  const PiecesToMove& which,
                                                  background::Pages& keys, background::Job& job) {
  std::vector<ChunkOfFile> chunks;
  size_t bytes = 0, count = 0;
  do {
    co_await env::Sleep(parts.executor, kBetweenScans);
    co_await keys.Next();
    std::optional<ChunkOfFile> last;
    for (const auto& record : keys) {
      const ChunkOfFile id{Ino(NumberIn(record.key, 0)), NumberIn(record.key, 1)};
      if (std::exchange(last, id) == id) continue;
      keys.MoveTo(KeyOf(which.table, id.first.value, id.second + 1));
      const Result<Chunk> pieces = ChoosePieces(parts, which, id);
      job.Note(pieces.status());
      if (!pieces.ok() || pieces->empty()) continue;
      chunks.push_back(id);
      count += pieces->size();
      for (const Piece& piece : *pieces) bytes += piece.length;
      if (bytes >= parts.options.copy_bytes || chunks.size() >= kMovedChunks ||
          count >= kMovedPieces)
        co_return chunks;
    }
  } while (!keys.empty());
  co_return chunks;
}

}  // namespace

env::Routine<Status> MovePieces(const CleanerParts& parts, const PiecesToMove& which,
                                background::Job& job) {
  background::Pages keys = parts.Read(which.table, kScannedAtOnce);
  for (int failures = 0; failures < kMaxMoveFailures;) {
    const std::vector<ChunkOfFile> chunks = co_await FindChunks(parts, which, keys, job);
    if (chunks.empty()) break;
    const env::Time began = parts.executor.Now();
    const Status moved = co_await MoveChunks(parts, which, chunks, job);
    job.Note(moved);
    failures = moved.ok() ? 0 : failures + 1;
    // It rests for as long as it has worked, so clients keep half of the disks' time.
    const env::Duration rest = moved.ok() ? parts.executor.Now() - began : kAfterMoveFailure;
    co_await env::Sleep(parts.executor, rest);
  }
  co_return keys.status();
}

}  // namespace cairn::mount
