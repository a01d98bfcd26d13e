#include "src/store/mvcc/key_walk.h"

#include <algorithm>
#include <utility>

#include "src/base/check.h"
#include "src/store/mvcc/files/sorted_files.h"

namespace cairn::mvcc {
namespace {

Status DamagedFamily(std::string_view what) {
  return {StatusCode::kDataLoss, "store: an entry of the " + std::string(what) +
                                     " family cannot be decoded; the files are damaged"};
}

class VersionKeys : public FileKeys {
 public:
  VersionKeys(SortedFiles& files, int64_t revision, std::string_view from, Moves* moves)
      : cursor_(files.NewCursor(Family::kVersions)), revision_(revision), moves_(moves) {
    EncodeKeyStart(from, &target_);
    cursor_->Seek(target_);
    Settle();
  }

  bool Valid() const override { return valid_; }
  std::string_view key() const override { return at_.key; }
  Revision mod() const override { return at_.revision; }
  const VersionMeta& meta() const override { return meta_; }
  std::string_view value() const override { return value_; }
  Status status() const override { return damage_.ok() ? cursor_->status() : damage_; }
  bool paused() const override { return paused_; }

  void Next() override {
    current_.assign(VersionKeyPrefix(cursor_->key()));
    int steps = 0;
    do {
      cursor_->Next();
      if (!cursor_->Valid() || !cursor_->key().starts_with(current_)) return Settle();
    } while (!ShouldSeek(++steps, cursor_->value()));
    current_.back() = '\1';  // EncodeKeyEnd of the same key
    cursor_->Seek(current_);
    Settle();
  }

 private:
  // Stops at the first version at or below the revision, of this key or of a later one.
  void Settle() {
    valid_ = false;
    for (int steps = 0; cursor_->Valid(); ++steps) {
      const auto at = DecodeVersionKey(cursor_->key(), &unescaped_);
      const auto meta = DecodeVersion(cursor_->value(), &value_);
      if (!at.has_value() || !meta.has_value()) {
        damage_ = DamagedFamily("versions");
        return;
      }
      at_ = *at;
      if (at->revision.main <= revision_) {
        meta_ = *meta;
        valid_ = true;
        return;
      }
      if (!moves_->Take()) {
        paused_ = true;
        return;
      }
      if (!ShouldSeek(steps, cursor_->value())) {
        cursor_->Next();
      } else {
        EncodeVersionKey(at->key, {revision_, UINT32_MAX}, &target_);
        cursor_->Seek(target_);
        steps = 0;
      }
    }
  }

  std::unique_ptr<SortedFiles::Cursor> cursor_;
  const int64_t revision_;
  Moves* const moves_;
  bool valid_ = false;
  bool paused_ = false;
  VersionKey at_;
  VersionMeta meta_;
  std::string_view value_;
  std::string unescaped_, current_, target_;
  Status damage_;
};

class LatestKeys : public FileKeys {
 public:
  LatestKeys(SortedFiles& files, std::string_view from)
      : cursor_(files.NewCursor(Family::kLatest)) {
    cursor_->Seek(from);
    Decode();
  }

  bool Valid() const override { return valid_; }
  void Next() override {
    cursor_->Next();
    Decode();
  }
  std::string_view key() const override { return cursor_->key(); }
  Revision mod() const override { return latest_.mod; }
  const VersionMeta& meta() const override { return latest_.meta; }
  std::string_view value() const override { return {}; }
  Status status() const override { return damage_.ok() ? cursor_->status() : damage_; }
  bool paused() const override { return false; }

 private:
  void Decode() {
    valid_ = cursor_->Valid();
    if (!valid_) return;
    const auto latest = DecodeLatest(cursor_->value());
    if (latest.has_value()) {
      latest_ = *latest;
    } else {
      valid_ = false;
      damage_ = DamagedFamily("latest");
    }
  }

  std::unique_ptr<SortedFiles::Cursor> cursor_;
  bool valid_ = false;
  LatestMeta latest_;
  Status damage_;
};

}  // namespace

std::unique_ptr<FileKeys> OpenFileKeys(SortedFiles& files, WalkOver over, int64_t revision,
                                       std::string_view from, Moves* moves) {
  if (over == WalkOver::kLatest) return std::make_unique<LatestKeys>(files, from);
  return std::make_unique<VersionKeys>(files, revision, from, moves);
}

KeyWalk::KeyWalk(const ReadView& view, WalkOver over, int64_t revision, std::string_view from,
                 std::string_view to, size_t moves, std::unique_ptr<FileKeys> files)
    : view_(view),
      revision_(revision),
      to_(to),
      moves_{std::max(moves, Moves::kLeast)},
      file_moves_(moves_),
      files_(files != nullptr
                 ? std::move(files)
                 : OpenFileKeys(*view.files, view.latest_is_right() ? over : WalkOver::kVersions,
                                revision, from, &file_moves_)) {
  CHECK(over == WalkOver::kVersions || revision >= view.files_may_reach);
  for (Window* window : view.windows) {
    if (window->base_revision() >= revision) break;
    const Window::KeyIndex& keys = window->OrderedKeys(revision);
    memory_.push_back({keys.lower_bound(from), keys.end()});
  }
  Settle();
}

Status KeyWalk::status() const { return valid_ ? OkStatus() : files_->status(); }

void KeyWalk::Next() {
  if (in_memory_ != nullptr) PassInMemory(in_memory_);
  if (in_files_) files_->Next();
  Settle();
}

const KeyState* KeyWalk::LeastInMemory() const {
  const KeyState* least = nullptr;
  for (const Source& source : memory_) {
    if (source.at == source.end || *source.at == least) continue;
    if (least == nullptr || (*source.at)->key() < least->key()) least = *source.at;
  }
  return least;
}

void KeyWalk::PassInMemory(const KeyState* state) {
  for (Source& source : memory_) {
    if (source.at != source.end && *source.at == state) ++source.at;
  }
}

void KeyWalk::Settle() {
  while (true) {
    valid_ = in_files_ = false;
    in_memory_ = LeastInMemory();
    if (!files_->Valid() && !files_->status().ok()) return;  // what follows is not known
    if (in_memory_ == nullptr && !files_->Valid() && !files_->paused()) return;
    const bool unknown =
        files_->paused() && (in_memory_ == nullptr || in_memory_->key() >= files_->key());
    if (unknown || !moves_.Take()) return Pause();
    // Which side has the lesser key: below 0, memory; above 0, the files; 0, both have it.
    int order = -1;
    if (in_memory_ == nullptr) {
      order = 1;
    } else if (files_->Valid()) {
      order = in_memory_->key().compare(files_->key());
    }
    if (order > 0) in_memory_ = nullptr;
    in_files_ = order >= 0;
    if (Beyond(in_memory_ != nullptr ? in_memory_->key() : files_->key())) return;

    const Version* version = nullptr;
    if (in_memory_ != nullptr) version = Reader::InMemory(*in_memory_, revision_, view_);
    if (version != nullptr ? TakeMemory(*version) : in_files_ && TakeFile()) return;
    if (in_memory_ != nullptr) PassInMemory(in_memory_);
    if (in_files_) files_->Next();
  }
}

void KeyWalk::Pause() {
  const bool files = files_->Valid() || files_->paused();
  resume_key_ = files ? files_->key() : in_memory_->key();
  if (in_memory_ != nullptr && in_memory_->key() < resume_key_) resume_key_ = in_memory_->key();
  in_memory_ = nullptr;
  paused_ = !Beyond(resume_key_);
}

bool KeyWalk::TakeMemory(const Version& version) {
  if (!version.live()) return false;
  key_ = version.key();
  mod_ = version.revision();
  meta_ = version.meta();
  value_ = version.value();
  return valid_ = true;
}

bool KeyWalk::TakeFile() {
  if (!files_->meta().live()) return false;
  key_ = files_->key();
  mod_ = files_->mod();
  meta_ = files_->meta();
  value_ = files_->value();
  return valid_ = true;
}

}  // namespace cairn::mvcc
