// RunReduce.
#include <utility>

#include "src/services/jobs/core/aggregate.h"
#include "src/services/jobs/core/context.h"
#include "src/services/jobs/core/merge.h"
#include "src/services/jobs/core/part.h"
#include "src/services/jobs/core/pipe.h"
#include "src/services/jobs/core/sampling.h"
#include "src/services/jobs/core/task.h"

namespace cairn::jobs {
namespace {

struct ReduceCounts {
  uint64_t groups = 0;
  uint64_t records_in = 0;
  uint64_t records_out = 0;
};

ReduceCounts Reduce(TaskContext& context, std::vector<SortedRun> runs, LineSink& part) {
  const Spec& spec = context.spec();
  if (spec.sampled_parts > 0) {
    WriteBounds(context, runs, part);
    return {};
  }
  if (spec.reducer.kind == Step::Kind::kAggregate) {
    AggregateReducer reducer(context, part);
    AggregateCombiner combiner(reducer);
    MergeRuns(context, std::move(runs), 1, combiner);
    return {reducer.groups(), combiner.records_in(), reducer.groups()};
  }
  if (spec.reducer.kind != Step::Kind::kProgram) {
    RecordPrinter printer(context, spec.output_separator, spec.map.pipe.output_key_only, part);
    MergeRuns(context, std::move(runs), 1, printer);
    return {printer.groups(), printer.records(), printer.records()};
  }
  const PipeFormat& format = spec.reduce.pipe;
  PartFormatter formatter(context, format, part);
  ProgramPipe reducer(context, Role::kReducer, formatter);
  RecordPrinter printer(context, format.input_separator, format.input_key_only, reducer);
  MergeRuns(context, std::move(runs), 1, printer);
  reducer.Finish();
  formatter.Flush();
  return {printer.groups(), printer.records(), formatter.records()};
}

}  // namespace

TaskResult RunReduce(const TaskTools& tools, const ReduceTask& task) {
  TaskContext context(tools, task.scratch);
  std::vector<SortedRun> runs;
  uint64_t bytes = 0;
  for (size_t index = 0; index < task.inputs.size(); ++index) {
    const ReduceInput& input = task.inputs[index];
    if (input.range.bytes > 0) runs.push_back({input.path, {input.range}, index});
    bytes += input.range.bytes;
  }
  PartWriter part(context, task.output);
  // Without input, the reducer's output would be dropped. So it need not start.
  const ReduceCounts counts =
      runs.empty() ? ReduceCounts() : Reduce(context, std::move(runs), part);
  part.Finish();
  context.Count(counter::kShuffleBytes, bytes);
  context.Count(counter::kReduceGroups, counts.groups);
  context.Count(counter::kReduceInput, counts.records_in);
  context.Count(counter::kReduceOutput, counts.records_out);
  return context.Finish();
}

}  // namespace cairn::jobs
