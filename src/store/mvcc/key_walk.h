// KeyWalk: the keys that exist at a revision, in order, merged from memory and files.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/check.h"
#include "src/store/mvcc/files/sorted_files.h"
#include "src/store/mvcc/reader.h"

namespace cairn::mvcc {

// The files' part: keys in order, each with its newest version at or below a revision.
class FileKeys {
 public:
  virtual ~FileKeys() = default;
  virtual bool Valid() const = 0;
  virtual void Next() = 0;
  // `key` is after the current one.
  virtual void SkipTo(std::string_view key) = 0;
  virtual std::string_view key() const = 0;
  virtual Revision mod() const = 0;
  virtual bool live() const { return meta().live(); }
  // A large value is a read of its own, and its metadata is stored with it. Unless loaded(), meta()
  // and value() need a Load first. That returns false after an error.
  virtual bool loaded() const { return true; }
  [[nodiscard]] virtual bool Load() { return true; }
  virtual const VersionMeta& meta() const = 0;  // not live() for a tombstone
  virtual std::string_view value() const = 0;
  virtual Status status() const = 0;
  // True if it stopped before its end because the moves are used up. key() is where it stopped, and
  // nothing more is known of that key.
  virtual bool paused() const = 0;
};

// How many steps a walk may still take. Each key that it looks at takes one or a few. Keys that do
// not exist at the revision count too, so this also bounds the time of walks that find little.
// The files have moves of their own. They skip ahead, and could leave none for an earlier key in
// memory. Then no piece of a scan would get further.
struct Moves {
  static constexpr size_t kLeast = 64;  // always enough to get past a key
  size_t left = SIZE_MAX;
  bool Take() { return left > 0 && left-- > 0; }
};

// Which family a walk reads. `versions` has values and the past. `latest` is much smaller, with one
// entry for each key, but it has only the newest state.
enum class WalkOver : uint8_t { kVersions, kLatest };

// Starts at the first key at or after `from`. From `to` on, unless that is empty, it may end early.
// `to` and `moves` outlive it.
std::unique_ptr<FileKeys> OpenFileKeys(SortedFiles& files, WalkOver over, int64_t revision,
                                       std::string_view from, std::string_view to, Moves* moves,
                                       Wait wait = Wait::kYes);

class KeyWalk {
 public:
  // Visits the keys in [from, to). An empty `to` means no end. kLatest needs a `revision` at or
  // above ReadView::files_may_reach. `files`: what has been read of them already, or null. The walk
  // then reads no more of them than their entries lack.
  KeyWalk(const ReadView& view, WalkOver over, int64_t revision, std::string_view from,
          std::string_view to, size_t moves = SIZE_MAX, std::unique_ptr<FileKeys> files = nullptr,
          Wait wait = Wait::kYes);

  bool Valid() const { return valid_; }
  void Next();
  // These describe the current key.
  std::string_view key() const { return key_; }
  Revision mod() const { return mod_; }
  // These three may read the files. An error ends the walk, and they return false.
  [[nodiscard]] bool LoadMeta() { return has_meta_ || FindMeta(); }
  [[nodiscard]] bool LoadValue() { return has_value_ || ReadValue(); }  // with the metadata
  // True if the key is within the spec's bounds on revisions.
  bool Passes(const RangeSpec& spec);
  bool has_meta() const { return has_meta_; }
  const VersionMeta& meta() const {
    CHECK(has_meta_);
    return meta_;
  }
  // It may be empty in a walk over kLatest.
  std::string_view value() const {
    CHECK(has_value_);
    return value_;
  }
  // The error that ended the walk; Ok if it reached its end or has paused.
  Status status() const;
  // True if the walk ended because its moves are used up. No key before resume_key() is left.
  bool paused() const { return paused_; }
  std::string_view resume_key() const { return resume_key_; }

 private:
  struct Source {
    const Window::KeyIndex* keys;
    Window::KeyIndex::const_iterator at, end;
  };
  bool Beyond(std::string_view key) const { return !to_.empty() && key >= to_; }
  const KeyState* LeastInMemory() const;
  void PassInMemory(const KeyState* state);
  void Settle();
  void FindLive();
  void PassDead(std::string_view key);
  void SkipByLatest();
  void Pause();
  bool TakeMemory(const Version& version);
  bool TakeFile();
  bool FindMeta();
  bool ReadValue();
  bool Fail(Status error);

  const ReadView& view_;
  const WalkOver over_;
  const int64_t revision_;
  const Wait wait_;
  const bool reads_files_;
  const std::string to_;
  Moves moves_, file_moves_;
  std::vector<Source> memory_;
  std::unique_ptr<FileKeys> files_;
  // Where the current key was found. Next moves on from it there.
  const KeyState* in_memory_ = nullptr;
  bool in_files_ = false;
  // The keys that were passed since the last live one, for EmptyRanges.
  size_t dead_keys_ = 0;
  std::string dead_from_, dead_to_;
  const uint64_t creations_;

  bool paused_ = false;
  std::string resume_key_;
  bool valid_ = false;
  std::string_view key_;
  Revision mod_;
  VersionMeta meta_;
  std::string_view value_;
  bool has_meta_ = false, has_value_ = false;
  Status error_;
};

}  // namespace cairn::mvcc
