// Watchers: clients that watch. Each has a stream at one member with a few watches on it, and is
// sometimes slow to receive. When it loses the member, or at random, it continues at another member
// from the same position. CheckWatchStreams gets a record of everything they received.
//
// The watchers take the place of the front end and use the member's WatchHub directly. An event
// counts as received once it has left the member.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "sim/checkers/watch_streams.h"
#include "sim/cluster.h"
#include "src/store/mvcc/watch/watch_hub.h"

namespace cairn::sim {

class Watchers {
 public:
  Watchers(env::sim::World& world, Cluster& cluster, const RunOptions& options);
  ~Watchers();

  void Start();
  // From now on no client leaves a living member, and none is slow.
  void Settle() { settled_ = true; }
  // Every watch has received everything up to `revision`.
  bool AllGiven(int64_t revision) const;

  const std::vector<WatchLog>& logs() const { return logs_; }
  size_t events() const { return events_; }
  size_t resumed() const { return resumed_; }  // reconnections

 private:
  class Stream;
  struct Client {
    size_t number = 0;
    std::vector<size_t> watches;     // positions in logs_
    std::shared_ptr<Stream> stream;  // null: not connected
  };

  void Connect(Client& client);
  void Look(Client& client);
  void Again(Client& client, env::Duration after);
  int64_t FirstRevision(int64_t now, bool alone);

  env::sim::World& world_;
  Cluster& cluster_;
  Random random_;
  std::vector<WatchLog> logs_;
  std::vector<std::unique_ptr<Client>> clients_;
  bool settled_ = false;
  size_t events_ = 0, resumed_ = 0;
};

}  // namespace cairn::sim
