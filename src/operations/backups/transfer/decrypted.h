// A backup has the bytes as the disks had them, and the wrapped keys in its store `files`.
#pragma once

#include <memory>
#include <string>

#include "src/objects/cipher/keys.h"
#include "src/services/frontend/saved_cluster.h"

namespace cairn::backup {

// The data keys of a cluster, for its bytes as the disks have them.
class SavedKeys {
 public:
  // `record` is the store's objects::kLedgerKeysRecord, or empty. FailedPrecondition: the file lacks
  // the master key.
  static Result<SavedKeys> Unwrap(std::string_view record, env::FileSystem& files,
                                  const std::string& master_key_file);

  bool encrypts() const { return !wrapped_.keys().empty(); }
  void DecryptSlice(const objects::Slice& slice, std::string* bytes) const;
  // As SavedCluster::Decrypt.
  Status DecryptInline(const objects::Slice& place, std::string* bytes) const;

 private:
  objects::pb::WrappedKeys wrapped_;
  objects::DataKeys keys_;
};

// Gives the plain bytes of `saved`. It fails if `master_key_file` lacks their key.
// `files` is used only in this call, and `folder` is as for SavedRecords.
Result<std::shared_ptr<frontend::SavedCluster>> Decrypted(
    std::shared_ptr<frontend::SavedCluster> saved, const std::string& master_key_file,
    env::FileSystem& files, const std::string& folder, bool* was_encrypted);

}  // namespace cairn::backup
