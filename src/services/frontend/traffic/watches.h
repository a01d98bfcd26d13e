// Watches: what the readers of `cairn top` and `cairn trace` want to see of one member.
//
// A reader polls. Each poll takes what has gathered since the last, and keeps the watch alive. A watch
// has a fixed size, so a slow reader only loses its own lines. Without a watch, nothing is counted.
//
// It has no thread, clock or network of its own.
#pragma once

#include <absl/container/flat_hash_map.h>

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "src/base/fields.h"
#include "src/env/time.h"
#include "src/services/frontend/traffic/event.h"

namespace cairn::traffic {

enum class View : uint8_t { kUser, kClient, kService, kTarget, kTrace };

// An empty text lets everything pass.
struct Filter {
  std::string user = {}, service = {};
  std::string target =
      {};  // photos, bucket:photos, or with the beginning of a key: bucket:photos/2027/
  bool failed = false;
  int64_t slower = 0;  // nanoseconds
  friend bool operator==(const Filter&, const Filter&) = default;
};
void Fields(auto& io, Is<Filter> auto& v) { io(v.user, v.service, v.target, v.failed, v.slower); }

struct Poll {
  uint64_t watch = 0;  // the reader's random number
  uint64_t round = 0;  // counts its polls, from 0
  bool last = false;
  View view = View::kUser;
  Filter filter = {};
  std::string reader = {};  // the member sets it, unless the reader may see everything
};
void Fields(auto& io, Is<Poll> auto& v) {
  io(v.watch, v.round, v.last, v.view, v.filter, v.reader);
  io.Check(v.view <= View::kTrace);
  io.SkipRest();
}

struct Figures {
  uint64_t requests = 0, errors = 0, received = 0, sent = 0;
  int64_t took = 0, waited = 0, slowest = 0;  // nanoseconds; the first two are sums

  void Add(const Figures& more);
  // 64 KiB cost a member about as much as a request.
  uint64_t weight() const { return (requests << 16) + received + sent; }
};
void Fields(auto& io, Is<Figures> auto& v) {
  io(v.requests, v.errors, v.received, v.sent, v.took, v.waited, v.slowest);
}

struct Line {
  int64_t unix_nanos = 0;  // of its end
  std::string member = {};
  std::string event = {};  // encoded

  // It refers to this line.
  Event request() const { return codec::Parse<Event>(event).value_or(Event()); }
};
void Fields(auto& io, Is<Line> auto& v) { io(v.unix_nanos, v.member, v.event); }

struct LockState {
  std::string holder = {};  // the member to which it is connected knows most
  uint64_t waiters = 0;
};
void Fields(auto& io, Is<LockState> auto& v) { io(v.holder, v.waiters); }

struct Findings {
  int64_t span = 0;  // nanoseconds that it covers
  std::map<std::string, Figures> rows = {};
  Figures others = {};  // the sum of the rows that are left out
  std::vector<Line> lines = {};
  uint64_t lost_lines = 0;
  std::map<std::string, LockState> locks = {};  // by their names, as in a permission
  std::vector<std::string> gaps = {};           // sentences about what is missing

  // Adds another member's, and keeps the heaviest rows.
  void Add(Findings more);
  // The heaviest first.
  std::vector<std::pair<std::string, Figures>> SortedRows() const;
};
void Fields(auto& io, Is<Findings> auto& v) {
  io(v.span, v.rows, v.others, v.lines, v.lost_lines, v.locks, v.gaps);
  io.SkipRest();
}

class Watches {
 public:
  // A watch needs less than 2 MiB with these.
  static constexpr size_t kMostRows = 2048, kMostLines = 1000, kMostTextBytes = 256;
  static constexpr size_t kRowsOfAnswer = 100, kMostLocks = 100;
  // Other readers leave half to those who may see everything.
  static constexpr size_t kMostWatches = 32, kMostOfUser = 4;
  static constexpr env::Duration kLifetime = env::seconds(10);  // without a poll

  // The first poll of a watch finds nothing.
  Findings Take(const Poll& poll, env::Time now);
  void Record(const Event& event, int64_t unix_nanos);
  // For locks that only their clients' connections know. Each tells of itself again and again.
  void NoteClaim(const std::string& lock, const std::string& claimant, bool holds);
  // A gateway has had more events than it could pass on.
  void NoteGap();
  void DropExpired(env::Time now);
  bool empty() const { return watches_.empty(); }
  size_t rows() const;  // of all watches

 private:
  struct Row {
    Figures figures;
    // The row may have weighed this much before it was dropped. So a newcomer outlasts idle rows.
    uint64_t doubt = 0;
  };
  struct Watch {
    Poll poll;
    env::Time polled;
    absl::flat_hash_map<std::string, Row> rows = {};
    uint64_t dropped_weight = 0;  // of the heaviest row that was dropped
    std::map<std::pair<std::string, std::string>, bool> claims = {};
    Findings findings = {};
  };

  bool HasRoomFor(const std::string& reader) const;
  static void Count(Watch& watch, const Event& event);
  static void DropLighterHalf(Watch& watch);

  std::map<std::pair<std::string, uint64_t>, Watch> watches_;  // by reader and number
};

}  // namespace cairn::traffic
