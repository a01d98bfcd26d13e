#include "src/services/jobs/core/map_output.h"

#include <array>
#include <utility>

#include "src/base/checksum.h"
#include "src/base/wire.h"
#include "src/services/jobs/core/aggregate.h"
#include "src/services/jobs/core/keys.h"
#include "src/services/jobs/core/lines.h"
#include "src/services/jobs/core/merge.h"
#include "src/services/jobs/core/pipe.h"

namespace cairn::jobs {
void NoteMapFile(SortedRun run, TaskResult& result) {
  std::string index;
  WireWriter writer(&index);
  for (const MapRange& range : run.ranges) {
    writer.U64(range.checksum);
    result.output_bytes += range.bytes;
  }
  result.has_output = true;
  result.checksum = Checksum(index);
  result.ranges = std::move(run.ranges);
}

Collector::Collector(TaskContext& context, const PipeFormat& format, size_t memory_bytes,
                     uint32_t partitions, std::function<void()> full)
    : context_(context),
      format_(format),
      partitions_(partitions),
      full_(std::move(full)),
      sorter_(memory_bytes, partitions) {}

bool Collector::Encode(std::span<const KeyValue> pairs) {
  const Spec& spec = context_.spec();
  sort_keys_.Clear();
  sort_values_.Clear();
  // The buffers may still move, so the views come afterwards.
  std::array<size_t, Sorter::kBatch + 1> key_ends = {}, value_ends = {};
  for (size_t i = 0; i < pairs.size(); ++i) {
    if (spec.reducer.kind != Step::Kind::kAggregate) {
      EncodeOrdered(spec, pairs[i], sort_keys_, sort_values_);
    } else if (Status status = EncodeAggregate(pairs[i], sort_keys_, sort_values_); !status.ok()) {
      return context_.Check(std::move(status));
    }
    if (sort_keys_.size() > 8 * kMaxRecordBytes) {  // takes many -k options and a huge key
      return context_.Check({StatusCode::kInvalidArgument, "the -k ranges of a key exceed 2 GiB"});
    }
    key_ends[i + 1] = sort_keys_.size();
    value_ends[i + 1] = sort_values_.size();
  }
  for (size_t i = 0; i < pairs.size(); ++i) {
    encoded_[i] = {{sort_keys_.data() + key_ends[i], key_ends[i + 1] - key_ends[i]},
                   {sort_values_.data() + value_ends[i], value_ends[i + 1] - value_ends[i]}};
  }
  return true;
}

void Collector::AddBatch(std::span<const KeyValue> pairs) {
  const Spec& spec = context_.spec();
  records_ += pairs.size();
  std::span<const KeyValue> records = pairs;
  if (!spec.order.empty() || spec.reducer.kind == Step::Kind::kAggregate) {
    if (!Encode(pairs)) return;
    records = std::span(encoded_).first(pairs.size());
  }
  if (HasEncodedBounds(spec)) pairs = records;
  for (size_t done = 0; done < records.size() && context_.ok();) {
    done += sorter_.Add(records.subspan(done), [&](size_t i) {
      return partitions_ > 1 ? PartitionOf(spec, pairs[done + i].key) : 0;
    });
    if (done < records.size()) full_();
  }
}

void Collector::Write(std::string_view lines) {
  std::array<KeyValue, Sorter::kBatch> batch;
  size_t size = 0;
  ForEachPair(lines, format_, [&](std::string_view key, std::string_view value) {
    batch[size++] = {key, value};
    if (size == batch.size()) AddBatch(std::span(batch).first(std::exchange(size, 0)));
  });
  AddBatch(std::span(batch).first(size));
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
  NoteMapFile(std::move(run), context_.result());
}

}  // namespace cairn::jobs
