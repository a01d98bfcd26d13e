#include "src/services/jobs/worker/scratch.h"

#include <absl/strings/str_cat.h>

#include <algorithm>
#include <string_view>
#include <utility>

namespace cairn::jobs {
namespace {

constexpr uint64_t kBytesBetweenSpaceChecks = 16 << 20;

}  // namespace

DiskBudget::DiskBudget(env::FileSystem& files, std::string folder, uint64_t limit,
                       uint64_t keep_free)
    : files_(files),
      folder_(std::move(folder)),
      limit_(limit == 0 ? UINT64_MAX : limit),
      keep_free_(keep_free),
      unchecked_(kBytesBetweenSpaceChecks) {}

Status DiskBudget::Take(uint64_t bytes) {
  if (Status s = CheckFreeSpace(bytes); !s.ok()) return s;
  if ((used_ += bytes) <= limit_) return OkStatus();
  Return(bytes);
  return {StatusCode::kResourceExhausted, Reason::kNoSpace,
          absl::StrCat("the job's files do not fit into the worker's --max-disk of ", limit_,
                       " bytes; raise that, or use more workers and reducers")};
}

// A member's log may be on the same disk, and would stop if that were full.
Status DiskBudget::CheckFreeSpace(uint64_t bytes) {
  if ((unchecked_ += bytes) < kBytesBetweenSpaceChecks) return OkStatus();
  const Result<env::DiskSpace> space = files_.Space(folder_);
  if (!space.ok()) return space.status();
  if (space->free_bytes < bytes + std::min(keep_free_, space->total_bytes / 20)) {
    return {StatusCode::kResourceExhausted,
            absl::StrCat("the disk of ", folder_, " is nearly full: ", space->free_bytes >> 20,
                         " MiB are free")};
  }
  unchecked_ = 0;
  return OkStatus();
}

class ScratchFiles::ChargedFile final : public env::File {
 public:
  ChargedFile(ScratchFiles& owner, std::unique_ptr<env::File> file, std::shared_ptr<Charge> charge)
      : owner_(owner), file_(std::move(file)), charge_(std::move(charge)) {}

  Result<size_t> ReadAt(uint64_t offset, std::span<char> into) override {
    Result<size_t> read = file_->ReadAt(offset, into);
    if (!read.ok()) owner_.troubled_ = true;
    return read;
  }
  Status WriteAt(uint64_t offset, std::span<const std::string_view> pieces) override {
    uint64_t end = offset;
    for (const std::string_view piece : pieces) end += piece.size();
    if (Status s = Grow(end); !s.ok()) return s;
    return owner_.Note(file_->WriteAt(offset, pieces));
  }
  Status Allocate(uint64_t size) override {
    if (Status s = Grow(size); !s.ok()) return s;
    return owner_.Note(file_->Allocate(size));
  }
  Status Truncate(uint64_t size) override { return owner_.Note(file_->Truncate(size)); }
  Status Sync() override { return owner_.Note(file_->Sync()); }
  Result<uint64_t> Size() override { return file_->Size(); }

 private:
  Status Grow(uint64_t size) {
    if (charge_ == nullptr || charge_->removed || size <= charge_->bytes) return OkStatus();
    return owner_.Resize(*charge_, size);
  }

  ScratchFiles& owner_;
  const std::unique_ptr<env::File> file_;
  const std::shared_ptr<Charge> charge_;  // null if it is only read
};

Status ScratchFiles::Resize(Charge& charge, uint64_t bytes) {
  const uint64_t wanted = held_ - charge.bytes + bytes;
  most_wanted_ = std::max<uint64_t>(most_wanted_, wanted);
  if (bytes <= charge.bytes) {
    budget_.Return(charge.bytes - bytes);
  } else if (Status s = budget_.Take(bytes - charge.bytes); !s.ok()) {
    if (s.reason() == Reason::kNoSpace) over_budget_ = true;
    return Note(s);
  }
  charge.bytes = bytes;
  held_ = wanted;
  return OkStatus();
}

Status ScratchFiles::SetCharge(const std::string& path, uint64_t bytes) {
  return Resize(*charges_.try_emplace(path, std::make_shared<Charge>()).first->second, bytes);
}

Result<std::unique_ptr<env::File>> ScratchFiles::Open(const std::string& path, env::OpenMode mode) {
  Result<std::unique_ptr<env::File>> file = inner().Open(path, mode);
  if (!file.ok()) return Note(file.status());
  std::shared_ptr<Charge> charge;
  if (mode != env::OpenMode::kRead) {
    charge = charges_.try_emplace(path, std::make_shared<Charge>()).first->second;
  }
  return std::unique_ptr<env::File>(
      std::make_unique<ChargedFile>(*this, *std::move(file), std::move(charge)));
}

Status ScratchFiles::Rename(const std::string& from, const std::string& to) {
  if (Status s = inner().Rename(from, to); !s.ok()) return Note(s);
  Discharge(to);
  if (auto moved = charges_.extract(from)) charges_[to] = std::move(moved.mapped());
  return OkStatus();
}

Status ScratchFiles::Remove(const std::string& path) {
  const Status removed = inner().Remove(path);
  if (removed.ok()) Discharge(path);
  return removed;
}

void ScratchFiles::RemoveAll(const std::string& prefix) {
  auto next = charges_.lower_bound(prefix);
  while (next != charges_.end() && next->first.starts_with(prefix)) {
    const std::string path = (next++)->first;
    static_cast<void>(Remove(path));
  }
}

Status ScratchFiles::Note(Status status) {
  if (!status.ok()) troubled_ = true;
  return status;
}

void ScratchFiles::Discharge(const std::string& path) {
  if (const auto gone = charges_.extract(path)) {
    budget_.Return(gone.mapped()->bytes);
    held_ -= gone.mapped()->bytes;
    gone.mapped()->removed = true;
  }
}

Status WritePieces(env::FileSystem& files, const std::string& path, uint64_t offset,
                   std::span<const SharedBytes> pieces) {
  const Result<std::unique_ptr<env::File>> file = files.Open(path, env::OpenMode::kCreate);
  if (!file.ok()) return file.status();
  std::vector<std::string_view> views;
  views.reserve(pieces.size());
  for (const SharedBytes& piece : pieces) views.push_back(piece.view());
  return (*file)->WriteAt(offset, views);
}

Status ReadPiece(env::File& file, uint64_t offset, std::span<char> into) {
  const Result<size_t> read = file.ReadAt(offset, into);
  if (!read.ok() || *read == into.size()) return read.status();
  return {StatusCode::kDataLoss, "a file of the worker is shorter than it was written"};
}

}  // namespace cairn::jobs
