// libcairn-cut.so: lets `./x run --cut` break links without root, and without a proxy that would slow
// the members. They load it with LD_PRELOAD.
//
// CAIRN_CUT_FILE has a byte for each port. While that is set, this process cannot dial the port, and
// whatever it sends there is lost. Byte 0 says whether any other is set.
#include <dlfcn.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <cstdlib>

namespace {

constexpr size_t kPorts = 1 << 16;
constexpr int kDescriptors = 1 << 20;

const volatile char* MapCuts() {
  const char* const path = std::getenv("CAIRN_CUT_FILE");
  const int fd = path != nullptr ? open(path, O_RDONLY | O_CLOEXEC) : -1;
  if (fd < 0) return nullptr;
  void* const bytes = mmap(nullptr, kPorts, PROT_READ, MAP_SHARED, fd, 0);
  close(fd);
  return bytes != MAP_FAILED ? static_cast<char*>(bytes) : nullptr;
}

const volatile char* const cuts = MapCuts();
// The sockets that have lost bytes. Their descriptors may have been closed and used again.
std::atomic<ino_t> holed[kDescriptors];

bool AnyCut() { return cuts != nullptr && cuts[0] != 0; }

bool IsCut(const sockaddr* to) {
  return to->sa_family == AF_INET &&
         cuts[ntohs(reinterpret_cast<const sockaddr_in*>(to)->sin_port)] != 0;
}

ino_t InodeOf(int fd) {
  struct stat facts = {};
  return fstat(fd, &facts) == 0 ? facts.st_ino : 0;
}

bool Loses(int fd) {
  if (fd < 0 || fd >= kDescriptors) return false;
  sockaddr_in peer = {};
  auto* const to = reinterpret_cast<sockaddr*>(&peer);
  socklen_t size = sizeof peer;
  if (AnyCut() && getpeername(fd, to, &size) == 0 && IsCut(to)) {
    holed[fd] = InodeOf(fd);
    return true;
  }
  // A stream must not go on after a hole.
  if (holed[fd] != 0 && holed[fd].exchange(0) == InodeOf(fd)) shutdown(fd, SHUT_RDWR);
  return false;
}

template <class Function>
Function* Real(Function*, const char* name) {
  return reinterpret_cast<Function*>(dlsym(RTLD_NEXT, name));
}

}  // namespace

extern "C" int connect(int fd, const sockaddr* to, socklen_t size) {
  static const auto real = Real(connect, "connect");
  if (!AnyCut() || !IsCut(to)) return real(fd, to, size);
  errno = EHOSTUNREACH;
  return -1;
}

extern "C" ssize_t send(int fd, const void* bytes, size_t size, int flags) {
  static const auto real = Real(send, "send");
  return Loses(fd) ? static_cast<ssize_t>(size) : real(fd, bytes, size, flags);
}

extern "C" ssize_t sendmsg(int fd, const msghdr* message, int flags) {
  static const auto real = Real(sendmsg, "sendmsg");
  if (!Loses(fd)) return real(fd, message, flags);
  size_t size = 0;
  for (size_t i = 0; i < message->msg_iovlen; ++i) size += message->msg_iov[i].iov_len;
  return static_cast<ssize_t>(size);
}
