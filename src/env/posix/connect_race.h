// ConnectRace: connects to whichever address of a name answers first, as in RFC 8305.
//
// The next address is tried as soon as an attempt fails, or when the last one has been silent for a
// while. Earlier attempts go on meanwhile. IPv4 and IPv6 take turns, because a firewall often drops
// a whole family.
#pragma once

#include <absl/functional/any_invocable.h>
#include <poll.h>

#include <string>
#include <vector>

#include "src/base/status.h"
#include "src/env/posix/address.h"
#include "src/env/posix/loop.h"

namespace cairn::env::posix {

// The order of the attempts: the families take turns, and each keeps its own order.
std::vector<SocketAddress> AlternateFamilies(std::vector<SocketAddress> addresses);

class ConnectRace final : private FdHandler {
 public:
  // Gets the connected socket, and owns it. May destroy the race.
  using Done = absl::AnyInvocable<void(const Result<int>& fd)>;

  // `name` is for messages. `done` runs once, and never inside this call.
  ConnectRace(Loop& loop, std::string name, std::vector<SocketAddress> candidates, Done done);
  ConnectRace(const ConnectRace&) = delete;
  ConnectRace& operator=(const ConnectRace&) = delete;
  ~ConnectRace();

 private:
  void OnReady(uint32_t events) override;
  // Begins the next attempt that does not fail at once.
  void BeginNext();
  Status Begin(const SocketAddress& to);
  void NoteFailure(const Status& why);
  void Finish(const Result<int>& outcome);

  Loop& loop_;
  const FdToken token_;
  const std::string name_;
  const std::vector<SocketAddress> candidates_;
  size_t next_ = 0;
  std::vector<pollfd> attempts_;  // under way
  TimerId timer_;
  Status failure_;
  Done done_;
};

}  // namespace cairn::env::posix
