#include "src/services/mount/fuse/fuse_kernel.h"

#include <absl/container/inlined_vector.h>
#include <absl/strings/str_replace.h>
#include <fcntl.h>
#include <sys/sysmacros.h>
#include <sys/uio.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <climits>
#include <cstring>
#include <fstream>
#include <utility>

#include "src/base/log.h"
#include "src/base/quoted.h"
#include "src/services/mount/fuse/signals.h"
#include "src/services/mount/fuse/sync_bell.h"

namespace cairn::mount {
namespace {

constexpr size_t kRequestBytes = kMaxWriteBytes + 4096;
// Then the connections to the gateway get their turn.
constexpr size_t kRequestsPerTurn = 32;
constexpr size_t kRequestBytesPerTurn = 1 << 20;
// The kernel interrupts a request only once, but another signal may follow.
constexpr env::Duration kSignalPeriod = env::milliseconds(100);
// Programs choose the size of their buffers by it.
constexpr blksize_t kPreferredIoBytes = 128 << 10;
constexpr uint64_t kSpaceUnit = 4096;

// Older headers lack these.
constexpr uint32_t kTmpfileRequest = 51;
constexpr uint32_t kHandleKillprivV2 = 1 << 28;
constexpr uint32_t kLongSetXattr = 1 << 29, kAclKillsSetgid = 1;
constexpr int32_t kPruneNotice = 9;
constexpr uint32_t kHasSyncfs = 1 << (44 - 32);  // in flags2; Linux 7.4 offers it to root

// That of Linux 6.18, which sends SYNCFS to a SyncBell.
constexpr uint32_t kBellFuseMinor = 45;
// The kernel's numbers of requests are even. This bit tells the bell's from those of the mount.
constexpr uint64_t kFromBell = 1;

// That of Linux 5.10. Older kernels may apply attributes that a drop has overtaken, which opens the gate.
constexpr uint32_t kOldestFuseMinor = 32;

// Bypasses libfuse. A notice has no request, but a code.
bool TellKernel(int fd, uint64_t request, int32_t code, auto body) {
  fuse_out_header head{sizeof head + sizeof body, code, request};
  const std::array<iovec, 2> parts = {{{&head, sizeof head}, {&body, sizeof body}}};
  return ::writev(fd, parts.data(), parts.size()) > 0;
}

bool ReplyWithoutBody(int fd, uint64_t request, int error) {
  const fuse_out_header head{sizeof head, -error, request};
  return ::write(fd, &head, sizeof head) > 0;
}

// False: the kernel is older than Linux 6.18.
bool SendPrune(int fd, uint64_t node) {
  struct Notice {
    uint32_t count, padding;
    uint64_t spare, node;
  };
  return TellKernel(fd, 0, kPruneNotice, Notice{1, 0, 0, node});
}

timespec ToTimespec(Timestamp time) {
  constexpr int64_t kSecond = 1'000'000'000;
  const bool borrows = time % kSecond < 0;
  return {.tv_sec = time / kSecond - (borrows ? 1 : 0),
          .tv_nsec = time % kSecond + (borrows ? kSecond : 0)};
}

double ToSeconds(env::Duration time) { return std::chrono::duration<double>(time).count(); }

struct stat ToStat(const Attributes& attributes) {
  struct stat result = {};
  if (attributes.inode == nullptr) return result;
  const Inode& inode = *attributes.inode;
  result.st_ino = attributes.ino.value;
  result.st_mode = inode.mode;
  result.st_nlink = inode.links;
  result.st_uid = inode.uid;
  result.st_gid = inode.gid;
  result.st_rdev = inode.device;
  result.st_size = static_cast<off_t>(inode.size);
  result.st_blksize = kPreferredIoBytes;
  result.st_blocks = static_cast<blkcnt_t>((inode.stored + 511) / 512);
  result.st_atim = ToTimespec(inode.atime);
  result.st_mtim = ToTimespec(attributes.mtime.value_or(inode.mtime));
  result.st_ctim = ToTimespec(inode.ctime);
  return result;
}

fuse_entry_param ToEntry(const Named& named) {
  fuse_entry_param entry = {};
  entry.ino = FuseKernel::instance().NodeOf(named.attributes.ino);
  entry.generation = named.generation;
  entry.attr = ToStat(named.attributes);
  entry.attr_timeout = ToSeconds(named.attributes.timeout);
  entry.entry_timeout = ToSeconds(named.name_timeout);
  return entry;
}

// The later bits of this struct have other places in some versions of libfuse.
fuse_file_info ToFileInfo(const Opened& opened) {
  fuse_file_info file = {};
  file.fh = opened.handle.value;
  file.direct_io = opened.direct_io;
  file.keep_cache = opened.keep_cache;
  return file;
}

}  // namespace

FuseKernel::FuseKernel(env::posix::Loop& loop, const Libfuse& libfuse)
    : loop_(loop),
      libfuse_(libfuse),
      buffer_(kRequestBytes / sizeof(uint64_t)),
      header_(reinterpret_cast<fuse_in_header*>(buffer_.data())),
      attributes_worker_(loop.NewWorker("drop-attributes", env::Priority::kOrdinary)),
      names_worker_(loop.NewWorker("drop-names", env::Priority::kOrdinary)),
      pages_worker_(loop.NewWorker("drop-pages", env::Priority::kOrdinary)) {
  instance_ = this;
}

Status FuseKernel::Mount(Client& client, const std::string& path,
                         const std::vector<std::string>& options, env::Task unmounted) {
  client_ = &client;
  root_ = client.root();
  path_ = path;
  unmounted_ = std::move(unmounted);
  std::string list = "-osubtype=cairn,default_permissions,noatime";
  for (const std::string& option : options)
    list += "," + absl::StrReplaceAll(option, {{"\\", "\\\\"}, {",", "\\,"}});
  std::array<const char*, 2> words = {"cairn", list.c_str()};
  fuse_args arguments = FUSE_ARGS_INIT(2, const_cast<char**>(words.data()));
  const fuse_lowlevel_ops operations = FuseOperations();
  session_ = libfuse_.session_new(&arguments, &operations, sizeof operations, nullptr);
  libfuse_.opt_free_args(&arguments);
  // libfuse has printed the cause.
  if (session_ == nullptr || libfuse_.session_mount(session_, path.c_str()) != 0) {
    return {StatusCode::kPermissionDenied,
            "the system refuses to mount on " + Quoted(path) +
                "; a user needs the package fuse3, and a container needs CAP_SYS_ADMIN"};
  }
  device_ = CairnMountAt(path);
  if (!device_) return {StatusCode::kAborted, Quoted(path) + " was unmounted at once"};
  if (Status s = AwaitInitialization(); !s.ok()) return s;
  if (!guard_.emplace(path, *device_, ListenForSync().get()).runs())
    return {StatusCode::kResourceExhausted, "cannot start a process; see `ulimit -u`"};
  const int fd = libfuse_.session_fd(session_);
  ::fcntl(fd, F_SETFL, O_NONBLOCK);
  watch_.emplace(loop_, fd, EPOLLIN, [this] { ReadRequests(); });
  return OkStatus();
}

// The kernel has queued INIT while mounting. Its version counts, because vendors backport FUSE.
Status FuseKernel::AwaitInitialization() {
  const ssize_t size = ::read(libfuse_.session_fd(session_), buffer_.data(), kRequestBytes);
  if (size <= 0 || header_->opcode != FUSE_INIT)
    return {StatusCode::kAborted, Quoted(path_) + " was unmounted at once"};
  if (const uint32_t version = arguments<fuse_init_in>().minor; version < kOldestFuseMinor) {
    return {StatusCode::kFailedPrecondition,
            "this kernel has FUSE 7." + std::to_string(version) +
                ", with which a mount could return stale bytes; use Linux 5.10 or later"};
  }
  Initialize();
  Process(static_cast<size_t>(size));
  return OkStatus();
}

env::posix::Descriptor FuseKernel::ListenForSync() {
  if (!needs_bell_) return {};
  Result<SyncBell> bell = OpenSyncBell();
  if (!bell.ok()) {
    log::Warn("plain `sync` will not wait for this mount; use `sync DIR`",
              {{"reason", bell.status()}});
    return {};
  }
  bell_ = std::move(bell->connection);
  bell_watch_.emplace(loop_, bell_.get(), EPOLLIN, [this] { ReadBell(); });
  return std::move(bell->file_system);
}

void FuseKernel::ReadBell() {
  if (::read(bell_.get(), buffer_.data(), kRequestBytes) <= 0) {
    if (errno != EAGAIN && errno != EINTR && errno != ENOENT) bell_watch_.reset();
  } else if (header_->opcode == FUSE_INIT) {
    fuse_init_out reply = {};
    reply.major = 7;
    reply.minor = kOldestFuseMinor;
    TellKernel(bell_.get(), header_->unique, 0, reply);
  } else if (header_->opcode == FUSE_SYNCFS) {
    SyncAll(Request(header_->unique | kFromBell));
  } else if (header_->opcode == FUSE_INTERRUPT) {
    OnInterrupt(Request(arguments<fuse_interrupt_in>().unique | kFromBell));
  } else {
    ReplyWithoutBody(bell_.get(), header_->unique, ENOSYS);
  }
}

void FuseKernel::SyncAll(Request request) {
  unanswered_[request] = {.opcode = FUSE_SYNCFS,
                          .caller = {header_->uid, header_->gid, header_->pid}};
  client_->SyncAll(request);
}

void FuseKernel::Unmount() {
  if (session_ == nullptr) return;
  closing_ = true;
  // A drop may wait for a request that has not been read yet.
  while (drops_ > 0) loop_.RunTurn(env::Duration::max());
  handle_guard_.Stop();
  while (!unanswered_.empty()) Reply(unanswered_.begin()->first, ENOTCONN);
  signal_timer_.Cancel();
  watch_.reset();
  bell_watch_.reset();
  bell_.Close();
  // After `umount --lazy`, the folder may have another mount by now.
  if (device_ && CairnMountAt(path_) == device_) libfuse_.session_unmount(session_);
  libfuse_.session_destroy(std::exchange(session_, nullptr));
  guard_.reset();
}

void FuseKernel::ReadRequests() {
  const int fd = libfuse_.session_fd(session_);
  for (size_t count = 0, bytes = 0; count < kRequestsPerTurn && bytes < kRequestBytesPerTurn;
       ++count) {
    const ssize_t size = ::read(fd, buffer_.data(), kRequestBytes);
    if (size > 0) {
      Process(static_cast<size_t>(size));
      bytes += static_cast<size_t>(size);
    } else if (errno == EAGAIN || errno == EINTR || errno == ENOENT) {
      return;
    } else {
      loop_.Post(std::move(unmounted_));
      return watch_.reset();
    }
  }
}

void FuseKernel::Process(size_t bytes) {
  // libfuse would hold a lock of the request, so the client could not reply.
  if (header_->opcode == FUSE_INTERRUPT)
    return OnInterrupt(Request(arguments<fuse_interrupt_in>().unique));
  if (header_->opcode == FUSE_SYNCFS) return SyncAll(Request(header_->unique));
  if (header_->opcode == FUSE_SETXATTR && long_setxattr_) bytes = ShortenSetXattr(bytes);
  // It is a CREATE of the name "/".
  if (header_->opcode == kTmpfileRequest) header_->opcode = FUSE_CREATE;
  fuse_buf request = {};
  request.size = bytes;
  request.mem = buffer_.data();
  libfuse_.session_process_buf(session_, &request);
}

// libfuse knows only the first two of the four words before the name. Returns the new size.
size_t FuseKernel::ShortenSetXattr(size_t bytes) {
  constexpr size_t kTwoWords = 8;
  char* const extension = reinterpret_cast<char*>(header_ + 1) + kTwoWords;
  uint32_t flags = 0;
  std::memcpy(&flags, extension, sizeof flags);
  in_group_ = (flags & kAclKillsSetgid) == 0;
  std::memmove(extension, extension + kTwoWords, bytes - sizeof *header_ - 2 * kTwoWords);
  header_->len = static_cast<uint32_t>(bytes - kTwoWords);
  return header_->len;
}

// Debian's libfuse cannot ask for all of these flags. It sees the request afterwards, and the kernel
// ignores its reply.
void FuseKernel::Initialize() {
  auto& offer = *reinterpret_cast<fuse_init_in*>(header_ + 1);
  long_setxattr_ = (offer.flags & kLongSetXattr) != 0;
  const bool syncfs = (offer.flags & FUSE_INIT_EXT) != 0 && (offer.flags2 & kHasSyncfs) != 0;
  needs_bell_ =
      !syncfs && offer.minor >= kBellFuseMinor && !client_->read_only() && ::geteuid() == 0;
  // A snapshot has no writer to exclude, so the kernel keeps its file locks for this machine alone.
  offer.flags &= FUSE_ASYNC_READ | FUSE_ASYNC_DIO | FUSE_ATOMIC_O_TRUNC | FUSE_AUTO_INVAL_DATA |
                 FUSE_BIG_WRITES | FUSE_CACHE_SYMLINKS | FUSE_DONT_MASK | FUSE_DO_READDIRPLUS |
                 FUSE_READDIRPLUS_AUTO | FUSE_MAX_PAGES | FUSE_PARALLEL_DIROPS | FUSE_POSIX_ACL |
                 (exports_ ? FUSE_EXPORT_SUPPORT : 0) | kHandleKillprivV2 |
                 (client_->frozen() ? 0 : FUSE_FLOCK_LOCKS | FUSE_POSIX_LOCKS);
  fuse_init_out reply = {};
  reply.major = 7;
  reply.minor = 33;
  reply.max_readahead = offer.max_readahead;
  reply.flags = offer.flags | (long_setxattr_ ? kLongSetXattr : 0) | (syncfs ? FUSE_INIT_EXT : 0);
  reply.flags2 = syncfs ? kHasSyncfs : 0;
  reply.max_background = wire::kMaxOpenReads;
  reply.congestion_threshold = wire::kMaxOpenReads * 3 / 4;
  reply.max_write = kMaxWriteBytes;
  reply.time_gran = 1;
  reply.max_pages = static_cast<uint16_t>(kMaxWriteBytes / ::getpagesize());
  const int fd = libfuse_.session_fd(session_);
  TellKernel(fd, header_->unique, 0, reply);
  can_prune_ = SendPrune(fd, FUSE_ROOT_ID);
  WidenReadAhead();
}

// INIT can only lower the kernel's 128 KiB. Only root may write this file.
void FuseKernel::WidenReadAhead() const {
  std::ofstream("/sys/class/bdi/0:" + std::to_string(minor(*device_)) + "/read_ahead_kb")
      << (kMaxWriteBytes >> 10);
}

void FuseKernel::OnInterrupt(Request request) {
  const auto found = unanswered_.find(request);
  if (found == unanswered_.end()) return;
  if (found->second.opcode == FUSE_SETLKW) client_->Interrupt(request);
  interrupted_.push_back(request);
  if (interrupted_.size() == 1) signal_timer_.After(kSignalPeriod, [this] { CheckSignals(); });
}

void FuseKernel::CheckSignals() {
  std::erase_if(interrupted_, [this](Request request) {
    const auto found = unanswered_.find(request);
    if (found == unanswered_.end()) return true;
    const PendingSignal signal = PendingSignalOf(found->second.caller.thread);
    if (signal != PendingSignal::kRoutine)
      client_->Interrupt(request, signal == PendingSignal::kFatal);
    return false;
  });
  if (!interrupted_.empty()) signal_timer_.After(kSignalPeriod, [this] { CheckSignals(); });
}

Request FuseKernel::Accept(fuse_req_t request, size_t reply_bytes) {
  handle_guard_.OnRequest(header_->pid);
  return Record(request, reply_bytes);
}

void FuseKernel::ResolveHandle(fuse_req_t request, Ino ino) {
  handle_guard_.OnHandle(header_->pid, [this, ino, number = Record(request, 0)](bool resolve) {
    resolve ? client_->Lookup(number, ino, ".") : Reply(number, ESTALE);
  });
}

Request FuseKernel::Record(fuse_req_t request, size_t reply_bytes) {
  const Request number(header_->unique);
  unanswered_[number] = {request,
                         reply_bytes,
                         header_->opcode,
                         {header_->uid, header_->gid, header_->pid},
                         std::exchange(in_group_, {})};
  return number;
}

FuseKernel::Unanswered FuseKernel::Take(Request request) {
  const auto node = unanswered_.extract(request);
  CHECK(!node.empty(), "a request has got two replies");
  return node.mapped();
}

void FuseKernel::Reply(Request request, int error) {
  const Unanswered call = Take(request);
  if (call.opcode != FUSE_SYNCFS) {
    libfuse_.reply_err(call.request, error);
    return;
  }
  const int fd = (request.value & kFromBell) != 0 ? bell_.get() : libfuse_.session_fd(session_);
  ReplyWithoutBody(fd, request.value & ~kFromBell, error);
}

void FuseKernel::ReplyAttributes(Request request, const Attributes& attributes) {
  // This cannot block, because the waiting caller keeps the inode from being evicted.
  if (attributes.only_for_caller)
    libfuse_.lowlevel_notify_inval_inode(session_, NodeOf(attributes.ino), -1, 0);
  const struct stat result = ToStat(attributes);
  libfuse_.reply_attr(Take(request).request, &result, ToSeconds(attributes.timeout));
}

bool FuseKernel::ReplyNamed(Request request, const Named& named) {
  const fuse_entry_param entry = ToEntry(named);
  return libfuse_.reply_entry(Take(request).request, &entry) == 0;
}

bool FuseKernel::ReplyOpened(Request request, const Opened& opened) {
  const fuse_file_info file = ToFileInfo(opened);
  return libfuse_.reply_open(Take(request).request, &file) == 0;
}

bool FuseKernel::ReplyCreated(Request request, const Named& named, const Opened& opened) {
  const fuse_entry_param entry = ToEntry(named);
  const fuse_file_info file = ToFileInfo(opened);
  return libfuse_.reply_create(Take(request).request, &entry, &file) == 0;
}

void FuseKernel::ReplyBytes(Request request, std::span<const std::string_view> pieces) {
  std::string joined;
  std::string_view whole;
  // The reply's header takes one place.
  if (pieces.size() >= IOV_MAX) {
    for (const std::string_view piece : pieces) joined += piece;
    whole = joined;
    pieces = {&whole, 1};
  }
  absl::InlinedVector<iovec, 8> vector;
  for (const std::string_view piece : pieces)
    vector.push_back({const_cast<char*>(piece.data()), piece.size()});
  libfuse_.reply_iov(Take(request).request, vector.data(), static_cast<int>(vector.size()));
}

void FuseKernel::ReplyWritten(Request request, size_t bytes) {
  libfuse_.reply_write(Take(request).request, bytes);
}

size_t FuseKernel::ReplyEntries(Request request, std::span<const DirectoryEntry> entries) {
  const Unanswered call = Take(request);
  const auto reply = std::make_unique_for_overwrite<char[]>(call.reply_bytes);
  size_t used = 0, sent = 0;
  std::string name;
  for (const DirectoryEntry& entry : entries) {
    name = entry.name;
    fuse_entry_param about = ToEntry(entry.named);
    about.attr.st_ino = entry.entry.ino.value;
    about.attr.st_mode |= ModeOf(entry.entry.type, 0);
    char* const to = reply.get() + used;
    const size_t room = call.reply_bytes - used;
    const auto next = static_cast<off_t>(entry.next_offset);
    const size_t size =
        call.opcode == FUSE_READDIRPLUS
            ? libfuse_.add_direntry_plus(call.request, to, room, name.c_str(), &about, next)
            : libfuse_.add_direntry(call.request, to, room, name.c_str(), &about.attr, next);
    if (size > room) break;
    used += size;
    ++sent;
  }
  return libfuse_.reply_buf(call.request, reply.get(), used) == 0 ? sent : 0;
}

void FuseKernel::ReplyOffset(Request request, uint64_t offset) {
  const fuse_lseek_out reply{offset};
  libfuse_.reply_buf(Take(request).request, reinterpret_cast<const char*>(&reply), sizeof reply);
}

void FuseKernel::ReplySize(Request request, size_t bytes) {
  libfuse_.reply_xattr(Take(request).request, bytes);
}

void FuseKernel::ReplyFileLock(Request request, const FileLock* conflict) {
  struct flock lock = {};
  lock.l_type = F_UNLCK;
  if (conflict != nullptr) {
    lock.l_type = conflict->exclusive ? F_WRLCK : F_RDLCK;
    lock.l_start = static_cast<off_t>(conflict->first);
    if (conflict->last < kMaxFileBytes)
      lock.l_len = static_cast<off_t>(conflict->last - conflict->first + 1);
    lock.l_pid = static_cast<pid_t>(conflict->pid);
  }
  libfuse_.reply_lock(Take(request).request, &lock);
}

void FuseKernel::ReplySpace(Request request, const wire::Space& space) {
  struct statvfs result = {};
  result.f_bsize = result.f_frsize = kSpaceUnit;
  result.f_blocks = space.total_bytes / kSpaceUnit;
  result.f_bfree = result.f_bavail = space.free_bytes / kSpaceUnit;
  // Inodes have no limit, but some programs refuse to work if none is free.
  result.f_ffree = result.f_favail = INT32_MAX;
  result.f_files = space.inodes + result.f_ffree;
  result.f_namemax = kMaxNameBytes;
  libfuse_.reply_statfs(Take(request).request, &result);
}

uint64_t FuseKernel::PageBytes() const { return ::getpagesize(); }

std::optional<bool> FuseKernel::IsInGroup(Request request, uint32_t gid) {
  const Unanswered& call = unanswered_.at(request);
  if (call.in_group || !IsInProc(call.caller.thread)) return call.in_group;
  std::vector<gid_t> groups(NGROUPS_MAX);
  const int count = libfuse_.req_getgroups(call.request, NGROUPS_MAX, groups.data());
  if (count < 0) return std::nullopt;
  groups.resize(static_cast<size_t>(std::min(count, NGROUPS_MAX)));
  return std::ranges::count(groups, gid) > 0;
}

void FuseKernel::Drop(env::Worker& worker, env::Task work, env::Task done) {
  if (closing_) return;
  ++drops_;
  worker.Run(std::move(work), [this, done = std::move(done)]() mutable {
    --drops_;
    done();
  });
}

void FuseKernel::DropAttributes(Ino ino, absl::AnyInvocable<void(bool known)> done) {
  const auto known = std::make_shared<bool>();
  Drop(
      *attributes_worker_,
      [this, ino, known] {
        *known = libfuse_.lowlevel_notify_inval_inode(session_, NodeOf(ino), -1, 0) != -ENOENT;
      },
      [known, done = std::move(done)]() mutable { done(*known); });
}

void FuseKernel::DropName(Ino directory, std::string name, absl::AnyInvocable<void()> done) {
  Drop(
      *names_worker_,
      [this, directory, name = std::move(name)] {
        libfuse_.lowlevel_notify_inval_entry(session_, NodeOf(directory), name.c_str(),
                                             name.size());
      },
      std::move(done));
}

void FuseKernel::DropPages(Ino ino, uint64_t offset, uint64_t length,
                           absl::AnyInvocable<void()> done) {
  Drop(
      *pages_worker_,
      [this, ino, offset, length] {
        libfuse_.lowlevel_notify_inval_inode(session_, NodeOf(ino), static_cast<off_t>(offset),
                                             static_cast<off_t>(length));
      },
      std::move(done));
}

void FuseKernel::StoreByte(Ino ino, uint64_t offset, char byte, absl::AnyInvocable<void()> done) {
  Drop(
      *pages_worker_,
      [this, ino, offset, byte]() mutable {
        fuse_bufvec bytes = {};
        bytes.count = 1;
        bytes.buf[0].size = 1;
        bytes.buf[0].mem = &byte;
        libfuse_.lowlevel_notify_store(session_, NodeOf(ino), static_cast<off_t>(offset), &bytes,
                                       FUSE_BUF_NO_SPLICE);
      },
      std::move(done));
}

void FuseKernel::Prune(Ino ino) {
  Drop(
      *pages_worker_, [this, ino] { SendPrune(libfuse_.session_fd(session_), NodeOf(ino)); },
      [] {});
}

}  // namespace cairn::mount
