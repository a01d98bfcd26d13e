// Dialogue: the transcript of a connection, decoded, with each reply beside its request. Its views
// point into the transcript.
#pragma once

#include <fmt/format.h>

#include <optional>

#include "sim/checkers/violations.h"
#include "sim/zookeeper/model.h"
#include "sim/zookeeper/tap.h"

namespace cairn::sim::zk {

struct Exchange {
  zookeeper::Request request;
  env::Time asked;
  // Nothing: there was no reply, or one that only says that the session is lost.
  std::optional<Model::Answer> answer{};
  env::Time answered{};
  int64_t zxid = 0;
  size_t events_before = 0;  // how many events were sent before the reply

  bool is_write() const;
};

struct Event {
  EventType type;
  std::string path;
  friend bool operator==(const Event&, const Event&) = default;
};

struct Dialogue {
  std::string name;
  zookeeper::ConnectRequest hello;
  zookeeper::ConnectResponse welcome;
  env::Time welcomed;
  std::vector<Exchange> exchanges;  // without pings
  std::vector<Event> events;
  std::vector<env::Time> signs_of_life;  // when the member sent a frame that a client takes for one

  std::string Describe(const Exchange& e) const {
    return fmt::format("{}, request {} of type {} at {:.6f} s", name, e.request.xid,
                       static_cast<int>(e.request.op),
                       std::chrono::duration<double>(e.asked.since_start).count());
  }
};

// Leaves out connections that got no answer. Reports replies that are out of order.
std::vector<Dialogue> Decode(const std::deque<Transcript>& transcripts, Violations& violations);

}  // namespace cairn::sim::zk
