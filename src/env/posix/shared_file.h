// SharedFile: memory that the processes of one Unix user share, and that outlives them. It is a sparse
// file in a private folder of a tmpfs, so no other user can read it, and it is written to no disk.
// All files of the folder have one budget. Those that no process has mapped make room, oldest first.
//
// It keeps no descriptor, because the program around a library may close them all. And it never
// waits for another process.
#pragma once

#include <dirent.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <algorithm>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include "src/base/checksum.h"
#include "src/env/posix/descriptor.h"

namespace cairn::env::posix {

class SharedFile {
 public:
  static constexpr char kPlace[] = "/dev/shm";

  // The size of the tmpfs, or 0 if there is none.
  static uint64_t Room() {
    struct statfs system {};
    if (::statfs(kPlace, &system) != 0 || system.f_type != TMPFS_MAGIC) return 0;
    return uint64_t{system.f_blocks} * system.f_bsize;
  }

  // Maps the file of exactly this identity and size, which begins as zeros. Null: it cannot be had.
  static std::unique_ptr<SharedFile> Open(std::string_view family, std::string_view identity,
                                          size_t bytes, uint64_t budget) {
    std::unique_ptr<SharedFile> file(new SharedFile);
    file->folder_ =
        std::string(kPlace) + "/" + std::string(family) + "-" + std::to_string(::geteuid());
    file->name_ = std::to_string(Checksum(identity, bytes));
    file->bytes_ = bytes;
    file->budget_ = budget;
    ::mkdir(file->folder_.c_str(), S_IRWXU);  // OpenFolder judges the result
    return file->Map(identity) ? std::move(file) : nullptr;
  }

  SharedFile(const SharedFile&) = delete;
  SharedFile& operator=(const SharedFile&) = delete;
  ~SharedFile() {
    if (data_ != nullptr) ::munmap(data_, bytes_);
  }

  char* data() const { return data_; }

  // On a full tmpfs, touching a hole would kill the process. So some process must reserve it first.
  bool Reserve(size_t offset, size_t count) const {
    const Descriptor folder = OpenFolder();
    const Descriptor file = OpenIn(folder, name_);
    struct stat facts {};
    if (::fstat(file.get(), &facts) != 0 || facts.st_ino != inode_) return false;
    // A file that has had its first bytes reserved needs no new room for them.
    const bool has_room = offset == 0 && BytesOf(facts) > count + ::getpagesize();
    return (has_room || MakeRoom(folder, count)) &&
           ::fallocate(file.get(), 0, static_cast<off_t>(offset), static_cast<off_t>(count)) == 0;
  }

 private:
  SharedFile() = default;

  static uint64_t BytesOf(const struct stat& facts) {
    return static_cast<uint64_t>(facts.st_blocks) * S_BLKSIZE;
  }

  static Descriptor OpenIn(const Descriptor& folder, const std::string& name, int flags = 0) {
    return Descriptor(::openat(folder.get(), name.c_str(), O_RDWR | O_NOFOLLOW | O_CLOEXEC | flags,
                               S_IRUSR | S_IWUSR));
  }

  // Anybody may have made a folder of this name, or mounted a disk there.
  Descriptor OpenFolder() const {
    Descriptor folder(::open(folder_.c_str(), O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC));
    struct stat facts {};
    struct statfs system {};
    const bool is_private = ::fstat(folder.get(), &facts) == 0 && facts.st_uid == ::geteuid() &&
                            (facts.st_mode & (S_IRWXG | S_IRWXO)) == 0 &&
                            ::fstatfs(folder.get(), &system) == 0 && system.f_type == TMPFS_MAGIC;
    return is_private ? std::move(folder) : Descriptor();
  }

  // The identity follows the mapped bytes. The file gets its name only when it is complete.
  void Create(const Descriptor& folder, std::string_view identity) const {
    const std::string draft = name_ + "." + std::to_string(::gettid());
    const Descriptor file = OpenIn(folder, draft, O_CREAT | O_EXCL);
    if (::pwrite(file.get(), identity.data(), identity.size(), static_cast<off_t>(bytes_)) ==
        std::ssize(identity)) {
      // If another process was first, its file serves.
      std::ignore = ::linkat(folder.get(), draft.c_str(), folder.get(), name_.c_str(), 0);
    }
    ::unlinkat(folder.get(), draft.c_str(), 0);
  }

  bool Map(std::string_view identity) {
    // A longer file would end the process with SIGXFSZ.
    struct rlimit longest {};
    if (::getrlimit(RLIMIT_FSIZE, &longest) != 0 || longest.rlim_cur < bytes_ + identity.size())
      return false;
    const Descriptor folder = OpenFolder();
    Descriptor file = OpenIn(folder, name_);
    if (!file.is_open() && folder.is_open() && MakeRoom(folder, identity.size())) {
      Create(folder, identity);
      file = OpenIn(folder, name_);
    }
    std::string stored(identity.size() + 1, '\0');
    const ssize_t length =
        ::pread(file.get(), stored.data(), stored.size(), static_cast<off_t>(bytes_));
    if (length != std::ssize(identity) || !stored.starts_with(identity)) return false;
    // The lock lasts as long as the mapping, and so shows that the file is in use.
    struct stat facts {};
    if (::flock(file.get(), LOCK_SH | LOCK_NB) != 0 || ::fstat(file.get(), &facts) != 0)
      return false;
    ::futimens(file.get(), nullptr);
    void* const mapped = ::mmap(nullptr, bytes_, PROT_READ | PROT_WRITE, MAP_SHARED, file.get(), 0);
    if (mapped == MAP_FAILED) return false;
    ::madvise(mapped, bytes_, MADV_DONTDUMP);
    data_ = static_cast<char*>(mapped);
    inode_ = facts.st_ino;
    return true;
  }

  bool MakeRoom(const Descriptor& folder, uint64_t wanted) const {
    const std::unique_ptr<DIR, int (*)(DIR*)> listing(::opendir(folder_.c_str()), ::closedir);
    if (listing == nullptr) return false;
    std::vector<std::tuple<time_t, uint64_t, std::string>> files;
    while (const dirent* const entry = ::readdir(listing.get())) {
      struct stat facts {};
      if (::fstatat(folder.get(), entry->d_name, &facts, 0) != 0 || !S_ISREG(facts.st_mode))
        continue;
      files.emplace_back(facts.st_mtime, BytesOf(facts), entry->d_name);
      wanted += BytesOf(facts);
    }
    std::ranges::sort(files);
    for (const auto& [opened, bytes, name] : files) {
      if (wanted <= budget_) break;
      const Descriptor file = OpenIn(folder, name);
      if (::flock(file.get(), LOCK_EX | LOCK_NB) == 0 &&
          ::unlinkat(folder.get(), name.c_str(), 0) == 0)
        wanted -= bytes;
    }
    return wanted <= budget_;
  }

  std::string folder_, name_;
  size_t bytes_ = 0;
  uint64_t budget_ = 0;
  ino_t inode_ = 0;
  char* data_ = nullptr;
};

}  // namespace cairn::env::posix
