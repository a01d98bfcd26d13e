// The state of one history of sharding_model.h. There are three keys and one lease.
#pragma once

#include <array>
#include <deque>
#include <map>
#include <optional>
#include <vector>

namespace cairn::sharding::model {

inline constexpr int kKeys = 3;
inline constexpr int kMostShards = 12;  // that a history ever has
inline constexpr int kNever = 1 << 30;

using Keys = int;  // a set, one bit for each key
using Values = std::array<int, kKeys>;
template <class T>
using ByShard = std::array<T, kMostShards>;

// Keys begin with the value 1, and with the lease.
inline constexpr int kLeased = 1, kDeleted = 0;

struct Version {
  int revision, key, value;
  friend auto operator<=>(const Version&, const Version&) = default;
};

// Of the root's log, of a feed, or of a shard's log.
struct Entry {
  enum Kind {
    // Commands of a shard
    kPut,
    kPrepare,
    kRelease,
    kImport,
    // Items
    kCommit,
    kHorizon,
    kLeaseEnd,
    kUsers,
    kCompact,
    kSeal,
    kGiveUp,
    // Of the root alone
    kBegin,
    kSwitch,
  } kind;
  int subject = 0;  // the index of its call, try, import or replacement, or a bound
  int revision = 0;
  int term = 0;
  int after = 0;  // in a shard: the item before it

  bool is_item() const { return kind >= kCommit; }
};

// The root's answer to a reader, and the closing of its shards.
struct Round {
  bool asked = false;
  int now = 0;
  std::vector<int> list;
  ByShard<int> newest_item{};
  ByShard<std::optional<int>> leader{};  // that was asked to close
  ByShard<int> waits_for{};
  Keys closed = 0;
};

struct Call {
  enum Kind { kPut, kTxn, kRead, kWatch, kRevoke, kChangeUsers, kCopy } kind = kPut;
  Keys compares = 0, then = 0, otherwise = 0;  // a reader reads `compares`
  Values expected{};
  int value = 0;
  Keys keys() const { return compares | then | otherwise; }

  // The client's view.
  int invoked = -1, answered = kNever, revision = 0;
  bool holds = true;
  int users = 0;  // the version that judged it
  Values got{};
  std::vector<Version> events;
  int events_through = 1;

  // The gateway's.
  bool dead = false, sent = false;
  int tries = 0, current = -1;
  std::vector<int> list;  // may be old
  Round round;
  std::vector<Version> held;  // events
  Values complete = {1, 1, 1};
};

// One attempt at a transaction.
struct Try {
  int call = 0;
  std::vector<int> shards;
  Keys sent = 0, voted = 0;
  bool holds = true, leased = false;
  int oldest = kNever, users = kNever;
  bool proposed = false, refused = false, unknown = false;
};

struct Import {
  int base, after, through;
  std::vector<Version> versions;
  bool last;
  int users, compacted;
};

struct ShardState {
  struct Part {
    int revision, users;
    bool holds, leased;
  };
  std::vector<Version> history;
  std::map<int, Part> parts;  // by try
  int position = 0;           // its last item
  int revision = 1, compacted = 0, users = 0;
  bool live = false, sealed = false;
  int base = 0, imported = 0;
};

struct Gate {
  std::vector<Entry> waiting, batch;  // for the next ticket; for the open one
  bool asking = false;
  std::deque<Entry> tail;            // appended, not committed
  int taken = 0, settled = 0;        // commands that have entered the gate; those that are applied
  std::optional<ShardState> frozen;  // a deposed leader learns nothing more
};

struct Shard {
  Keys keys = 0;
  ShardState state;
  std::vector<Gate> gates = std::vector<Gate>(1);  // by term

  int term() const { return static_cast<int>(gates.size()) - 1; }
  const ShardState& SeenIn(int term) const {
    return gates[term].frozen ? *gates[term].frozen : state;
  }
};

struct Replacement {
  std::vector<int> old, fresh;
};

struct RootState {
  int applied = 1, horizon = 0, users = 0;
  bool lease_ended = false;
  std::vector<int> list;
  std::optional<int> replacement;
  ByShard<std::vector<Entry>> feed;
  ByShard<int> newest_item{}, sealed_at{};
};

struct RootLeader {
  int next = 2, limit = 2;  // its block of revisions
  std::deque<Entry> tail;
  std::optional<RootState> frozen;
};

// For a ticket, or for `now`.
struct Question {
  int call = -1;
  int shard = 0, gate = 0, position = 0, count = 0;
  std::optional<int> leader = {};  // that a majority has confirmed since it was asked
  int revision = 0;
};

}  // namespace cairn::sharding::model
