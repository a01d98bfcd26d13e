#include "src/services/frontend/login/unsaved_files.h"

#include <algorithm>
#include <utility>

#include "src/env/posix/rewrite.h"

namespace cairn::client {
namespace {

class UnsavedFile final : public env::File {
 public:
  explicit UnsavedFile(std::string contents) : contents_(std::move(contents)) {}

  Result<size_t> ReadAt(uint64_t offset, std::span<char> into) override {
    return contents_.copy(into.data(), into.size(), std::min<size_t>(offset, contents_.size()));
  }
  Result<uint64_t> Size() override { return uint64_t{contents_.size()}; }
  Status WriteAt(uint64_t, std::span<const std::string_view>) override { return OnlyForReading(); }
  Status Sync() override { return OnlyForReading(); }
  Status Allocate(uint64_t) override { return OnlyForReading(); }
  Status Truncate(uint64_t) override { return OnlyForReading(); }

 private:
  static Status OnlyForReading() { return {StatusCode::kPermissionDenied, "it is open to read"}; }

  const std::string contents_;
};

}  // namespace

std::vector<UnsavedFiles::Change> UnsavedFiles::Changes() {
  std::vector<Change> all = *changes_.Lock();
  std::erase_if(all, [this](const Change& change) {
    const Result<std::string> now = env::ReadWholeFile(disk_, change.path);
    if (now.ok() && *now == change.before) return false;
    std::erase_if(*changes_.Lock(), [&change](const Change& each) {
      return each.path == change.path && each.before == change.before;
    });
    return true;
  });
  return all;
}

void UnsavedFiles::Put(const std::string& path, const std::string& contents) {
  const Result<std::string> before = env::ReadWholeFile(disk_, path);
  const std::string normal = env::NormalPath(path);
  const auto changes = changes_.Lock();
  std::erase_if(*changes, [&normal](const Change& each) { return each.path == normal; });
  if (before.ok() && *before != contents) changes->push_back({normal, *before, contents});
}

Status UnsavedFiles::Save(const std::string& own) {
  for (const Change& change : Changes()) {
    if (!change.path.starts_with(env::NormalPath(own)))
      return {StatusCode::kPermissionDenied, change.path + " is not from `cairn login`"};
    if (Status s = env::posix::RewriteFile(change.path, change.after); !s.ok()) return s;
  }
  return OkStatus();
}

Result<std::unique_ptr<env::File>> UnsavedFiles::Open(const std::string& path, env::OpenMode mode) {
  for (Change& change : Changes()) {
    if (mode == env::OpenMode::kRead && change.path == env::NormalPath(path))
      return std::unique_ptr<env::File>(std::make_unique<UnsavedFile>(std::move(change.after)));
  }
  return disk_.Open(path, mode);
}

}  // namespace cairn::client
