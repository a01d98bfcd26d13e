#include "src/store/mvcc/rocksdb/unwaiting_reads.h"

#include <fcntl.h>
#include <sys/uio.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <cstring>
#include <string>
#include <utility>

#include "src/base/check.h"

namespace cairn::mvcc {
namespace {

enum class Waiting : uint8_t { kAllowed, kRefused, kHasFailed };
thread_local Waiting waiting = Waiting::kAllowed;

// Not every file system can tell whether a read would wait.
std::atomic<bool> supported{true};

rocksdb::IOStatus WouldWait() {
  waiting = Waiting::kHasFailed;
  return rocksdb::IOStatus::Aborted("the read would have to wait for the disk");
}

rocksdb::IOStatus ErrorOf(const std::string& what, int error) {
  const std::string text = std::strerror(error);
  if (error == ENOENT) return rocksdb::IOStatus::PathNotFound(what, text);
  return rocksdb::IOStatus::IOError(what, text);
}

// How many more files may stay open.
using FreeDescriptors = std::shared_ptr<std::atomic<int>>;

class RandomFile final : public rocksdb::FSRandomAccessFile {
 public:
  RandomFile(std::string path, FreeDescriptors free)
      : path_(std::move(path)), free_(std::move(free)) {}
  ~RandomFile() override {
    if (kept_ < 0) return;
    ::close(kept_);
    ++*free_;
  }

  // Calls `use` with the file's descriptor, which stays open if there is room.
  template <class Use>
  rocksdb::IOStatus WithDescriptor(Use use) const {
    int fd = kept_;
    if (fd >= 0) return use(fd);
    do {
      fd = ::open(path_.c_str(), O_RDONLY | O_CLOEXEC);
    } while (fd < 0 && errno == EINTR);
    if (fd < 0) return ErrorOf("While open a file for random read: " + path_, errno);
    rocksdb::IOStatus s = use(fd);
    if (int none = -1; --*free_ < 0 || !kept_.compare_exchange_strong(none, fd)) {
      ::close(fd);
      ++*free_;
    }
    return s;
  }

  rocksdb::IOStatus Read(uint64_t offset, size_t n, const rocksdb::IOOptions&,
                         rocksdb::Slice* result, char* scratch,
                         rocksdb::IODebugContext*) const override {
    *result = {};
    return WithDescriptor([&](int fd) { return ReadAll(fd, offset, n, result, scratch); });
  }

  rocksdb::IOStatus Prefetch(uint64_t offset, size_t n, const rocksdb::IOOptions&,
                             rocksdb::IODebugContext*) override {
    return WithDescriptor([&](int fd) {
      if (::readahead(fd, static_cast<off64_t>(offset), n) == 0) return rocksdb::IOStatus::OK();
      return ErrorOf("While prefetching: " + path_, errno);
    });
  }

  void Hint(AccessPattern pattern) override {
    switch (pattern) {
      case kNormal:
        return Advise(POSIX_FADV_NORMAL);
      case kRandom:
        return Advise(POSIX_FADV_RANDOM);
      case kSequential:
        return Advise(POSIX_FADV_SEQUENTIAL);
      case kWillNeed:
        return Advise(POSIX_FADV_WILLNEED);
      case kWontNeed:
        return Advise(POSIX_FADV_DONTNEED);
    }
  }

  rocksdb::IOStatus InvalidateCache(size_t offset, size_t length) override {
    Advise(POSIX_FADV_DONTNEED, static_cast<off_t>(offset), static_cast<off_t>(length));
    return rocksdb::IOStatus::OK();
  }

 private:
  rocksdb::IOStatus ReadAll(int fd, uint64_t offset, size_t n, rocksdb::Slice* result,
                            char* scratch) const {
    size_t done = 0;
    while (done < n) {
      const ssize_t got = ReadSome(fd, scratch + done, n - done, offset + done);
      if (got == 0) break;  // the end of the file
      if (got > 0) {
        done += static_cast<size_t>(got);
      } else if (errno == EAGAIN && waiting != Waiting::kAllowed) {
        return WouldWait();
      } else if (errno != EINTR) {
        return ErrorOf("While pread offset " + std::to_string(offset) + " len " +
                           std::to_string(n) + ": " + path_,
                       errno);
      }
    }
    *result = rocksdb::Slice(scratch, done);
    return rocksdb::IOStatus::OK();
  }

  static ssize_t ReadSome(int fd, char* to, size_t n, uint64_t offset) {
    if (waiting != Waiting::kAllowed && supported.load(std::memory_order_relaxed)) {
      const iovec part{to, n};
      const ssize_t got = ::preadv2(fd, &part, 1, static_cast<off_t>(offset), RWF_NOWAIT);
      if (got > 0) return got;
      // Linux 5.9 and 5.10 also return 0 for data that is not cached (readv(2), BUGS). So only a
      // read that may wait can find the end of the file.
      if (got == 0) errno = EAGAIN;
      if (errno == EAGAIN || errno == EINTR) return -1;
      // The plain read below reports any other error.
      if (errno == EOPNOTSUPP || errno == ENOSYS) supported = false;
    }
    return ::pread(fd, to, n, static_cast<off_t>(offset));
  }
  void Advise(int advice, off_t offset = 0, off_t length = 0) const {
    if (kept_ >= 0) (void)::posix_fadvise(kept_, offset, length, advice);
  }

  const std::string path_;
  const FreeDescriptors free_;
  mutable std::atomic<int> kept_ = -1;
};

class UnwaitingFileSystem final : public rocksdb::FileSystemWrapper {
 public:
  explicit UnwaitingFileSystem(int descriptors)
      : FileSystemWrapper(rocksdb::FileSystem::Default()),
        free_(std::make_shared<std::atomic<int>>(descriptors)) {}
  const char* Name() const override { return "cairn.UnwaitingFileSystem"; }

  rocksdb::IOStatus NewRandomAccessFile(const std::string& path,
                                        const rocksdb::FileOptions& options,
                                        std::unique_ptr<rocksdb::FSRandomAccessFile>* result,
                                        rocksdb::IODebugContext* context) override {
    if (options.use_direct_reads || options.use_mmap_reads) {
      return FileSystemWrapper::NewRandomAccessFile(path, options, result, context);
    }
    if (waiting != Waiting::kAllowed) return WouldWait();
    auto file = std::make_unique<RandomFile>(path, free_);
    rocksdb::IOStatus s = file->WithDescriptor([](int) { return rocksdb::IOStatus::OK(); });
    if (s.ok()) *result = std::move(file);
    return s;
  }

 private:
  const FreeDescriptors free_;
};

}  // namespace

NeverWait::NeverWait() {
  CHECK(waiting == Waiting::kAllowed, "only one NeverWait at a time");
  waiting = Waiting::kRefused;
}

NeverWait::~NeverWait() { waiting = Waiting::kAllowed; }

bool NeverWait::failed() const { return waiting == Waiting::kHasFailed; }

std::shared_ptr<rocksdb::FileSystem> NewUnwaitingFileSystem(int descriptors) {
  return std::make_shared<UnwaitingFileSystem>(descriptors);
}

}  // namespace cairn::mvcc
