// RunMap and RunReduce: one attempt of a task, as one blocking call on local files. The local
// runner, the worker and the simulator all call these, so their outputs are equal.
//
// A task creates its files, which must not exist, in folders that do. It syncs nothing. If it
// fails, it removes them all.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "src/base/status.h"
#include "src/env/file.h"
#include "src/services/jobs/core/counters.h"
#include "src/services/jobs/core/programs.h"
#include "src/services/jobs/core/progress.h"
#include "src/services/jobs/core/splits.h"
#include "src/services/jobs/spec/spec.h"

namespace cairn::jobs {

// A longer line fails the task, because a record must fit into memory.
inline constexpr size_t kMaxRecordBytes = size_t{256} << 20;
// A map fails if more of its records kill the mapper. The fault is then hardly in the records.
inline constexpr size_t kMaxSkippedRecords = 100;

// The part of a map file that belongs to one reducer. It may be copied to any place in any file.
// RunReduce verifies every byte of it.
struct MapRange {
  uint64_t offset = 0;
  uint64_t bytes = 0;  // 0: no records
  uint64_t checksum = 0;

  friend bool operator==(const MapRange&, const MapRange&) = default;
};

// A task needs about sort_bytes + 8 * buffer_bytes + merge_width * block_bytes of memory, and
// merge_width + 3 descriptors. A line that is longer than a buffer makes it grow. The sizes change
// no output, unless a combiner's result depends on how often it runs.
struct Buffers {
  size_t sort_bytes = 0;            // 0: as the Spec says; at most 2 GiB are used
  size_t buffer_bytes = 256 << 10;  // for each read, write and pipe
  size_t block_bytes = 64 << 10;    // of a map file; each block has a checksum
  size_t merge_width = 64;          // files that are merged at once; at least 2
};

// The surroundings of a task. All must outlive the call.
struct TaskTools {
  const Spec& spec;
  env::FileSystem& files;
  Programs& programs;
  Progress& progress;
  Buffers buffers = {};
};

struct MapTask {
  InputFile file;
  Split split;
  // The local file with the bytes of `file`, from path_offset on. See SplitDownload.
  std::string path;
  uint64_t path_offset = 0;
  // Gets the map file, or the part if the job has no reducers.
  std::string output;
  // Temporary files are this path with a suffix. The task removes them.
  std::string scratch;
  // If not empty, records that kill the mapper are found and left out. They are written to this
  // file, which is made only if there are any. Set it if MaySkip says so.
  std::string skipped;
  struct WholeFile {
    InputFile file;
    std::string path;  // local
  };
  std::vector<WholeFile> more_files = {};  // those of the split
};

struct ReduceInput {
  std::string path;  // not opened if the range is empty; several inputs may share a file
  MapRange range;    // with its offset in that file
};

struct ReduceTask {
  std::vector<ReduceInput> inputs;  // in the order of the maps
  std::string output;               // gets the part
  std::string scratch;              // as for a map
};

struct TaskResult {
  // The error of a program or a file, or Cancelled. InvalidArgument: the data is at fault, so
  // another attempt is unlikely to help. Unimplemented: so is that of other tasks, so the job must
  // fail. The caller adds the names of the task and of its input.
  Status status;
  // With DataLoss: this one of ReduceTask::inputs is missing, unreadable or damaged.
  std::optional<size_t> damaged_input;
  std::vector<std::string> warnings;  // for the user, also if it failed; they name the file or task

  // The rest is set only on success.
  Counters counters;
  bool has_output = false;  // false: no part was made, with NullOutputFormat or -lazyOutput
  uint64_t output_bytes = 0;
  uint64_t skipped_bytes = 0;  // the size of MapTask::skipped; 0: there is no such file
  // Of a map file: one range for each reducer, and a checksum of them all. The same output of the
  // mapper and the same Buffers give the same checksum.
  std::vector<MapRange> ranges;
  uint64_t checksum = 0;
};

TaskResult RunMap(const TaskTools& tools, const MapTask& task);
TaskResult RunReduce(const TaskTools& tools, const ReduceTask& task);

// Whether the next attempt of a map skips records: after two failures, or if it is the last one.
bool MaySkip(const Spec& spec, uint32_t failures);

// Names in the output folder: "part-00007.gz", and "_skipped/part-00007" for the records of map 7.
std::string PartName(const Spec& spec, uint32_t task);
std::string SkippedName(uint32_t map);

}  // namespace cairn::jobs
