// The library that `cairn pair` preloads into its program. It replaces the functions of libc whose
// results would differ between two copies: clocks, random bytes and process ids.
//
// It needs nothing but libc. Other libraries may call it before its constructor has run.
#include <dlfcn.h>
#include <linux/futex.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <sys/time.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <ctime>
#include <string_view>

#include "src/env/posix/replay/chacha.h"
#include "src/env/posix/replay/shared_page.h"

namespace cairn::env::posix::preload {
namespace {

constexpr int64_t kBillion = 1'000'000'000;
// Above the kernel's limit, so a signal to them reaches no stranger.
constexpr pid_t kFixedPid = (1 << 22) + 2;
constexpr pid_t kFixedParent = (1 << 22) + 1;

// The function of libc that one of ours hides.
template <class Function>
class Hidden {
 public:
  explicit constexpr Hidden(const char* name) : name_(name) {}
  Function* operator*() {
    if (found_ == nullptr) found_ = ::dlsym(RTLD_NEXT, name_);
    return reinterpret_cast<Function*>(found_.load());
  }

 private:
  const char* name_;
  std::atomic<void*> found_ = nullptr;
};

constinit Hidden<long(long, ...)> real_syscall("syscall");
constinit Hidden<ssize_t(int, void*, size_t)> real_read("read");
constinit Hidden<FILE*(const char*, const char*)> real_fopen("fopen");
constinit Hidden<FILE*(int, const char*)> real_fdopen("fdopen");
constinit Hidden<int(clockid_t, int, const timespec*, timespec*)> real_sleep("clock_nanosleep");

constinit std::atomic<SharedPage*> mapped_page = nullptr;
// The turn whose request this process is known to have read. No turn at rest is odd.
constinit std::atomic<uint64_t> read_turn = 1;

SharedPage& Page() {
  if (SharedPage* const page = mapped_page) return *page;
  void* const memory =
      ::mmap(nullptr, sizeof(SharedPage), PROT_READ | PROT_WRITE, MAP_SHARED, kPageDescriptor, 0);
  if (memory == MAP_FAILED) {
    constexpr std::string_view kWhy = "cairn: this process has lost the clock of `cairn pair`\n";
    ::_exit(::write(STDERR_FILENO, kWhy.data(), kWhy.size()) < 0 ? 127 : 126);
  }
  mapped_page = static_cast<SharedPage*>(memory);
  return *mapped_page;
}

// A child of the program may have another input. It runs after its parent has read the request.
bool InputWaits(const SharedPage& page) {
  const int error = errno;
  int bytes = 0;
  struct stat input {};
  const bool waits = ::ioctl(STDIN_FILENO, FIONREAD, &bytes) == 0 && bytes > 0 &&
                     ::fstat(STDIN_FILENO, &input) == 0 && input.st_ino == page.pipe_inode;
  errno = error;
  return waits;
}

// The write that wakes the program often gives it the core of `cairn pair`, within the odd turn.
// Merely yielding would then cost a time slice on a busy machine.
void SleepDuring(SharedPage& page, uint64_t turn) {
  const int error = errno;
  page.sleeping = true;
  // The kernel compares the lower half of the turn.
  (*real_syscall)(SYS_futex, &page.turn, long{FUTEX_WAIT}, turn, nullptr);
  errno = error;
}

int64_t Now() {
  SharedPage& page = Page();
  for (;;) {
    const uint64_t turn = page.turn;
    if (turn % 2 != 0) {
      SleepDuring(page, turn);
      continue;
    }
    const bool waits = turn != read_turn && InputWaits(page);
    const int64_t time = waits ? page.before : page.after;
    if (turn != page.turn) continue;
    if (!waits) read_turn = turn;
    return time;
  }
}

// The clocks of CPU time begin at 0. All others show the same time.
int64_t NowOn(clockid_t clock) {
  const bool cpu =
      clock < 0 || clock == CLOCK_PROCESS_CPUTIME_ID || clock == CLOCK_THREAD_CPUTIME_ID;
  return cpu ? Now() - Page().start : Now();
}

timespec ToTimespec(int64_t nanos) { return {nanos / kBillion, nanos % kBillion}; }

ssize_t Fill(void* to, size_t size) {
  SharedPage& page = Page();
  for (size_t done = 0; done < size; done += sizeof(ChaChaBlock)) {
    const ChaChaBlock block = ChaCha20(page.seed, page.used_blocks++);
    std::memcpy(static_cast<char*>(to) + done, block.data(), std::min(sizeof block, size - done));
  }
  return static_cast<ssize_t>(size);
}

// /dev/random or /dev/urandom, however it was opened.
bool IsRandomDevice(int fd) {
  struct stat file {};
  return ::fstat(fd, &file) == 0 && S_ISCHR(file.st_mode) &&
         (file.st_rdev == makedev(1, 8) || file.st_rdev == makedev(1, 9));
}

// The reads of stdio stay inside libc, so a random device gets a stream of our own.
FILE* WithoutRandomDevice(FILE* file) {
  if (file == nullptr || !IsRandomDevice(::fileno(file))) return file;
  const cookie_io_functions_t functions = {
      .read = [](void*, char* to, size_t size) { return Fill(to, size); },
      .write = nullptr,
      .seek = nullptr,
      .close = [](void* device) { return std::fclose(static_cast<FILE*>(device)); }};
  FILE* const stream = ::fopencookie(file, "r", functions);
  if (stream != nullptr) stream->_fileno = ::fileno(file);  // std::ifstream reads from this
  return stream;
}

[[gnu::constructor]] void Begin() {
  Page();  // before the program can close the descriptor
  std::setvbuf(stdout, nullptr, _IOLBF, 0);
}

}  // namespace

// Each has a name of its own, and the symbol of libc's function. So no header has to agree with it.
// NOLINTBEGIN(bugprone-macro-parentheses): the arguments are parts of a declaration
#define CAIRN_REPLACES(symbol, result, name, parameters)                  \
  [[gnu::visibility("default")]] result name parameters __asm__(#symbol); \
  result name parameters
// NOLINTEND(bugprone-macro-parentheses)

CAIRN_REPLACES(clock_gettime, int, ClockGettime, (clockid_t clock, timespec* to)) {
  *to = ToTimespec(NowOn(clock));
  return 0;
}
CAIRN_REPLACES(timespec_get, int, TimespecGet, (timespec * to, int base)) {
  *to = ToTimespec(Now());
  return base;
}
CAIRN_REPLACES(gettimeofday, int, Gettimeofday, (timeval * to, struct timezone* zone)) {
  const timespec now = ToTimespec(Now());
  if (to != nullptr) *to = {now.tv_sec, now.tv_nsec / 1000};
  if (zone != nullptr) *zone = {};
  return 0;
}
CAIRN_REPLACES(time, time_t, Seconds, (time_t * to)) {
  const time_t now = Now() / kBillion;
  if (to != nullptr) *to = now;
  return now;
}
CAIRN_REPLACES(clock, clock_t, Clock, ()) {
  return NowOn(CLOCK_PROCESS_CPUTIME_ID) / (kBillion / CLOCKS_PER_SEC);
}
// The kernel would compare a deadline with its own clock, and sleep for decades.
CAIRN_REPLACES(clock_nanosleep, int, Sleep,
               (clockid_t clock, int flags, const timespec* time, timespec* left)) {
  if ((flags & TIMER_ABSTIME) == 0) return (*real_sleep)(clock, flags, time, left);
  const int64_t until = std::min<int64_t>(time->tv_sec, 9 * kBillion) * kBillion + time->tv_nsec;
  const timespec length = ToTimespec(std::max<int64_t>(until - NowOn(clock), 0));
  return (*real_sleep)(CLOCK_MONOTONIC, 0, &length, nullptr);
}

CAIRN_REPLACES(getrandom, ssize_t, Getrandom, (void* to, size_t size, unsigned /*flags*/)) {
  return Fill(to, size);
}
CAIRN_REPLACES(getentropy, int, Getentropy, (void* to, size_t size)) {
  Fill(to, size);
  return 0;
}
CAIRN_REPLACES(arc4random_buf, void, RandomBytes, (void* to, size_t size)) { Fill(to, size); }
CAIRN_REPLACES(arc4random, uint32_t, RandomWord, ()) {
  uint32_t word = 0;
  Fill(&word, sizeof word);
  return word;
}
CAIRN_REPLACES(arc4random_uniform, uint32_t, RandomBelow, (uint32_t bound)) {
  unsigned __int128 wide = 0;  // so the bias is below 2^-96
  Fill(&wide, sizeof wide);
  return bound == 0 ? 0 : static_cast<uint32_t>(wide % bound);
}
CAIRN_REPLACES(read, ssize_t, Read, (int fd, void* to, size_t size)) {
  return IsRandomDevice(fd) ? Fill(to, size) : (*real_read)(fd, to, size);
}
CAIRN_REPLACES(__read_chk, ssize_t, CheckedRead, (int fd, void* to, size_t size, size_t room)) {
  if (size > room) __builtin_trap();
  return Read(fd, to, size);
}
CAIRN_REPLACES(fopen, FILE*, Fopen, (const char* path, const char* mode)) {
  return WithoutRandomDevice((*real_fopen)(path, mode));
}
CAIRN_REPLACES(fopen64, FILE*, Fopen64, (const char* path, const char* mode)) {
  return Fopen(path, mode);
}
CAIRN_REPLACES(fdopen, FILE*, Fdopen, (int fd, const char* mode)) {
  return WithoutRandomDevice((*real_fdopen)(fd, mode));
}

CAIRN_REPLACES(getpid, pid_t, Getpid, ()) { return kFixedPid; }
CAIRN_REPLACES(getppid, pid_t, Getppid, ()) { return kFixedParent; }
CAIRN_REPLACES(kill, int, Kill, (pid_t pid, int signal)) {
  const long target = pid == kFixedPid ? (*real_syscall)(SYS_getpid) : pid;
  return static_cast<int>((*real_syscall)(SYS_kill, target, long{signal}));
}

// On x86-64 and ARM64, variable arguments are passed like these.
CAIRN_REPLACES(syscall, long, Syscall,
               (long number, long a, long b, long c, long d, long e, long f)) {
  switch (number) {
    case SYS_getrandom:
      return Fill(reinterpret_cast<void*>(a), static_cast<size_t>(b));
    case SYS_read:
      return Read(static_cast<int>(a), reinterpret_cast<void*>(b), static_cast<size_t>(c));
    case SYS_clock_gettime:
      return ClockGettime(static_cast<clockid_t>(a), reinterpret_cast<timespec*>(b));
    case SYS_gettimeofday:
      return Gettimeofday(reinterpret_cast<timeval*>(a), reinterpret_cast<struct timezone*>(b));
#ifdef SYS_time
    case SYS_time:
      return Seconds(reinterpret_cast<time_t*>(a));
#endif
    case SYS_getpid:
      return kFixedPid;
    case SYS_getppid:
      return kFixedParent;
    default:
      return (*real_syscall)(number, a, b, c, d, e, f);
  }
}

}  // namespace cairn::env::posix::preload
