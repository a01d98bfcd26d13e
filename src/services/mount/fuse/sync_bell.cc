#include "src/services/mount/fuse/sync_bell.h"

#include <fcntl.h>
#include <linux/loop.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cerrno>
#include <string>
#include <utility>
#include <vector>

#include "src/env/posix/error.h"

namespace cairn::mount {
namespace {

// Another program may take a free loop device first.
constexpr int kLoopAttempts = 16;

Status BellError(const char* step) {
  const int error = errno;
  return {StatusCode::kUnavailable, step + (": " + env::posix::ErrnoText(error))};
}

struct LoopDevice {
  std::string path;
  env::posix::Descriptor held;  // the kernel frees the device with its last user
};

Result<LoopDevice> MakeLoopDevice() {
  const env::posix::Descriptor control(::open("/dev/loop-control", O_RDWR | O_CLOEXEC));
  if (!control.is_open()) return BellError("cannot open /dev/loop-control");
  const env::posix::Descriptor empty(::memfd_create("cairn-mount-sync", MFD_CLOEXEC));
  if (!empty.is_open()) return BellError("cannot make a file in memory");
  loop_config config = {};
  config.fd = static_cast<uint32_t>(empty.get());
  config.info.lo_flags = LO_FLAGS_AUTOCLEAR;
  for (int attempt = 0; attempt < kLoopAttempts; ++attempt) {
    const int number = ::ioctl(control.get(), LOOP_CTL_GET_FREE);
    if (number < 0) break;
    std::string path = "/dev/loop" + std::to_string(number);
    env::posix::Descriptor device(::open(path.c_str(), O_RDWR | O_CLOEXEC));
    if (device.is_open() && ::ioctl(device.get(), LOOP_CONFIGURE, &config) == 0)
      return LoopDevice{std::move(path), std::move(device)};
    if (errno != EBUSY && errno != ENXIO) break;
  }
  return BellError("cannot get a loop device");
}

}  // namespace

Result<SyncBell> OpenSyncBell() {
  const Result<LoopDevice> device = MakeLoopDevice();
  if (!device.ok()) return device.status();
  env::posix::Descriptor connection(::open("/dev/fuse", O_RDWR | O_CLOEXEC | O_NONBLOCK));
  if (!connection.is_open()) return BellError("cannot open /dev/fuse");
  env::posix::Descriptor made(static_cast<int>(::syscall(SYS_fsopen, "fuseblk", FSOPEN_CLOEXEC)));
  bool ok = made.is_open();
  const std::vector<std::pair<const char*, std::string>> options = {
      {"source", device->path},
      {"fd", std::to_string(connection.get())},
      {"rootmode", "40000"},
      {"user_id", "0"},
      {"group_id", "0"}};
  for (const auto& [key, value] : options)
    ok = ok && ::syscall(SYS_fsconfig, made.get(), FSCONFIG_SET_STRING, key, value.c_str(), 0) == 0;
  if (!ok || ::syscall(SYS_fsconfig, made.get(), FSCONFIG_CMD_CREATE, nullptr, nullptr, 0) != 0)
    return BellError("cannot make a file system of the type fuseblk");
  return SyncBell{std::move(connection), std::move(made)};
}

}  // namespace cairn::mount
