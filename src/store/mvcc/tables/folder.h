// Folder: the files of one set on the disk. It replaces the manifest, and it alone removes files.
//
// A file is removed only when no durable manifest can name it, and nobody reads it any more. After
// a failed write of the manifest nobody knows which one is durable, so nothing changes any more.
//
// Any thread may use it.
#pragma once

#include <absl/functional/function_ref.h>

#include <atomic>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "src/store/mvcc/tables/manifest.h"

namespace cairn::mvcc::tables {

enum class Access : uint8_t {
  kWrite,  // creates a missing set, and removes all files that do not belong to the set
  kRead,   // changes nothing
  // Begins an empty set beside other files. It has no manifest, and so does not exist, until
  // Publish.
  kDraft,
};

class Folder {
 public:
  // `set` is the folder above the files. `system` outlives the result.
  static Result<std::unique_ptr<Folder>> Open(env::FileSystem& system, const std::string& set,
                                              Options options, Access access);
  Folder(const Folder&) = delete;
  Folder& operator=(const Folder&) = delete;

  const Site& site() const { return site_; }
  // Its files stay as long as it is held.
  std::shared_ptr<const Manifest> manifest() const;
  uint64_t bytes() const { return bytes_; }
  // The error that has ended all changes, if any.
  Status failure() const;

  uint64_t NewNumber() { return next_number_++; }
  // Durable and visible when it returns Ok. The contents of new files must be durable before.
  Status Change(absl::FunctionRef<void(Manifest&)> change);
  Status Publish();
  // The next change that finds long keys omits them, and so do all later ones.
  void AllowShortManifest() { short_manifest_ = true; }
  // Reads both files of the manifest from the disk. With kWrite, it replaces them if one is damaged.
  Status VerifyManifest();
  // See SortedFiles.
  Status Checkpoint(const std::string& set) const;

  // Removes files that changes have replaced. False: some are still being read.
  bool RemoveReplaced();

 private:
  Folder(Site site, Access access) : site_(std::move(site)), access_(access) {}
  Status Load(std::string* unused_manifest = nullptr);
  Status Prepare();
  Status MendManifest(const std::string& path);
  Status RemoveIf(absl::FunctionRef<bool(const std::string& name)> unwanted);
  void Show(Manifest manifest);

  const Site site_;
  std::atomic<uint64_t> next_number_ = 1, bytes_ = 0;
  std::atomic<bool> short_manifest_ = false;
  std::mutex changing_;  // held while the disk is written, so the loop never takes it
  Access access_;        // guarded by changing_
  mutable std::mutex mutex_;
  std::shared_ptr<const Manifest> manifest_;                 // guarded by mutex_
  std::vector<std::shared_ptr<const StoredFile>> replaced_;  // likewise
  Status failure_;                                           // likewise
};

}  // namespace cairn::mvcc::tables
