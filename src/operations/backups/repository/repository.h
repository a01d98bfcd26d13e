// Repository: the key and the manifests of the backups at one place. It has no locks:
// docs/reference/formats/backup.md#repository says why backups and prunes may run at once, and be
// killed.
//
// All calls block, and any number of threads may make them. Errors name the repository. DataLoss: a
// file is damaged or missing. Copies share the place.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "src/operations/backups/repository/cipher.h"
#include "src/operations/backups/repository/place.h"
#include "src/operations/backups/repository/records.h"

namespace cairn::backup {

// The files of one backup, in the order in which they are written. Each is a Manifest.
enum Stage : uint8_t {
  kBegun,     // the trees that it builds on
  kProgress,  // the trees that a later backup may build on
  kDone,
  kCopy,  // of kDone
  kStages
};

struct Stages {
  bool finished() const { return has[kDone] || has[kCopy]; }
  friend bool operator==(const Stages&, const Stages&) = default;
  bool has[kStages] = {};
};
// The newest first.
using Contents = std::map<BackupId, Stages, std::greater<>>;

std::string FileOf(BackupId id, Stage stage);
// The number, and also the run if another backup has the same number.
std::string NameIn(const Contents& contents, BackupId id);

class Repository {
 public:
  enum class Mode : uint8_t { kOpen, kOpenOrCreate };
  // `name` is for messages. Without a passphrase, nothing is encrypted.
  static Result<std::unique_ptr<Repository>> Open(std::unique_ptr<Place> place, std::string name,
                                                  std::string_view passphrase, Mode mode);
  Repository(std::unique_ptr<Place> place, std::string name);  // for Open

  Place& place() const { return *place_; }
  const Cipher& cipher() const { return cipher_; }
  bool is_new() const { return is_new_; }
  // Fails if the place has lost this repository, or has got another one.
  Status CheckIdentity() const;
  // Names the damaged copies of the file `config`.
  std::vector<Status> CheckConfig() const;
  // Writes them again.
  Status MendConfig() const;
  // Adds a key for new data, and seals all keys under another passphrase. After a crash, both may
  // open the repository, and the new key is not in use yet.
  Status ChangeKey(std::string_view passphrase) const;
  // Whether that has happened since Open. This object then still writes, but what others write
  // is Unavailable to it.
  bool HasNewKey() const;

  // A copy whose listings leave out the backups before this one, and their marks. So their cost does
  // not grow with the repository. If that backup goes, they have all again. No prune may use it.
  Repository Since(uint64_t number) const;
  bool is_partial() const { return since_ > 0; }
  // The names in the folder `backups`.
  Result<std::vector<std::string>> ListNames() const;
  Result<Contents> List() const;
  // NotFound: there is no such file, perhaps since a moment ago.
  Result<Manifest> Read(BackupId id, Stage stage) const;
  // The last stage of that backup. It takes the copy if need be.
  Result<Manifest> Read(BackupId id, const Stages& stages) const;
  // The finished backups, the newest first, except those whose manifests are damaged or have gone.
  Result<std::vector<Manifest>> ReadFinished(const Contents& contents) const;
  Status Write(const Manifest& manifest, Stage stage) const;
  // Removes the stages before `end`. A backup that still runs then fails.
  Status Remove(BackupId id, Stage end = kStages) const;
  Result<BackupId> Find(const Contents& contents, std::string_view name) const;

  // For small files. NotFound: there is none.
  Result<std::string> ReadFile(const std::string& name, const Cipher& cipher) const;
  Status WriteFile(const std::string& name, std::string_view plain, const Cipher& cipher) const;

  Status Explain(const Status& error) const;
  Status Damaged(std::string_view file, std::string_view how = "damaged") const;

 private:
  Status Create(std::string_view passphrase);
  Status Unlock(std::string_view passphrase);
  Result<std::string> ReadConfig() const;

  std::shared_ptr<Place> place_;
  std::string name_;
  std::string config_;
  std::string keys_;  // of the data, as for Cipher; empty: it is not encrypted
  Cipher cipher_;
  uint64_t since_ = 0;
  bool is_new_ = false;
};

// "2026-12-29 04:30:00", in UTC.
std::string TimeOf(const Manifest& manifest);
// What a backup lacks, such as "the store shop".
std::string GapsOf(const Manifest& manifest);

}  // namespace cairn::backup
