#include <algorithm>
#include <utility>

#include "src/env/posix/sharing.h"
#include "src/operations/backups/repository/place.h"

namespace cairn::backup {
namespace {

class Folder final : public Place {
 public:
  Folder(env::FileSystem& files, std::string path, std::function<bool()> gives_up)
      : files_(files), path_(std::move(path)), gives_up_(std::move(gives_up)) {}

  Status Put(const std::string& name, std::string_view bytes) override {
    if (gives_up_()) return Interrupted();
    const std::string path = PathOf(name);
    if (Status s = files_.CreateDirectories(env::ParentOf(path)); !s.ok()) return Advised(s);
    Share(name + ".new");
    if (Status s = env::ReplaceFile(files_, path, bytes); !s.ok()) {
      (void)files_.Remove(path + ".new");  // the disk may be full
      return Advised(s);
    }
    // A process that was killed may have made a folder without syncing its name.
    for (std::string in = env::ParentOf(name); in != "."; in = env::ParentOf(in)) {
      if (Status s = files_.SyncDirectory(env::ParentOf(PathOf(in))); !s.ok()) return s;
    }
    return OkStatus();
  }

  Status PutIfAbsent(const std::string& name, std::string_view bytes) override {
    if (Status s = files_.CreateDirectories(path_); !s.ok()) return s;
    Share("lock");
    const auto lock = files_.Lock(PathOf("lock"));
    if (!lock.ok()) return Advised(lock.status());
    return files_.Exists(PathOf(name)) ? OkStatus() : Put(name, bytes);
  }

  Result<std::string> Get(const std::string& name, uint64_t offset, uint64_t length) override {
    if (gives_up_()) return Interrupted();
    const auto file = files_.Open(PathOf(name), env::OpenMode::kRead);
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
    auto names = files_.List(PathOf(folder));
    if (names.status().code() == StatusCode::kNotFound) return std::vector<std::string>();
    return names.ok() ? names : Advised(names.status());
  }

  Status Remove(const std::string& name) override {
    if (gives_up_()) return Interrupted();
    (void)files_.Remove(PathOf(name) + ".new");  // of an interrupted Put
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
  // It makes the file, so that this is shared before it gets its final name. The caller meets any error.
  void Share(const std::string& name) const {
    const auto sharing = env::posix::FolderSharing::Of(path_);
    if (sharing && files_.Open(PathOf(name), env::OpenMode::kCreate).ok()) sharing->Apply(name);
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
