#include <algorithm>
#include <utility>

#include "src/env/posix/sharing.h"
#include "src/operations/backups/repository/packs.h"
#include "src/operations/backups/repository/place.h"

namespace cairn::backup {
namespace {

class Folder final : public Place {
 public:
  Folder(env::FileSystem& files, std::string path, std::function<bool()> gives_up)
      : files_(files), path_(std::move(path)), gives_up_(std::move(gives_up)) {}

  Status Put(const std::string& name, std::string_view bytes) override {
    return Write(name, bytes, /*replaces=*/true);
  }

  // On a mount without locks, two writers may both succeed if they rename at the same moment.
  Status PutIfAbsent(const std::string& name, std::string_view bytes) override {
    const Status found = OpenToRead(name).status();
    if (found.code() != StatusCode::kNotFound) return Advised(found);
    if (Status s = files_.CreateDirectories(path_); !s.ok()) return Advised(s);
    if (files_.Open(PathOf("lock"), env::OpenMode::kCreate).ok()) Share("lock");
    const auto lock = files_.Lock(PathOf("lock"));
    if (lock.status().code() == StatusCode::kUnavailable) return lock.status();
    return Write(name, bytes, /*replaces=*/false);
  }

  Result<std::string> Get(const std::string& name, uint64_t offset, uint64_t length) override {
    if (gives_up_()) return Interrupted();
    const auto file = OpenToRead(name);
    if (!file.ok()) return Advised(file.status());
    const Result<uint64_t> size = (*file)->Size();
    if (!size.ok()) return size.status();
    std::string bytes(std::min(length, *size - std::min(offset, *size)), '\0');
    const Result<size_t> read = (*file)->ReadAt(offset, bytes);
    if (!read.ok()) return read.status();
    bytes.resize(*read);
    return bytes;
  }

  Result<std::vector<std::string>> List(const std::string& folder) override {
    if (gives_up_()) return Interrupted();
    auto names = ListAfresh(PathOf(folder));
    if (names.status().code() == StatusCode::kNotFound) return std::vector<std::string>();
    if (!names.ok()) return Advised(names.status());
    // A sweep finds the rest of an interrupted pack only by its draft.
    if (!folder.starts_with(kPackFolder)) std::erase_if(*names, IsDraft);
    return names;
  }

  Status Remove(const std::string& name) override {
    if (gives_up_()) return Interrupted();
    for (int number = 0; files_.Remove(PathOf(DraftOf(name, number))).ok();) ++number;
    const Status removed = files_.Remove(PathOf(name));
    if (removed.code() == StatusCode::kNotFound) return OkStatus();
    return removed.ok() ? files_.SyncDirectory(env::ParentOf(PathOf(name))) : removed;
  }

 private:
  static Status Interrupted() { return {StatusCode::kCancelled, "interrupted"}; }
  static Status Advised(const Status& error) {
    if (error.code() != StatusCode::kPermissionDenied) return error;
    return {error.code(),
            error.message() +
                "; if several users share the folder, give it to a common group, and run "
                "`chmod -R g+rwX` and `chmod g+s` on it"};
  }
  static std::string DraftOf(const std::string& name, int number) {
    return name + ".new" + (number == 0 ? "" : std::to_string(number));
  }
  static bool IsDraft(std::string_view name) {
    return name.substr(0, name.find_last_not_of("0123456789") + 1).ends_with(".new");
  }

  // An NFS client remembers a missing name for up to a minute, or until it lists the folder again.
  Result<std::vector<std::string>> ListAfresh(const std::string& path) {
    std::vector<std::string> missing = {path};
    auto names = files_.List(path);
    while (names.status().code() == StatusCode::kNotFound &&
           env::ParentOf(missing.back()) != missing.back())
      names = files_.List(missing.emplace_back(env::ParentOf(missing.back())));
    for (missing.pop_back(); !missing.empty(); missing.pop_back()) {
      // A folder above the repository may be closed to listings.
      if (!names.ok() && names.status().code() != StatusCode::kPermissionDenied) break;
      names = files_.List(missing.back());
    }
    return names;
  }

  Result<std::unique_ptr<env::File>> OpenToRead(const std::string& name) {
    auto file = files_.Open(PathOf(name), env::OpenMode::kRead);
    if (file.status().code() != StatusCode::kNotFound) return file;
    const Status listed = ListAfresh(env::ParentOf(PathOf(name))).status();
    if (listed.code() == StatusCode::kNotFound) return file;
    if (!listed.ok()) return listed;
    return files_.Open(PathOf(name), env::OpenMode::kRead);
  }

  // Another machine may write the same name just now, so each writer makes a draft of its own.
  Status Write(const std::string& name, std::string_view bytes, bool replaces) {
    if (gives_up_()) return Interrupted();
    if (Status s = files_.CreateDirectories(env::ParentOf(PathOf(name))); !s.ok())
      return Advised(s);
    for (int number = 0;; ++number) {
      const std::string draft = DraftOf(name, number);
      auto file = files_.Open(PathOf(draft), env::OpenMode::kCreateNew);
      if (file.status().code() == StatusCode::kAlreadyExists) continue;
      if (!file.ok()) return Advised(file.status());
      Share(draft);
      Status status = (*file)->WriteAt(0, bytes);
      if (status.ok()) status = (*file)->Sync();
      file->reset();
      if (status.ok()) status = Publish(draft, name, replaces);
      if (status.ok()) return SyncFoldersOf(name);
      (void)files_.Remove(PathOf(draft));  // the disk may be full
      return Advised(status);
    }
  }

  Status Publish(const std::string& draft, const std::string& name, bool replaces) {
    if (!replaces) {
      const Status found = OpenToRead(name).status();
      if (found.ok()) return files_.Remove(PathOf(draft));
      if (found.code() != StatusCode::kNotFound) return found;
    }
    return files_.Rename(PathOf(draft), PathOf(name));
  }

  // A process that was killed may have made a folder without syncing its name.
  Status SyncFoldersOf(const std::string& name) {
    for (std::string in = name; in != "."; in = env::ParentOf(in)) {
      if (Status s = files_.SyncDirectory(env::ParentOf(PathOf(in))); !s.ok()) return s;
    }
    return OkStatus();
  }

  void Share(const std::string& name) const {
    if (const auto sharing = env::posix::FolderSharing::Of(path_)) sharing->Apply(name);
  }
  std::string PathOf(const std::string& name) const { return path_ + "/" + name; }

  env::FileSystem& files_;
  const std::string path_;
  const std::function<bool()> gives_up_;
};

}  // namespace

Result<std::vector<std::string>> Place::ListAfter(const std::string& folder,
                                                  const std::string& after, size_t most) {
  Result<std::vector<std::string>> top = List(folder);
  if (!top.ok()) return top;
  std::ranges::sort(*top);
  std::vector<std::string> names;
  for (const std::string& name : *top) {
    if (names.size() >= most) break;
    if (name.size() != 2 && name > after) names.push_back(name);
    if (name.size() != 2 || name < after.substr(0, 2)) continue;
    const auto below = List(folder + "/" + name);
    if (!below.ok()) return below;
    for (const std::string& file : *below) {
      if (name + "/" + file > after) names.push_back(name + "/" + file);
    }
  }
  std::ranges::sort(names);
  names.resize(std::min(names.size(), most));
  return names;
}

std::unique_ptr<Place> FolderPlace(env::FileSystem& files, std::string path,
                                   std::function<bool()> gives_up) {
  return std::make_unique<Folder>(files, std::move(path), std::move(gives_up));
}

}  // namespace cairn::backup
