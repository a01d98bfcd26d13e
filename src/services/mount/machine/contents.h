// Contents: the chunks of files, their inline data, and the counts of the segments that they name.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "src/services/mount/machine/commands.h"
#include "src/services/mount/machine/metadata.h"
#include "src/services/mount/machine/snapshots.h"

namespace cairn::mount {

// The chunks [next, end) of a file are still to be deleted.
struct Erasure {
  Ino ino{};
  uint64_t next = 0;
  uint64_t end = 0;

  bool done() const { return next >= end; }
};

class Contents {
 public:
  Contents(Metadata& metadata, Snapshots& snapshots) : metadata_(metadata), snapshots_(snapshots) {}

  // Write and Move take their bytes from these, in order, until EndPayload. False: a segment is not
  // above the floor, so it may have been given back. Nothing has begun then.
  bool BeginPayload(std::span<const NewSegment> segments, std::string_view inline_data);
  // The next inline data is encrypted, unless `head` is empty.
  void SetCipherHead(std::string_view head) { cipher_head_ = head; }
  void EndPayload();
  void Write(Ino ino, uint64_t offset, uint32_t length);
  // If the chunk has very many holes, the small ones get zeros. The cleaner can then join its pieces.
  void FillSmallHoles(Ino ino, uint64_t index);
  void Move(const cmd::Relocate::Moves& moves);

  // Makes a hole. If that covers more than a few chunks, those are left for Continue.
  Erasure Erase(Ino ino, uint64_t offset, uint64_t length);
  // Deletes up to `max` chunks, and returns how many.
  size_t Continue(Erasure& erasure, size_t max);

  // This version of the chunk with that key is deleted.
  void Release(std::string_view key, const Chunk& version);

  // At the end of an entry, before Metadata::End.
  void Save();

 private:
  // A chunk that this entry uses. It is written once, because the store keeps each version.
  struct Draft {
    Ino ino{};
    uint64_t index = 0;
    Chunk pieces{};
    std::set<uint64_t> cut_inline_data{};
    size_t stored_seams = 0;
    bool stored = false;
    bool changed = false;
    bool moved = false;  // its bytes are the same, so snapshots can go on sharing it
  };

  Draft& ChangeChunk(Ino ino, uint64_t index);
  void SaveChunk(Draft& draft);
  // Saves the stored chunk if a snapshot needs it, and holds what it names.
  void Preserve(const Draft& draft, bool goes);
  void Reindex(const Draft& draft);
  void Cut(Draft& draft, uint32_t from, uint32_t to);
  void Place(Draft& draft, const Piece& piece);
  // The next bytes of the payload, for the place `start`.
  Piece TakeFromSegments(uint32_t start, uint32_t max);
  Piece TakeInline(const Draft& draft, uint32_t start, uint32_t length);
  Segment& ChangeSegment(uint64_t number);
  void SaveSegments();

  Metadata& metadata_;
  Snapshots& snapshots_;
  std::span<const NewSegment> payload_;
  size_t payload_at_ = 0;
  uint32_t payload_offset_ = 0;
  std::string_view inline_data_;
  std::string cipher_head_;               // for its first byte
  std::map<uint64_t, Segment> segments_;  // changed, not written yet, and not in Counts::held_bytes
  std::map<std::pair<Ino, uint64_t>, Draft> drafts_;
};

}  // namespace cairn::mount
