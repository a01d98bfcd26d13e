#include "src/env/posix/listener.h"

#include <netinet/in.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <string>
#include <utility>

#include "src/base/log.h"
#include "src/env/posix/error.h"
#include "src/env/posix/socket.h"
#include "src/env/posix/stream.h"

namespace cairn::env::posix {
namespace {

constexpr int kBacklog = 4096;
// How many connections to accept per turn. The others wait in the kernel, where they cost nothing.
constexpr int kAcceptsPerTurn = 64;
// How long to stop accepting after the system ran out of descriptors or memory.
constexpr Duration kAcceptPause = milliseconds(100);
// How often the system may choose a port, until it is free at all addresses.
constexpr int kPortChoices = 16;

using SharedAccept = std::shared_ptr<Network::AcceptHandler>;

void RemoveUnixName(const SocketAddress& at) {
  ::unlink(reinterpret_cast<const sockaddr_un*>(&at.storage)->sun_path);
}

class ListeningSocket final : private FdHandler {
 public:
  ListeningSocket(Loop& loop, int fd, const SocketAddress& at, SharedAccept accept)
      : loop_(loop), token_(loop.Register(this)), fd_(fd), at_(at), accept_(std::move(accept)) {}
  ListeningSocket(const ListeningSocket&) = delete;
  ListeningSocket& operator=(const ListeningSocket&) = delete;

  ~ListeningSocket() {
    loop_.Cancel(resume_);
    loop_.Unregister(token_);
    ::close(fd_);  // never duplicated, so closing it removes it from epoll
    if (at_.family() == AF_UNIX) RemoveUnixName(at_);
  }

  Status Watch() { return loop_.Watch(token_, fd_, EPOLLIN); }
  const SocketAddress& at() const { return at_; }

  // Whether only one of the two addresses can have a socket.
  bool Overlaps(const SocketAddress& other) const {
    const auto is_all = [](const std::string& text) {
      return text.starts_with("0.0.0.0:") || text.starts_with("[::]:");
    };
    const std::string own = at_.ToText(), theirs = other.ToText();
    return at_.family() == other.family() && at_.port() == other.port() &&
           (own == theirs || is_all(own) || is_all(theirs));
  }

 private:
  void OnReady(uint32_t) override {
    const FdToken self = token_;
    Loop& loop = loop_;
    const auto accept = accept_;  // the handler may destroy the listener
    for (int i = 0; i < kAcceptsPerTurn; ++i) {
      SocketAddress from;
      from.length = sizeof from.storage;
      const int fd = ::accept4(fd_, from.get(), &from.length, SOCK_NONBLOCK | SOCK_CLOEXEC);
      if (fd < 0) {
        if (errno == EAGAIN || errno == EWOULDBLOCK) return;
        if (errno == EMFILE || errno == ENFILE || errno == ENOBUFS || errno == ENOMEM) {
          return Pause(errno);
        }
        continue;  // this connection failed before it was accepted, or a signal arrived
      }
      if (std::exchange(out_of_resources_, false)) {
        log::Warn("connections are accepted again", {{"address", at_.ToText()}});
      }
      std::string name = (at_.family() == AF_UNIX ? at_ : from).ToText();
      (*accept)(std::make_unique<SocketStream>(loop_, fd, std::move(name)));
      if (!loop.IsRegistered(self)) return;
    }
  }

  // The connection that cannot be accepted keeps the socket readable. Without a pause the loop
  // would spin.
  void Pause(int error) {
    if (!out_of_resources_) {
      log::Warn("cannot accept connections, trying again soon",
                {{"address", at_.ToText()}, {"error", ErrnoText(error)}});
    }
    out_of_resources_ = true;
    loop_.ChangeWatch(token_, fd_, 0);
    resume_ = loop_.Schedule(loop_.Now() + kAcceptPause,
                             [this] { loop_.ChangeWatch(token_, fd_, EPOLLIN); });
  }

  Loop& loop_;
  const FdToken token_;
  const int fd_;
  const SocketAddress at_;
  const SharedAccept accept_;
  TimerId resume_;
  bool out_of_resources_ = false;  // already logged
};

// Whether a process listens on the unix socket. A socket left behind by a dead process refuses
// connections.
bool SomebodyListens(const SocketAddress& at) {
  const int fd = NewSocket(AF_UNIX);
  if (fd < 0) return true;
  const bool refused = ::connect(fd, at.get(), at.length) != 0 && errno == ECONNREFUSED;
  ::close(fd);
  return !refused;
}

// Returns a bound, listening socket, or -1 with errno. A port 0 in `at` becomes the chosen one.
int OpenListening(SocketAddress* at) {
  const int fd = NewSocket(at->family());
  if (fd < 0) return -1;
  if (at->family() != AF_UNIX) SetOption(fd, SOL_SOCKET, SO_REUSEADDR, 1);
  if (at->family() == AF_INET6) {
    const in6_addr& host = reinterpret_cast<const sockaddr_in6*>(&at->storage)->sin6_addr;
    SetOption(fd, IPPROTO_IPV6, IPV6_V6ONLY, IN6_IS_ADDR_V4MAPPED(&host) ? 0 : 1);
  }
  if (::bind(fd, at->get(), at->length) == 0 && ::listen(fd, kBacklog) == 0 &&
      ::getsockname(fd, at->get(), &at->length) == 0) {
    return fd;
  }
  const int error = errno;
  ::close(fd);
  errno = error;
  return -1;
}

Status CannotListen(const Address& address, int error) {
  const Status why = NetworkError("listen on", address.text, error);
  std::string advice;
  if (error == EADDRINUSE) {
    advice = "; end what uses it (ss -tanp shows who that is), or give another address";
  }
  if (error == EADDRNOTAVAIL) advice = "; it is no address of this machine, give one that is";
  return {why.code(), why.message() + advice};
}

}  // namespace

class SocketListener final : public Listener {
 public:
  SocketListener(Loop& loop, AllListeners all, Network::AcceptHandler accept)
      : loop_(loop),
        all_(std::move(all)),
        accept_(std::make_shared<Network::AcceptHandler>(std::move(accept))) {
    all_->push_back(this);
  }
  SocketListener(const SocketListener&) = delete;
  SocketListener& operator=(const SocketListener&) = delete;
  ~SocketListener() override { std::erase(*all_, this); }

  Address BoundTo() const override { return {sockets_.front()->at().ToText()}; }

  // Begins anew at each call. `may_choose_again`: the port is 0, and another call may follow.
  Status Open(const Address& address, std::span<const SocketAddress> candidates,
              bool may_choose_again) {
    sockets_.clear();
    int error = EADDRNOTAVAIL;
    for (SocketAddress at : candidates) {
      const bool extra = !sockets_.empty();
      if (extra) at.set_port(sockets_.front()->at().port());
      if (!extra) MakeWayFor(at);
      if (const int fd = OpenListening(&at); fd >= 0) {
        sockets_.push_back(std::make_unique<ListeningSocket>(loop_, fd, at, accept_));
        if (Status s = sockets_.back()->Watch(); !s.ok()) return s;
        continue;
      }
      error = errno;
      if (!extra && (error == EADDRINUSE || error == EACCES)) break;
      if (!extra || MeansNoSuchAddress(error)) continue;
      if (!may_choose_again && IsOurs(at)) continue;
      // Another program may keep the port for IPv6. On IPv4 it would get most of our clients.
      if (may_choose_again || at.ToText().starts_with("0.0.0.0:")) {
        return CannotListen(address, error);
      }
      log::Warn("one of the addresses of a host is not served",
                {{"host", address.text}, {"address", at.ToText()}, {"error", ErrnoText(error)}});
    }
    return sockets_.empty() ? CannotListen(address, error) : OkStatus();
  }

 private:
  // Removes our extras at this place, or a unix socket that a dead process has left there.
  void MakeWayFor(const SocketAddress& at) {
    if (at.family() == AF_UNIX && !SomebodyListens(at)) RemoveUnixName(at);
    for (SocketListener* other : *all_) {
      auto& sockets = other->sockets_;
      if (sockets.empty()) continue;
      const auto overlaps = [&](const auto& socket) { return socket->Overlaps(at); };
      if (overlaps(sockets.front())) continue;  // the new listener will be refused
      std::erase_if(sockets, overlaps);
    }
  }

  bool IsOurs(const SocketAddress& at) const {
    return std::ranges::any_of(*all_, [&](const SocketListener* listener) {
      return std::ranges::any_of(listener->sockets_,
                                 [&](const auto& socket) { return socket->Overlaps(at); });
    });
  }

  Loop& loop_;
  const AllListeners all_;
  const SharedAccept accept_;
  std::vector<std::unique_ptr<ListeningSocket>> sockets_;  // its own, then the extras
};

Result<std::unique_ptr<Listener>> ListenOnAll(Loop& loop, const AllListeners& all,
                                              const Address& address,
                                              std::span<const SocketAddress> candidates,
                                              Network::AcceptHandler accept) {
  auto listener = std::make_unique<SocketListener>(loop, all, std::move(accept));
  const bool any_port = candidates.size() > 1 && candidates.front().port() == 0;
  for (int left = any_port ? kPortChoices : 1; left-- > 0;) {
    const Status s = listener->Open(address, candidates, /*may_choose_again=*/left > 0);
    if (s.ok()) break;
    if (left == 0) return s;
  }
  return std::unique_ptr<Listener>(std::move(listener));
}

}  // namespace cairn::env::posix
