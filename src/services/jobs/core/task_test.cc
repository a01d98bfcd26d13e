#include "src/services/jobs/core/task.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <array>

#include "src/services/jobs/core/lines.h"
#include "src/services/jobs/core/testing/memory_job.h"

namespace cairn::jobs::task_test {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using Files = std::map<std::string, std::string>;

const std::string kMapper(property::kMapper);
const std::string kCombiner(property::kCombiner);
const std::string kReducer(property::kReducer);

class Tasks : public ::testing::Test {
 protected:
  Tasks() {
    job_.buffers.sort_bytes = 1 << 16;
    job_.buffers.buffer_bytes = 7;
    job_.programs = [](Role, std::string_view input, Counters&) { return std::string(input); };
  }

  Status Run(const Files& properties, const std::string& input) {
    job_.files["in"] = input;
    run_ = std::make_unique<MemoryJob>();
    return run_->Run(TestSpec(properties), job_);
  }
  std::string Output(const Files& properties, const std::string& input) {
    const Status status = Run(properties, input);
    return status.ok() ? run_->output.at("part-00000") : status.ToString();
  }
  int64_t Count(std::string_view name) const { return run_->counters.Get(counter::kGroup, name); }
  // The mapper fails if its input has the word.
  void DieAt(const std::string& word) {
    job_.programs = [word](Role, std::string_view input,
                           Counters& counters) -> Result<std::string> {
      (void)counters.Add("test", "runs", 1);
      if (input.find(word) != std::string_view::npos)
        return Status(StatusCode::kAborted, "status 3");
      return std::string(input);
    };
  }

  RandomJob job_;
  std::unique_ptr<MemoryJob> run_;
};

TEST_F(Tasks, RandomJobsEqualTheReference) {
  for (uint64_t seed = 0; seed < 1000; ++seed) {
    SCOPED_TRACE(seed);
    Random random(seed);
    const RandomJob job = MakeRandomJob(random);
    const Spec spec = TestSpec(job.properties);
    MemoryJob run;
    ASSERT_EQ(run.Run(spec, job), OkStatus());
    const JobOutput expected = ReferenceOutput(spec, job);
    ASSERT_EQ(run.output, expected.parts);
    ASSERT_EQ(run.counters.Get(counter::kGroup, counter::kMapInput), expected.input_records);
    ASSERT_EQ(run.disk.names().size(), spec.reducers > 0 ? run.maps.size() : 0);
  }
}

// Enough records for the radix passes, and for folding to be given up.
TEST_F(Tasks, ALargeSortIsStable) {
  Random random(1);
  std::vector<std::string> lines;
  std::string input, expected;
  for (int i = 0; i < 20'000; ++i) {
    std::string key(random.Below(4) * 6, 'k');
    for (uint64_t n = random.Below(6); n > 0; --n) key += "\0a\xff"[random.Below(3)];
    lines.push_back(key + "\t" + std::to_string(i / 8) + "\n");
    input += lines.back();
  }
  const auto key = [](std::string_view line) { return line.substr(0, line.find('\t')); };
  std::stable_sort(lines.begin(), lines.end(),
                   [&](const auto& a, const auto& b) { return key(a) < key(b); });
  for (const std::string& line : lines) expected += line;
  job_.buffers = {.sort_bytes = 4 << 20};
  EXPECT_TRUE(Output({}, input) == expected);
}

TEST_F(Tasks, RepeatsTakeNoRoom) {
  std::string input;
  for (int i = 0; i < 5000; ++i) input += "b\t1\na\t1\n";
  job_.buffers = {.sort_bytes = 4096, .buffer_bytes = 1000};
  EXPECT_EQ(Output({}, input).size(), input.size());
  EXPECT_LT(Count(counter::kShuffleBytes), 40);
  EXPECT_EQ(Count(counter::kReduceGroups), 2);
}

TEST_F(Tasks, LinesMayBeLongerThanAllBuffers) {
  const std::string key(200'000, 'k');
  job_.buffers = {.sort_bytes = 450'000, .buffer_bytes = 4096};
  EXPECT_TRUE(Output({{kMapper, "cat"}, {kReducer, "cat"}},
                     key + "b\n" + key + "a\n" + key + "\t" + key + key) ==
              key + "\t" + key + key + "\n" + key + "a\t\n" + key + "b\t\n");
}

TEST_F(Tasks, LongLinesAreSkippedOnRequest) {
  EXPECT_EQ(Output({{"mapreduce.input.linerecordreader.line.maxlength", "3"}},
                   "ab\r\nabc\r\n" + std::string(100, 'x') + "\rb\n" + std::string(100, 'y')),
            "ab\t\nb\t\n");
  RecordCutter cutter("--", 10, 0);
  cutter.Feed(std::string(1000, 'x'), [](const RecordCutter::Cut&) { FAIL(); });
  EXPECT_EQ(cutter.kept_bytes(), 1u);
}

TEST_F(Tasks, Separators) {
  std::string seen;
  job_.programs = [&](Role, std::string_view input, Counters&) { return seen = input; };
  EXPECT_EQ(Output({{kReducer, "cat"},
                    {"stream.map.output.field.separator", "::"},
                    {"stream.num.map.output.key.fields", "2"},
                    {"stream.reduce.input.field.separator", "="},
                    {"stream.reduce.output.field.separator", ":"},
                    {"mapreduce.output.textoutputformat.separator", ", "}},
                   "b:::c::d::e\na::b\n"),
            "a, :b=\nb, ::c=d::e\n");
  EXPECT_EQ(seen, "a::b=\nb:::c=d::e\n");

  const Files key_value = {{kMapper, "cat"},
                           {std::string(property::kInputFormat), "KeyValueTextInputFormat"},
                           {"mapreduce.input.keyvaluelinerecordreader.key.value.separator", ","}};
  EXPECT_EQ(Output(key_value, "b,1,2\na\n"), "a\t\nb\t1,2\n");
  EXPECT_EQ(seen, "b\t1,2\na\t\n");

  Files key_only = {{kMapper, "cat"}, {kReducer, "cat"}};
  for (const char* pipe : {"map.input", "map.output", "reduce.input", "reduce.output"}) {
    key_only[std::string("stream.") + pipe] = "keyonlytext";
  }
  EXPECT_EQ(Output(key_only, "a\t2\nb\na\t1\n"), "a\t1\na\t2\nb\n");
}

TEST_F(Tasks, CountTheirRecords) {
  job_.programs = [](Role role, std::string_view input, Counters& counters) {
    (void)counters.Add("test", "runs", 1);
    if (role == Role::kMapper) return std::string(input) + "b\na\r";
    return std::string(role == Role::kCombiner ? "b\na\nb\n" : "the end");
  };
  EXPECT_EQ(Output({{kMapper, "m"}, {kCombiner, "c"}, {kReducer, "r"}}, "a\nb\n"), "the end\t\n");
  EXPECT_THAT((std::vector{Count(counter::kMapInput), Count(counter::kMapOutput),
                           Count(counter::kCombineInput), Count(counter::kCombineOutput),
                           Count(counter::kSpilled), Count(counter::kReduceInput),
                           Count(counter::kReduceGroups), Count(counter::kReduceOutput)}),
              ElementsAre(2, 4, 4, 3, 3, 3, 2, 1));
  EXPECT_EQ(Count(counter::kShuffleBytes), std::ssize(run_->disk.Contents().at("map/0")));
  EXPECT_EQ(run_->counters.Get("test", "runs"), 3);
  EXPECT_EQ(run_->progress.fraction(), 1);
}

TEST_F(Tasks, CountersHaveALimit) {
  Counters counters;
  for (size_t i = 0; i < kMaxCounters; ++i)
    ASSERT_EQ(counters.Add("g", std::to_string(i), 1), OkStatus());
  counters.AddBuiltIn(counter::kSpilled, 1);
  EXPECT_EQ(counters.Add(Counters(counters)), OkStatus());
  EXPECT_THAT(counters.Add(counter::kGroup, "own", 1).message(), HasSubstr("120 counters"));
  EXPECT_EQ(counters.all().size(), kMaxCounters + 1);
  EXPECT_EQ(counters.Get("g", "7"), 2);
}

TEST_F(Tasks, EmptyParts) {
  job_.programs = [](Role, std::string_view, Counters&) { return std::string("x\n"); };
  Files properties = {{kReducer, "r"}, {"mapreduce.job.reduces", "2"}};
  ASSERT_EQ(Run(properties, "a\n"), OkStatus());
  EXPECT_EQ(run_->output, (Files{{"part-00000", "x\t\n"}, {"part-00001", ""}}));
  properties[std::string(property::kLazyOutput)] = "true";
  ASSERT_EQ(Run(properties, "a\n"), OkStatus());
  EXPECT_EQ(run_->output, (Files{{"part-00000", "x\t\n"}}));
  properties[std::string(property::kOutputFormat)] = "NullOutputFormat";
  ASSERT_EQ(Run(properties, "a\n"), OkStatus());
  EXPECT_THAT(run_->output, IsEmpty());
  EXPECT_EQ(run_->disk.names().size(), 1u);
}

TEST_F(Tasks, WarnOnceAboutAFileThatIsNoText) {
  using std::string_literals::operator""s;
  job_.files = {{"without suffix", Packed(Spec::Compression::kSnappy, "a\n")}};
  ASSERT_EQ(Run({{"mapreduce.input.fileinputformat.split.maxsize", "3"}}, "a\0b\n"s), OkStatus());
  EXPECT_THAT(run_->warnings,
              ElementsAre(HasSubstr("\"without suffix\" does not seem to be text")));
}

TEST_F(Tasks, RefuseFormatsThatAreNoTextByName) {
  using std::string_literals::operator""s;
  for (const auto& [name, bytes, format] : std::vector<std::array<std::string, 3>>{
           {"a", "SEQ\6\x19org.apache.hadoop.io.Text", "a sequence file"},
           {"a.snappy.parquet", "PAR1\x15\4\x15", "a Parquet file"},
           {"a.gz", Packed(Spec::Compression::kGzip, "PAR1\x15\4\x15"), "a Parquet file"},
           {"a", "\xff\xfex\0\n\0"s, "in UTF-16"},
           {"a", "\0o\0n\0e\0s\0\n"s, "in UTF-16"},
           {"a", "Obj\1\4\x16", "an Avro file"},
           {"a", "ORC\n\6\x12\4", "an ORC file"},
           {"a", "\xfd\x37zXZ\0"s, "a file compressed with xz"},
           {"a", Packed(Spec::Compression::kGzip, "a"), "a file compressed with gzip"},
           {"a.lzo_deflate", "\0\0\0\2"s, "a file compressed with LZO"}}) {
    job_.files = {{name, bytes}};
    const Status refused = Run({}, "");
    EXPECT_EQ(refused.code(), StatusCode::kInvalidArgument);
    EXPECT_THAT(refused.message(), HasSubstr("\"" + name + "\" seems to be " + format));
    EXPECT_EQ(Run({{std::string(property::kBinaryInput), "true"}}, ""), OkStatus());
  }
  job_.files = {{"a", "PAR1\x15\n\4\x15"}};
  EXPECT_EQ(Run({{"mapreduce.job.maps", "2"}}, "").code(), StatusCode::kUnimplemented)
      << "to give up only the first split would leave the others";
}

TEST_F(Tasks, TextMayBeginLikeAnotherFormat) {
  job_.files = {{"hive",
                 "ORCL\1"
                 "12\n"},
                {"dna.seq", "SEQ\tACGT\n"},
                {"names", "BZh\n"}};
  EXPECT_EQ(Run({}, "PAR1\n"), OkStatus());
  EXPECT_THAT(run_->warnings, IsEmpty());
}

TEST_F(Tasks, ACompressedFileIsNeverSplitInSilence) {
  const std::string packed = Packed(Spec::Compression::kLz4, "a\nb\n");
  job_.files = {{"a.lz4", packed}};
  ASSERT_EQ(Run({{std::string(property::kInputFormat), "NLineInputFormat"}}, ""), OkStatus());
  EXPECT_THAT(run_->warnings, ElementsAre(HasSubstr("all its lines to one map")));
  ASSERT_EQ(env::ReplaceFile(run_->disk, "a.lz4", packed), OkStatus());
  FunctionPrograms programs(job_.programs);
  const TaskResult result =
      RunMap({Spec(), run_->disk, programs, run_->progress, job_.buffers},
             {{"a.lz4", packed.size()}, {0, 0, 5}, "a.lz4", 0, "m", "tmp", ""});
  EXPECT_THAT(result.status.message(), HasSubstr("run the job again"));
}

TEST_F(Tasks, RecordsThatKillTheMapperAreSkipped) {
  DieAt("bad");
  const std::string input = "bad 1\na\nb\nbad 2\r\nbad 3\nc\nbad 4";
  EXPECT_EQ(Output({{kMapper, "m"}}, input), "Aborted: status 3");
  EXPECT_THAT(run_->disk.names(), IsEmpty());
  EXPECT_EQ(Output({{kMapper, "m"}, {"mapreduce.map.skip.maxrecords", "1"}}, input),
            "a\t\nb\t\nc\t\n");
  EXPECT_EQ(run_->output.at("_skipped/part-00000"), "bad 1\nbad 2\nbad 3\nbad 4\n");
  EXPECT_EQ(Count(counter::kMapSkipped), 4);
  EXPECT_EQ(Count(counter::kMapInput), 3);
  EXPECT_EQ(run_->counters.Get("test", "runs"), 1) << "the trials do not count";
}

TEST_F(Tasks, NothingIsSkippedIfTheRecordsAreNotAtFault) {
  const Files skipping = {{kMapper, "m"}, {"mapreduce.map.skip.maxrecords", "1"}};
  for (const char* word : {"", "a\nb"}) {
    DieAt(word);
    EXPECT_EQ(Output(skipping, "a\nb\n"), "Aborted: status 3");
  }
  DieAt("\n");
  EXPECT_THAT(Output(skipping, std::string(kMaxSkippedRecords + 1, '\n')),
              HasSubstr("more than 100 records kill the mapper"));
  EXPECT_THAT(run_->disk.names(), IsEmpty());
  const Spec spec = TestSpec(skipping);
  EXPECT_FALSE(MaySkip(spec, 1));
  EXPECT_TRUE(MaySkip(spec, 2));
}

class Spilling : public Tasks {
 protected:
  Spilling() : spec_(TestSpec({{kCombiner, "c"}, {kReducer, "r"}, {"mapreduce.job.maps", "5"}})) {
    job_.buffers = {.sort_bytes = 400, .buffer_bytes = 100, .block_bytes = 20, .merge_width = 3};
    for (int i = 10; i < 70; ++i) job_.files["in"] += std::to_string(i * 37 % 100) + "\n";
  }
  Spec spec_;
};

TEST_F(Spilling, AMergeOpensFewFiles) {
  MemoryJob run;
  int64_t most = 0;
  run.disk.on_read = [&](const std::string&, uint64_t) {
    int64_t open = 0;
    for (const auto& [name, node] : run.disk.names()) open += node.use_count() - 1;
    most = std::max(most, open);
    return OkStatus();
  };
  ASSERT_EQ(run.Run(spec_, job_), OkStatus());
  EXPECT_EQ(most, 4) << "three are read, and one is written";
  EXPECT_GT(run.counters.Get(counter::kGroup, counter::kSpilled), 2 * 60);
}

TEST_F(Spilling, AnErrorOrACancelAtAnyStepLeavesOnlyFinishedMaps) {
  for (int fail_at = 0, steps = 1; fail_at < steps; ++fail_at) {
    MemoryJob run;
    const bool cancel = fail_at % 2 == 0;
    int step = 0;
    const auto next = [&] {
      if (step++ != fail_at) return OkStatus();
      if (!cancel) return Status(StatusCode::kResourceExhausted, "no room");
      run.progress.Cancel();
      return OkStatus();
    };
    run.disk.on_change = [&](std::string_view, const std::string&) { return next(); };
    run.disk.on_read = [&](const std::string&, uint64_t) { return next(); };
    const Status status = run.Run(spec_, job_);
    if (step <= fail_at) break;
    steps = fail_at + 2;
    ASSERT_EQ(status.code(), cancel ? StatusCode::kCancelled : StatusCode::kResourceExhausted);
    const auto finished = std::ranges::count(run.maps, true, &TaskResult::has_output);
    ASSERT_EQ(std::ssize(run.disk.names()), finished) << fail_at;
  }
}

TEST_F(Spilling, AReducerNamesTheDamagedInput) {
  MemoryJob run;
  ASSERT_EQ(run.Run(spec_, job_), OkStatus());
  FunctionPrograms programs(job_.programs);
  const auto reduce = [&](const ReduceInput& second) {
    const TaskResult result =
        RunReduce({spec_, run.disk, programs, run.progress},
                  {{{"map/0", run.maps[0].ranges[0]}, {"none", {}}, second}, "part", "tmp"});
    return result.status.code() == StatusCode::kDataLoss && result.damaged_input == 2u &&
           !run.disk.Exists("part");
  };
  const MapRange range = run.maps[1].ranges[0];
  std::string& bytes = run.disk.names().at("map/1")->cache;
  for (size_t at = 0; at < bytes.size(); ++at) {
    bytes[at] ^= 0x10;
    ASSERT_TRUE(reduce({"map/1", range})) << at;
    bytes[at] ^= 0x10;
    ASSERT_TRUE(reduce({"map/1", {0, at + 1 == range.bytes ? at + 2 : at + 1, range.checksum}}))
        << at;
  }
  EXPECT_TRUE(reduce({"missing", range}));
  EXPECT_TRUE(reduce({"map/2", {0, run.maps[2].output_bytes, range.checksum}}));
  EXPECT_FALSE(reduce({"map/1", range}));
}

TEST_F(Tasks, TheChecksumOfAMapFollowsItsOutput) {
  const auto checksum = [&](const std::string& input) {
    EXPECT_EQ(Run({{"mapreduce.job.reduces", "3"}}, input), OkStatus());
    return run_->maps.at(0).checksum;
  };
  EXPECT_EQ(checksum("a\t1\nb\t2\n"), checksum("a\t1\r\nb\t2"));
  EXPECT_NE(checksum("a\t1\nb\t2\n"), checksum("a\t1\nb\t3\n"));
}

TEST_F(Tasks, AnInputThatHasShrunkIsAnError) {
  MemoryJob run;
  ASSERT_EQ(env::ReplaceFile(run.disk, "in", "a\n"), OkStatus());
  FunctionPrograms programs(job_.programs);
  const Spec spec;
  for (const Split split : {Split{0, 0, 9}, Split{0, 4, 2}}) {
    const TaskResult result = RunMap({spec, run.disk, programs, run.progress, job_.buffers},
                                     {{"log", 9}, split, "in", 0, "map", "tmp", ""});
    EXPECT_THAT(result.status.message(), HasSubstr("\"log\" has become shorter"));
  }
}

}  // namespace
}  // namespace cairn::jobs::task_test
