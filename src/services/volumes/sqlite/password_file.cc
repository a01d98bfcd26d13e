#include "src/services/volumes/sqlite/password_file.h"

#include <sys/stat.h>

#include <cstdlib>
#include <set>
#include <utility>
#include <vector>

#include "src/base/invalid.h"
#include "src/env/posix/file.h"
#include "src/services/frontend/config/plain_text.h"

namespace cairn::volumes {
namespace {

using env::posix::PosixFileSystem;
using env::posix::RealPath;

constexpr size_t kMostNeighbours = 10'000;

Result<std::string> ReadBeginning(const std::string& path) {
  auto file = PosixFileSystem().Open(path, env::OpenMode::kRead);
  std::string text(kMaxLinkBytes, '\0');
  const Result<size_t> length = file.ok() ? (*file)->ReadAt(0, text) : file.status();
  if (!length.ok()) return length.status();
  text.resize(*length);
  return text;
}

std::string PasswordIn(std::string_view lines) {
  const std::string text = config::PlainText(lines);
  return text.substr(0, text.find('\n'));
}

// A link file, with real paths.
struct PlacedLink {
  std::string PasswordPath() const {
    return RealPath(InFolder(env::ParentOf(path), link.password_file));
  }
  // Whether its password lies beside it as VOLUME.password or USER.password, as in release 0.3.0.
  bool UsesNamedFile() const {
    const auto is_named = [this](const std::string& name) {
      return name.find_first_of("./") == std::string::npos &&
             PasswordPath() == OwnPasswordFile(path.substr(0, path.rfind('/') + 1) + name);
    };
    return is_named(link.volume) || is_named(link.user);
  }

  std::string path;
  LinkFile link;
};

// The link files of one folder that have a password.
class Neighbours {
 public:
  explicit Neighbours(const std::string& folder) {
    const auto descriptors = PosixFileSystem().List("/proc/self/fd");
    const auto names = descriptors.ok() ? PosixFileSystem().List(folder) : descriptors;
    if (!names.ok() || names->size() > kMostNeighbours) {
      complete_ = names.ok() ? Invalid("its folder has too many files") : names.status();
      return;
    }
    for (const std::string& number : *descriptors) {
      struct stat file {};
      if (::stat(("/proc/self/fd/" + number).c_str(), &file) == 0)
        open_.emplace(file.st_dev, file.st_ino);
    }
    for (const std::string& name : *names) Add(InFolder(folder, name));
  }

  const std::vector<PlacedLink>& links() const { return links_; }
  // An error says why there may be more.
  const Status& complete() const { return complete_; }

  bool HasPassword(const PlacedLink& other, const std::string& password) const {
    const std::string path = other.PasswordPath();
    if (!MayRead(path)) return false;
    const Result<std::string> lines = ReadBeginning(path);
    return lines.ok() && PasswordIn(*lines) == password;
  }

 private:
  // Closing a file drops all locks that the process has on it. So we leave alone what the program
  // has open, and what has the size of a database, which another thread may open at any time.
  bool MayRead(const std::string& path) const {
    struct stat file {};
    if (::stat(path.c_str(), &file) != 0 || !S_ISREG(file.st_mode) ||
        static_cast<size_t>(file.st_size) > kMaxLinkBytes) {
      return false;
    }
    return (file.st_size % 1024 != 0 && !open_.contains({file.st_dev, file.st_ino})) ||
           path.ends_with(OwnPasswordFile("")) || PosixFileSystem().Exists(MarkerOf(path));
  }

  void Add(const std::string& path) {
    if (path.ends_with(MarkerOf("")) || path.ends_with(OwnPasswordFile("")) || !MayRead(path))
      return;
    const Result<std::string> text = ReadBeginning(path);
    if (text.ok() ? !IsLink(*text) : text.status().code() == StatusCode::kNotFound) return;
    Result<LinkFile> link = text.ok() ? ParseLink(*text) : text.status();
    if (!link.ok()) {
      complete_ = text.ok() ? Invalid(path + ": " + link.status().message()) : text.status();
    } else if (!link->password_file.empty()) {
      links_.push_back({RealPath(path), *std::move(link)});
    }
  }

  std::set<std::pair<dev_t, ino_t>> open_;
  std::vector<PlacedLink> links_;
  Status complete_;
};

Status UsedElsewhere(const PlacedLink& other) {
  return Invalid("is not meant for these members: " + other.path +
                 " uses this password for others");
}

// `file` is some link's own by its name. But a stranger may have called that link `shop`, to get the
// shop.password of shop.db.
Status CheckOwnFile(const PlacedLink& self, const std::string& file) {
  if (file.find('.', file.rfind('/')) != file.rfind('.')) return OkStatus();
  const Neighbours neighbours(env::ParentOf(file));
  for (const PlacedLink& other : neighbours.links()) {
    if (other.path != self.path && other.PasswordPath() == file && other.UsesNamedFile() &&
        !HasAllEndpoints(other.link, self.link)) {
      return UsedElsewhere(other);
    }
  }
  return OkStatus();
}

// A stranger can name any volume and user, so only the other links tell whose password this is. We
// compare contents, because `cairn volume link` copies a password and leaves the original.
Status CheckNamedFile(const PlacedLink& self, const std::string& password) {
  const Neighbours neighbours(env::ParentOf(self.path));
  for (const PlacedLink& other : neighbours.links()) {
    if (other.path == self.path || HasAllEndpoints(other.link, self.link)) continue;
    if (other.PasswordPath() == self.PasswordPath() || neighbours.HasPassword(other, password))
      return UsedElsewhere(other);
  }
  if (neighbours.complete().ok()) return OkStatus();
  return Invalid("may belong to another link file: " + neighbours.complete().message());
}

// Owner and mode prove nothing: a downloaded link is the user's own, and archives keep any mode. The
// error continues a sentence that begins with the file's name.
Status CheckWithoutConsent(const PlacedLink& self, const std::string& lines) {
  const char* const variable = std::getenv(kEndpointsVariable);
  const std::string_view known = variable != nullptr ? variable : "";
  if (ListsAllEndpoints(known, self.link)) return OkStatus();
  const std::string file = self.PasswordPath(), owner = file.substr(0, file.rfind('.'));
  if (file == OwnPasswordFile(self.path)) return CheckOwnFile(self, file);
  // Another link's own file goes to the members of that link anyway.
  if (file == OwnPasswordFile(RealPath(owner))) {
    const Result<std::string> text = ReadBeginning(owner);
    if (text.ok() && CheckConsent("\n" + config::PlainText(*text), self.link).ok())
      return CheckOwnFile(self, file);
  }
  const bool meant_for_others = !known.empty() || PosixFileSystem().Exists(MarkerOf(owner)) ||
                                IsLink(config::PlainText(lines).substr(PasswordIn(lines).size()));
  if (meant_for_others || !self.UsesNamedFile()) return Invalid("is not meant for these members");
  return CheckNamedFile(self, PasswordIn(lines));
}

Status FollowClientFile(LinkFile& link) {
  PosixFileSystem files;
  Result<config::ClientFile> file = config::LoadClientFile(files, "", [](const char* name) {
    const char* const value = std::getenv(name);
    return std::string(value != nullptr ? value : "");
  });
  if (!file.ok()) return file.status();
  if (link.cert.empty() && link.user.empty()) {
    if (Status s = config::CheckLoginIsReadable(files, *file); !s.ok()) return s;
  }
  // A relative path would otherwise begin at the link's folder.
  for (std::string* path : {&file->cacert, &file->cert, &file->key, &file->password_file})
    *path = InFolder(RealPath("."), *path);
  Result<LinkFile> whole = WithClientFile(link, *file);
  if (whole.ok()) link = *whole;
  return whole.status();
}

}  // namespace

std::string InFolder(const std::string& folder, const std::string& path) {
  return path.empty() || path.starts_with('/') ? path : folder + "/" + path;
}

Result<std::string> ReadLogin(LinkFile& link, const std::string& link_path) {
  // The client file is the program's own, so any password may go to its endpoints.
  const bool follows = link.endpoints.empty();
  if (Status s = follows ? FollowClientFile(link) : OkStatus(); !s.ok()) return s;
  const std::string path = InFolder(env::ParentOf(link_path), link.password_file);
  if (path.empty()) return std::string();
  const Result<std::string> lines = ReadBeginning(path);
  if (!lines.ok()) return Invalid("password-file: " + lines.status().message());
  if (const Status consent = CheckConsent(*lines, link); !follows && !consent.ok()) {
    if (Status s = CheckWithoutConsent({RealPath(link_path), link}, *lines); !s.ok())
      return Invalid("password-file: " + path + " " + s.message() + "; " + consent.message());
  }
  std::string password = PasswordIn(*lines);
  if (password.empty()) return Invalid("password-file: the first line of " + path + " is empty");
  return password;
}

}  // namespace cairn::volumes
