// Reads: answers the reads of one data connection. The coordinator says where their bytes are.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <vector>

#include "src/base/tally.h"
#include "src/services/mount/gateway/intake.h"
#include "src/services/mount/gateway/link_traffic.h"
#include "src/services/mount/wire/channel.h"

namespace cairn::mount {

class Reads {
 public:
  static constexpr uint64_t kMaxOfLink = 1 + wire::kMaxExtraConnections;

  // The references outlive it. `place` tells it from the others of its link, and is below kMaxOfLink.
  Reads(PortContext& port, Bridge<CoordinatorSide>& coordinator, LinkId link,
        wire::FrameStream& channel, LinkTraffic& traffic, uint64_t place)
      : port_(port),
        coordinator_(coordinator),
        link_(link),
        channel_(channel),
        traffic_(traffic),
        last_number_(place) {}

  // Of the one that awaits this call of Fetch.
  static uint64_t PlaceOf(uint64_t call) { return call % kMaxOfLink; }

  // False: it is one too many.
  bool Add(const wire::Read& read);
  void Fetch(uint64_t call, Result<std::vector<Source>> sources);
  // Call this when the channel has drained. `due`: the first read does not wait for the end of a pause.
  void BeginMore(bool due = false);

 private:
  struct Open {
    wire::Read read{};
    env::Time began{};
    int failures = 0;
    bool removed = false;  // its snapshot
    DataLoops::Transfer transfer{};
  };

  bool MaybeTakeRoom();
  void Flush();
  void Locate(uint64_t number);
  void OnRead(uint64_t number, const Result<std::vector<SharedBytes>>& pieces);

  PortContext& port_;
  Bridge<CoordinatorSide>& coordinator_;
  const LinkId link_;
  wire::FrameStream& channel_;
  LinkTraffic& traffic_;
  std::deque<wire::Read> waiting_;
  std::map<uint64_t, Open> open_;  // by a number of our own, because a mount's may repeat
  uint64_t last_number_;
  size_t open_bytes_ = 0;
  Tally charged_{&port_.read_bytes};  // those, and the unsent ones
  bool wait_counted_ = false;         // of the first in `waiting_`
  env::TurnTask flush_{port_.writer.env.executor, [this] { Flush(); }};
};

}  // namespace cairn::mount
