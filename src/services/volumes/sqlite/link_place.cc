#include "src/services/volumes/sqlite/link_place.h"

#include <absl/strings/match.h>
#include <absl/strings/str_cat.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

#include <algorithm>
#include <array>
#include <fstream>
#include <vector>

#include "src/base/invalid.h"
#include "src/base/text.h"
#include "src/env/posix/file.h"
#include "src/services/volumes/session/link.h"
#include "src/services/volumes/sqlite/password_file.h"

namespace cairn::volumes {
namespace {

// Of a mount, or of the usual file servers.
bool IsInSnapshotFolder(const std::string& path) {
  return std::ranges::any_of(
      std::array{"/.snapshots/", "/.snapshot/", "/.zfs/snapshot/"},
      [&path](const char* folder) { return absl::StrContains(path, folder); });
}

// Cairn and ZFS both call the source of such a mount NAME@SNAPSHOT.
bool IsOnMountedSnapshot(const std::string& path) {
  struct stat file {};
  if (::stat(path.c_str(), &file) != 0) return false;
  const std::string device = absl::StrCat(major(file.st_dev), ":", minor(file.st_dev));
  std::ifstream mounts("/proc/self/mountinfo");
  for (std::string line; std::getline(mounts, line);) {
    // ID PARENT DEVICE ... - TYPE SOURCE OPTIONS
    const std::vector<std::string_view> words = Split(line, ' ');
    const auto dash = std::ranges::find(words, "-");
    if (words.size() < 3 || words[2] != device || words.end() - dash < 3) continue;
    const std::string_view name = dash[2].substr(0, dash[2].find(":/"));
    return (dash[1] == "fuse.cairn" || dash[1] == "zfs") && name.find('@') != name.npos;
  }
  return false;
}

std::string_view LastNameOf(std::string_view path) { return path.substr(path.rfind('/') + 1); }

bool IsTemporary(std::string_view path) {
  return path.starts_with("/tmp/") || path.starts_with("/var/tmp/") ||
         path.starts_with("/dev/shm/");
}

// A deployment keeps the name. So does `cp app.db /tmp`, but nobody deploys there.
bool IsDeployedAs(const std::string& name, const std::string& written_as) {
  return LastNameOf(name) == LastNameOf(written_as) &&
         (IsTemporary(written_as) || !IsTemporary(env::posix::RealPath(env::ParentOf(name)) + "/"));
}

// For a link that does not say its name. The original has a marker once it was opened, and `cp` has
// left that behind. Returns the original's path, or nothing.
std::string OriginalBeside(const std::string& path, std::string_view text) {
  env::posix::PosixFileSystem files;
  const std::string folder = env::ParentOf(path), suffix = MarkerOf("");
  const auto names = files.List(folder);
  if (!names.ok()) return "";
  for (const std::string& name : *names) {
    if (!name.ends_with(suffix)) continue;
    std::string other = InFolder(folder, name.substr(0, name.size() - suffix.size()));
    struct stat file {};
    if (::lstat(other.c_str(), &file) != 0 || !S_ISREG(file.st_mode) ||
        static_cast<size_t>(file.st_size) != text.size()) {
      continue;
    }
    const Result<std::string> contents = env::ReadWholeFile(files, other);
    if (contents.ok() && *contents == text) return other;
  }
  return "";
}

std::string OriginalOf(const std::string& path, const std::set<std::string>& names,
                       std::string_view text, const std::string& written_as) {
  if (written_as.empty()) {
    const bool marked = env::posix::PosixFileSystem().Exists(MarkerOf(path));
    return marked ? "" : OriginalBeside(path, text);
  }
  const auto is_deployed = [&](const std::string& name) { return IsDeployedAs(name, written_as); };
  return std::ranges::any_of(names, is_deployed) ? "" : written_as;
}

}  // namespace

Status CheckPlace(const std::string& path, const std::set<std::string>& names,
                  std::string_view text, bool writable) {
  const Result<LinkFile> link = ParseLink(text);
  if (!link.ok() || link->at) return OkStatus();  // the past is the same in every copy
  if (IsInSnapshotFolder(path) || (!writable && IsOnMountedSnapshot(path))) {
    return Invalid(absl::StrCat(
        path, " is a link file in a snapshot, which does not have the volume's rows; to read the ",
        "past, run `cairn volume link ", link->volume, " --at TIME FILE`, or restore a backup"));
  }
  const std::string original = OriginalOf(path, names, text, link->written_as);
  if (original.empty()) return OkStatus();
  return Invalid(absl::StrCat(path, " is a copy of the link file ", original,
                              ", and would open the live volume ", link->volume,
                              "; to copy the data, remove it, and run `sqlite3 ", original,
                              " '.backup ", path, "'`; to use the live volume under this name, ",
                              link->written_as.empty() ? "add the line `" : "change its line to `",
                              std::string(kWrittenAs), " ", path, "`"));
}

}  // namespace cairn::volumes
