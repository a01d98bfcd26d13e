// The first of the two jobs of a total order. Its maps sample the mapper's keys, and its one reduce
// writes the bounds that cut them into equal parts. Any bounds give the right order, so a poor sample
// only makes the parts uneven.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "src/base/random.h"
#include "src/services/jobs/core/context.h"
#include "src/services/jobs/core/map_file.h"

namespace cairn::jobs {

class KeySampler final : public LineSink {
 public:
  explicit KeySampler(TaskContext& context) : context_(context) {}

  void Write(std::string_view lines) override;
  // Writes the map file. The count of each key says for how many records it stands.
  void Finish(const std::string& path);

 private:
  TaskContext& context_;
  Random random_{1};  // a map that runs again must give the same file
  std::vector<std::string> reservoir_;
  uint64_t records_ = 0;
};

// Writes one line, which is the value for property::kBounds.
void WriteBounds(TaskContext& context, const std::vector<SortedRun>& runs, LineSink& part);

}  // namespace cairn::jobs
