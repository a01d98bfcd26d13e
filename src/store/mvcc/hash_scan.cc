#include "src/store/mvcc/hash_scan.h"

#include <algorithm>
#include <string>
#include <utility>

#include "src/base/check.h"
#include "src/base/checksum.h"
#include "src/base/wire.h"
#include "src/store/mvcc/codec.h"
#include "src/store/mvcc/files/sorted_files.h"
#include "src/store/mvcc/key_walk.h"

namespace cairn::mvcc {
namespace {

constexpr Revision kNewest{INT64_MAX, UINT32_MAX};

Status UndecodableVersion() {
  return {StatusCode::kDataLoss, "store: an entry of the versions family cannot be decoded"};
}

// One piece of a scan: versions in the order of the family `versions`, by key and newest first.
//
// A key's versions in memory are all newer than those in the files. So for each key, the versions
// in memory come first, then those in the files up to the files revision.
class Piece {
 public:
  // Visits versions at or below `revision`, beginning with the key `key` at revision `from`.
  // `moves` is as for KeyWalk.
  Piece(const ReadView& view, int64_t revision, std::string_view key, Revision from, size_t moves)
      : view_(view),
        revision_(revision),
        memory_moves_{moves},
        file_moves_{moves},
        cursor_(view.files->NewCursor(Family::kVersions, SortedFiles::Reach::kStepwise)),
        file_limit_(std::min(revision, view.files_revision)) {
    for (Window* window : view.windows) {
      if (window->base_revision() >= revision) break;
      const Window::KeyIndex& keys = window->OrderedKeys(revision);
      memory_.push_back({keys.lower_bound(key), keys.end()});
    }
    EncodeVersionKey(key, std::min(from, Revision{file_limit_, UINT32_MAX}), &target_);
    cursor_->Seek(target_);
    ReadFile();
    EnterMemory();
    if (state_ != nullptr && state_->key() == key) {
      version_ = Reader::InMemory(*state_, std::min(revision, from.main), view_);
      while (version_ != nullptr && version_->revision() > from) version_ = Older(*version_);
    }
  }

  bool Valid() {
    // Memory does not run ahead of the files: the next piece would have to begin behind it again.
    while (status_.ok() && state_ != nullptr && version_ == nullptr &&
           (file_ == File::kEnd || state_->key() <= at_.key)) {
      if (!memory_moves_.Take()) {
        paused_ = true;
        return false;
      }
      LeaveKeyInMemory();
    }
    if (!status_.ok()) return false;
    paused_ = file_ == File::kUnknown && !InMemory();
    return InMemory() || file_ == File::kVersion;
  }
  // If not Valid() before the end: either the files' error, or the moves are used up.
  const Status& status() const { return status_; }
  bool paused() const { return paused_; }
  // No key before this one is left.
  std::string_view resume_key() const {
    if (file_ == File::kEnd) return state_->key();
    return state_ == nullptr ? at_.key : std::min(state_->key(), at_.key);
  }

  // These describe the current version.
  std::string_view key() const { return InMemory() ? state_->key() : at_.key; }
  Revision revision() const { return InMemory() ? version_->revision() : at_.revision; }
  // The next two need this first. False: see status().
  [[nodiscard]] bool Load() {
    if (InMemory()) return true;
    if (!cursor_->Load()) {
      status_ = cursor_->status();
    } else if (const auto meta = DecodeVersion(cursor_->value(), &file_value_)) {
      file_meta_ = *meta;
    } else {
      status_ = UndecodableVersion();
    }
    return status_.ok();
  }
  VersionMeta meta() const { return InMemory() ? version_->meta() : file_meta_; }
  std::string_view value() const { return InMemory() ? version_->value() : file_value_; }

  void Next() {
    if (InMemory()) {
      version_ = Older(*version_);
    } else {
      cursor_->Next();
      ReadFile();
    }
  }
  // Moves to the next key.
  void NextKey() {
    const std::string key(this->key());
    if (state_ != nullptr && state_->key() == key) LeaveKeyInMemory();
    const auto in_file = [&] { return file_ == File::kVersion && at_.key == key; };
    for (int i = 0; in_file() && i < kStepsBeforeSeek; ++i) {
      cursor_->Next();
      ReadFile();
    }
    if (in_file()) {
      EncodeKeyEnd(key, &target_);
      cursor_->Seek(target_);
      ReadFile();
    }
  }

 private:
  struct Source {
    Window::KeyIndex::const_iterator at, end;
  };
  // The cursor's position. kUnknown: the moves are used up, and nothing but its key is known of
  // at_.
  enum class File { kEnd, kVersion, kUnknown };

  bool InMemory() const {
    if (version_ == nullptr || file_ == File::kEnd) return version_ != nullptr;
    const int order = state_->key().compare(at_.key);
    return order < 0 || (order == 0 && file_ == File::kVersion);
  }
  const Version* Older(const Version& version) const {
    return version.older_main > view_.files_revision ? version.older : nullptr;
  }
  void EnterMemory() {
    state_ = nullptr;
    for (const Source& source : memory_) {
      if (source.at == source.end) continue;
      if (state_ == nullptr || (*source.at)->key() < state_->key()) state_ = *source.at;
    }
    version_ = state_ == nullptr ? nullptr : Reader::InMemory(*state_, revision_, view_);
  }
  void LeaveKeyInMemory() {
    for (Source& source : memory_) {
      if (source.at != source.end && *source.at == state_) ++source.at;
    }
    EnterMemory();
  }
  // Skips versions that are still in memory, or above the revision.
  void ReadFile() {
    file_ = File::kEnd;
    for (int steps = 0; cursor_->Valid(); ++steps) {
      if (cursor_->deleted()) {  // the store itself deletes no version
        cursor_->Next();
        continue;
      }
      const auto at = DecodeVersionKey(cursor_->key(), &unescaped_);
      if (!at.has_value()) {
        status_ = UndecodableVersion();
        return;
      }
      at_ = *at;
      file_ = at->revision.main <= file_limit_ ? File::kVersion : File::kUnknown;
      if (file_ == File::kVersion || !file_moves_.Take()) return;
      file_ = File::kEnd;
      if (steps < kStepsBeforeSeek) {
        cursor_->Next();
      } else {
        EncodeVersionKey(at->key, {file_limit_, UINT32_MAX}, &target_);
        cursor_->Seek(target_);
        steps = 0;
      }
    }
    status_ = cursor_->status();
  }

  const ReadView& view_;
  const int64_t revision_;
  Moves memory_moves_, file_moves_;
  const std::unique_ptr<SortedFiles::Cursor> cursor_;
  const int64_t file_limit_;
  std::vector<Source> memory_;
  const KeyState* state_ = nullptr;
  const Version* version_ = nullptr;
  File file_ = File::kEnd;
  VersionKey at_;
  VersionMeta file_meta_;
  std::string_view file_value_;
  std::string target_, unescaped_;
  bool paused_ = false;
  Status status_;
};

class HashScanImpl final : public HashScan {
 public:
  HashScanImpl(const ReadView& view, Pins& pins, int64_t revision, int64_t compacted)
      : view_(view),
        revision_(revision),
        compacted_(compacted),
        // The hash needs only what a compaction at this revision leaves.
        pin_(pins, compacted),
        hash_(Checksum({}, static_cast<uint64_t>(revision))) {
    hash_ = Checksum({}, hash_ ^ static_cast<uint64_t>(compacted));
  }

  Result<bool> Step(size_t max_versions, size_t max_bytes) override;
  void Limit(std::string from, uint64_t versions) override {
    key_ = std::move(from);
    versions_left_ = versions;
  }
  uint64_t hash() const override { return hash_; }
  const std::string& rest() const override { return rest_; }
  int64_t revision() const override { return revision_; }
  int64_t compacted_revision() const override { return compacted_; }

 private:
  // The next piece begins at the first version at or after this one.
  void GoOnFrom(std::string_view key, Revision from) {
    if (key != key_) hidden_ = false;
    key_ = key;
    from_ = from;
  }
  void Include(std::string_view key, Revision revision, const VersionMeta& meta,
               std::string_view value);

  const ReadView& view_;
  const int64_t revision_, compacted_;
  const Pins::Pin pin_;
  uint64_t hash_;
  bool done_ = false;
  // Where the next piece begins.
  std::string key_;
  Revision from_ = kNewest;
  bool hidden_ = false;  // a newer version hides the rest of key_
  uint64_t versions_left_ = UINT64_MAX;
  std::string rest_;  // set once they are used up
  std::string record_;
};

Result<bool> HashScanImpl::Step(size_t max_versions, size_t max_bytes) {
  if (done_) return false;
  max_versions = std::max(max_versions, Moves::kLeast);
  if (!OrderSome(view_, revision_, max_versions)) return true;
  Piece piece(view_, revision_, key_, from_, max_versions);
  size_t versions = 0, bytes = 0;
  while (piece.Valid()) {
    done_ = !rest_.empty() && piece.key() >= rest_;
    if (done_) return false;
    const Revision at = piece.revision();
    GoOnFrom(piece.key(), at);
    if (versions > 0 && (versions >= max_versions || bytes >= max_bytes)) return true;
    ++versions;
    // Hidden versions do not count, because the files of different members have different ones.
    // docs/reference/formats/disk.md#store says which are hidden.
    if ((at.main >= compacted_ || !hidden_) && !piece.Load()) break;
    if (at.main >= compacted_ || (!hidden_ && piece.meta().live())) {
      bytes += key_.size() + piece.value().size();
      Include(key_, at, piece.meta(), piece.value());
    }
    hidden_ |= at.main <= compacted_;
    from_ = at.sub > 0 ? Revision{at.main, at.sub - 1} : Revision{at.main - 1, UINT32_MAX};
    if (at.main < compacted_) {
      piece.NextKey();
    } else {
      piece.Next();
    }
  }
  if (!piece.status().ok()) return piece.status();
  done_ = !piece.paused();
  if (done_) rest_.clear();
  if (!done_ && piece.resume_key() != key_) GoOnFrom(piece.resume_key(), kNewest);
  return !done_;
}

void HashScanImpl::Include(std::string_view key, Revision revision, const VersionMeta& meta,
                           std::string_view value) {
  record_.clear();
  WireWriter w(&record_);
  w.String(key);
  w.Varint(static_cast<uint64_t>(revision.main));
  w.Varint(static_cast<uint64_t>(revision.sub));
  w.Varint(static_cast<uint64_t>(meta.create_revision));
  w.Varint(static_cast<uint64_t>(meta.version));
  w.Varint(static_cast<uint64_t>(meta.lease));
  w.Bytes(value);
  hash_ = Checksum(record_, hash_);
  versions_left_ -= std::min<uint64_t>(versions_left_, 1 + record_.size() / 1024);
  if (versions_left_ == 0) rest_ = std::string(key) + '\0';
}

}  // namespace

std::unique_ptr<HashScan> NewHashScan(const ReadView& view, Pins& pins, int64_t revision,
                                      int64_t compacted) {
  return std::make_unique<HashScanImpl>(view, pins, revision, compacted);
}

}  // namespace cairn::mvcc
