#include "src/services/jobs/sandbox/bubblewrap.h"

#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <filesystem>
#include <utility>

#include "src/base/quoted.h"
#include "src/env/posix/error.h"
#include "src/env/posix/file.h"

namespace cairn::jobs {
namespace {

constexpr auto kSystemFolders =
    std::to_array<const char*>({"/usr", "/bin", "/sbin", "/lib", "/lib32", "/lib64", "/libx32"});

// /etc has secrets too. So programs get only the names that begin like these, which runtimes need.
constexpr auto kNeededSettings = std::to_array<std::string_view>(
    {"R", "alternatives", "fonts", "group", "java", "ld.so.cache", "localtime", "mime.types",
     "nsswitch.conf", "os-release", "passwd", "perl", "php", "python", "timezone"});
constexpr auto kNetworkSettings = std::to_array<const char*>(
    {"/etc/hosts", "/etc/resolv.conf", "/etc/services", "/etc/protocols", "/etc/ssl/certs",
     "/etc/ssl/openssl.cnf", "/etc/pki/tls/certs", "/etc/pki/ca-trust"});

constexpr int kOptionsDescriptor = 3;
constexpr int kHostsDescriptor = 4;
constexpr char kOwnHosts[] = "127.0.0.1 localhost\n::1 localhost\n";

// Only a version may follow, as in "python3.11" or "java-17-openjdk".
bool IsNeededSetting(std::string_view name) {
  return std::ranges::any_of(kNeededSettings, [name](std::string_view stem) {
    return name == stem ||
           (name.starts_with(stem) && name.substr(stem.size(), 2).find_first_of("0123456789") < 2);
  });
}

std::vector<std::string> SettingsToShow(bool allow_network) {
  std::vector<std::string> paths;
  const Result<std::vector<std::string>> names = env::posix::PosixFileSystem().List("/etc");
  for (const std::string& name : names.ok() ? *names : std::vector<std::string>()) {
    if (IsNeededSetting(name)) paths.push_back("/etc/" + name);
  }
  if (allow_network) paths.insert(paths.end(), kNetworkSettings.begin(), kNetworkSettings.end());
  return paths;
}

bool IsWithin(const std::string& path, const std::string& folder) {
  return folder == "/" || (path + "/").starts_with(folder + "/");
}

// bwrap splits these at zero bytes, so a value with one could add options. It ends there instead.
std::string BytesOfOptions(const std::vector<std::string>& options) {
  std::string bytes;
  for (const std::string& option : options) bytes.append(option, 0, option.find('\0')) += '\0';
  return bytes;
}

Result<env::posix::Descriptor> FileInMemory(std::string_view bytes) {
  env::posix::Descriptor file(::memfd_create("bwrap", MFD_CLOEXEC));
  if (!file.is_open() ||
      std::cmp_not_equal(::pwrite(file.get(), bytes.data(), bytes.size(), 0), bytes.size())) {
    return env::posix::FileError("write", "the options of bwrap", errno);
  }
  return file;
}

}  // namespace

Result<Bubblewrap> Bubblewrap::Make(const std::vector<std::string>& read_only,
                                    const std::vector<std::string>& secrets, bool allow_network) {
  Bubblewrap made;
  made.allow_network_ = allow_network;
  made.program_ = env::posix::FindProgram("bwrap", kSandboxPath).value_or("");
  if (made.program_.empty())
    return Status(StatusCode::kNotFound, "bwrap is missing; install the package bubblewrap");
  std::vector<std::string> shown;
  std::error_code error;
  made.has_queues_ = std::filesystem::exists("/proc/sys/fs/mqueue", error);
  for (const char* folder : kSystemFolders) {
    const std::string target = std::filesystem::read_symlink(folder, error).string();
    if (target.empty()) {
      shown.emplace_back(folder);
    } else {
      made.view_.insert(made.view_.end(), {"--symlink", target, folder});
    }
  }
  for (std::string& path : SettingsToShow(allow_network)) shown.push_back(std::move(path));
  for (const std::string& path : read_only) {
    if (!std::filesystem::exists(path, error))
      return Status(StatusCode::kNotFound, "--read-only: " + Quoted(path) + " does not exist");
    shown.push_back(std::filesystem::absolute(path, error).lexically_normal().string());
  }
  for (const std::string& path : shown) {
    if (!std::filesystem::exists(path, error)) continue;
    const std::string real = env::posix::RealPath(path);
    for (const std::string& secret : secrets) {
      if (!IsWithin(env::posix::RealPath(secret), real)) continue;
      return Status(StatusCode::kInvalidArgument, "programs could read " + Quoted(secret) +
                                                      ", because they see " + Quoted(path) +
                                                      "; move it elsewhere");
    }
    made.view_.insert(made.view_.end(), {"--ro-bind-try", path, path});
    made.shown_.push_back(real);
  }
  return made;
}

bool Bubblewrap::Shows(const ProgramFolders& folders, const std::string& path) const {
  // A way through a hidden folder and back would tell that it exists.
  const size_t back = path.rfind("/../");
  if (back != std::string::npos && !Shows(folders, path.substr(0, back + 1))) return false;
  const auto has_it = [real = env::posix::RealPath(path)](const std::string& folder) {
    return !folder.empty() && IsWithin(real, folder);
  };
  return has_it(folders.writable) || has_it(folders.read_only) ||
         std::ranges::any_of(shown_, has_it);
}

Result<std::vector<env::posix::Descriptor>> Bubblewrap::Wrap(
    const ProgramFolders& folders, uint64_t memory_bytes, env::posix::ChildOptions& child) const {
  std::vector<std::string> options;
  const auto add = [&](std::initializer_list<std::string> words) {
    options.insert(options.end(), words);
  };
  const std::string size = std::to_string(memory_bytes);
  add({"--unshare-all", "--unshare-user", "--cap-drop", "ALL", "--die-with-parent", "--as-pid-1"});
  if (allow_network_) add({"--share-net"});
  if (forbids_nesting_) add({"--disable-userns"});
  add({"--proc", "/proc", "--dev", "/dev"});
  // Without this folder, the launcher could not see the queues that a program has left.
  if (has_queues_) add({"--mqueue", "/dev/mqueue"});
  add({"--size", size, "--tmpfs", "/dev/shm", "--size", size, "--tmpfs", "/tmp"});
  add({"--file", std::to_string(kHostsDescriptor), "/etc/hosts"});  // the view may cover it
  options.insert(options.end(), view_.begin(), view_.end());
  if (!folders.read_only.empty()) add({"--ro-bind", folders.read_only, folders.read_only});
  if (!folders.writable.empty()) add({"--bind", folders.writable, folders.writable});
  // Root may write the kernel's settings in /proc/sys even without capabilities.
  add({"--remount-ro", "/proc", "--remount-ro", "/dev", "--remount-ro", "/"});
  add({"--chdir", "/"});
  for (const std::string& variable : std::exchange(child.environment, {})) {
    const size_t equals = variable.find('=');
    add({"--setenv", variable.substr(0, equals), variable.substr(equals + 1)});
  }
  // In a file, they are hidden from `ps`.
  std::vector<env::posix::Descriptor> files;
  for (const int number : {kOptionsDescriptor, kHostsDescriptor}) {
    auto file = FileInMemory(number == kHostsDescriptor ? kOwnHosts : BytesOfOptions(options));
    if (!file.ok()) return file.status();
    child.descriptors.push_back({number, file->get()});
    files.push_back(*std::move(file));
  }
  child.program = program_;
  child.argv.insert(child.argv.begin(),
                    {"bwrap", "--args", std::to_string(kOptionsDescriptor), "--"});
  child.folder = "/";
  return files;
}

}  // namespace cairn::jobs
