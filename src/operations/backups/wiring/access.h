// Access: all that opens a repository, as flags and variables give it.
#pragma once

#include <functional>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "src/operations/backups/repository/repository.h"

namespace cairn::backup {

struct Access {
  std::string place;
  std::string passphrase = {};              // empty: it is not encrypted
  std::vector<std::string> variables = {};  // for S3, such as "AWS_REGION=eu-west-1"
  bool may_be_plain = false;                // a new repository needs no key
  env::Duration outage = kLongestOutage;    // for which a call to S3 is repeated

  // `files` outlives the result. InvalidArgument: the settings are wrong. If the variables say
  // nothing about proxies, those of this process count.
  Result<std::unique_ptr<Place>> Reach(env::FileSystem& files,
                                       std::function<bool()> gives_up) const;
  // FailedPrecondition: it would create a repository that is not encrypted, and may not.
  Result<std::unique_ptr<Repository>> Open(env::FileSystem& files, Repository::Mode mode,
                                           std::function<bool()> gives_up = nullptr) const;
};
void Fields(auto& io, Is<Access> auto& v) { io(v.place, v.passphrase, v.variables); }

// If it is true, commands and members may create repositories without a key.
inline constexpr char kPlainVariable[] = "CAIRN_BACKUP_PLAIN";

inline constexpr size_t kMostKeyFileBytes = 64 << 10;
// All bytes of a key's file, but for those that editors add around a text.
Result<std::string> PassphraseIn(std::string_view file);
// The variables AWS_... and ..._PROXY of a script for a shell, a file for systemd, or a file of AWS's
// credentials.
std::vector<std::string> VariablesIn(std::string_view file);
// Those of this process.
std::vector<std::string> VariablesOfProcess();
// Such as "50MB" or "50MiB/s". Empty or "0": no limit.
Result<uint64_t> ParseRate(std::string_view text);

struct RefillNote {
  Access access;         // without a place, the bytes are in RefillBytesIn
  uint64_t restore = 0;  // as in its Pin; 0: it has none
};
void Fields(auto& io, Is<RefillNote> auto& v) {
  io(v.access);
  io.Tail(v.restore != 0, v.restore);
}
// `cairn restore` leaves its note in this file. The member fetches the bytes, and removes it.
std::string RefillNoteIn(const std::string& data_dir);
// A repository with the bytes of a backup that came through a pipe. It goes with the note.
std::string RefillBytesIn(const std::string& data_dir);

}  // namespace cairn::backup
