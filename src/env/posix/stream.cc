#include "src/env/posix/stream.h"

#include <poll.h>
#include <sys/socket.h>
#include <sys/uio.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <utility>

#include "src/base/check.h"
#include "src/env/posix/error.h"

namespace cairn::env::posix {
namespace {

// After this much data, a busy connection lets others run and continues in the next turn.
constexpr size_t kReadBytesPerTurn = 512 * 1024;
// The system's limit for one sendmsg (IOV_MAX).
constexpr size_t kMaxPieces = 1024;
// For this long, PeerHasClosed trusts the last event. Later, the process may have stood still.
constexpr Duration kEventIsFresh = milliseconds(50);

}  // namespace

SocketStream::SocketStream(Loop& loop, int fd, std::string peer_name)
    : loop_(loop),
      token_(loop.Register(this)),
      fd_(fd),
      state_(State::kOpen),
      peer_name_(std::move(peer_name)) {}

SocketStream::SocketStream(Loop& loop, std::string peer_name)
    : loop_(loop),
      token_(loop.Register(this)),
      state_(State::kConnecting),
      peer_name_(std::move(peer_name)) {}

SocketStream::~SocketStream() {
  CloseSocket();
  loop_.Unregister(token_);
}

void SocketStream::Dial(std::vector<SocketAddress> candidates) {
  race_ = std::make_unique<ConnectRace>(loop_, peer_name_, std::move(candidates),
                                        [this](const Result<int>& fd) { OnDialed(fd); });
}

void SocketStream::OnDialed(const Result<int>& fd) {
  race_.reset();
  if (!fd.ok()) return Fail(fd.status());
  fd_ = *fd;
  if (handler_ == nullptr) return;
  broken_ = StartWatching();
  OnReady(EPOLLOUT);
}

void SocketStream::Fail(Status why) {
  CHECK(!why.ok());
  broken_ = std::move(why);
  loop_.Wake(token_);
}

int SocketStream::Release() {
  CHECK(handler_ == nullptr && state_ == State::kOpen, "the stream is in use");
  return std::exchange(fd_, -1);
}

Status SocketStream::StartWatching() {
  watches_writable_ = state_ == State::kConnecting || wants_writable_;
  const uint32_t out = watches_writable_ ? uint32_t{EPOLLOUT} : 0;
  const Status s = loop_.Watch(token_, fd_, EPOLLIN | EPOLLRDHUP | EPOLLET | out);
  watched_ = s.ok();
  return s;
}

void SocketStream::Start(StreamHandler* handler) {
  CHECK(handler_ == nullptr && handler != nullptr, "a stream is started once");
  handler_ = handler;
  if (broken_.ok() && fd_ >= 0) broken_ = StartWatching();
  if (!broken_.ok()) loop_.Wake(token_);
}

void SocketStream::OnReady(uint32_t events) {
  if (handler_ == nullptr || state_ == State::kClosed) return;
  if (state_ == State::kConnecting) {
    if (!broken_.ok()) return Close(std::exchange(broken_, OkStatus()));
    if (!FinishConnect(events)) return;
  }
  const FdToken self = token_;
  Loop& loop = loop_;
  if (events != 0) last_event_ = loop_.Now();
  if ((events & (EPOLLRDHUP | EPOLLHUP | EPOLLERR)) != 0) peer_done_ = true;
  if ((events & EPOLLIN) != 0 || peer_done_) readable_ = true;
  if (wants_writable_ && (events & (EPOLLOUT | EPOLLERR | EPOLLHUP)) != 0) {
    wants_writable_ = false;
    handler_->OnWritable();
    if (!loop.IsRegistered(self)) return;
  }
  if (!reading_) {
    // Unread data waits until reading resumes. An error is reported now, so that the owner can
    // release its resources.
    if (!broken_.ok()) return Close(std::exchange(broken_, OkStatus()));
    if ((events & EPOLLERR) == 0) return;
    int error = 0;
    socklen_t length = sizeof error;
    ::getsockopt(fd_, SOL_SOCKET, SO_ERROR, &error, &length);
    if (error != 0) return Close(NetworkError("connection to", peer_name_, error));
    return;
  }
  if (!broken_.ok()) readable_ = true;  // deliver what arrived before the connection ended
  if (readable_) ReadAvailable();
}

bool SocketStream::FinishConnect(uint32_t events) {
  if ((events & (EPOLLOUT | EPOLLERR | EPOLLHUP)) == 0) return false;
  state_ = State::kOpen;
  const FdToken self = token_;
  Loop& loop = loop_;
  handler_->OnConnected();
  return loop.IsRegistered(self);
}

void SocketStream::ReadAvailable() {
  const FdToken self = token_;
  Loop& loop = loop_;
  size_t budget = kReadBytesPerTurn;
  while (reading_ && state_ == State::kOpen) {
    std::span<char> buffer = handler_->NextBuffer();
    if (buffer.empty()) buffer = loop.read_buffer();
    const ssize_t n = ::recv(fd_, buffer.data(), buffer.size(), 0);
    if (n > 0) {
      const auto size = static_cast<size_t>(n);
      // After a short read the socket is empty, and new data causes a new event.
      const bool drained = size < buffer.size() && !peer_done_ && broken_.ok();
      if (drained) readable_ = false;
      handler_->OnData({buffer.data(), size});
      if (!loop.IsRegistered(self) || drained) return;
      if (size >= budget) return loop.Wake(self);
      budget -= size;
      continue;
    }
    if (n < 0 && errno == EINTR) continue;
    if (n < 0 && (errno == EAGAIN || errno == EWOULDBLOCK)) {
      readable_ = false;
      if (broken_.ok()) return;
    }
    if (!broken_.ok()) return Close(std::exchange(broken_, OkStatus()));
    return Close(n == 0 ? OkStatus() : NetworkError("connection to", peer_name_, errno));
  }
}

size_t SocketStream::Write(std::span<const std::string_view> pieces) {
  if (state_ == State::kClosed || !broken_.ok()) {
    size_t all = 0;
    for (const std::string_view piece : pieces) all += piece.size();
    return all;
  }
  if (state_ == State::kConnecting) {
    wants_writable_ = true;
    return 0;
  }
  return Send(pieces);
}

size_t SocketStream::Send(std::span<const std::string_view> pieces) {
  if (pieces.size() == 1) {  // the usual case, and cheaper than sendmsg
    const std::string_view piece = pieces.front();
    ssize_t n;
    do {
      n = piece.empty() ? 0 : ::send(fd_, piece.data(), piece.size(), MSG_NOSIGNAL);
    } while (n < 0 && errno == EINTR);
    size_t taken = 0;
    (void)Took(n, piece.size(), &taken);
    return taken;
  }
  std::array<iovec, kMaxPieces> vectors;
  size_t taken = 0;
  while (!pieces.empty()) {
    const size_t count = std::min(pieces.size(), vectors.size());
    size_t wanted = 0;
    for (size_t i = 0; i < count; ++i) {
      vectors[i] = {const_cast<char*>(pieces[i].data()), pieces[i].size()};
      wanted += pieces[i].size();
    }
    msghdr message{};
    message.msg_iov = vectors.data();
    message.msg_iovlen = count;
    ssize_t n;
    do {
      n = wanted == 0 ? 0 : ::sendmsg(fd_, &message, MSG_NOSIGNAL);
    } while (n < 0 && errno == EINTR);
    if (!Took(n, wanted, &taken)) {
      if (!broken_.ok()) {
        for (const std::string_view piece : pieces.subspan(count)) taken += piece.size();
      }
      return taken;
    }
    pieces = pieces.subspan(count);
  }
  return taken;
}

bool SocketStream::Took(ssize_t n, size_t wanted, size_t* taken) {
  if (n < 0 && errno != EAGAIN && errno != EWOULDBLOCK) {
    // OnClosed follows in the next turn, after the data that the peer sent before it closed.
    broken_ = NetworkError("connection to", peer_name_, errno);
    loop_.Wake(token_);
    *taken += wanted;
    return false;
  }
  *taken += n < 0 ? 0 : static_cast<size_t>(n);
  if (n >= 0 && static_cast<size_t>(n) == wanted) return true;
  WantWritable();
  return false;
}

void SocketStream::WantWritable() {
  wants_writable_ = true;
  if (!watched_ || watches_writable_) return;
  // Requested once and then kept, so the system reports every time that there is room again. It is
  // not requested earlier, because unix sockets would then report every byte that the peer reads.
  watches_writable_ = true;
  loop_.ChangeWatch(token_, fd_, EPOLLIN | EPOLLRDHUP | EPOLLOUT | EPOLLET);
}

void SocketStream::SetReading(bool on) {
  if (on == reading_) return;
  reading_ = on;
  // Edge-triggered events that arrived while reading was off are not repeated.
  if (on && (readable_ || !broken_.ok())) loop_.Wake(token_);
}

bool SocketStream::PeerHasClosed() const {
  if (peer_done_ || state_ == State::kClosed) return true;
  if (fd_ < 0 || loop_.NowExact() - last_event_ < kEventIsFresh) return false;
  pollfd asked{fd_, POLLRDHUP, 0};
  return ::poll(&asked, 1, 0) > 0;
}

void SocketStream::CloseSocket() {
  if (fd_ < 0) return;
  if (watched_) loop_.Unwatch(fd_);
  watched_ = false;
  ::close(std::exchange(fd_, -1));
}

void SocketStream::Close(const Status& why) {
  state_ = State::kClosed;
  wants_writable_ = false;
  CloseSocket();
  handler_->OnClosed(why);
}

}  // namespace cairn::env::posix
