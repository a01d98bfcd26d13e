#include "src/env/posix/connect_race.h"

#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <utility>

#include "src/env/posix/error.h"
#include "src/env/posix/socket.h"

namespace cairn::env::posix {
namespace {

constexpr Duration kHeadStart = milliseconds(250);

}  // namespace

std::vector<SocketAddress> AlternateFamilies(std::vector<SocketAddress> addresses) {
  for (auto at = addresses.begin(); at != addresses.end(); ++at) {
    const auto other = std::find_if(at + 1, addresses.end(), [&](const SocketAddress& later) {
      return later.family() != at->family();
    });
    if (other == addresses.end()) break;
    std::rotate(at + 1, other, other + 1);
  }
  return addresses;
}

ConnectRace::ConnectRace(Loop& loop, std::string name, std::vector<SocketAddress> candidates,
                         Done done)
    : loop_(loop),
      token_(loop.Register(this)),
      name_(std::move(name)),
      candidates_(AlternateFamilies(std::move(candidates))),
      done_(std::move(done)) {
  BeginNext();
}

ConnectRace::~ConnectRace() {
  loop_.Cancel(timer_);
  for (const pollfd& attempt : attempts_) {
    loop_.Unwatch(attempt.fd);
    ::close(attempt.fd);
  }
  loop_.Unregister(token_);
}

void ConnectRace::BeginNext() {
  loop_.Cancel(timer_);
  while (next_ < candidates_.size()) {
    const Status begun = Begin(candidates_[next_++]);
    if (begun.ok()) break;
    NoteFailure(begun);
  }
  if (attempts_.empty()) return loop_.Wake(token_);
  if (next_ == candidates_.size()) return;
  timer_ = loop_.Schedule(loop_.NowExact() + kHeadStart, [this] { BeginNext(); });
}

Status ConnectRace::Begin(const SocketAddress& to) {
  const int fd = NewSocket(to.family());
  if (fd < 0) return NetworkError("connect to", name_, errno);
  const bool begun = ::connect(fd, to.get(), to.length) == 0 || errno == EINPROGRESS;
  Status s = begun ? loop_.Watch(token_, fd, EPOLLOUT) : NetworkError("connect to", name_, errno);
  if (s.ok()) {
    attempts_.push_back({fd, POLLOUT, 0});
  } else {
    ::close(fd);
  }
  return s;
}

// An answer from the network says more than the lack of IPv6 on this machine.
void ConnectRace::NoteFailure(const Status& why) {
  if (failure_.code() != StatusCode::kUnavailable) failure_ = why;
}

void ConnectRace::OnReady(uint32_t) {
  if (done_ == nullptr) return;
  if (attempts_.empty()) return Finish(failure_);
  // The event does not say whose it is. If several attempts have ended, it is repeated.
  if (::poll(attempts_.data(), attempts_.size(), 0) <= 0) return;
  const auto ended = std::ranges::find_if(attempts_, [](pollfd a) { return a.revents != 0; });
  const int fd = ended->fd;
  attempts_.erase(ended);
  loop_.Unwatch(fd);
  int error = 0;
  socklen_t length = sizeof error;
  if (::getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &length) != 0) error = errno;
  if (error == 0) return Finish(fd);
  ::close(fd);
  NoteFailure(NetworkError("connect to", name_, error));
  BeginNext();
}

void ConnectRace::Finish(const Result<int>& outcome) { std::exchange(done_, nullptr)(outcome); }

}  // namespace cairn::env::posix
