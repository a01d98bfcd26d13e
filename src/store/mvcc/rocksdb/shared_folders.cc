#include "src/store/mvcc/rocksdb/shared_folders.h"

#include <mutex>
#include <utility>

namespace cairn::mvcc {
namespace {

class BorrowedFolder final : public rocksdb::FSDirectoryWrapper {
 public:
  explicit BorrowedFolder(rocksdb::FSDirectory* folder) : FSDirectoryWrapper(folder) {}
  rocksdb::IOStatus Close(const rocksdb::IOOptions&, rocksdb::IODebugContext*) override {
    return rocksdb::IOStatus::OK();
  }
};

class FolderLender final : public rocksdb::FileSystemWrapper {
 public:
  FolderLender(const std::shared_ptr<rocksdb::FileSystem>& files, std::string path)
      : FileSystemWrapper(files), path_(std::move(path)) {}
  const char* Name() const override { return "cairn.FolderLender"; }

  rocksdb::IOStatus NewDirectory(const std::string& path, const rocksdb::IOOptions& options,
                                 std::unique_ptr<rocksdb::FSDirectory>* result,
                                 rocksdb::IODebugContext* context) override {
    if (path != path_) return FileSystemWrapper::NewDirectory(path, options, result, context);
    const std::lock_guard lock(mutex_);
    if (folder_ == nullptr) {
      rocksdb::IOStatus s = FileSystemWrapper::NewDirectory(path, options, &folder_, context);
      if (!s.ok()) return s;
    }
    *result = std::make_unique<BorrowedFolder>(folder_.get());
    return rocksdb::IOStatus::OK();
  }

 private:
  const std::string path_;
  std::mutex mutex_;
  std::unique_ptr<rocksdb::FSDirectory> folder_;  // guarded by mutex_
};

}  // namespace

std::shared_ptr<rocksdb::FileSystem> ShareFolder(const std::shared_ptr<rocksdb::FileSystem>& files,
                                                 std::string db_folder) {
  return std::make_shared<FolderLender>(files, std::move(db_folder));
}

}  // namespace cairn::mvcc
