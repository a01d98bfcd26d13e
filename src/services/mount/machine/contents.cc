#include "src/services/mount/machine/contents.h"

#include <algorithm>
#include <string>

#include "src/base/mutation.h"
#include "src/services/mount/machine/encrypted.h"

namespace cairn::mount {
namespace {

// So many are looked up one by one, which is cheaper than a scan.
constexpr uint64_t kFewChunks = 8;
// Up to this size inline data grows with its file, so that a log of short lines has few pieces.
constexpr size_t kGrowingInlineBytes = 4096;
constexpr size_t kMaxUnsavedSegments = 1024;
// Zeros count as inline data. Beyond this much of that, the cleaner is behind.
constexpr uint64_t kInlineBytesForZeros = 64 << 20;

}  // namespace

// Each segment counts one byte more until EndPayload, so it does not pass for dead before its turn.
bool Contents::BeginPayload(std::span<const NewSegment> segments, std::string_view inline_data) {
  if (!segments.empty() && segments.front().number <= metadata_.head().floor &&
      !MUTATION("mount-floor-ignored")) {
    return false;
  }
  payload_ = segments;
  payload_at_ = 0;
  payload_offset_ = 0;
  inline_data_ = inline_data;
  for (const NewSegment& segment : segments) {
    const auto [at, added] = segments_.try_emplace(segment.number);
    if (added && !metadata_.Get(KeyOf(Table::kSegments, segment.number), &at->second)) {
      at->second.slice = segment.slice;
      metadata_.counts().segment_bytes += segment.slice.length;
    }
    if (added) metadata_.counts().held_bytes -= at->second.held_bytes();
    ++at->second.live;
    metadata_.head().last_segment = std::max(metadata_.head().last_segment, segment.number);
  }
  return true;
}

void Contents::EndPayload() {
  for (const NewSegment& segment : std::exchange(payload_, {}))
    --ChangeSegment(segment.number).live;
}

Piece Contents::TakeFromSegments(uint32_t start, uint32_t max) {
  const NewSegment& segment = payload_[payload_at_];
  const Piece piece{start, std::min(max, segment.slice.length - payload_offset_), false,
                    segment.number, payload_offset_};
  payload_offset_ += piece.length;
  if (payload_offset_ == segment.slice.length) {
    ++payload_at_;
    payload_offset_ = 0;
  }
  return piece;
}

Piece Contents::TakeInline(const Draft& draft, uint32_t start, uint32_t length) {
  const std::string_view bytes = inline_data_.substr(0, length);
  inline_data_.remove_prefix(length);
  std::string head = cipher_head_;
  if (!head.empty()) cipher_head_ = CipherHead(CipherPlace(head, kCipherHeadBytes + length));
  const uint64_t mark = head.empty() ? 0 : kEncryptedSource;
  const auto key_of = [&](uint64_t number) {
    return KeyOf(Table::kInlineData, draft.ino.value, draft.index, number);
  };
  if (start > 0 && length < kGrowingInlineBytes) {
    const Chunk before = PiecesWithin(draft.pieces, start - 1, start);
    std::string inline_data;
    if (!before.empty() && before[0].inlined && before[0].offset + length < kGrowingInlineBytes &&
        metadata_.Get(key_of(before[0].source), &inline_data) &&
        inline_data.size() == before[0].offset + 1 &&
        (before[0].source & kEncryptedSource) == mark &&
        (head.empty() || CipherPlace(inline_data, inline_data.size()) == CipherPlace(head))) {
      metadata_.Put(key_of(before[0].source), inline_data.append(bytes));
      return {start, length, true, before[0].source, before[0].offset + 1};
    }
  }
  const uint64_t number = ++metadata_.head().last_number | mark;
  metadata_.Put(key_of(number), mark == 0 ? bytes : std::string_view(head.append(bytes)),
                /*fresh=*/true);
  return {start, length, true, number, mark == 0 ? 0 : kCipherHeadBytes};
}

void Contents::Write(Ino ino, uint64_t offset, uint32_t length) {
  while (length > 0) {
    const auto start = static_cast<uint32_t>(offset % kChunkBytes);
    const uint32_t end = std::min(start + length, kChunkBytes);
    Draft& draft = ChangeChunk(ino, offset / kChunkBytes);
    Cut(draft, start, end);
    for (uint32_t at = start; at < end;) {
      const Piece piece =
          payload_.empty() ? TakeInline(draft, at, end - at) : TakeFromSegments(at, end - at);
      Place(draft, piece);
      at = piece.end();
    }
    offset += end - start;
    length -= end - start;
  }
}

void Contents::FillSmallHoles(Ino ino, uint64_t index) {
  constexpr size_t kMaxRuns = kChunkBytes / kLeastHoleBytes;
  Draft& draft = ChangeChunk(ino, index);
  if (draft.pieces.size() <= kMaxRuns || metadata_.counts().inline_bytes > kInlineBytesForZeros ||
      draft.pieces.size() - CountSeams(draft.pieces) <= kMaxRuns)
    return;
  // So many holes cannot all be large. The small ones share a record.
  const uint64_t zeros = ++metadata_.head().last_number;
  metadata_.Put(KeyOf(Table::kInlineData, ino.value, index, zeros),
                std::string(kLeastHoleBytes, '\0'), /*fresh=*/true);
  for (const Piece& piece : std::exchange(draft.pieces, {})) {
    const uint32_t hole = draft.pieces.empty() ? 0 : piece.start - draft.pieces.back().end();
    if (hole > 0 && hole < kLeastHoleBytes)
      Place(draft, {piece.start - hole, hole, true, zeros, 0});
    draft.pieces.push_back(piece);
  }
}

void Contents::Move(const cmd::Relocate::Moves& moves) {
  Draft& draft = ChangeChunk(moves.ino, moves.chunk);
  draft.moved = true;
  for (const Piece& old : moves.pieces) {
    for (uint32_t at = old.start; at < old.end();) {
      const Piece copy = TakeFromSegments(at, old.end() - at);
      for (const Piece& now : PiecesWithin(draft.pieces, copy.start, copy.end())) {
        if (!now.IsAlignedWith(old) && !MUTATION("mount-blind-relocate")) continue;
        Cut(draft, now.start, now.end());
        Place(draft, copy.Within(now.start, now.end()));
      }
      at = copy.end();
    }
  }
}

Erasure Contents::Erase(Ino ino, uint64_t offset, uint64_t length) {
  const uint64_t first = offset / kChunkBytes, last = (offset + length - 1) / kChunkBytes;
  const auto erase = [&](uint64_t index) {
    const uint64_t base = index * kChunkBytes;
    const auto from = static_cast<uint32_t>(std::max(offset, base) - base);
    const auto to = static_cast<uint32_t>(std::min<uint64_t>(offset + length - base, kChunkBytes));
    Cut(ChangeChunk(ino, index), from, to);
  };
  if (last - first < kFewChunks) {
    for (uint64_t index = first; index <= last; ++index) erase(index);
    return {};
  }
  erase(first);
  erase(last);
  // No scan shows the chunks that this entry has made. The draft of `last` ends the loop.
  for (auto at = drafts_.upper_bound({ino, first}); at->second.index < last; ++at) {
    Cut(at->second, 0, kChunkBytes);
  }
  return {ino, first + 1, last};
}

size_t Contents::Continue(Erasure& erasure, size_t max) {
  std::vector<uint64_t> found;
  const Result<std::optional<std::string>> rest =
      ReadPage(metadata_.store(), KeyOf(Table::kChunks, erasure.ino.value, erasure.next),
               KeyOf(Table::kChunks, erasure.ino.value, erasure.end), max,
               [&](const mvcc::KeyValue& kv) { found.push_back(NumberIn(kv.key, 1)); });
  metadata_.Note(rest.status());
  erasure.next = rest.ok() && *rest ? NumberIn(**rest, 1) : erasure.end;
  for (const uint64_t index : found) {
    Draft& draft = ChangeChunk(erasure.ino, index);
    Cut(draft, 0, kChunkBytes);
    SaveChunk(draft);
    drafts_.erase({erasure.ino, index});
    // A segment must not pass for dead before the other drafts have put their holds on it.
    if (segments_.size() > kMaxUnsavedSegments) {
      for (const auto& [id, other] : drafts_) Preserve(other, /*goes=*/false);
      SaveSegments();
    }
  }
  return found.size();
}

Contents::Draft& Contents::ChangeChunk(Ino ino, uint64_t index) {
  const auto [at, added] = drafts_.try_emplace({ino, index}, Draft{ino, index});
  Draft& draft = at->second;
  if (added) {
    draft.stored = metadata_.Get(KeyOf(Table::kChunks, ino.value, index), &draft.pieces);
    draft.stored_seams = CountSeams(draft.pieces);
  }
  return draft;
}

void Contents::SaveChunk(Draft& draft) {
  if (!draft.changed) return;
  const std::string key = KeyOf(Table::kChunks, draft.ino.value, draft.index);
  Preserve(draft, /*goes=*/draft.pieces.empty());
  if (draft.pieces.empty()) {
    metadata_.Delete(key);
  } else {
    metadata_.Put(key, draft.pieces, /*fresh=*/!draft.stored);
  }
  for (const Piece& piece : draft.pieces) {
    if (piece.inlined) draft.cut_inline_data.erase(piece.source);
  }
  for (const uint64_t number : draft.cut_inline_data) {
    uint64_t holds = 0;
    if (snapshots_.state().last > 0)
      metadata_.Get(KeyOf(Table::kHolds, draft.ino.value, draft.index, number), &holds);
    if (holds == 0)
      metadata_.Delete(KeyOf(Table::kInlineData, draft.ino.value, draft.index, number));
  }
  Reindex(draft);
}

void Contents::Preserve(const Draft& draft, bool goes) {
  if (!draft.changed || draft.moved || snapshots_.all().empty()) return;
  const std::string chunk = KeyOf(Table::kChunks, draft.ino.value, draft.index);
  Chunk version;
  if (snapshots_.Preserve(chunk, goes) && draft.stored) metadata_.Get(chunk, &version);
  for (const Piece& piece : version) {
    if (!piece.inlined) {
      ++ChangeSegment(piece.source).holds;
      continue;
    }
    const std::string key = KeyOf(Table::kHolds, draft.ino.value, draft.index, piece.source);
    uint64_t holds = 0;
    metadata_.Get(key, &holds);
    metadata_.Put(key, holds + 1);
  }
}

void Contents::Release(std::string_view key, const Chunk& version) {
  const uint64_t ino = NumberIn(key, 0), index = NumberIn(key, 1);
  std::set<uint64_t> unheld;
  for (const Piece& piece : version) {
    if (!piece.inlined) {
      --ChangeSegment(piece.source).holds;
      continue;
    }
    const std::string hold = KeyOf(Table::kHolds, ino, index, piece.source);
    uint64_t holds = 0;
    if (!metadata_.Get(hold, &holds)) metadata_.Note(DamagedRecord());
    if (holds > 1) {
      metadata_.Put(hold, holds - 1);
    } else {
      metadata_.Delete(hold);
      unheld.insert(piece.source);
    }
  }
  if (unheld.empty()) return;
  for (const Piece& piece : ChangeChunk(Ino(ino), index).pieces) {
    if (piece.inlined) unheld.erase(piece.source);
  }
  for (const uint64_t number : unheld)
    metadata_.Delete(KeyOf(Table::kInlineData, ino, index, number));
}

void Contents::Reindex(const Draft& draft) {
  const size_t seams = CountSeams(draft.pieces);
  const auto mark = [&](Table table, size_t limit, uint64_t& size) {
    if ((seams > limit) == (draft.stored_seams > limit)) return;
    metadata_.Mark(KeyOf(table, draft.ino.value, draft.index), seams > limit, size);
  };
  mark(Table::kFragmented, kFragmentedSeams, metadata_.counts().fragmented);
  mark(Table::kBadlyFragmented, kBadlyFragmentedSeams, metadata_.counts().badly_fragmented);
}

void Contents::Cut(Draft& draft, uint32_t from, uint32_t to) {
  for (const Piece& piece : CutOut(draft.pieces, from, to)) {
    draft.changed = true;
    if (piece.inlined) {
      metadata_.counts().inline_bytes -= piece.length;
      draft.cut_inline_data.insert(piece.source);
    } else {
      metadata_.counts().live_bytes -= piece.length;
      ChangeSegment(piece.source).live -= piece.length;
    }
  }
}

void Contents::Place(Draft& draft, const Piece& piece) {
  Insert(draft.pieces, piece);
  draft.changed = true;
  if (piece.inlined) {
    metadata_.counts().inline_bytes += piece.length;
  } else {
    metadata_.counts().live_bytes += piece.length;
    ChangeSegment(piece.source).live += piece.length;
  }
}

Segment& Contents::ChangeSegment(uint64_t number) {
  const auto [at, added] = segments_.try_emplace(number);
  if (added && !metadata_.Get(KeyOf(Table::kSegments, number), &at->second)) {
    metadata_.Note(DamagedRecord());
  }
  if (added) metadata_.counts().held_bytes -= at->second.held_bytes();
  return at->second;
}

// Only one payload names a segment, so one that is dead stays dead.
void Contents::SaveSegments() {
  Counts& counts = metadata_.counts();
  for (const auto& [number, segment] : segments_) {
    const std::string key = KeyOf(Table::kSegments, number);
    if (MUTATION("mount-held-bytes-freed") ? segment.live > 0 : segment.named()) {
      counts.held_bytes += segment.held_bytes();
      metadata_.Put(key, segment);
      continue;
    }
    counts.segment_bytes -= segment.slice.length;
    // A command that comes twice has marked it already.
    if (!metadata_.Delete(key)) metadata_.Mark(KeyOf(Table::kDead, number), false, counts.dead);
    metadata_.Mark(KeyOf(Table::kDead, number), true, counts.dead);
  }
  segments_.clear();
}

void Contents::Save() {
  for (auto& [id, draft] : drafts_) SaveChunk(draft);
  drafts_.clear();
  SaveSegments();
}

}  // namespace cairn::mount
