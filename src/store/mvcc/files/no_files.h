// NoFiles: sorted files that are empty and refuse every change. A member uses them while its own
// files are damaged and not replaced yet (docs/internals/snapshots.md#damage), so that its other
// parts still have a store.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "src/store/mvcc/files/sorted_files.h"

namespace cairn::mvcc {

class NoFiles final : public SortedFiles {
 public:
  Result<bool> Get(Family, std::string_view, std::string*) override { return false; }
  using SortedFiles::NewCursor;
  std::unique_ptr<Cursor> NewCursor(Family, Reach) override { return std::make_unique<AtEnd>(); }
  std::unique_ptr<Batch> NewBatch() override { return std::make_unique<Refused>(); }
  uint64_t SizeBytes() const override { return 0; }
  Status Checkpoint(const std::string&) override { return Missing(); }
  void DropHiddenBelow(int64_t) override {}
  Result<uint64_t> CountVersions() override { return uint64_t{0}; }
  Status RemoveHidden(bool /*thorough*/) override { return OkStatus(); }
  Status Verify() override { return OkStatus(); }
  Result<std::vector<Part>> Parts() override { return std::vector<Part>(); }
  Status VerifyPart(const Part&) override { return OkStatus(); }

 private:
  static Status Missing() {
    return {StatusCode::kDataLoss, "store: the files are damaged and not replaced yet"};
  }
  class AtEnd final : public Cursor {
   public:
    void Seek(std::string_view) override {}
    void Next() override {}
    bool Valid() const override { return false; }
    std::string_view key() const override { return {}; }
    std::string_view value() const override { return {}; }
    Status status() const override { return OkStatus(); }
  };
  class Refused final : public Batch {
   public:
    void Put(Family, std::string_view, std::string_view) override {}
    void Delete(Family, std::string_view) override {}
    Status Commit() override { return Missing(); }
  };
};

}  // namespace cairn::mvcc
