#include "src/env/posix/replay/replayed_child.h"

#include <fcntl.h>
#include <linux/futex.h>
#include <sched.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/personality.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <climits>
#include <cstdlib>
#include <new>
#include <utility>

#include "src/base/check.h"
#include "src/base/quoted.h"
#include "src/env/posix/error.h"
#include "src/env/posix/replay/replayable.h"
#include "src/env/posix/replay/shared_page.h"

// embedded.cc
extern "C" const char cairn_preload_begin[];
extern "C" const char cairn_preload_end[];

namespace cairn::env::posix {
namespace {

Result<Descriptor> LibraryInMemory() {
  Descriptor file(::memfd_create(kPreloadName, MFD_CLOEXEC));
  const auto size = reinterpret_cast<uintptr_t>(cairn_preload_end) -
                    reinterpret_cast<uintptr_t>(cairn_preload_begin);
  if (!file.is_open() ||
      ::write(file.get(), cairn_preload_begin, size) != static_cast<ssize_t>(size))
    return FileError("write", "the preloaded library", errno);
  return file;
}

std::string StrayOutput(std::string_view text) {
  return "wrote " + Quoted(text.substr(0, std::min<size_t>(text.find('\n'), 80))) +
         ", which answers no request. It must write exactly one line for each line that it reads, "
         "and all else to stderr";
}

constexpr Duration kFirstChildPoll = microseconds(10);
constexpr Duration kSearchAfter = milliseconds(1);
constexpr Duration kLongestChildPoll = milliseconds(20);
constexpr Duration kBlindAfter = seconds(1);

Descriptor OpenSyscallFile(int pid) {
  const std::string path = "/proc/" + std::to_string(pid) + "/syscall";
  return Descriptor(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
}

// The library cannot see the reads of stdio, or an event loop's wait. The kernel tells of both.
bool SleepsOnInput(int pid, const Descriptor& file) {
  std::array<char, 64> text{};
  if (!file.is_open() || ::pread(file.get(), text.data(), text.size() - 1, 0) <= 0) return false;
  char* rest = nullptr;
  const long call = std::strtol(text.data(), &rest, 10);
  if (rest == text.data()) return false;  // it runs
  const unsigned long first_argument = std::strtoul(rest, nullptr, 16);
  switch (call) {
    case SYS_read:
    case SYS_readv: {
      if (first_argument == STDIN_FILENO) return true;
      const std::string folder = "/proc/" + std::to_string(pid) + "/fd/";
      struct stat input {
      }, other{};
      return ::stat((folder + "0").c_str(), &input) == 0 &&
             ::stat((folder + std::to_string(first_argument)).c_str(), &other) == 0 &&
             input.st_ino == other.st_ino;
    }
#ifdef SYS_poll
    case SYS_poll:
    case SYS_select:
    case SYS_epoll_wait:
#endif
    case SYS_ppoll:
    case SYS_pselect6:
    case SYS_epoll_pwait:
      return first_argument != 0;  // without descriptors, these are a way to sleep
    default:
      return false;
  }
}

}  // namespace

Result<std::unique_ptr<ReplayedChild>> ReplayedChild::Start(Loop& loop, ChildOptions options,
                                                            const std::array<char, 32>& seed,
                                                            int64_t time, OnAnswer on_answer) {
  std::unique_ptr<ReplayedChild> self(new ReplayedChild(loop, std::move(on_answer)));
  auto input = MakePipe();
  if (!input.ok()) return input.status();
  self->input_ = *std::move(input);
  auto output = MakePipe();
  if (!output.ok()) return output.status();
  self->output_ = std::move(output->read);
  for (const int ours : {self->input_.write.get(), self->output_.get()})
    ::fcntl(ours, F_SETFL, O_NONBLOCK);
  const auto library = LibraryInMemory();
  if (!library.ok()) return library.status();
  const auto page = self->MakePage(seed, time);
  if (!page.ok()) return page.status();

  options.descriptors = {{STDIN_FILENO, self->input_.read.get()},
                         {STDOUT_FILENO, output->write.get()},
                         {STDERR_FILENO, STDERR_FILENO},
                         {kLibraryDescriptor, library->get()},
                         {kPageDescriptor, page->get()}};
  options.environment.push_back("LD_PRELOAD=/proc/self/fd/" + std::to_string(kLibraryDescriptor));
  // Python would hold answers back. It would also run differently once it has cached its modules.
  options.environment.emplace_back("PYTHONUNBUFFERED=1");
  options.environment.emplace_back("PYTHONDONTWRITEBYTECODE=1");
  auto child = Child::Start(options);
  if (!child.ok()) return child.status();
  self->child_ = *std::move(child);

  ReplayedChild* const raw = self.get();
  self->readable_.emplace(loop, self->output_.get(), EPOLLIN, [raw] { raw->Read(); });
  self->ended_.emplace(loop, self->child_->pidfd(), EPOLLIN,
                       [raw] { raw->Fail(raw->child_->Wait().ToString()); });
  return self;
}

ReplayedChild::~ReplayedChild() {
  loop_.Cancel(poll_);
  if (page_ != nullptr) ::munmap(page_, sizeof(SharedPage));
}

Result<Descriptor> ReplayedChild::MakePage(const std::array<char, 32>& seed, int64_t time) {
  Descriptor file(::memfd_create("cairn-pair-page", MFD_CLOEXEC));
  struct stat pipe {};
  if (!file.is_open() || ::ftruncate(file.get(), sizeof(SharedPage)) != 0 ||
      ::fstat(input_.read.get(), &pipe) != 0) {
    return FileError("make", "the shared page", errno);
  }
  void* const memory =
      ::mmap(nullptr, sizeof(SharedPage), PROT_READ | PROT_WRITE, MAP_SHARED, file.get(), 0);
  if (memory == MAP_FAILED) return FileError("map", "the shared page", errno);
  page_ = new (memory) SharedPage();
  page_->before = page_->after = page_->start = time;
  page_->pipe_inode = pipe.st_ino;
  page_->seed = seed;
  return file;
}

void ReplayedChild::Send(std::string_view line, int64_t time, size_t max_answer_bytes, bool hasty) {
  CHECK(!std::exchange(asked_, true));
  if (reader_ == 0 && !blind_) WaitsForInput(/*search=*/true);
  hasty_ = hasty;
  line_.assign(line).push_back('\n');
  written_ = 0;
  time_ = time;
  max_answer_bytes_ = max_answer_bytes;
  Write();
}

void ReplayedChild::Write() {
  ++page_->turn;
  const ssize_t count =
      ::write(input_.write.get(), line_.data() + written_, line_.size() - written_);
  written_ += static_cast<size_t>(std::max<ssize_t>(count, 0));
  const bool whole = written_ == line_.size();
  if (whole) page_->before = page_->after.exchange(time_);
  // The program has read the last request, and cannot read all of this one yet.
  if (!whole) page_->before = page_->after.load();
  ++page_->turn;
  if (page_->sleeping.exchange(false)) ::syscall(SYS_futex, &page_->turn, FUTEX_WAKE, INT_MAX);
  if (whole) return writable_.reset();
  if (!writable_) writable_.emplace(loop_, input_.write.get(), EPOLLOUT, [this] { Write(); });
}

void ReplayedChild::Read() {
  const std::span<char> buffer = loop_.read_buffer();
  const ssize_t count = ::read(output_.get(), buffer.data(), buffer.size());
  if (count == 0) return readable_.reset();  // its end follows, or its time runs out
  if (count < 0) return;
  const std::string_view text(buffer.data(), static_cast<size_t>(count));
  if (!asked_) return Fail(StrayOutput(text));
  const size_t end = text.find('\n');
  answer_ += text.substr(0, end);
  if (answer_.size() > max_answer_bytes_)
    return Fail("wrote a line of more than " + std::to_string(max_answer_bytes_) + " bytes");
  if (end == std::string_view::npos) return;
  if (end + 1 < text.size()) return Fail(StrayOutput(text.substr(end + 1)));
  int unread = 0;
  ::ioctl(input_.read.get(), FIONREAD, &unread);
  if (unread > 0 || written_ < line_.size()) return Fail(StrayOutput(answer_));
  asked_ = false;
  if (line_.size() > buffer.size()) std::string().swap(line_);  // a state is not kept twice
  if (hasty_ || blind_) return on_answer_(std::exchange(answer_, {}));
  if (WaitsForInput(/*search=*/false)) return Deliver();
  // Its answer has often given us its core, a moment before it would have waited.
  ::sched_yield();
  AwaitNextRead(Duration(0));
}

bool ReplayedChild::WaitsForInput(bool search) {
  if (reader_ != 0 && SleepsOnInput(reader_, reader_syscall_)) return true;
  if (reader_ != 0 && !search) return false;
  for (const int each : ProcessTree(child_->pid())) {
    Descriptor file = OpenSyscallFile(each);
    if (!SleepsOnInput(each, file)) continue;
    reader_ = each;
    reader_syscall_ = std::move(file);
    return true;
  }
  return false;
}

void ReplayedChild::AwaitNextRead(Duration waited) {
  // The system may hide the program's calls, or the program may wait in a way that we do not know.
  if (!WaitsForInput(/*search=*/waited >= kSearchAfter)) {
    blind_ = reader_ == 0 && waited >= kBlindAfter;
    if (!blind_) {
      const Duration pause = std::clamp(waited, kFirstChildPoll, kLongestChildPoll);
      poll_ = loop_.Schedule(loop_.NowExact() + pause,
                             [this, longer = waited + pause] { AwaitNextRead(longer); });
      return;
    }
  }
  Deliver();
}

void ReplayedChild::Deliver() {
  int more = 0;
  ::ioctl(output_.get(), FIONREAD, &more);
  if (more == 0) on_answer_(std::exchange(answer_, {}));  // otherwise Read refuses them
}

void ReplayedChild::Fail(std::string why) {
  on_answer_(Status(StatusCode::kAborted, std::move(why)));
}

Status SwitchOffAddressRandomization() {
  const int now = ::personality(0xffffffff);
  if (now >= 0 && ::personality(static_cast<unsigned>(now) | ADDR_NO_RANDOMIZE) >= 0)
    return OkStatus();
  return FileError("switch off", "address randomization", errno);
}

std::vector<std::string> ReplayEnvironment(std::span<const std::string> all) {
  constexpr std::array<std::string_view, 11> kBeginnings = {
      "PATH=",  "HOME=", "LANG=", "LC_",          "TZ=",        "LD_LIBRARY_PATH=",
      "PYTHON", "NODE_", "PERL5", "VIRTUAL_ENV=", "PYENV_ROOT="};
  std::vector<std::string> kept;
  for (const std::string& variable : all) {
    if (std::ranges::any_of(kBeginnings, [&](auto start) { return variable.starts_with(start); }))
      kept.push_back(variable);
  }
  std::ranges::sort(kept);
  return kept;
}

}  // namespace cairn::env::posix
