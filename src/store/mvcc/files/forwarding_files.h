// ForwardingFiles: SortedFiles that pass every call on to others. Derive from it to change a few.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "src/store/mvcc/files/sorted_files.h"

namespace cairn::mvcc {

class ForwardingFiles : public SortedFiles {
 public:
  explicit ForwardingFiles(std::unique_ptr<SortedFiles> files) : files_(std::move(files)) {}
  Result<bool> Get(Family family, std::string_view key, std::string* value) override {
    return files_->Get(family, key, value);
  }
  Result<std::optional<bool>> GetNow(Family family, std::string_view key,
                                     std::string* value) override {
    return files_->GetNow(family, key, value);
  }
  using SortedFiles::NewCursor;
  std::unique_ptr<Cursor> NewCursor(Family family, Reach reach) override {
    return files_->NewCursor(family, reach);
  }
  std::unique_ptr<Batch> NewBatch() override { return files_->NewBatch(); }
  uint64_t SizeBytes() const override { return files_->SizeBytes(); }
  Status Checkpoint(const std::string& folder) override { return files_->Checkpoint(folder); }
  void DropHiddenBelow(int64_t bound) override { files_->DropHiddenBelow(bound); }
  Result<uint64_t> CountVersions() override { return files_->CountVersions(); }
  Status RemoveHidden(bool thorough) override { return files_->RemoveHidden(thorough); }
  Result<MergeStep> MergeSome() override { return files_->MergeSome(); }
  void StopReclaiming() override { files_->StopReclaiming(); }
  bool BeginGarbageEstimate() override { return files_->BeginGarbageEstimate(); }
  bool ReadsWantMerge() const override { return files_->ReadsWantMerge(); }
  Status Verify() override { return files_->Verify(); }
  Result<std::vector<Part>> Parts() override { return files_->Parts(); }
  Status VerifyPart(const Part& part) override { return files_->VerifyPart(part); }
  uint64_t RoomBytes() override { return files_->RoomBytes(); }
  bool SurvivesLackOfRoom() override { return files_->SurvivesLackOfRoom(); }
  void AllowShortManifest() override { files_->AllowShortManifest(); }

 protected:
  SortedFiles& files() const { return *files_; }

 private:
  const std::unique_ptr<SortedFiles> files_;
};

}  // namespace cairn::mvcc
