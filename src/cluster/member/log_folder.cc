#include "src/cluster/member/log_folder.h"

#include "src/base/quoted.h"
#include "src/replication/wal/format.h"
#include "src/replication/wal/segment_files.h"

namespace cairn::member {
namespace {

bool IsIn(const std::string& path, const std::string& folder) {
  return path == folder || path.starts_with(folder == "/" ? folder : folder + "/");
}

// Remains of an interrupted ReplaceFile, or of a segment's copy on Btrfs.
bool IsUnfinished(std::string_view name) {
  constexpr std::string_view kEnding = ".new";
  if (!name.ends_with(kEnding)) return false;
  name.remove_suffix(kEnding.size());
  return name == wal::kIdentityName || wal::ParseSegmentName(name) || wal::ParseSpareName(name);
}

// Files without value for others: the lock of a process that works here, remains of lost logs, and
// what a file system creates.
bool IsNothing(std::string_view name) {
  return name == "LOCK" || name == "lost+found" || name.starts_with(kRejoinName) ||
         name.starts_with(kAsideName);
}

}  // namespace

Status CheckLogPlace(const std::string& data_dir, const std::string& wal_dir) {
  const std::string own = data_dir + "/member";
  if (wal_dir == own + "/wal") return OkStatus();
  const std::string begin = "--wal-dir=" + Quoted(wal_dir);
  if (IsIn(wal_dir, own)) {
    return {StatusCode::kInvalidArgument,
            begin +
                " is in the folder of the member's own files; leave it out, or give the log a "
                "directory elsewhere"};
  }
  if (IsIn(data_dir, wal_dir)) {
    return {StatusCode::kInvalidArgument,
            begin +
                " is the data directory, or a folder above it; leave it out, or give the log a "
                "directory of its own"};
  }
  return OkStatus();
}

Result<LogFolderContents> InspectLogFolder(env::FileSystem& files, const std::string& folder) {
  LogFolderContents contents;
  auto names = files.List(folder);
  if (!names.ok()) {
    const bool missing = names.status().code() == StatusCode::kNotFound;
    if (missing && !files.Exists(folder)) return contents;
    return Status(missing ? StatusCode::kFailedPrecondition : names.status().code(),
                  "cannot look into the log's folder " + Quoted(folder) + ": " +
                      (missing ? "it is a link whose target is missing (is that disk mounted?)"
                               : names.status().message()));
  }
  contents.exists = true;
  contents.empty = names->empty();
  for (const std::string& name : *names) {
    const bool segment = wal::ParseSegmentName(name).has_value();
    if (segment || wal::ParseSpareName(name) || IsUnfinished(name)) {
      contents.has_segments = contents.has_segments || segment;
      contents.files.push_back(name);
    } else if (name == wal::kIdentityName) {
      contents.has_head = true;
    } else {
      contents.has_others = contents.has_others || !IsNothing(name);
    }
  }
  if (contents.has_head) contents.files.emplace_back(wal::kIdentityName);
  return contents;
}

}  // namespace cairn::member
