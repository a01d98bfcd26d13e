// WatchPass: changes that were read from the store once, on their way to the watches. It has the
// events that someone watches, each encoded once, and knows which target takes which. Handing them
// out may take several turns.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/status.h"
#include "src/store/mvcc/store.h"
#include "src/store/mvcc/watch/slab.h"

namespace cairn::mvcc {

// How events are encoded for watchers. The code that serves the watchers chooses this.
struct EventFormat {
  // Appends the event of a change. It must contain the unchanged bytes of the key.
  void (*append)(const Change& change, std::string* to);
  // Appends to such an event the version before the change.
  void (*append_previous)(const KeyValue& previous, std::string* to);
};

class WatchPass {
 public:
  // Which events of its target a watch wants.
  struct Filter {
    int64_t next;  // no revision below this
    bool no_put, no_delete, prev_kv;
  };

  // Previous versions are kept for other watches that want them, up to about this many bytes.
  static constexpr size_t kKeptPreviousBytes = 4 << 20;

  WatchPass(Store& store, const EventFormat& format) : store_(store), format_(format) {}
  WatchPass(const WatchPass&) = delete;
  WatchPass& operator=(const WatchPass&) = delete;

  // ---- Gathering, in several slices if a revision is long.
  void Begin(int64_t from) { from_ = from, next_ = {from, 0}, gathering_ = true; }
  // The pass has nothing below this revision.
  int64_t from() const { return from_; }
  // The change to be read next. It may be within a revision.
  void GoOnWith(Revision next) { next_ = next; }
  Revision next() const { return next_; }
  bool gathering() const { return gathering_; }
  uint32_t AddEvent(const Change& change);
  void AddMatch(uint32_t target, uint32_t event) { matches_.push_back({target, event}); }
  // The pass now has all events up to `end`.
  void Finish(int64_t end);
  bool empty() const { return matches_.empty(); }

  // ---- Handing out, in segments. A segment holds events of one target that fit in one message,
  // and never splits a revision. Returns false at the end.
  bool NextSegment();
  uint32_t target() const { return matches_[begin_].target; }
  // A watch that has this segment has everything up to here.
  int64_t revision() const;
  // The events of the segment that `filter` selects. Valid until the next call or segment. Errors are
  // those of the store.
  Result<std::span<const std::string_view>> Events(const Filter& filter);
  // The revision of the first of these events.
  int64_t first_revision() const { return first_revision_; }

  // The next watch to be given the segment. Only the owner uses it.
  uint32_t at_watch = kNone;
  // Keeps what the pass reads from being removed, or null. Only the owner uses it.
  const ChangesHold* hold = nullptr;

  void Clear();

 private:
  static constexpr size_t kSegmentEvents = 128;
  static constexpr size_t kSegmentBytes = 256 << 10;

  struct Match {
    uint32_t target;
    uint32_t event;
    friend auto operator<=>(const Match&, const Match&) = default;
  };
  struct Event {
    int64_t revision;
    size_t begin;  // in bytes_
    uint32_t size;
    uint32_t key_at;  // where the key begins, counted from `begin`
    uint32_t key_size;
    bool deleted;
    bool created;  // by a put of a key that did not exist
    // The event with the previous version, in previous_. Valid if previous_epoch equals epoch_.
    uint32_t previous_epoch;
    uint32_t previous_size;
    size_t previous_begin;
  };

  Status LoadPrevious();
  Status LoadPrevious(Event& event);
  std::string_view Plain(const Event& e) const { return {bytes_.data() + e.begin, e.size}; }
  std::string_view WithPrevious(const Event& e) const {
    return {previous_.data() + e.previous_begin, e.previous_size};
  }

  Store& store_;
  const EventFormat format_;
  std::string bytes_;
  std::vector<Event> events_;
  std::vector<Match> matches_;  // by target, then by event
  int64_t from_ = 0, end_ = 0;
  Revision next_;
  bool gathering_ = false;

  size_t begin_ = 0, segment_end_ = 0;  // in matches_
  // All events of the segment, without and with previous versions. Made when they are first wanted.
  std::vector<std::string_view> plain_, with_previous_;
  std::vector<std::string_view> some_;  // for a watch that wants only some
  int64_t first_revision_ = 0;
  std::string previous_;
  uint32_t epoch_ = 1;
};

}  // namespace cairn::mvcc
