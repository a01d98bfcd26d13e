// A block: entries in the order of their keys. A key leaves out what it shares with the one before,
// except at the restarts, where a search begins. docs/reference/formats/disk.md#tables has the
// bytes.
#pragma once

#include <absl/container/inlined_vector.h>

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace cairn::mvcc::tables {

enum class EntryKind : uint8_t {
  kValue = 0,
  kDeletion = 1,
  kAddress = 2,  // the value is in a file of values, and the entry says where
};

// The length of the prefix that both have.
size_t SharedPrefix(std::string_view a, std::string_view b);

class BlockBuilder {
 public:
  explicit BlockBuilder(size_t restart_interval) : restart_interval_(restart_interval) {}
  // Keys rise strictly, also from one block to the next.
  void Add(std::string_view key, EntryKind kind, std::string_view value);
  size_t bytes() const { return used_; }
  std::string_view last_key() const { return last_key_; }
  // Valid until Clear.
  std::string_view Finish();
  void Clear();

 private:
  // Makes room for this many more bytes, and returns its beginning.
  char* Room(size_t bytes);

  const size_t restart_interval_;
  std::string bytes_, last_key_;
  size_t used_ = 0;  // of `bytes_`, which never shrinks
  std::vector<uint32_t> restarts_;
  size_t until_restart_ = 0;
  bool any_ = false;
};

// Accepts any bytes. If they are no block, it ends and is damaged().
class BlockCursor {
 public:
  // `block` outlives its use. The cursor is not valid until it is moved.
  void Reset(std::string_view block);
  void SeekToFirst();
  void Seek(std::string_view target);
  void Next();

  bool Valid() const { return valid_; }
  bool damaged() const { return damaged_; }
  std::string_view key() const { return {key_.data(), key_bytes_}; }
  EntryKind kind() const { return kind_; }
  std::string_view value() const { return value_; }

 private:
  void MoveToRestart(uint32_t restart);

  std::string_view entries_, rest_, value_;
  const char* restarts_ = nullptr;
  uint32_t restart_count_ = 0;
  absl::InlinedVector<char, 64> key_;  // never shrinks
  size_t key_bytes_ = 0;
  EntryKind kind_ = EntryKind::kValue;
  bool valid_ = false, damaged_ = false;
};

}  // namespace cairn::mvcc::tables
