// The last entry that the witness knew of when a member with data was without a leader. The member
// writes it down, so that `cairn recover` can say what is missing without asking anybody.
#pragma once

#include <optional>
#include <string>

#include "src/base/checksum.h"
#include "src/base/wire.h"
#include "src/env/file.h"
#include "src/raft/types.h"

namespace cairn::witness {

inline std::string LastWordPath(const std::string& member_folder) {
  return member_folder + "/witnessed";
}

inline std::string EncodeLastWord(raft::EntryId noted) {
  std::string bytes;
  WireWriter to(&bytes);
  to.U64(noted.term.value);
  to.U64(noted.index.value);
  to.U64(Checksum(bytes));
  return bytes;
}

inline Status WriteLastWord(env::FileSystem& files, const std::string& member_folder,
                            raft::EntryId noted) {
  return env::ReplaceFile(files, LastWordPath(member_folder), EncodeLastWord(noted));
}

// Nothing if the file is missing or damaged.
inline std::optional<raft::EntryId> ReadLastWord(env::FileSystem& files,
                                                 const std::string& member_folder) {
  const auto bytes = env::ReadWholeFile(files, LastWordPath(member_folder));
  if (!bytes.ok()) return std::nullopt;
  WireReader from(*bytes);
  const raft::EntryId noted{Term(from.U64()), LogIndex(from.U64())};
  return EncodeLastWord(noted) == *bytes ? std::optional(noted) : std::nullopt;
}

}  // namespace cairn::witness
