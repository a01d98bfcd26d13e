#include "src/services/jobs/core/sampling.h"

#include <algorithm>

#include "src/base/hex.h"
#include "src/services/jobs/core/keys.h"
#include "src/services/jobs/core/lines.h"
#include "src/services/jobs/core/map_output.h"
#include "src/services/jobs/core/merge.h"

namespace cairn::jobs {
namespace {

constexpr size_t kMaxBoundBytes = 1024;
constexpr size_t kAllBoundsBytes = 160 << 10;  // in hex they must fit into a job's properties

struct BoundPicker final : RecordSink {
  void Add(const SortRecord& record) override {
    if (begun < parts && seen > 0 && seen * parts >= total * begun && record.key != last) {
      // The shortest text that lies between the two keys.
      const auto common = std::ranges::mismatch(record.key, last).in1 - record.key.begin();
      if (begun++ > 1) line.Append(',');
      line.Append(Hex(record.key.substr(0, common + 1)));
    }
    seen += record.count;
    last = record.key;
  }
  void EndPartition() override {}

  uint64_t parts = 1, begun = 1;
  uint64_t total = 0, seen = 0;  // records
  std::string last;
  Buffer line;
};

}  // namespace

void KeySampler::Write(std::string_view lines) {
  const Spec& spec = context_.spec();
  const size_t wanted = std::clamp<size_t>(50 * spec.sampled_parts, 1000, 50'000);
  ForEachPair(lines, spec.map.pipe, [&](std::string_view key, std::string_view) {
    const uint64_t place = ++records_ <= wanted ? records_ - 1 : random_.Below(records_);
    if (place >= wanted) return;
    Buffer sort_key, unused;
    if (HasEncodedBounds(spec)) {
      EncodeOrdered(spec, {key, {}}, sort_key, unused);
      key = sort_key.view();
    }
    if (place == reservoir_.size()) reservoir_.emplace_back();
    reservoir_[place] =
        key.substr(0, std::min(kMaxBoundBytes, kAllBoundsBytes / spec.sampled_parts));
  });
}

void KeySampler::Finish(const std::string& path) {
  std::ranges::sort(reservoir_);
  MapFileWriter writer(context_, path);
  const size_t size = reservoir_.size();
  for (size_t i = 0; i < size; ++i)
    writer.Add({reservoir_[i], {}, records_ * (i + 1) / size - records_ * i / size});
  writer.EndPartition();
  NoteMapFile(writer.Finish(), context_.result());
}

void WriteBounds(TaskContext& context, const std::vector<SortedRun>& runs, LineSink& part) {
  BoundPicker counter, picker;
  MergeRuns(context, runs, 1, counter);
  picker.total = counter.seen;
  picker.parts = context.spec().sampled_parts;
  MergeRuns(context, runs, 1, picker);
  picker.line.Append('\n');
  part.Write(picker.line.view());
}

}  // namespace cairn::jobs
