#include "src/env/posix/guard/names.h"

#include <unistd.h>

#include <array>
#include <cerrno>

#include "src/base/quoted.h"
#include "src/env/posix/child.h"
#include "src/env/posix/error.h"

namespace cairn::env::posix {

std::string HostName() {
  std::array<char, 256> name{};
  ::gethostname(name.data(), name.size() - 1);
  return name.data();
}

std::string ProcessName() { return HostName() + ":" + std::to_string(::getpid()); }

Result<std::string> FindExecutable(std::string_view name, std::string_view search_path) {
  const std::optional<std::string> path = FindProgram(name, search_path);
  if (!path)
    return Status(StatusCode::kNotFound, "there is no program " + Quoted(name) + " in PATH");
  if (::access(path->c_str(), X_OK) != 0) return FileError("start", *path, errno);
  return *path;
}

}  // namespace cairn::env::posix
