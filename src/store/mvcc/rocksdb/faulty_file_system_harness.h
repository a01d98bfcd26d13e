// For tests: the file system under RocksDB, where a test decides what fails.
#pragma once

#include <rocksdb/file_system.h>

#include <cerrno>
#include <cstdint>
#include <cstring>
#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "src/store/mvcc/rocksdb/unwaiting_reads.h"

namespace cairn::mvcc {

// What RocksDB is about to do with a file or folder.
struct FileStep {
  enum class Kind : uint8_t { kOpen, kRead, kCreate, kWrite, kSync, kRename, kLink, kDelete };

  Kind kind;
  const std::string& path;  // the new name, if the step makes one
  uint64_t offset = 0;      // of a read
};

enum class Fault : uint8_t {
  kNone,
  kFails,
  kFailsLate,  // reports an error, but was done
  kPretends,   // reports success, but was not done
};

// For tests in which no power is cut.
inline Fault SkipSyncs(const FileStep& step) {
  return step.kind == FileStep::Kind::kSync ? Fault::kPretends : Fault::kNone;
}

// The product's file system. Before each step it asks `decide`, on the RocksDB thread that makes
// the step.
class FaultyFileSystem final : public rocksdb::FileSystemWrapper {
 public:
  using Decide = std::function<Fault(const FileStep&)>;

  explicit FaultyFileSystem(Decide decide)
      : FileSystemWrapper(NewUnwaitingFileSystem()), decide_(std::move(decide)) {}
  const char* Name() const override { return "FaultyFileSystem"; }

  rocksdb::IOStatus NewRandomAccessFile(const std::string& path,
                                        const rocksdb::FileOptions& options,
                                        std::unique_ptr<rocksdb::FSRandomAccessFile>* result,
                                        rocksdb::IODebugContext* context) override {
    const auto open = [&] {
      rocksdb::IOStatus s = FileSystemWrapper::NewRandomAccessFile(path, options, result, context);
      if (s.ok()) *result = std::make_unique<ReadFile>(std::move(*result), path, decide_);
      return s;
    };
    return Do(decide_, {FileStep::Kind::kOpen, path}, open);
  }
  rocksdb::IOStatus NewWritableFile(const std::string& path, const rocksdb::FileOptions& options,
                                    std::unique_ptr<rocksdb::FSWritableFile>* result,
                                    rocksdb::IODebugContext* context) override {
    return Do(decide_, {FileStep::Kind::kCreate, path}, [&] {
      return Watch(FileSystemWrapper::NewWritableFile(path, options, result, context), path,
                   result);
    });
  }
  rocksdb::IOStatus ReopenWritableFile(const std::string& path, const rocksdb::FileOptions& options,
                                       std::unique_ptr<rocksdb::FSWritableFile>* result,
                                       rocksdb::IODebugContext* context) override {
    return Watch(FileSystemWrapper::ReopenWritableFile(path, options, result, context), path,
                 result);
  }
  rocksdb::IOStatus NewDirectory(const std::string& path, const rocksdb::IOOptions& options,
                                 std::unique_ptr<rocksdb::FSDirectory>* result,
                                 rocksdb::IODebugContext* context) override {
    rocksdb::IOStatus s = FileSystemWrapper::NewDirectory(path, options, result, context);
    if (s.ok()) *result = std::make_unique<Folder>(std::move(*result), path, decide_);
    return s;
  }
  rocksdb::IOStatus RenameFile(const std::string& from, const std::string& to,
                               const rocksdb::IOOptions& options,
                               rocksdb::IODebugContext* context) override {
    return Do(decide_, {FileStep::Kind::kRename, to},
              [&] { return FileSystemWrapper::RenameFile(from, to, options, context); });
  }
  rocksdb::IOStatus LinkFile(const std::string& from, const std::string& to,
                             const rocksdb::IOOptions& options,
                             rocksdb::IODebugContext* context) override {
    return Do(decide_, {FileStep::Kind::kLink, to},
              [&] { return FileSystemWrapper::LinkFile(from, to, options, context); });
  }
  rocksdb::IOStatus DeleteFile(const std::string& path, const rocksdb::IOOptions& options,
                               rocksdb::IODebugContext* context) override {
    return Do(decide_, {FileStep::Kind::kDelete, path},
              [&] { return FileSystemWrapper::DeleteFile(path, options, context); });
  }

 private:
  template <class Make>
  static rocksdb::IOStatus Do(const Decide& decide, const FileStep& step, Make make) {
    const Fault fault = decide(step);
    if (fault == Fault::kNone) return make();
    if (fault == Fault::kPretends) return rocksdb::IOStatus::OK();
    if (fault == Fault::kFailsLate) make().PermitUncheckedError();
    const char* what = step.kind == FileStep::Kind::kRead ? "While pread: " : "injected: ";
    return rocksdb::IOStatus::IOError(what + step.path, std::strerror(EIO));
  }

  class ReadFile final : public rocksdb::FSRandomAccessFileOwnerWrapper {
   public:
    ReadFile(std::unique_ptr<rocksdb::FSRandomAccessFile>&& file, std::string path, Decide decide)
        : FSRandomAccessFileOwnerWrapper(std::move(file)),
          path_(std::move(path)),
          decide_(std::move(decide)) {}
    rocksdb::IOStatus Read(uint64_t offset, size_t n, const rocksdb::IOOptions& options,
                           rocksdb::Slice* result, char* scratch,
                           rocksdb::IODebugContext* context) const override {
      return Do(decide_, {FileStep::Kind::kRead, path_, offset}, [&] {
        return FSRandomAccessFileOwnerWrapper::Read(offset, n, options, result, scratch, context);
      });
    }

   private:
    const std::string path_;
    const Decide decide_;
  };

  class WrittenFile final : public rocksdb::FSWritableFileOwnerWrapper {
   public:
    WrittenFile(std::unique_ptr<rocksdb::FSWritableFile>&& file, std::string path, Decide decide)
        : FSWritableFileOwnerWrapper(std::move(file)),
          path_(std::move(path)),
          decide_(std::move(decide)) {}
    using FSWritableFileOwnerWrapper::Append;
    rocksdb::IOStatus Append(const rocksdb::Slice& data, const rocksdb::IOOptions& options,
                             rocksdb::IODebugContext* context) override {
      return Do(decide_, {FileStep::Kind::kWrite, path_},
                [&] { return FSWritableFileOwnerWrapper::Append(data, options, context); });
    }
    rocksdb::IOStatus Sync(const rocksdb::IOOptions& options,
                           rocksdb::IODebugContext* context) override {
      return Do(decide_, {FileStep::Kind::kSync, path_},
                [&] { return FSWritableFileOwnerWrapper::Sync(options, context); });
    }

   private:
    const std::string path_;
    const Decide decide_;
  };

  class Folder final : public rocksdb::FSDirectoryWrapper {
   public:
    Folder(std::unique_ptr<rocksdb::FSDirectory>&& folder, std::string path, Decide decide)
        : FSDirectoryWrapper(std::move(folder)),
          path_(std::move(path)),
          decide_(std::move(decide)) {}
    rocksdb::IOStatus FsyncWithDirOptions(const rocksdb::IOOptions& options,
                                          rocksdb::IODebugContext* context,
                                          const rocksdb::DirFsyncOptions& why) override {
      return Do(decide_, {FileStep::Kind::kSync, path_},
                [&] { return FSDirectoryWrapper::FsyncWithDirOptions(options, context, why); });
    }

   private:
    const std::string path_;
    const Decide decide_;
  };

  rocksdb::IOStatus Watch(rocksdb::IOStatus opened, const std::string& path,
                          std::unique_ptr<rocksdb::FSWritableFile>* file) {
    if (opened.ok()) *file = std::make_unique<WrittenFile>(std::move(*file), path, decide_);
    return opened;
  }

  const Decide decide_;
};

}  // namespace cairn::mvcc
