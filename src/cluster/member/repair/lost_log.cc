#include "src/cluster/member/repair/lost_log.h"

#include "src/base/log.h"
#include "src/base/quoted.h"
#include "src/cluster/member/log_folder.h"

namespace cairn::member {
namespace {

std::string RejoinPath(const std::string& log_folder) {
  return log_folder + "/" + std::string(kRejoinName);
}
std::string AsidePath(const std::string& log_folder) {
  return log_folder + "/" + std::string(kAsideName);
}
std::string MovingPath(const std::string& log_folder) { return AsidePath(log_folder) + ".new"; }

// The first free name for a log that is put aside.
std::string FreeAsidePath(env::FileSystem& files, const std::string& log_folder) {
  const std::string first = AsidePath(log_folder);
  if (!files.Exists(first)) return first;
  for (uint64_t number = 2;; ++number) {
    const std::string path = first + "." + std::to_string(number);
    if (!files.Exists(path)) return path;
  }
}

// Moves the files into one folder, which gets its final name when it is complete.
Status MoveAside(env::FileSystem& files, const std::string& log_folder,
                 const LogFolderContents& contents) {
  const std::string moving = MovingPath(log_folder);
  if (Status s = files.CreateDirectories(moving); !s.ok()) return s;
  // Must be durable before the folder has files.
  if (Status s = files.SyncDirectory(log_folder); !s.ok()) return s;
  for (const std::string& name : contents.files) {
    const Status s = files.Rename(log_folder + "/" + name, moving + "/" + name);
    if (!s.ok()) return s;
  }
  if (Status s = files.SyncDirectory(moving); !s.ok()) return s;
  if (Status s = files.SyncDirectory(log_folder); !s.ok()) return s;
  if (Status s = files.Rename(moving, FreeAsidePath(files, log_folder)); !s.ok()) return s;
  return files.SyncDirectory(log_folder);
}

Status RemoveLog(env::FileSystem& files, const std::string& log_folder,
                 const LogFolderContents& contents) {
  for (const std::string& name : contents.files) {
    if (Status s = files.Remove(log_folder + "/" + name); !s.ok()) return s;
  }
  return files.SyncDirectory(log_folder);
}

}  // namespace

Result<std::optional<std::string>> FindRejoin(env::FileSystem& files,
                                              const std::string& log_folder) {
  const std::string path = RejoinPath(log_folder);
  if (const std::string beside = log_folder + ".plea"; files.Exists(beside)) {
    return Status(StatusCode::kFailedPrecondition,
                  "an earlier version of cairn has noted in " + Quoted(beside) +
                      " that this member must be readmitted; move that file to " + Quoted(path));
  }
  auto why = env::ReadWholeFile(files, path);
  if (why.ok() && why->empty())
    return std::optional<std::string>("the disk had no room for its reason");
  if (why.ok()) return std::optional(*std::move(why));
  if (files.Exists(path)) return std::optional<std::string>("its reason cannot be read");
  if (why.status().code() == StatusCode::kNotFound) return std::optional<std::string>();
  return Status(why.status().code(),
                "cannot tell whether this member must be readmitted: " + why.status().message());
}

// An empty folder would be mistaken for a disk that is not mounted. So the folder gets its name
// only when the rejoin request is in it.
Status BeginWithRejoin(env::FileSystem& files, const std::string& log_folder,
                       std::string_view why) {
  const std::string fresh = log_folder + ".new";
  if (Status s = files.CreateDirectories(fresh); !s.ok()) return s;
  if (Status s = env::ReplaceFile(files, RejoinPath(fresh), why); !s.ok()) return s;
  if (Status s = files.Rename(fresh, log_folder); !s.ok()) return s;
  return env::SyncFoldersAbove(files, log_folder);
}

// While there is a rejoin request, the log under the first name belongs to it. So a log that an
// earlier rejoin request put aside is renamed first.
Status NoteRejoin(env::FileSystem& files, const std::string& log_folder, std::string_view why) {
  if (!files.Exists(log_folder)) return BeginWithRejoin(files, log_folder, why);
  const std::string aside = AsidePath(log_folder);
  if (!files.Exists(RejoinPath(log_folder)) && files.Exists(aside)) {
    const Status s = files.Rename(aside, FreeAsidePath(files, log_folder));
    if (!s.ok()) return s;
    if (Status synced = files.SyncDirectory(log_folder); !synced.ok()) return synced;
  }
  Status written = env::ReplaceFile(files, RejoinPath(log_folder), why);
  // An empty file needs no block, and keeps a restarted member from voting just as well. The caller
  // still gets the error, because the member cannot rejoin without room.
  if (written.code() == StatusCode::kResourceExhausted &&
      files.Open(RejoinPath(log_folder), env::OpenMode::kCreate).ok()) {
    if (Status s = files.SyncDirectory(log_folder); !s.ok()) return s;
  }
  return written;
}

Status PutLogAside(env::FileSystem& files, const std::string& log_folder, std::string_view why,
                   FurtherLog further) {
  if (Status s = NoteRejoin(files, log_folder, why); !s.ok()) return s;
  if (Status s = FinishPuttingAside(files, log_folder); !s.ok()) return s;
  const auto contents = InspectLogFolder(files, log_folder);
  if (!contents.ok()) return contents.status();
  if (contents->files.empty()) return OkStatus();
  const bool remove = files.Exists(AsidePath(log_folder)) && further == FurtherLog::kRemove;
  return remove ? RemoveLog(files, log_folder, *contents) : MoveAside(files, log_folder, *contents);
}

Status FinishPuttingAside(env::FileSystem& files, const std::string& log_folder) {
  if (!files.Exists(MovingPath(log_folder))) return OkStatus();
  const auto contents = InspectLogFolder(files, log_folder);
  return contents.ok() ? MoveAside(files, log_folder, *contents) : contents.status();
}

Status ForgetRejoin(env::FileSystem& files, const std::string& log_folder) {
  if (!files.Exists(RejoinPath(log_folder))) return OkStatus();
  if (Status s = files.Remove(RejoinPath(log_folder)); !s.ok()) return s;
  return files.SyncDirectory(log_folder);
}

std::string HowToReplace(const std::string& name) {
  return "it must not return without its votes and the writes that it acknowledged. Mount its "
         "disk, "
         "or correct --data-dir. If the others have no majority without it, see `cairn help "
         "recover`. Otherwise, if its data is gone for good, run `cairn member replace " +
         name + "`";
}

}  // namespace cairn::member
