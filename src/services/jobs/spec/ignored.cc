#include "src/services/jobs/spec/ignored.h"

#include <algorithm>
#include <array>

#include "src/base/text.h"

namespace cairn::jobs {
namespace {

struct IgnoredProperties {
  std::string_view names;  // with blanks between; one that ends in a dot is a prefix
  std::string_view why;
  std::string_view harmless = {};  // the value that Cairn has anyway
};

// The first row with the name counts.
// clang-format off
constexpr auto kIgnoredProperties = std::to_array<IgnoredProperties>({
    // Input
    {"fs.defaultFS fs.default.name", "a path without s3:// is local", "file:///"},
    {"mapreduce.job.working.dir mapred.working.dir", "paths are relative to the current folder"},
    {"fs.local.block.size fs.s3a.block.size fs.s3n.block.size dfs.blocksize dfs.block.size",
     "for larger splits, set mapreduce.input.fileinputformat.split.minsize"},
    {"fs.s3a. fs.s3n. fs.s3.", "the AWS_ variables name the store and the key, and the bucket has the other settings"},
    {"mapreduce.input.fileinputformat.input.dir.nonrecursive.ignore.subdirs",
     "a subfolder is an error, unless the input is recursive", "false"},
    {"mapreduce.input.fileinputformat.split.minsize. mapred.min.split.size.", "files are combined in their order", "0"},
    {"io.compression.codecs", "the suffix of a file chooses among Cairn's own codecs"},
    {"stream.recordreader.", "end records with textinputformat.record.delimiter"},
    // Programs
    {"tmpfiles tmparchives tmpjars", "ship files with -files or -archives"},
    {"mapreduce.admin.user.env mapred.child.env.", "set variables with mapreduce.map.env and mapreduce.reduce.env"},
    {"mapreduce.job.running.map.limit mapreduce.job.running.reduce.limit", "a job uses all free slots", "0"},
    {"mapreduce.job.counters.max mapreduce.job.counters.limit", "a job may have 120 counters", "120"},
    {"mapreduce.reduce.skip.maxgroups mapred.skip.reduce.max.skip.groups", "only maps skip records", "0"},
    {"mapreduce.job.skip.outdir mapred.skip.out.dir", "skipped records go to _skipped in the output"},
    {"mapreduce.task.skip.start.attempts mapred.skip.attempts.to.start.skipping",
     "skipping begins after two failures", "2"},
    {"aggregate.max.num.unique.values", "UniqValueCount counts all values"},
    {"aggregator.descriptor.", "Cairn runs no Java classes"},
    {"mapreduce.fieldsel.", "`cut -f` selects fields"},
    {"mapreduce.totalorderpartitioner. total.order.partitioner.", "TotalOrderPartitioner samples the keys itself"},
    // Output
    {"mapreduce.output.basename", "parts are named part-00000 and so on", "part"},
    {"mapreduce.output.lazyoutputformat.", "use -lazyOutput and -outputformat"},
    {"mapred.textoutputformat.ignoreseparator", "use -io keyonlytext", "false"},
    {"mapreduce.fileoutputcommitter.marksuccessfuljobs", "the output always has _SUCCESS", "true"},
    {"zlib.compress. bzip2.compress. io.compression.codec.zstd.level io.compression.codec.lz4.use.lz4hc",
     "each codec has its default level"},
    {"fs.permissions.umask-mode dfs.umaskmode", "local files follow your umask"},
    {"dfs.replication", "the store decides how many copies an object has"},
    {"mapreduce.job.end-notification.url job.end.notification.url", "wait for the command, or ask `cairn job ls`"},
    // Java classes for the pipes, and misspellings
    {"stream. cairn.", "Cairn does not know it, so it only becomes a variable"},
});
// clang-format on

}  // namespace

std::string_view WhyIgnored(std::string_view name, std::string_view value) {
  const auto matches = [name](std::string_view known) {
    return known.ends_with('.') ? name.starts_with(known) : name == known;
  };
  value = Trim(value);
  for (const IgnoredProperties& row : kIgnoredProperties) {
    if (std::ranges::any_of(Split(row.names, ' '), matches))
      return value.empty() || value == row.harmless ? "" : row.why;
  }
  return "";
}

}  // namespace cairn::jobs
