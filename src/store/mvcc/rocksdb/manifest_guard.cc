#include "src/store/mvcc/rocksdb/manifest_guard.h"

#include <atomic>
#include <string_view>
#include <utility>

#include "src/base/log.h"

namespace cairn::mvcc {
namespace {

using rocksdb::IODebugContext;
using rocksdb::IOOptions;
using rocksdb::IOStatus;

// Whether the database's files may be deleted.
class Doubt {
 public:
  // Passes on the result of a step that makes or changes a manifest or CURRENT.
  IOStatus Check(IOStatus s) {
    if (!s.ok() && !exists_.exchange(true)) {
      log::Error("the store's manifest could not be written; no files are deleted until it is",
                 {{"error", s.ToString()}});
    }
    return s;
  }
  void End() {
    if (exists_.exchange(false)) log::Warn("the store's manifest is written again");
  }
  bool exists() const { return exists_; }

 private:
  std::atomic<bool> exists_ = false;
};

// A manifest, or the file that becomes CURRENT.
class CheckedFile final : public rocksdb::FSWritableFileOwnerWrapper {
 public:
  CheckedFile(std::unique_ptr<rocksdb::FSWritableFile>&& file, std::shared_ptr<Doubt> doubt)
      : FSWritableFileOwnerWrapper(std::move(file)), doubt_(std::move(doubt)) {}

  IOStatus Append(const rocksdb::Slice& data, const IOOptions& options,
                  IODebugContext* context) override {
    return doubt_->Check(FSWritableFileOwnerWrapper::Append(data, options, context));
  }
  IOStatus Append(const rocksdb::Slice& data, const IOOptions& options,
                  const rocksdb::DataVerificationInfo& verification,
                  IODebugContext* context) override {
    return doubt_->Check(FSWritableFileOwnerWrapper::Append(data, options, verification, context));
  }
  IOStatus Flush(const IOOptions& options, IODebugContext* context) override {
    return doubt_->Check(FSWritableFileOwnerWrapper::Flush(options, context));
  }
  IOStatus Sync(const IOOptions& options, IODebugContext* context) override {
    return doubt_->Check(FSWritableFileOwnerWrapper::Sync(options, context));
  }
  IOStatus Fsync(const IOOptions& options, IODebugContext* context) override {
    return doubt_->Check(FSWritableFileOwnerWrapper::Fsync(options, context));
  }
  IOStatus RangeSync(uint64_t offset, uint64_t bytes, const IOOptions& options,
                     IODebugContext* context) override {
    return doubt_->Check(FSWritableFileOwnerWrapper::RangeSync(offset, bytes, options, context));
  }
  IOStatus Close(const IOOptions& options, IODebugContext* context) override {
    return doubt_->Check(FSWritableFileOwnerWrapper::Close(options, context));
  }

 private:
  const std::shared_ptr<Doubt> doubt_;
};

// The database's folder. Its sync is the last step with which a new manifest comes into use.
class CheckedFolder final : public rocksdb::FSDirectoryWrapper {
 public:
  CheckedFolder(std::unique_ptr<rocksdb::FSDirectory>&& folder, std::string current,
                std::shared_ptr<Doubt> doubt)
      : FSDirectoryWrapper(std::move(folder)),
        current_(std::move(current)),
        doubt_(std::move(doubt)) {}

  IOStatus FsyncWithDirOptions(const IOOptions& options, IODebugContext* context,
                               const rocksdb::DirFsyncOptions& why) override {
    IOStatus s = FSDirectoryWrapper::FsyncWithDirOptions(options, context, why);
    if (why.reason != rocksdb::DirFsyncOptions::kFileRenamed || why.renamed_new_name != current_) {
      return s;
    }
    if (s.ok()) doubt_->End();
    return doubt_->Check(std::move(s));
  }

 private:
  const std::string current_;
  const std::shared_ptr<Doubt> doubt_;
};

class ManifestGuard final : public rocksdb::FileSystemWrapper {
 public:
  ManifestGuard(const std::shared_ptr<rocksdb::FileSystem>& files, std::string db_folder)
      : FileSystemWrapper(files), folder_(std::move(db_folder)), current_(folder_ + "/CURRENT") {}
  const char* Name() const override { return "cairn.ManifestGuard"; }

  IOStatus NewWritableFile(const std::string& path, const rocksdb::FileOptions& options,
                           std::unique_ptr<rocksdb::FSWritableFile>* result,
                           IODebugContext* context) override {
    IOStatus s = FileSystemWrapper::NewWritableFile(path, options, result, context);
    if (!LeadsToTables(path)) return s;
    if (s.ok()) *result = std::make_unique<CheckedFile>(std::move(*result), doubt_);
    return doubt_->Check(std::move(s));
  }

  IOStatus RenameFile(const std::string& from, const std::string& to, const IOOptions& options,
                      IODebugContext* context) override {
    IOStatus s = FileSystemWrapper::RenameFile(from, to, options, context);
    return to == current_ ? doubt_->Check(std::move(s)) : s;
  }

  IOStatus NewDirectory(const std::string& path, const IOOptions& options,
                        std::unique_ptr<rocksdb::FSDirectory>* result,
                        IODebugContext* context) override {
    IOStatus s = FileSystemWrapper::NewDirectory(path, options, result, context);
    if (s.ok() && path == folder_) {
      *result = std::make_unique<CheckedFolder>(std::move(*result), current_, doubt_);
    }
    return s;
  }

  IOStatus DeleteFile(const std::string& path, const IOOptions& options,
                      IODebugContext* context) override {
    if (doubt_->exists() && path.starts_with(folder_ + "/")) return IOStatus::OK();
    return FileSystemWrapper::DeleteFile(path, options, context);
  }

 private:
  // RocksDB writes CURRENT as N.dbtmp and renames it.
  bool LeadsToTables(std::string_view path) const {
    if (!path.starts_with(folder_ + "/")) return false;
    const std::string_view name = path.substr(folder_.size() + 1);
    return name.starts_with("MANIFEST-") ||
           (name.ends_with(".dbtmp") && !name.starts_with("OPTIONS-"));
  }

  const std::string folder_, current_;
  const std::shared_ptr<Doubt> doubt_ = std::make_shared<Doubt>();
};

}  // namespace

std::shared_ptr<rocksdb::FileSystem> GuardManifest(
    const std::shared_ptr<rocksdb::FileSystem>& files, std::string db_folder) {
  return std::make_shared<ManifestGuard>(files, std::move(db_folder));
}

}  // namespace cairn::mvcc
