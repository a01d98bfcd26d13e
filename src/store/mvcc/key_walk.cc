#include "src/store/mvcc/key_walk.h"

#include <algorithm>
#include <utility>

#include "src/base/check.h"
#include "src/store/mvcc/files/sorted_files.h"
#include "src/store/mvcc/memory/empty_ranges.h"

namespace cairn::mvcc {
namespace {

Status DamagedFamily(std::string_view what) {
  return {StatusCode::kDataLoss, "store: an entry of the " + std::string(what) +
                                     " family cannot be decoded; the files are damaged"};
}

SortedFiles::Reach Stepwise(Wait wait) {
  return wait == Wait::kYes ? SortedFiles::Reach::kStepwise : SortedFiles::Reach::kStepwiseNow;
}

class VersionKeys final : public FileKeys {
 public:
  VersionKeys(SortedFiles& files, int64_t revision, std::string_view from, std::string_view to,
              Moves* moves, Wait wait)
      : cursor_(files.NewCursor(Family::kVersions, Stepwise(wait))),
        revision_(revision),
        to_(to),
        moves_(moves) {
    SkipTo(from);
  }

  void SkipTo(std::string_view key) override {
    EncodeKeyStart(key, &target_);
    cursor_->Seek(target_);
    Settle();
  }

  bool Valid() const override { return valid_; }
  std::string_view key() const override { return at_.key; }
  Revision mod() const override { return at_.revision; }
  bool live() const override { return !loaded_ || meta_.live(); }  // no tombstone is large
  bool loaded() const override { return loaded_; }
  bool Load() override {
    if (!loaded_) valid_ = cursor_->Load() && Decode();
    return valid_;
  }
  const VersionMeta& meta() const override {
    CHECK(loaded_);
    return meta_;
  }
  std::string_view value() const override {
    CHECK(loaded_);
    return value_;
  }
  Status status() const override { return damage_.ok() ? cursor_->status() : damage_; }
  bool paused() const override { return paused_; }

  void Next() override {
    current_.assign(VersionKeyPrefix(cursor_->key()));
    int steps = 0;
    do {
      cursor_->Next();
      if (!cursor_->Valid() || !cursor_->key().starts_with(current_)) return Settle();
    } while (++steps < kStepsBeforeSeek);
    current_.back() = '\1';  // EncodeKeyEnd of the same key
    cursor_->Seek(current_);
    Settle();
  }

 private:
  bool Decode() {
    const auto meta = DecodeVersion(cursor_->value(), &value_);
    if (!meta.has_value()) {
      damage_ = DamagedFamily("versions");
      return false;
    }
    meta_ = *meta;
    return loaded_ = true;
  }

  // Stops at the first version at or below the revision, of this key or of a later one.
  void Settle() {
    valid_ = loaded_ = paused_ = false;
    for (int steps = 0; cursor_->Valid(); ++steps) {
      if (cursor_->deleted()) {  // the store itself deletes no version
        cursor_->Next();
        continue;
      }
      const auto at = DecodeVersionKey(cursor_->key(), &unescaped_);
      if (!at.has_value()) {
        damage_ = DamagedFamily("versions");
        return;
      }
      at_ = *at;
      if (at->revision.main <= revision_) {
        valid_ = !cursor_->loaded() || Decode();
        return;
      }
      if (!to_.empty() && at->key >= to_) return;
      if (!moves_->Take()) {
        paused_ = true;
        return;
      }
      if (steps < kStepsBeforeSeek) {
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
  const std::string_view to_;
  Moves* const moves_;
  bool valid_ = false, loaded_ = false;
  bool paused_ = false;
  VersionKey at_;
  VersionMeta meta_;
  std::string_view value_;
  std::string unescaped_, current_, target_;
  Status damage_;
};

// A deleted key appears as a tombstone, so it takes a move and can end the walk.
class LatestKeys final : public FileKeys {
 public:
  LatestKeys(SortedFiles& files, std::string_view from, Wait wait)
      : cursor_(files.NewCursor(Family::kLatest, Stepwise(wait))) {
    SkipTo(from);
  }

  void SkipTo(std::string_view key) override {
    cursor_->Seek(key);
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
    valid_ = cursor_->Load();
    if (!valid_) return;
    const auto latest = cursor_->deleted() ? LatestMeta{} : DecodeLatest(cursor_->value());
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
                                       std::string_view from, std::string_view to, Moves* moves,
                                       Wait wait) {
  if (over == WalkOver::kLatest) return std::make_unique<LatestKeys>(files, from, wait);
  return std::make_unique<VersionKeys>(files, revision, from, to, moves, wait);
}

KeyWalk::KeyWalk(const ReadView& view, WalkOver over, int64_t revision, std::string_view from,
                 std::string_view to, size_t moves, std::unique_ptr<FileKeys> files, Wait wait)
    : view_(view),
      over_(over),
      revision_(revision),
      wait_(wait),
      reads_files_(files == nullptr),
      to_(to),
      moves_{std::max(moves, Moves::kLeast)},
      file_moves_(moves_),
      files_(files != nullptr
                 ? std::move(files)
                 : OpenFileKeys(*view.files, view.latest_is_right() ? over : WalkOver::kVersions,
                                revision, from, to_, &file_moves_, wait)),
      creations_(view.empty_ranges->creations()) {
  CHECK(over == WalkOver::kVersions || revision >= view.files_may_reach);
  for (Window* window : view.windows) {
    if (window->base_revision() >= revision) break;
    const Window::KeyIndex& keys = window->OrderedKeys(revision);
    memory_.push_back({&keys, keys.lower_bound(from), keys.end()});
  }
  Settle();
}

Status KeyWalk::status() const { return valid_ || !error_.ok() ? error_ : files_->status(); }

void KeyWalk::Next() {
  if (!valid_) return;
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
  dead_keys_ = 0;
  FindLive();
  // The walk may have missed a key that its own caller has created meanwhile.
  if (dead_keys_ < EmptyRanges::kLeastKeys || view_.empty_ranges->creations() != creations_ ||
      !status().ok()) {
    return;
  }
  // After a pause, the range of the next piece joins this one.
  view_.empty_ranges->Learn(view_, dead_from_, paused_ ? resume_key_ : dead_to_, revision_,
                            dead_keys_);
}

void KeyWalk::FindLive() {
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
    const std::string_view key = in_memory_ != nullptr ? in_memory_->key() : files_->key();
    if (Beyond(key)) return;

    const Version* version = nullptr;
    if (in_memory_ != nullptr) version = Reader::InMemory(*in_memory_, revision_, view_);
    if (version != nullptr ? TakeMemory(*version) : in_files_ && TakeFile()) return;
    PassDead(key);
  }
}

void KeyWalk::PassDead(std::string_view key) {
  if (dead_keys_++ == 0) dead_from_ = key;
  const std::string_view end =
      dead_keys_ % kStepsBeforeSeek == 0 ? view_.empty_ranges->EndOf(key, revision_) : "";
  if (end.empty()) {
    if (dead_keys_ >= EmptyRanges::kLeastKeys) dead_to_.assign(key).push_back('\0');
    if (in_memory_ != nullptr) PassInMemory(in_memory_);
    if (in_files_) files_->Next();
  } else {
    dead_to_ = end;
    for (Source& source : memory_) source.at = source.keys->lower_bound(end);
    if ((files_->Valid() || files_->paused()) && files_->key() < end) files_->SkipTo(end);
  }
  // Also after a jump, because many more ranges may follow, and each costs a seek in every run.
  if (in_files_ && dead_keys_ % EmptyRanges::kLeastKeys == 0) SkipByLatest();
}

// Tombstones stay in `versions` until a compaction, but `latest` loses them much sooner.
void KeyWalk::SkipByLatest() {
  if (over_ == WalkOver::kLatest || !view_.latest_is_right() || revision_ < view_.files_may_reach ||
      !reads_files_ || !files_->Valid() || Beyond(files_->key())) {
    return;
  }
  auto latest = std::make_unique<LatestKeys>(*view_.files, files_->key(), wait_);
  if (!latest->Valid()) {
    files_ = std::move(latest);  // at its end, or with its error
  } else if (latest->key() > files_->key()) {
    files_->SkipTo(latest->key());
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
  has_meta_ = has_value_ = true;
  return valid_ = true;
}

bool KeyWalk::TakeFile() {
  if (!files_->live()) return false;
  key_ = files_->key();
  mod_ = files_->mod();
  has_meta_ = has_value_ = files_->loaded();
  if (has_value_) {
    meta_ = files_->meta();
    value_ = files_->value();
  }
  return valid_ = true;
}

bool KeyWalk::Passes(const RangeSpec& spec) {
  const bool needs_meta = spec.min_create_revision != 0 || spec.max_create_revision != 0;
  return (!needs_meta || LoadMeta()) && mvcc::Passes(spec, mod_, meta_);
}

// Most versions that are read are still the newest of their keys, so `latest` has their metadata.
bool KeyWalk::FindMeta() {
  if (!view_.latest_is_right()) return ReadValue();
  Reader reader(&view_);
  reader.SetWaits(wait_ == Wait::kYes);
  const Result<LatestMeta> latest = reader.FindLatestInFiles(key_);
  if (!latest.ok()) return Fail(latest.status());
  if (latest->mod != mod_) return ReadValue();
  meta_ = latest->meta;
  return has_meta_ = true;
}

bool KeyWalk::ReadValue() {
  if (!files_->Load()) return Fail(files_->status());
  return TakeFile() || Fail(DamagedFamily("versions"));
}

bool KeyWalk::Fail(Status error) {
  CHECK(!error.ok());
  error_ = std::move(error);
  return valid_ = false;
}

}  // namespace cairn::mvcc
