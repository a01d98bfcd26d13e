#include "src/services/jobs/core/map_output.h"

#include <utility>

#include "src/base/checksum.h"
#include "src/base/wire.h"
#include "src/services/jobs/core/aggregate.h"
#include "src/services/jobs/core/keys.h"
#include "src/services/jobs/core/lines.h"
#include "src/services/jobs/core/merge.h"
#include "src/services/jobs/core/pipe.h"

namespace cairn::jobs {
namespace {

uint64_t ChecksumOfRanges(const std::vector<MapRange>& ranges) {
  std::string index;
  WireWriter writer(&index);
  for (const MapRange& range : ranges) writer.U64(range.checksum);
  return Checksum(index);
}

}  // namespace

Collector::Collector(TaskContext& context, const PipeFormat& format, size_t memory_bytes,
                     uint32_t partitions, std::function<void()> full)
    : context_(context),
      format_(format),
      partitions_(partitions),
      full_(std::move(full)),
      sorter_(memory_bytes, partitions) {}

[[gnu::always_inline]] inline void Collector::Add(std::string_view key, std::string_view sort_key,
                                                  std::string_view sort_value) {
  ++records_;
  const auto partition = [&] { return partitions_ > 1 ? PartitionOf(context_.spec(), key) : 0; };
  while (!sorter_.Add(sort_key, sort_value, partition)) full_();
}

void Collector::AddEncoded(std::string_view key, std::string_view value) {
  if (!context_.ok()) return;
  sort_key_.Clear();
  sort_value_.Clear();
  if (context_.spec().reducer.kind != Step::Kind::kAggregate) {
    EncodeOrdered(context_.spec(), {key, value}, sort_key_, sort_value_);
  } else if (Status status = EncodeAggregate({key, value}, sort_key_, sort_value_); !status.ok()) {
    context_.Check(std::move(status));
    return;
  }
  // Only many -k options on a huge key can come this far.
  if (sort_key_.size() > 8 * kMaxRecordBytes) {
    context_.Check({StatusCode::kInvalidArgument, "the -k ranges of one key have more than 2 GiB"});
    return;
  }
  Add(key, sort_key_.view(), sort_value_.view());
}

void Collector::Write(std::string_view lines) {
  const Spec& spec = context_.spec();
  if (spec.order.empty() && spec.reducer.kind != Step::Kind::kAggregate) {
    ForEachPair(lines, format_,
                [this](std::string_view key, std::string_view value) { Add(key, key, value); });
  } else {
    ForEachPair(lines, format_,
                [this](std::string_view key, std::string_view value) { AddEncoded(key, value); });
  }
}

MapOutput::MapOutput(TaskContext& context, std::string path)
    : context_(context), path_(std::move(path)) {
  const Spec& spec = context.spec();
  size_t bytes = context.buffers().sort_bytes > 0 ? context.buffers().sort_bytes : spec.sort_bytes;
  if (spec.combiner.kind == Step::Kind::kProgram) {
    uncombined_.emplace(context, spec.map.pipe, bytes - bytes / 4, 1, [this] { Combine(); });
    bytes /= 4;
  }
  sorted_.emplace(context, uncombined_ ? spec.reduce.pipe : spec.map.pipe, bytes, spec.reducers,
                  [this] { Spill(); });
}

void MapOutput::Write(std::string_view lines) {
  (uncombined_ ? uncombined_ : sorted_)->Write(lines);
}

void MapOutput::Combine() {
  const PipeFormat& format = context_.spec().reduce.pipe;
  ProgramPipe combiner(context_, Role::kCombiner, *sorted_);
  RecordPrinter printer(context_, format.input_separator, format.input_key_only, combiner);
  uncombined_->sorter().Drain(context_, printer);
  combiner.Finish();
}

SortedRun MapOutput::WriteRun(std::string path, const std::function<void(RecordSink&)>& produce) {
  MapFileWriter writer(context_, std::move(path));
  if (context_.spec().reducer.kind == Step::Kind::kAggregate) {
    AggregateCombiner combiner(writer);
    produce(combiner);
    context_.Count(counter::kCombineInput, combiner.records_in());
    context_.Count(counter::kCombineOutput, combiner.records_out());
  } else {
    produce(writer);
  }
  return writer.Finish();
}

void MapOutput::Spill() {
  spills_.push_back(WriteRun(context_.NewScratchPath(),
                             [this](RecordSink& out) { sorted_->sorter().Drain(context_, out); }));
}

void MapOutput::Finish() {
  if (!context_.ok()) return;
  context_.Count(counter::kMapOutput, (uncombined_ ? uncombined_ : sorted_)->records());
  if (uncombined_) {
    if (!uncombined_->sorter().empty()) Combine();
    context_.Count(counter::kCombineInput, uncombined_->records());
    context_.Count(counter::kCombineOutput, sorted_->records());
    uncombined_.reset();
  }
  if (!spills_.empty()) {
    Spill();
    sorted_.reset();
  }
  SortedRun run = WriteRun(path_, [this](RecordSink& out) {
    if (sorted_) return sorted_->sorter().Drain(context_, out);
    MergeRuns(context_, std::move(spills_), context_.spec().reducers, out);
  });
  TaskResult& result = context_.result();
  result.has_output = true;
  for (const MapRange& range : run.ranges) result.output_bytes += range.bytes;
  result.checksum = ChecksumOfRanges(run.ranges);
  result.ranges = std::move(run.ranges);
}

}  // namespace cairn::jobs
