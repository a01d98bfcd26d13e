// The call by which a member reads a running store for its client, at any member that has a copy.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "src/operations/past/permit.h"
#include "src/operations/past/revision_times.h"
#include "src/operations/past/source.h"
#include "src/services/frontend/call.h"

namespace cairn::past {

struct CopyQuery {
  // kMoments is for keys, nodes and volumes. kDataKeys needs no group.
  enum class Verb : uint8_t { kRecords, kMoments, kRights, kDataKeys };

  Verb verb = Verb::kRecords;
  uint64_t group = 0;
  RecordRange range{};
  int64_t at_ms = 0;  // for kMoments: one of them is at this time, if the history covers it
  std::string name{};
  Viewer viewer{};
  bool passed_on = false;
};
void Fields(auto& io, Is<CopyQuery> auto& v) {
  io(v.verb, v.group, v.range, v.at_ms, v.name, v.viewer, v.passed_on);
  io.SkipRest();
}

struct CopyReply {
  Status status{};          // a call between members drops its own error
  RevisionSample sample{};  // the copy's state when it answered
  RecordPage page{};
  std::vector<Origin> moments{};
  Rights rights{};
  std::string data_keys{};  // wrapped
};
void Fields(auto& io, Is<CopyReply> auto& v) {
  io(v.status, v.sample, v.page, v.moments, v.rights, v.data_keys);
  io.SkipRest();
}

inline constexpr frontend::Call<CopyQuery, CopyReply> kAskCopyCall{
    "/cairnpb.Past/AskCopy", frontend::Permission::kRoot, frontend::OnlyReads};

}  // namespace cairn::past
