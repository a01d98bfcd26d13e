#include "src/services/jobs/sandbox/launcher.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstring>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "src/base/mutation.h"
#include "src/base/text.h"
#include "src/base/wire.h"
#include "src/cluster/monitor/words.h"
#include "src/env/posix/error.h"
#include "src/services/jobs/sandbox/leftovers.h"

namespace cairn::jobs {
namespace {

using env::posix::ChildOptions;
using env::posix::Descriptor;

// Bubblewrap uses 3 and 4.
constexpr int kSocketDescriptor = 5;
constexpr int kBinaryDescriptor = 6;
constexpr size_t kMaxPassedDescriptors = 4;
constexpr uint32_t kMaxLaunchBytes = 64 << 20;  // exec takes far less

// ---- Messages: a length of 32 bits, which carries the descriptors, and then the bytes

struct LauncherMessage {
  std::string bytes;
  std::vector<Descriptor> descriptors;
};

struct alignas(cmsghdr) PassedDescriptors {
  std::array<char, CMSG_SPACE(kMaxPassedDescriptors * sizeof(int))> bytes{};
};

// Returns errno, or 0.
int SendMessage(int socket, std::string_view bytes, std::span<const int> descriptors = {}) {
  CHECK_LE(descriptors.size(), kMaxPassedDescriptors);
  if (bytes.size() > kMaxLaunchBytes) return E2BIG;
  std::string framed;
  WireWriter(&framed).U32(static_cast<uint32_t>(bytes.size()));
  framed += bytes;
  PassedDescriptors passed;
  for (size_t done = 0; done < framed.size();) {
    iovec rest{framed.data() + done, framed.size() - done};
    msghdr message{};
    message.msg_iov = &rest;
    message.msg_iovlen = 1;
    if (done == 0 && !descriptors.empty()) {
      message.msg_control = passed.bytes.data();
      message.msg_controllen = CMSG_SPACE(descriptors.size_bytes());
      cmsghdr* header = CMSG_FIRSTHDR(&message);
      header->cmsg_level = SOL_SOCKET;
      header->cmsg_type = SCM_RIGHTS;
      header->cmsg_len = CMSG_LEN(descriptors.size_bytes());
      std::memcpy(CMSG_DATA(header), descriptors.data(), descriptors.size_bytes());
    }
    const ssize_t sent = ::sendmsg(socket, &message, MSG_NOSIGNAL);
    if (sent < 0 && errno != EINTR) return errno;
    if (sent > 0) done += sent;
  }
  return 0;
}

bool ReceiveAll(int socket, std::span<char> into, std::vector<Descriptor>& descriptors) {
  while (!into.empty()) {
    PassedDescriptors passed;
    iovec rest{into.data(), into.size()};
    msghdr message{};
    message.msg_iov = &rest;
    message.msg_iovlen = 1;
    message.msg_control = passed.bytes.data();
    message.msg_controllen = passed.bytes.size();
    const ssize_t got = ::recvmsg(socket, &message, MSG_CMSG_CLOEXEC);
    if (got < 0 && errno == EINTR) continue;
    if (got <= 0) return false;
    into = into.subspan(got);
    cmsghdr* header = CMSG_FIRSTHDR(&message);
    for (size_t at = 0; header != nullptr && CMSG_LEN(at) < header->cmsg_len; at += sizeof(int)) {
      int descriptor = -1;
      std::memcpy(&descriptor, CMSG_DATA(header) + at, sizeof descriptor);
      descriptors.emplace_back(descriptor);
    }
  }
  return true;
}

// Nothing if the other side has gone.
std::optional<LauncherMessage> ReceiveMessage(int socket) {
  LauncherMessage message;
  std::array<char, sizeof(uint32_t)> length{};
  if (!ReceiveAll(socket, length, message.descriptors)) return std::nullopt;
  const uint32_t size = WireReader({length.data(), length.size()}).U32();
  if (size > kMaxLaunchBytes) return std::nullopt;
  message.bytes.resize(size);
  if (!ReceiveAll(socket, message.bytes, message.descriptors)) return std::nullopt;
  return message;
}

std::string EncodeLaunch(const ChildOptions& program) {
  std::string bytes;
  WireWriter out(&bytes);
  out.String(program.program);
  out.String(program.folder);
  for (const std::vector<std::string>* strings : {&program.argv, &program.environment}) {
    out.Varint(strings->size());
    for (const std::string& text : *strings) out.String(text);
  }
  out.Varint(program.limits.size());
  for (const ChildOptions::Limit& limit : program.limits) {
    out.U32(limit.resource);
    out.U64(limit.value);
  }
  for (const ChildOptions::Passed& passed : program.descriptors) out.U32(passed.as);
  return bytes;
}

// Nothing if descriptors were lost on the way.
std::optional<ChildOptions> DecodeLaunch(const LauncherMessage& message) {
  WireReader in(message.bytes);
  ChildOptions program;
  program.program = in.String();
  program.folder = in.String();
  for (std::vector<std::string>* strings : {&program.argv, &program.environment}) {
    for (uint64_t left = in.Varint(); left > 0 && in.ok(); --left)
      strings->emplace_back(in.String());
  }
  for (uint64_t left = in.Varint(); left > 0 && in.ok(); --left)
    program.limits.push_back({static_cast<int>(in.U32()), in.U64()});
  for (const Descriptor& descriptor : message.descriptors)
    program.descriptors.push_back({static_cast<int>(in.U32()), descriptor.get()});
  if (!in.done()) return std::nullopt;
  return program;
}

// ---- In the sandbox

// Returns its status as a shell does. Meanwhile it reaps the orphans, as a first process must.
Result<int> RunLaunched(LauncherMessage message) {
  std::optional<ChildOptions> options = DecodeLaunch(message);
  if (!options) return Status(StatusCode::kInternal, "its pipes have not reached the sandbox");
  // Until its first exec, the child's /proc/self/exe is the worker's binary, on a writable mount. A
  // job that named it as its interpreter could change its mode. So a program of the system comes first.
  options->argv.front() = std::exchange(options->program, "/usr/bin/nice");
  options->argv.insert(options->argv.begin(), {"nice", "-n0", "--"});
  // In a group's leader, `setsid` would fork and end at once.
  options->own_group = false;
  const auto child = env::posix::Child::Start(*options);
  if (!child.ok()) return child.status();
  message.descriptors.clear();
  for (;;) {
    siginfo_t ended{};
    if (::waitid(P_ALL, 0, &ended, WEXITED | WNOWAIT | __WALL) != 0) {
      CHECK(errno == EINTR, env::posix::ErrnoText(errno));
    } else if (ended.si_pid == (*child)->pid()) {
      return (*child)->Wait().ShellStatus();
    } else {
      ::waitpid(ended.si_pid, nullptr, __WALL);
    }
  }
}

// Each process of the sandbox descends from this one. So none is left once it has no child.
void KillAllOthers() {
  if (MUTATION("jobs-daemon-outlives-program")) return;
  if (::waitpid(-1, nullptr, WNOHANG | __WALL) < 0 && errno == ECHILD) return;
  ::kill(-1, SIGKILL);
  while (::waitpid(-1, nullptr, __WALL) > 0 || errno == EINTR) {
  }
}

}  // namespace

int RunLauncher() {
  // Anywhere else, KillAllOthers would end all processes of this user.
  if (::getpid() != 1 || ::prctl(PR_SET_DUMPABLE, 0UL) != 0) return 2;
  ::prctl(PR_SET_NAME, "launcher");
  // Programs share this group, and their `kill 0` must not reach bwrap. Its death still ends this one.
  if (::setpgid(0, 0) != 0) return 2;
  ::close(kBinaryDescriptor);
  const std::optional<LauncherMessage> shares_network = ReceiveMessage(kSocketDescriptor);
  if (!shares_network) return 1;
  const Leftovers leftovers(/*own_network=*/shares_network->bytes.empty());
  while (std::optional<LauncherMessage> launch = ReceiveMessage(kSocketDescriptor)) {
    const Result<int> status = RunLaunched(*std::move(launch));
    KillAllOthers();
    std::string reply;
    WireWriter out(&reply);
    const bool clean = leftovers.Clear();
    out.U8(clean ? 1 : 0);
    out.U32(status.ok() ? *status : 0);
    out.String(status.status().message());
    // Its leftovers would count against the memory of the attempt's other programs.
    if (SendMessage(kSocketDescriptor, reply) != 0 || !clean) break;
  }
  return 0;
}

// ---- In the worker

Result<std::unique_ptr<Launcher>> Launcher::Start(const Bubblewrap& bubblewrap,
                                                  const ProgramFolders& folders,
                                                  uint64_t memory_bytes, ChildOptions process) {
  // The sandbox need not show the binary, and an upgrade may have replaced the file.
  const Descriptor binary(::open("/proc/self/exe", O_PATH | O_CLOEXEC));
  if (!binary.is_open()) return env::posix::FileError("open", "/proc/self/exe", errno);
  std::array<int, 2> ends{};
  if (::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends.data()) != 0)
    return env::posix::FileError("make", "a pair of sockets", errno);
  std::unique_ptr<Launcher> launcher(new Launcher());
  launcher->socket_ = Descriptor(ends[0]);
  const Descriptor theirs(ends[1]);
  if (const int error = SendMessage(ends[0], bubblewrap.allows_network() ? "shared" : ""))
    return env::posix::FileError("write to", "the sandbox", error);
  auto errors = env::posix::MakePipe();
  if (!errors.ok()) return errors.status();
  launcher->errors_ = std::move(errors->read);
  ::fcntl(launcher->errors_.get(), F_SETFL, O_NONBLOCK);

  process.argv = {"/proc/self/fd/" + std::to_string(kBinaryDescriptor),
                  std::string(kLauncherArgument)};
  // A thread of the allocator would count against the limit of processes.
  process.environment = {"MALLOC_CONF=background_thread:false,narenas:1,tcache:false"};
#ifdef CAIRN_MUTATIONS
  process.environment.push_back("CAIRN_MUTATION=" + std::string(base::active_mutation));
#endif
  process.descriptors = {{2, errors->write.get()},
                         {kSocketDescriptor, theirs.get()},
                         {kBinaryDescriptor, binary.get()}};
  const auto files = bubblewrap.Wrap(folders, memory_bytes, process);
  if (!files.ok()) return files.status();
  auto started = env::posix::Child::Start(process);
  if (!started.ok()) return started.status();
  launcher->bwrap_ = *std::move(started);
  return launcher;
}

bool Launcher::IsClean() { return clean_ && !bwrap_->Poll(); }

Status Launcher::Launch(const ChildOptions& program) {
  clean_ = false;
  std::vector<int> descriptors;
  descriptors.reserve(program.descriptors.size());
  for (const ChildOptions::Passed& passed : program.descriptors) descriptors.push_back(passed.ours);
  const int error = SendMessage(socket_.get(), EncodeLaunch(program), descriptors);
  // If it has died, End tells why.
  if (error == 0 || error == EPIPE || error == ECONNRESET) return OkStatus();
  return env::posix::FileError("start", program.program, error);
}

Result<env::posix::ChildExit> Launcher::End() {
  pollfd ended{socket_.get(), POLLIN, 0};
  const bool has_ended = ::poll(&ended, 1, 0) == 1;
  if (const auto reply = has_ended ? ReceiveMessage(socket_.get()) : std::nullopt) {
    WireReader in(reply->bytes);
    clean_ = in.U8() == 1;
    const env::posix::ChildExit exit{.status = static_cast<int>(in.U32())};
    const std::string error(in.String());
    if (error.empty()) return exit;
    return Status(StatusCode::kAborted, "cannot run: " + error);
  }
  bwrap_->Signal(SIGKILL);
  bwrap_->Wait();
  std::array<char, 512> text{};
  const auto size = std::max<ssize_t>(::read(errors_.get(), text.data(), text.size()), 0);
  const std::string said = monitor::Printable(Trim({text.data(), static_cast<size_t>(size)}));
  return Status(StatusCode::kAborted,
                said.empty() ? "was killed with its sandbox" : "has no sandbox: " + said);
}

}  // namespace cairn::jobs
