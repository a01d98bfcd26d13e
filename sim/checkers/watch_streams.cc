#include "sim/checkers/watch_streams.h"

#include <algorithm>
#include <map>

namespace cairn::sim {
namespace {

std::string Name(const mvccpb::Event& event) {
  return (event.type() == mvccpb::Event::DELETE ? "delete " : "put ") + event.kv().key() + " at " +
         std::to_string(event.kv().mod_revision());
}

class StreamChecker {
 public:
  StreamChecker(const WatchLog& watch, const Reference& reference,
                std::map<int64_t, std::vector<mvccpb::Event>>* changes, Violations& violations)
      : watch_(watch), reference_(reference), changes_(*changes), violations_(violations) {}

  // Returns false after it has reported a violation.
  bool Check(bool complete) {
    int64_t next = 0;
    for (const WatchSegment& segment : watch_.segments) {
      if (next != 0 && segment.start != next) {
        return Report(segment, "starts at " + std::to_string(segment.start) + " instead of " +
                                   std::to_string(next));
      }
      next = segment.start;
      if (!CheckSegment(segment, &next)) return false;
    }
    if (complete && next <= reference_.revision()) {
      return Report({}, "got no events from revision " + std::to_string(next) +
                            " on, but the store is at " + std::to_string(reference_.revision()));
    }
    return true;
  }

 private:
  bool Report(const WatchSegment& segment, const std::string& what) {
    violations_.Report("watch streams", watch_.ToString() + " at member " +
                                            std::to_string(segment.member) + " " + what);
    return false;
  }

  bool Wants(const mvccpb::Event& event) const {
    const std::string& key = event.kv().key();
    const bool in =
        watch_.range_end.empty() ? key == watch_.key : key >= watch_.key && key < watch_.range_end;
    const bool deleted = event.type() == mvccpb::Event::DELETE;
    return in && !(deleted ? watch_.no_delete : watch_.no_put);
  }

  // The events of one revision that the watch must receive.
  std::vector<mvccpb::Event> Wanted(int64_t revision) {
    const auto [it, fresh] = changes_.try_emplace(revision);
    if (fresh) it->second = reference_.Changes(revision);
    std::vector<mvccpb::Event> wanted;
    std::copy_if(it->second.begin(), it->second.end(), std::back_inserter(wanted),
                 [this](const mvccpb::Event& e) { return Wants(e); });
    return wanted;
  }

  bool CheckSegment(const WatchSegment& segment, int64_t* next) {
    for (const WatchSegment::Batch& batch : segment.batches) {
      if (!CheckBatch(segment, batch, next)) return false;
    }
    if (segment.compacted == 0) return true;
    if (segment.compacted <= *next) {
      return Report(segment, "was cancelled because of the compaction at " +
                                 std::to_string(segment.compacted) + ", but only needed " +
                                 std::to_string(*next));
    }
    if (segment.compacted > reference_.compacted()) {
      return Report(segment, "was cancelled because of a compaction that never happened, at " +
                                 std::to_string(segment.compacted));
    }
    *next = segment.compacted;
    return true;
  }

  // Checks that a batch contains exactly the events of [*next, upto].
  bool CheckBatch(const WatchSegment& segment, const WatchSegment::Batch& batch, int64_t* next) {
    if (batch.upto > reference_.revision()) {
      return Report(segment, "got events from the future, up to " + std::to_string(batch.upto));
    }
    size_t at = 0;
    for (; *next <= batch.upto; ++*next) {
      std::vector<mvccpb::Event> wanted = Wanted(*next);
      const size_t end = std::min(at + wanted.size(), batch.events.size());
      std::vector<mvccpb::Event> given(batch.events.begin() + static_cast<ptrdiff_t>(at),
                                       batch.events.begin() + static_cast<ptrdiff_t>(end));
      at = end;
      std::stable_sort(given.begin(), given.end(),
                       [](const auto& a, const auto& b) { return a.kv().key() < b.kv().key(); });
      if (!Same(segment, *next, wanted, given)) return false;
    }
    if (at < batch.events.size()) {
      return Report(segment, "got " + Name(batch.events[at]) +
                                 " twice or out of order, in a batch up to " +
                                 std::to_string(batch.upto));
    }
    return true;
  }

  bool Same(const WatchSegment& segment, int64_t revision, const std::vector<mvccpb::Event>& wanted,
            const std::vector<mvccpb::Event>& given) {
    for (size_t i = 0; i < wanted.size(); ++i) {
      if (i >= given.size()) return Report(segment, "missed " + Name(wanted[i]));
      if (given[i].type() != wanted[i].type() ||
          given[i].kv().SerializeAsString() != wanted[i].kv().SerializeAsString()) {
        return Report(segment, "got " + Name(given[i]) + " instead of " + Name(wanted[i]));
      }
      // The previous value may be missing, but only if it was compacted by then.
      const bool has = given[i].has_prev_kv();
      const bool gone = revision - 1 < reference_.compacted();
      const bool right = has ? watch_.prev_kv && wanted[i].has_prev_kv() &&
                                   given[i].prev_kv().SerializeAsString() ==
                                       wanted[i].prev_kv().SerializeAsString()
                             : !watch_.prev_kv || !wanted[i].has_prev_kv() || gone;
      if (!right) return Report(segment, "got a wrong previous value with " + Name(given[i]));
    }
    return true;
  }

  const WatchLog& watch_;
  const Reference& reference_;
  std::map<int64_t, std::vector<mvccpb::Event>>& changes_;
  Violations& violations_;
};

}  // namespace

std::string WatchLog::ToString() const {
  return "watch " + std::to_string(number) + " of " + key +
         (range_end.empty() ? "" : " to " + range_end);
}

void CheckWatchStreams(const std::vector<WatchLog>& watches, const Reference& reference,
                       bool complete, Violations& violations) {
  std::map<int64_t, std::vector<mvccpb::Event>> changes;
  for (const WatchLog& watch : watches) {
    StreamChecker(watch, reference, &changes, violations).Check(complete);
  }
}

}  // namespace cairn::sim
