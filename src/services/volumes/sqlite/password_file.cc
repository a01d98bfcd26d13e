#include "src/services/volumes/sqlite/password_file.h"

#include <cstdlib>

#include "src/base/invalid.h"
#include "src/env/posix/file.h"
#include "src/services/frontend/config/plain_text.h"

namespace cairn::volumes {
namespace {

using env::posix::PosixFileSystem;
using env::posix::RealPath;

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

// Both paths are real ones. Owner and mode prove nothing: a downloaded link is the user's own, and
// archives keep any mode.
bool IsOwnFile(const std::string& link_path, const std::string& file, std::string_view lines) {
  if (file != OwnPasswordFile(link_path)) return false;
  // A stranger may have called a link `shop`, to get the shop.password that consents to shop.db.
  const bool has_extension = link_path.find('.', link_path.rfind('/')) != std::string::npos;
  if (has_extension) return true;
  // Or the one that shop.db may use because the environment lists its endpoints.
  const char* const list = std::getenv(kEndpointsVariable);
  return (list == nullptr || *list == '\0') &&
         !IsLink(config::PlainText(lines).substr(PasswordIn(lines).size()));
}

bool EnvironmentLists(const LinkFile& link) {
  const char* const list = std::getenv(kEndpointsVariable);
  return list != nullptr && ListsAllEndpoints(list, link);
}

Status FollowClientFile(LinkFile& link, config::ClientFile* followed) {
  PosixFileSystem files;
  Result<config::ClientFile> file = config::LoadClientFile(files, "", VariableOfProgram);
  if (!file.ok()) return file.status();
  if (link.cert.empty() && link.user.empty()) {
    if (Status s = config::CheckLoginIsReadable(files, *file); !s.ok()) return s;
  }
  // A relative path would otherwise begin at the link's folder.
  for (std::string* path : {&file->cacert, &file->cert, &file->key, &file->password_file})
    *path = InFolder(RealPath("."), *path);
  Result<LinkFile> whole = WithClientFile(link, *file);
  if (whole.ok()) link = *whole;
  *followed = *std::move(file);
  return whole.status();
}

}  // namespace

std::string InFolder(const std::string& folder, const std::string& path) {
  return path.empty() || path.starts_with('/') ? path : folder + "/" + path;
}

std::string VariableOfProgram(const char* name) {
  const char* const value = std::getenv(name);
  return value != nullptr ? value : "";
}

Result<std::string> ReadLogin(LinkFile& link, const std::string& link_path,
                              config::ClientFile* followed) {
  // The client file is the program's own, so any password may go to its endpoints.
  const bool follows = link.endpoints.empty();
  if (Status s = follows ? FollowClientFile(link, followed) : OkStatus(); !s.ok()) return s;
  const std::string path = InFolder(env::ParentOf(link_path), link.password_file);
  if (path.empty()) return std::string();
  const Result<std::string> lines = ReadBeginning(path);
  if (!lines.ok()) return Invalid("password-file: " + lines.status().message());
  if (!follows && !IsOwnFile(RealPath(link_path), RealPath(path), *lines) &&
      !EnvironmentLists(link)) {
    if (const Status consent = CheckConsent(*lines, link); !consent.ok())
      return Invalid("password-file: " + path + " is not meant for these members; " +
                     consent.message());
  }
  std::string password = PasswordIn(*lines);
  if (password.empty()) return Invalid("password-file: the first line of " + path + " is empty");
  return password;
}

}  // namespace cairn::volumes
