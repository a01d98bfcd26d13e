// The folder of a member's log: its own `member/wal`, or the one that --wal-dir names. The latter
// may hold other things too. So the log's files are recognised by their names, and nothing else is
// touched. The files of a lost log (lost_log.h) are in the same folder, which may be a disk of its
// own.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "src/base/status.h"
#include "src/env/file.h"

namespace cairn::member {

// Whether the log may be in `wal_dir`. Both paths are in the form of env::NormalPath.
// InvalidArgument, with what to do: it is the data directory or above it, or among the member's own
// files.
Status CheckLogPlace(const std::string& data_dir, const std::string& wal_dir);

inline constexpr std::string_view kRejoinName = "wal.plea";
inline constexpr std::string_view kAsideName = "wal.damaged";  // also as a prefix

struct LogFolderContents {
  bool exists = false;    // the folder
  bool empty = false;     // the folder has no entries at all
  bool has_head = false;  // the file `log`, with which every log begins
  bool has_segments = false;
  bool has_others = false;         // files that are not a log's and may have value
  std::vector<std::string> files;  // the log's, segments first: they may be removed in this order

  bool has_log() const { return has_head || has_segments; }
};

// Reports a missing folder only when that is certain. A folder without read permission, or a link
// whose target is missing (a disk that is not mounted), is an error.
Result<LogFolderContents> InspectLogFolder(env::FileSystem& files, const std::string& folder);

}  // namespace cairn::member
