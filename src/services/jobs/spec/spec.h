// Spec: the checked description of a job. The command, the member and the worker all make it from
// the same properties. The defaults here are those of a job that sets no property.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/status.h"
#include "src/env/time.h"
#include "src/services/jobs/spec/properties.h"

namespace cairn::jobs {

// Only a job's minimum makes splits larger. Hadoop's block size has the same role.
inline constexpr uint64_t kMaxSplitBytes = uint64_t{64} << 20;
// Linux starts no program with a variable of over 128 KiB, and the list of inputs can be longer.
inline constexpr uint64_t kLongestVariable = 64 << 10;
inline constexpr uint32_t kMaxReducers = 10'000;

using Variables = std::map<std::string, std::string>;  // by name

// A mapper, combiner or reducer.
struct Step {
  enum class Kind {
    kNone,  // no combiner; no reducer, exactly if Spec::reducers is 0
    // No process. As the mapper it acts like `cat`. As the reducer it passes each record on.
    kIdentity,
    kAggregate,  // only the reducer
    kProgram,
  };
  Kind kind = Kind::kNone;
  std::string command;             // as the user wrote it, for messages
  std::vector<std::string> words;  // of kProgram: its argv; {"/bin/sh", "-c", command} for a pipe
};

// How records become the lines that a program reads, and how the lines that it writes become
// records. A combiner uses the reducer's.
struct PipeFormat {
  std::string input_separator = "\t";   // between key and value
  bool input_key_only = false;          // keyonlytext: the program gets only the key
  std::string output_separator = "\t";  // never empty
  uint32_t output_key_fields = 1;       // at least 1
  bool output_key_only = false;         // keyonlytext: the whole line is the key
};

// zstd's own limit. Only `zstd --long` makes larger windows.
inline constexpr uint64_t kUsualWindowBytes = uint64_t{128} << 20;

// Settings that maps and reduces have separately.
struct Phase {
  PipeFormat pipe;
  uint32_t max_attempts = 4;        // at least 1
  uint32_t max_failed_percent = 0;  // of the tasks, which may fail for good
  bool speculative = true;
  uint64_t memory_bytes = uint64_t{1024} << 20;  // the limit of a task's programs
  uint32_t local_tasks = 0;  // that the local runner runs at once; 0: one for each core
  Variables variables;       // their values may have $NAME and ${NAME}
};

// One -k option: a range of the key. Fields and bytes count from 1.
struct KeyRange {
  uint32_t first_field = 1;
  uint32_t first_byte = 1;
  uint32_t last_field = 0;  // 0: to the end of the key
  uint32_t last_byte = 0;   // 0: to the end of the last field
  bool numeric = false;     // -n and -r are already applied to ranges without letters
  bool reverse = false;

  friend bool operator==(const KeyRange&, const KeyRange&) = default;
};

// A file, folder or archive that appears in the programs' working directory.
struct Shipped {
  std::string path;      // local, or s3://; not a pattern
  std::string name;      // in the working directory: unique, without a slash, not "." or ".."
  bool archive = false;  // `name` is then a folder with its contents
};

struct Spec {
  enum class InputFormat { kText, kKeyValue, kNLine };
  enum class Partitioner { kHash, kKeyFields, kTotalOrder };
  enum class Compression { kNone, kDeflate, kGzip, kBzip2, kZstd, kSnappy, kLz4 };

  Properties properties;              // what it was made from
  std::vector<std::string> warnings;  // about properties that have no effect

  std::string name;
  // Patterns (glob.h), at least one. "s3a://" has become "s3://", and "file:" is removed.
  std::vector<std::string> inputs;
  std::string output;   // likewise, but not a pattern, and without a slash at its end
  std::string staging;  // an s3:// folder for temporary objects; may be empty

  Step mapper{Step::Kind::kIdentity, "IdentityMapper", {}};
  Step combiner;  // kNone or kProgram; always kNone without reducers, or with `aggregate`
  Step reducer{Step::Kind::kIdentity, "IdentityReducer", {}};
  uint32_t reducers = 1;
  Phase map;
  Phase reduce;

  // Input.
  InputFormat input_format = InputFormat::kText;
  bool recursive = false;
  bool combine_files = false;  // small files share a split
  bool binary_input = false;   // formats that are known not to be text are read as text too
  // The memory in which a map unpacks zstd; at least the default.
  uint64_t window_bytes = kUsualWindowBytes;
  // The mapper gets only the value: the line without its offset. The default is true only for kText.
  bool ignore_input_key = true;
  std::string record_delimiter;               // empty: LF, CRLF or CR
  std::string key_value_separator = "\t";     // of kKeyValue; not empty
  uint64_t lines_per_map = 1;                 // of kNLine; at least 1
  uint64_t max_line_bytes = UINT64_MAX;       // lines of this length or more are skipped
  uint64_t min_split_bytes = 1;               // at least 1; wins over the maximum
  uint64_t max_split_bytes = kMaxSplitBytes;  // at most kMaxSplitBytes
  uint32_t maps_hint = 0;                     // 0: none

  // Partitions and order.
  Partitioner partitioner = Partitioner::kHash;
  std::string key_field_separator = "\t";  // splits the key for both lists of ranges; not empty
  std::vector<KeyRange> partition_ranges;  // of kKeyFields; empty: the key's UTF-16 units
  std::vector<KeyRange> order;  // empty: by the key's bytes. A lone -n or -r is one whole range.
  uint64_t sort_bytes = uint64_t{100} << 20;  // at least 1 MiB
  std::vector<std::string> bounds;  // of kTotalOrder: the least sort key of each part but the first
  uint32_t sampled_parts = 0;       // above 0: the job only finds the bounds for so many parts

  // Output.
  bool null_output = false;  // NullOutputFormat: no parts
  bool lazy_output = false;  // no empty parts
  std::string output_separator = "\t";
  Compression compression = Compression::kNone;

  // Programs.
  std::vector<Shipped> shipped;
  Variables variables;  // they win over all others
  bool nonzero_exit_fails = true;
  bool pipefail = true;  // a failed stage of a pipe fails the attempt, and does not only warn
  std::string reporter_prefix = "reporter:";
  uint64_t max_variable_bytes = UINT64_MAX;
  env::Duration timeout = env::seconds(600);  // without input, output or stderr; 0: none
  uint64_t max_skipped_records = 0;           // above 0: find and skip what kills the mapper
};

// InvalidArgument: names the property, and says what it may be. Uses no file and no clock.
Result<Spec> MakeSpec(Properties properties);

bool HasPrograms(const Spec& spec, bool reduce);
// On a worker, a map sorts in no more memory than its programs may have.
uint64_t WorkerSortBytes(const Spec& spec);
// What a task takes of its worker's budget of memory: its programs' limit, and its buffers.
uint64_t TaskMemory(const Spec& spec, bool reduce);

// As an input it means stdin, and as the output stdout.
inline constexpr std::string_view kStandardStream = "-";

// Whether a path of a Spec is "s3://BUCKET/...".
inline bool IsRemote(std::string_view path) { return path.starts_with("s3://"); }

}  // namespace cairn::jobs
