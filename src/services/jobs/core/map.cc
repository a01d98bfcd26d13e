// RunMap, and the search for records that kill the mapper.
#include <algorithm>
#include <utility>

#include "src/services/jobs/core/context.h"
#include "src/services/jobs/core/input.h"
#include "src/services/jobs/core/map_output.h"
#include "src/services/jobs/core/part.h"
#include "src/services/jobs/core/pipe.h"
#include "src/services/jobs/core/sampling.h"
#include "src/services/jobs/core/task.h"

namespace cairn::jobs {
namespace {

class DroppedLines final : public LineSink {
 public:
  void Write(std::string_view /*lines*/) override {}
};

void RunMapper(TaskContext& context, const MapTask& task, const RecordFilter& filter,
               LineSink& out) {
  ProgramPipe mapper(context, Role::kMapper, out);
  context.Count(counter::kMapInput, ReadSplit(context, task, filter, mapper));
  mapper.Finish();
}

void MapInto(TaskContext& context, const MapTask& task, const RecordFilter& filter) {
  if (context.spec().sampled_parts > 0) {
    KeySampler sampler(context);
    RunMapper(context, task, filter, sampler);
    return sampler.Finish(task.output);
  }
  if (context.spec().reducers > 0) {
    MapOutput output(context, task.output);
    RunMapper(context, task, filter, output);
    output.Finish();
    return;
  }
  PartWriter part(context, task.output);
  PartFormatter formatter(context, context.spec().map.pipe, part);
  RunMapper(context, task, filter, formatter);
  formatter.Flush();
  part.Finish();
  context.Count(counter::kMapOutput, formatter.records());
}

bool MayBeFaultOfRecord(const Status& status) {
  return status.code() == StatusCode::kAborted || status.code() == StatusCode::kDeadlineExceeded;
}

// Runs the mapper on halves of what kills it, down to single records. Its output is dropped.
class KillerSearch {
 public:
  KillerSearch(const TaskTools& tools, const MapTask& task) : tools_(tools), task_(task) {}

  // The sorted numbers of the records. None if the mapper even fails without input. It stops once
  // it has more than kMaxSkippedRecords.
  Result<std::vector<uint64_t>> Run() {
    if (!Kills(0, 0) && error_.ok()) Search(0, CountRecords());
    if (!error_.ok()) return error_;
    return killers_;
  }

 private:
  uint64_t CountRecords() {
    TaskContext context(tools_, task_.scratch);
    DroppedLines dropped;
    const uint64_t records = ReadSplit(context, task_, {}, dropped);
    error_ = Outcome(context);
    return records;
  }

  bool Kills(uint64_t begin, uint64_t end) {
    TaskContext context(tools_, task_.scratch);
    DroppedLines dropped;
    const auto in_range = [&](uint64_t number, std::string_view) {
      if (number >= end) return RecordChoice::kStop;
      return number >= begin ? RecordChoice::kTake : RecordChoice::kLeave;
    };
    RunMapper(context, task_, in_range, dropped);
    Status status = Outcome(context);
    if (MayBeFaultOfRecord(status)) return true;
    error_ = std::move(status);
    return false;
  }

  // A trial that succeeds must not report the task as complete.
  static Status Outcome(TaskContext& context) {
    return context.ok() ? OkStatus() : context.Finish().status;
  }

  void Search(uint64_t begin, uint64_t end) {
    if (begin == end || !error_.ok() || killers_.size() > kMaxSkippedRecords) return;
    if (!Kills(begin, end)) return;
    if (end - begin == 1) return killers_.push_back(begin);
    const uint64_t middle = begin + (end - begin) / 2;
    Search(begin, middle);
    Search(middle, end);
  }

  const TaskTools& tools_;
  const MapTask& task_;
  std::vector<uint64_t> killers_;
  Status error_;
};

TaskResult MapWithout(const TaskTools& tools, const MapTask& task,
                      const std::vector<uint64_t>& killers) {
  TaskContext context(tools, task.scratch);
  OutputFile skipped(context, task.skipped);
  const std::string& delimiter = tools.spec.record_delimiter;
  MapInto(context, task, [&](uint64_t number, std::string_view record) {
    if (!std::binary_search(killers.begin(), killers.end(), number)) return RecordChoice::kTake;
    skipped.Write(record);
    skipped.Write(delimiter.empty() ? std::string_view("\n") : delimiter);
    return RecordChoice::kLeave;
  });
  context.Count(counter::kMapSkipped, killers.size());
  context.result().skipped_bytes = skipped.size();
  return context.Finish();
}

}  // namespace

TaskResult RunMap(const TaskTools& tools, const MapTask& task) {
  TaskContext context(tools, task.scratch);
  MapInto(context, task, {});
  TaskResult result = context.Finish();
  if (task.skipped.empty() || !MayBeFaultOfRecord(result.status)) return result;

  const Result<std::vector<uint64_t>> killers = KillerSearch(tools, task).Run();
  if (!killers.ok()) {
    result.status = killers.status();
  } else if (killers->size() > kMaxSkippedRecords) {
    result.status = {result.status.code(), "more than " + std::to_string(kMaxSkippedRecords) +
                                               " records kill the mapper, so none is skipped: " +
                                               result.status.message()};
  } else if (!killers->empty()) {
    return MapWithout(tools, task, *killers);
  }
  return result;
}

bool MaySkip(const Spec& spec, uint32_t failures) {
  return spec.max_skipped_records > 0 && (failures >= 2 || failures + 1 >= spec.map.max_attempts);
}

}  // namespace cairn::jobs
