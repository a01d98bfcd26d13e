// SharedCache: one session's view of the blocks that programs of one machine keep in common memory.
// docs/internals/volumes.md#the-shared-cache explains it.
//
// The memory follows one chain of commits, whose newest is the *tip*. A block has one slot, which says
// at which tip its bytes were right, and one mark, which says when it last changed. So it serves
// readers of old and new snapshots alike. Nobody takes a lock, and a program may stop or die anywhere:
//
//   - Marks only rise, and are set before the tip moves.
//   - The tip moves by one atomic exchange, and only to a commit that is known to follow it.
//   - Slots and tips have checksums. A torn slot is a miss, and a torn tip begins a new chain.
#pragma once

#include <absl/functional/function_ref.h>

#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <memory>
#include <optional>
#include <unordered_set>

#include "src/services/volumes/format/messages.h"

namespace cairn::volumes {

// SharedCache::BytesFor(slots()) bytes, which begin as zeros.
class SharedMemory {
 public:
  virtual ~SharedMemory() = default;
  virtual size_t slots() const = 0;
  virtual char* data() = 0;
  // Nobody may touch bytes before somebody has reserved them. False: there is no room.
  virtual bool Reserve(size_t offset, size_t count) = 0;
};

class SharedCache {
 public:
  // The bytes of a block at the new snapshot, or null.
  using Source = absl::FunctionRef<const char*(uint64_t block)>;

  static size_t BytesFor(size_t slots);

  // With null, or without room, it finds and keeps nothing.
  explicit SharedCache(std::shared_ptr<SharedMemory> memory);

  // ---- The session moves to another snapshot

  // Gives Begin::shared.
  Commit Offer();
  // The reply has come. Until MoveTo, Get gives blocks that its patches fit.
  void OnReply(const Reply& reply);
  void NoteChange(uint64_t block);
  // All changes since each of `bases` are noted. `newest`: no tip that was offered can follow
  // `snapshot`.
  void MoveTo(const Snapshot& snapshot, std::initializer_list<Commit> bases, bool newest);
  // Gives the others the changed blocks, after MoveTo. It leaves them out if there are over `most`.
  void Publish(size_t most, Source source);
  void Forget();

  // ---- Blocks at the session's snapshot

  // A cheap guess at Get's result.
  bool SeemsToHave(uint64_t block) const;
  // If it fails, `to` is undefined.
  bool Get(uint64_t block, BlockSpan to) const;
  bool Put(uint64_t block, const char* bytes);
  // How many blocks it can keep for this session.
  size_t capacity() const { return anchor_ && refused_ == 0 ? slots_ : 0; }

 private:
  struct Tip {
    uint64_t number = 0;  // unique within the memory
    uint64_t chain = 0;   // the number of its first tip
    uint64_t time = 0;    // rises as the revision does, and also from chain to chain
    Commit commit = {};
    uint64_t blocks = 0;
    uint64_t checksum = 0;
  };
  struct Control;
  struct Label;

  static size_t ChunksAt(size_t slots);
  Control& control() const;
  uint64_t& MarkOf(uint64_t block) const;
  uint64_t& IsReserved(uint64_t block) const;
  size_t ChunkAt(uint64_t block) const;
  char* LabelOf(uint64_t block) const;
  char* BytesOf(uint64_t block) const;

  // Its chain is 0 if there is none, or if it is torn.
  Tip ReadTip() const;
  std::optional<Tip> Replace(const Tip& old, Tip next);
  std::optional<Tip> Advance(const Tip& tip, const Snapshot& snapshot);
  bool IsAsAtAnchor(uint64_t block) const;
  bool Fits(const Label& label, uint64_t block) const;
  void SetAnchor(const std::optional<Tip>& tip);

  std::shared_ptr<SharedMemory> memory_;
  size_t slots_ = 0;
  char* data_ = nullptr;
  Tip offered_;
  bool covered_ = false;  // the member has told all changes since `offered_`
  // A tip in the past of the session's snapshot, and the blocks that may differ from it.
  std::optional<Tip> anchor_;
  std::unordered_set<uint32_t> changed_;
  uint64_t changed_from_ = UINT64_MAX;
  std::unordered_set<uint32_t> unpublished_;
  uint32_t refused_ = 0;  // so many more Puts do not ask for room
};

}  // namespace cairn::volumes
