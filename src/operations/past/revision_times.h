// RevisionTimes: which revision each store of keys had at which time, as this member has seen it. Keys
// and ZooKeeper's deletions carry no time, so only these notes lead from a time into their history.
//
// The notes thin out with their age. No note ever names a revision that came after its time.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "src/base/fields.h"
#include "src/operations/past/calls.h"

namespace cairn::past {

struct RevisionSample {
  uint64_t group = 0;
  uint64_t cluster = 0;  // of the group: after a restore, its revisions may mean other states
  int64_t revision = 0;
  int64_t compacted = 0;
  int64_t time_ms = 0;
};
void Fields(auto& io, Is<RevisionSample> auto& v) {
  io(v.group, v.cluster, v.revision, v.compacted, v.time_ms);
}

// Each sample between the two times had this revision.
struct RevisionSpan {
  int64_t revision = 0;
  int64_t from_ms = 0;
  int64_t until_ms = 0;
};
void Fields(auto& io, Is<RevisionSpan> auto& v) { io(v.revision, v.from_ms, v.until_ms); }

struct RevisionLine {
  uint64_t cluster = 0;
  std::vector<RevisionSpan> spans{};  // the oldest first
  size_t added = 0;                   // since the start
};
void Fields(auto& io, Is<RevisionLine> auto& v) { io(v.cluster, v.spans); }

class RevisionTimes {
 public:
  // Thinning leaves no gap that is longer than its age divided by this.
  static constexpr int64_t kAgePerGap = 60;

  // Damaged bytes count as none.
  explicit RevisionTimes(std::string_view saved = {});
  std::string Encode() const;

  void Note(const RevisionSample& sample);
  void Forget(const std::function<bool(uint64_t group)>& is_gone);
  // Whether it has noted a new revision since the last call.
  bool TakeChanged() { return std::exchange(changed_, false); }

  // One for each note, at its time nearest to `at_ms`.
  std::vector<Origin> Moments(uint64_t group, int64_t at_ms) const;

 private:
  std::map<uint64_t, RevisionLine> lines_;
  bool changed_ = false;
};

}  // namespace cairn::past
