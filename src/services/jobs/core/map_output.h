// From a mapper's lines to its map file: sort, combine, spill and merge.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "src/services/jobs/core/context.h"
#include "src/services/jobs/core/map_file.h"
#include "src/services/jobs/core/sorter.h"

namespace cairn::jobs {

// Makes `run` the output of a map.
void NoteMapFile(SortedRun run, TaskResult& result);

// Puts a program's lines into a Sorter.
class Collector final : public LineSink {
 public:
  // `full` must drain the sorter.
  Collector(TaskContext& context, const PipeFormat& format, size_t memory_bytes,
            uint32_t partitions, std::function<void()> full);

  void Write(std::string_view lines) override;

  Sorter& sorter() { return sorter_; }
  uint64_t records() const { return records_; }

 private:
  void AddBatch(std::span<const KeyValue> pairs);
  // Fills encoded_ with the keys and values that the sort gets. False after an error.
  bool Encode(std::span<const KeyValue> pairs);

  TaskContext& context_;
  const PipeFormat& format_;
  uint32_t partitions_;
  std::function<void()> full_;
  Sorter sorter_;
  Buffer sort_keys_;
  Buffer sort_values_;
  std::array<KeyValue, Sorter::kBatch> encoded_;
  uint64_t records_ = 0;
};

// A combiner has a sorter before it and one behind it. So it runs once for all partitions, and may
// write its keys in any order.
class MapOutput final : public LineSink {
 public:
  MapOutput(TaskContext& context, std::string path);

  void Write(std::string_view lines) override;
  // Writes the map file, and notes it in the task's result.
  void Finish();

 private:
  void Combine();
  // `produce` gives sorted records to a sink.
  SortedRun WriteRun(std::string path, const std::function<void(RecordSink&)>& produce);
  void Spill();

  TaskContext& context_;
  std::string path_;
  std::optional<Collector> uncombined_;  // only with a combiner
  std::optional<Collector> sorted_;      // none at the end, when the merge needs no sort buffer
  std::vector<SortedRun> spills_;
};

}  // namespace cairn::jobs
