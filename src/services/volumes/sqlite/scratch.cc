#include "src/services/volumes/sqlite/scratch.h"

#include <string>
#include <utility>

#include "src/env/posix/guest_env.h"

namespace cairn::volumes {
namespace {

sqlite3_int64 PlaceOfBlock(uint64_t block) {
  return static_cast<sqlite3_int64>(block) * sqlite3_int64{kBlockBytes};
}

std::unique_ptr<char[]> NewBlock() { return std::make_unique_for_overwrite<char[]>(kBlockBytes); }

}  // namespace

std::optional<uint64_t> Scratch::Next(uint64_t from) const {
  const auto held = held_.lower_bound(from);
  const uint64_t end = held == held_.end() ? in_file_.size() : held->first;
  for (uint64_t block = from; block < std::min<uint64_t>(end, in_file_.size()); ++block) {
    if (in_file_[block]) return block;
  }
  return held == held_.end() ? std::nullopt : std::optional(held->first);
}

Result<const char*> Scratch::Bytes(uint64_t block) {
  if (const auto held = held_.find(block); held != held_.end()) return held->second.get();
  if (Status s = Load(block, loaded_.get()); !s.ok()) return s;
  return loaded_.get();
}

Result<char*> Scratch::Edit(uint64_t block) {
  if (const auto held = held_.find(block); held != held_.end()) return held->second.get();
  if (held_.size() >= kMostHeld) {
    if (Status s = Spill(); !s.ok()) return s;
  }
  std::unique_ptr<char[]> bytes = NewBlock();
  if (IsInFile(block)) {
    if (Status s = Load(block, bytes.get()); !s.ok()) return s;
  }
  return held_.emplace(block, std::move(bytes)).first->second.get();
}

void Scratch::Cut(uint64_t first) {
  held_.erase(held_.lower_bound(first), held_.end());
  if (first < in_file_.size()) in_file_.resize(first);
  if (first == 0) file_.reset();
}

Status Scratch::Load(uint64_t block, char* to) {
  if (owner_ != env::posix::ForkCount()) return Check(SQLITE_MISUSE);
  return Check(file_->Read(to, kBlockBytes, PlaceOfBlock(block)));
}

Status Scratch::Spill() {
  if (file_ == nullptr) {
    auto file = std::make_unique<SystemFile>(system_);
    if (Status s = Check(file->OpenNameless()); !s.ok()) return s;
    loaded_ = NewBlock();
    file_ = std::move(file);
    owner_ = env::posix::ForkCount();
  }
  if (owner_ != env::posix::ForkCount()) return Check(SQLITE_MISUSE);
  in_file_.resize(std::max<uint64_t>(in_file_.size(), held_.rbegin()->first + 1));
  for (const auto& [block, bytes] : held_) {
    const int code = file_->Write(bytes.get(), kBlockBytes, PlaceOfBlock(block));
    if (code != SQLITE_OK) return Check(code);
    in_file_[block] = true;
  }
  held_.clear();
  return OkStatus();
}

Status Scratch::Check(int code) {
  if (code == SQLITE_OK) return OkStatus();
  if (code == SQLITE_MISUSE) return {StatusCode::kInternal, "the transaction began before fork"};
  return {code == SQLITE_FULL ? StatusCode::kResourceExhausted : StatusCode::kInternal,
          "the temporary file of a large transaction has failed with SQLite's error " +
              std::to_string(code) + "; SQLITE_TMPDIR chooses its folder"};
}

}  // namespace cairn::volumes
