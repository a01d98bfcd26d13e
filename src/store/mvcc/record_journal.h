// RecordJournal: the changes that transactions made to the records beside the keys
// (WriteTxn::SetRecord and others), in order. They are packed, so a small record takes little more
// than its own bytes. When a million leases end together, a million records arrive here within a
// second.
//
// Threads: as a window's versions (window.h).
#pragma once

#include <absl/functional/function_ref.h>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string_view>
#include <vector>

#include "src/base/prefetch.h"
#include "src/env/guarded.h"

namespace cairn::mvcc {

// Blocks of memory that one window leaves for the next. Fresh pages for a window would cost more
// than writing to it. Any loop may use it.
class BlockPool {
 public:
  static constexpr size_t kBlockBytes = 1 << 20;
  using Block = std::unique_ptr<char[]>;

  explicit BlockPool(size_t keep_blocks) : keep_blocks_(keep_blocks) {}
  Block Take();
  void Give(Block block);

 private:
  size_t keep_blocks_;
  env::Guarded<std::vector<Block>> free_;
};

class RecordJournal {
 public:
  enum class Kind : uint8_t {
    kSet = 0,
    kErase = 1,
    kAdd = 2,  // set, and there was no record of that name
  };
  struct Record {
    Kind kind;
    std::string_view key;
    std::string_view value;
  };
  // Rises from record to record.
  using Position = uint64_t;

  // `pool` outlives it.
  explicit RecordJournal(BlockPool* pool) : pool_(pool) {}
  RecordJournal(const RecordJournal&) = delete;
  RecordJournal& operator=(const RecordJournal&) = delete;
  ~RecordJournal();

  // Returns how many bytes the record takes.
  size_t Append(Kind kind, std::string_view key, std::string_view value);
  size_t size() const { return size_; }
  Record At(Position position) const;
  void PrefetchAt(Position position) const { PrefetchLine(Address(position)); }
  // In the order in which they were appended.
  void Visit(absl::FunctionRef<void(Position, const Record&)> visit) const;

 private:
  // The upper bits of a position are the number of its chunk, the lower ones the offset in it.
  static constexpr int kChunkShift = 32;
  struct Chunk {
    BlockPool::Block block;
    size_t bytes;  // if kBlockBytes, the block is the pool's
    size_t used = 0;
  };
  const char* Address(Position position) const {
    return chunks_[position >> kChunkShift].block.get() + static_cast<uint32_t>(position);
  }
  // Sets *end to the beginning of the next record.
  static Record Read(const char* at, const char** end);
  char* Room(size_t bytes);

  BlockPool* const pool_;
  std::vector<Chunk> chunks_;
  size_t size_ = 0;
};

}  // namespace cairn::mvcc
