#include "src/services/jobs/local/shared_map_file.h"

#include "src/base/mutation.h"

namespace cairn::jobs {
namespace {

// No map begins beyond this, so that a limit on the size of files hits hardly sooner than alone.
constexpr uint64_t kSharedMapBytes = 1 << 20;

class FileTail final : public env::File {
 public:
  FileTail(env::File& file, uint64_t start) : file_(file), start_(start) {}

  Result<size_t> ReadAt(uint64_t offset, std::span<char> into) override {
    return file_.ReadAt(start_ + offset, into);
  }
  Status WriteAt(uint64_t offset, std::span<const std::string_view> pieces) override {
    return file_.WriteAt(start_ + offset, pieces);
  }
  Status Sync() override { return file_.Sync(); }
  Status Allocate(uint64_t size) override { return file_.Allocate(start_ + size); }
  Status Truncate(uint64_t size) override { return file_.Truncate(start_ + size); }
  Result<uint64_t> Size() override {
    Result<uint64_t> size = file_.Size();
    if (size.ok()) *size -= start_;
    return size;
  }

 private:
  env::File& file_;
  const uint64_t start_;
};

}  // namespace

uint64_t SharedMapFile::Keep(uint64_t bytes) {
  const uint64_t start = std::exchange(kept_, kept_ + bytes);
  if (kept_ >= kSharedMapBytes) {
    file_.reset();
    kept_ = 0;
    ++number_;
  }
  return start;
}

Result<std::unique_ptr<env::File>> SharedMapFile::Open(const std::string& name,
                                                       env::OpenMode mode) {
  if (name != path()) return inner().Open(name, mode);
  if (file_ == nullptr) {
    Result<std::unique_ptr<env::File>> file = inner().Open(name, mode);
    if (!file.ok()) return file.status();
    file_ = *std::move(file);
  }
  return std::unique_ptr<env::File>(std::make_unique<FileTail>(*file_, kept_));
}

Status SharedMapFile::Remove(const std::string& name) {
  if (name != path() || file_ == nullptr || MUTATION("jobs-failed-map-removes-others"))
    return inner().Remove(name);
  return file_->Truncate(kept_);
}

}  // namespace cairn::jobs
