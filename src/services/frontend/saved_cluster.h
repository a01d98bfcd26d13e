// SavedCluster: one backup, in a file or in a repository, for commands that bring back a part of it.
// They get it from Invocation::open_backup. All calls block, and errors say what to do.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "src/base/status.h"
#include "src/cluster/archive/file.h"
#include "src/objects/extent.h"
#include "src/services/frontend/command.h"

namespace cairn::frontend {

class SavedCluster {
 public:
  virtual ~SavedCluster() = default;

  // For messages.
  virtual std::string name() const = 0;
  virtual const std::vector<cairnpb::BackupStore>& stores() const = 0;
  // The pieces of that store come next. The reader must not outlive this object. NotFound names the
  // stores that there are.
  virtual Result<archive::Reader> Open(const std::string& store) = 0;
  // All bytes of a slice that a saved store names, so ask for a few MiB at most. For a file without
  // bytes, they come from the disks of the running cluster. DataLoss: they are gone.
  virtual Result<std::string> Read(const objects::Slice& slice) = 0;
  // Decrypts a file system's inline data, whose place in a key stream is `place`.
  virtual Status Decrypt(const objects::Slice& /*place*/, std::string* /*bytes*/) {
    return {StatusCode::kUnimplemented, "this kind of backup cannot be decrypted"};
  }

  // Call it once the restore has changed the cluster, and only this backup can finish it. If the
  // command then fails, no prune removes the backup.
  void NoteBegun() { begun_ = true; }
  bool begun() const { return begun_; }

 private:
  bool begun_ = false;
};

inline constexpr Flag kRepositoryFlag = {"repository", "PLACE",
                                         "a folder with backups, or https://HOST/BUCKET/PREFIX"};
inline constexpr Flag kEncryptionKeyFlag = {"encryption-key-file", "FILE",
                                            "has the key or passphrase of the repository"};
inline constexpr Flag kCredentialsFlag = {
    "credentials-file", "FILE",
    "has the variables AWS_... for the repository, in place of the shell's"};
inline constexpr Flag kSavedMasterKeyFlag = {
    "master-key-file", "FILE",
    "file with the master key of the saved cluster, if that was encrypted"};
inline constexpr Flag kBackupFlag = {"backup", "NUMBER",
                                     "which backup, if not the newest; or a cluster's identity"};

// The flags that choose a backup of a repository. --from=FILE is each command's own.
inline FlagGroup RepositoryFlags(std::string_view verbs) {
  return {verbs,
          {kRepositoryFlag, kEncryptionKeyFlag, kCredentialsFlag, kBackupFlag},
          "From a repository"};
}

}  // namespace cairn::frontend
