// EmptyRanges: ranges in which a walk has found many deleted keys and no live one. Later walks jump
// over them. Otherwise the head of a queue would cost more with each message that is taken, because
// tombstones must stay until a compaction.
//
// A range has no live key at any revision from its `since` on. That stays true because each new key
// cuts its range. It does not depend on where versions are, so flushes and merges change nothing.
// Any range may be forgotten at any time.
//
// On the store's thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>

namespace cairn::mvcc {

struct ReadView;

class EmptyRanges {
 public:
  static constexpr size_t kLeastKeys = 32;  // fewer deleted keys are not worth a range
  static constexpr size_t kMostRanges = 128, kMostKeyBytes = 2048;

  // Must hear of every key that becomes live.
  void OnCreated(std::string_view key, int64_t revision) {
    ++creations_;
    last_creation_ = revision;
    if (!ranges_.empty()) Cut(key);
  }
  uint64_t creations() const { return creations_; }

  // [from, to) has no live key at `revision`. Finding that out took `keys` steps.
  void Learn(const ReadView& view, std::string_view from, std::string_view to, int64_t revision,
             size_t keys);
  // No key from `key` up to the result is live at `revision`. Empty if nothing is known. Valid until
  // the next change.
  std::string_view EndOf(std::string_view key, int64_t revision);

 private:
  struct Range {
    std::string from;
    int64_t since = 0;
    // Its end and revision before it last grew, for readers that are a little behind.
    std::string earlier_to = {};
    int64_t earlier_since = 0;
    uint64_t keys = 0;  // an estimate of the steps that it saves
    uint64_t used = 0;  // the value of age_ at its last use
  };
  void Cut(std::string_view key);
  void Join(std::string to, Range range);
  void Insert(std::string to, Range range);

  std::map<std::string, Range, std::less<>> ranges_;  // by their ends; they do not overlap
  uint64_t age_ = 0;
  uint64_t creations_ = 0;
  int64_t last_creation_ = 0;
};

}  // namespace cairn::mvcc
