#include "src/operations/backups/transfer/attached_bytes.h"

#include <absl/strings/ascii.h>

#include <algorithm>
#include <map>
#include <memory>
#include <mutex>
#include <utility>

#include "src/operations/backups/transfer/block_saver.h"

namespace cairn::backup {
namespace {

// A pipe cannot be read back, so it remembers the few small files outside the packs.
class AttachingPlace final : public Place {
 public:
  explicit AttachingPlace(archive::TakeAttachment attach) : attach_(std::move(attach)) {}

  Status Put(const std::string& name, std::string_view bytes) override {
    const std::lock_guard lock(mutex_);
    if (!name.starts_with(kPackFolder)) small_[name] = bytes;
    if (failure_.ok()) failure_ = attach_(name, bytes);
    return failure_;
  }
  Status PutIfAbsent(const std::string& name, std::string_view bytes) override {
    return Put(name, bytes);
  }
  Result<std::string> Get(const std::string& name, uint64_t offset, uint64_t length) override {
    const std::lock_guard lock(mutex_);
    const auto found = small_.find(name);
    if (found == small_.end()) return Status(StatusCode::kNotFound, "no such file");
    return found->second.substr(std::min(offset, found->second.size()), length);
  }
  Result<std::vector<std::string>> List(const std::string&) override {
    return std::vector<std::string>();
  }
  Status Remove(const std::string&) override {
    return {StatusCode::kInternal, "an attachment cannot be removed"};
  }

 private:
  std::mutex mutex_;
  const archive::TakeAttachment attach_;
  std::map<std::string, std::string> small_;
  Status failure_;  // nothing may follow a part of an attachment
};

// It must stay within the folder.
bool IsNameInRepository(std::string_view name) {
  const auto is_usual = [](unsigned char c) {
    return absl::ascii_isalnum(c) || c == '/' || c == '-' || c == '.';
  };
  return !name.empty() && absl::ascii_isalnum(name.front()) &&
         name.find("..") == std::string_view::npos && std::ranges::all_of(name, is_usual);
}

}  // namespace

Status AttachBytes(Cluster& cluster, BytesHold& hold, const blockspb::OldTrash& without,
                   archive::TakeAttachment attach) {
  const auto repository = Repository::Open(std::make_unique<AttachingPlace>(std::move(attach)),
                                           "in the file", "", Repository::Mode::kOpenOrCreate);
  if (!repository.ok()) return repository.status();
  Meter meter(cluster, 0);
  NewPacks packs{**repository};
  Manifest made;
  made.id = {1, packs.run};
  BlockSaver blocks(cluster, meter, packs, Tree(),
                    [&hold](bool in_doubt) { return in_doubt ? hold.Renew() : hold.RenewIfDue(); });
  blocks.KeepEditsInMemory();
  if (Status s = blocks.Run({.without = without}, /*last_extent=*/0, &made); !s.ok()) return s;
  if (Status s = hold.Renew(); !s.ok()) return s;
  if (made.whole()) return (*repository)->Write(made, kDone);
  return {
      StatusCode::kUnavailable,
      GapsOf(made) + " cannot be read; see `cairn status`. With --repository, the rest is saved"};
}

archive::TakeAttachment AttachmentsInto(env::FileSystem& files, const std::string& folder) {
  const std::shared_ptr<Place> place = FolderPlace(files, folder, [] { return false; });
  // One with another name is damaged, which the archive's reader reports.
  return [place](std::string_view name, std::string_view bytes) {
    return IsNameInRepository(name) ? place->Put(std::string(name), bytes) : OkStatus();
  };
}

}  // namespace cairn::backup
