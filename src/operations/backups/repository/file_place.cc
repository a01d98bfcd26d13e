#include <algorithm>
#include <mutex>
#include <utility>

#include "src/cluster/archive/file.h"
#include "src/operations/backups/repository/place.h"

namespace cairn::backup {
namespace {

class AttachedFiles final : public Place {
 public:
  AttachedFiles(std::unique_ptr<env::File> file, archive::Attachments attachments)
      : file_(std::move(file)), attachments_(std::move(attachments)) {}

  Result<std::string> Get(const std::string& name, uint64_t offset, uint64_t length) override {
    const auto found = attachments_.find(name);
    if (found == attachments_.end()) return Status(StatusCode::kNotFound, "no such file");
    const auto [begin, size] = found->second;
    offset = std::min(offset, size);
    const std::lock_guard lock(mutex_);
    return env::ReadUpTo(*file_, begin + offset, std::min(length, size - offset));
  }

  Result<std::vector<std::string>> List(const std::string& folder) override {
    const std::string prefix = folder + "/";
    std::vector<std::string> names;
    for (auto each = attachments_.lower_bound(prefix);
         each != attachments_.end() && each->first.starts_with(prefix); ++each)
      names.push_back(each->first.substr(prefix.size()));
    return names;
  }

  Status Put(const std::string&, std::string_view) override { return OnlyRead(); }
  Status PutIfAbsent(const std::string&, std::string_view) override { return OnlyRead(); }
  Status Remove(const std::string&) override { return OnlyRead(); }

 private:
  static Status OnlyRead() {
    return {StatusCode::kFailedPrecondition, "it is a file of `cairn backup`, and cannot change"};
  }

  std::mutex mutex_;
  const std::unique_ptr<env::File> file_;
  const archive::Attachments attachments_;
};

}  // namespace

Result<std::unique_ptr<Place>> FilePlace(env::FileSystem& files, const std::string& path) {
  auto file = files.Open(path, env::OpenMode::kRead);
  if (!file.ok()) return file.status();
  Result<archive::Attachments> attachments = archive::FindAttachments(**file);
  if (!attachments.ok()) return attachments.status();
  return std::unique_ptr<Place>(
      std::make_unique<AttachedFiles>(*std::move(file), *std::move(attachments)));
}

}  // namespace cairn::backup
