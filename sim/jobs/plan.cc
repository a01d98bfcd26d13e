#include "sim/jobs/plan.h"

#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <set>
#include <utility>

#include "sim/objects/caller.h"
#include "sim/options.h"
#include "src/base/text.h"
#include "src/services/jobs/core/codec.h"
#include "src/services/jobs/core/testing/memory_job.h"

namespace cairn::sim::batch {
namespace {

namespace property = jobs::property;
using Kind = Plan::Kind;
using CounterValues = std::map<jobs::Counters::Name, int64_t>;

constexpr size_t kKeysOfRandomMap = 12;
constexpr char kMaxSplitSize[] = "mapreduce.input.fileinputformat.split.maxsize";
constexpr char kTableName[] = "table";

// Its mapper and reducer are the caller's to set.
jobs::RandomJob JobOfLines(size_t lines, uint64_t reducers,
                           const std::function<std::string(size_t)>& line) {
  jobs::RandomJob job;
  std::string& text = job.files["lines"];
  for (size_t i = 0; i < lines; ++i) text += line(i) + "\n";
  job.properties[std::string(property::kReduces)] = std::to_string(reducers);
  return job;
}

jobs::RandomJob PoisonedJob(Random& random) {
  jobs::RandomJob job = JobOfLines(random.Between(1, 20), random.Below(3), [&](size_t i) {
    return fmt::format("{}\t{}", random.Chance(0.15) ? "poison" : "fine", i);
  });
  job.properties[std::string(property::kMapper)] = "picky";
  job.properties["mapreduce.map.skip.maxrecords"] = "1";
  job.properties[kMaxSplitSize] = "60";
  job.programs = [](jobs::Role, std::string_view input, jobs::Counters&) -> Result<std::string> {
    if (input.find("poison") == std::string_view::npos) return std::string(input);
    return Status(StatusCode::kAborted, "poisoned");
  };
  return job;
}

jobs::RandomJob LargeJob(Random& random) {
  jobs::RandomJob job = JobOfLines(random.Between(28, 36), random.Below(2), [&](size_t i) {
    return fmt::format("{}\t{}", random.Next(), std::string(20'000, static_cast<char>('A' + i)));
  });
  job.properties[kMaxSplitSize] = "550000";
  return job;
}

// Each map has one line. Its run draws a number, adds that to a counter, and sends it to all keys.
jobs::RandomJob RandomMapperJob(Random& random) {
  jobs::RandomJob job = JobOfLines(random.Between(2, 4), random.Between(3, 6),
                                   [](size_t i) { return "map" + std::to_string(i); });
  job.properties[std::string(property::kMapper)] = "draw";
  job.properties[std::string(property::kReducer)] = "pass";
  job.properties[std::string(property::kInputFormat)] = "NLineInputFormat";
  job.programs = [dice = std::make_shared<Random>(random.Fork()),
                  sides = OneOf<uint64_t>(random, {2, 1'000'000, 1'000'000})](
                     jobs::Role role, std::string_view input, jobs::Counters& counters) {
    if (role == jobs::Role::kReducer) return std::string(input);
    const auto drawn = static_cast<int64_t>(dice->Between(1, sides));
    CHECK(counters.Add("test", "drawn", drawn).ok());
    std::string output;
    for (size_t key = 0; key < kKeysOfRandomMap; ++key) {
      output += fmt::format("{}\t{}\t{}\n", key, input.substr(input.find("map"), 4), drawn);
    }
    return output;
  };
  return job;
}

// Its last map fails, so that others have made files and parts by then.
jobs::RandomJob DoomedJob(Random& random) {
  jobs::RandomJob job = JobOfLines(3, random.Below(3),
                                   [](size_t i) { return std::string(1500, i == 2 ? '!' : '.'); });
  job.properties[std::string(property::kMapper)] = "doomed";
  job.properties[kMaxSplitSize] = "1501";
  job.programs = [](jobs::Role, std::string_view input, jobs::Counters&) -> Result<std::string> {
    if (input.find('!') == std::string_view::npos) return std::string(input);
    return Status(StatusCode::kAborted, std::string(kDoom));
  };
  return job;
}

jobs::RandomJob JobOfKind(Kind kind, Random& random) {
  if (kind == Kind::kPoisoned) return PoisonedJob(random);
  if (kind == Kind::kLarge) return LargeJob(random);
  if (kind == Kind::kRandomMapper) return RandomMapperJob(random);
  if (kind == Kind::kDoomed) return DoomedJob(random);
  jobs::RandomJob job = jobs::MakeRandomJob(random);
  if (kind == Kind::kCombined) {
    job.files["stored in an extent"] = std::string(1100, 'x');
    job.properties[std::string(property::kCombine)] = "true";
    job.properties[kMaxSplitSize] = OneOf(random, {"600", "5000"});
  }
  if (kind == Kind::kCompressed) {
    job.properties["mapreduce.output.fileoutputformat.compress"] = "true";
    job.properties["mapreduce.output.fileoutputformat.compress.codec"] =
        OneOf(random, {"DefaultCodec", "GzipCodec", "BZip2Codec", "ZStandardCodec"});
  }
  return job;
}

// Returns "" if the files are equal.
std::string FirstDifference(const Files& got, const Files& wanted) {
  for (const auto& [name, bytes] : wanted) {
    if (!got.contains(name)) return name + " is missing";
    if (got.at(name) == bytes) continue;
    return fmt::format("{} is {}, not {}", name, Quoted(got.at(name).substr(0, 300)),
                       Quoted(bytes.substr(0, 300)));
  }
  return got.size() == wanted.size() ? "" : "it has further files";
}

std::string TextOfCounters(const CounterValues& counters) {
  std::string text;
  for (const auto& [name, value] : counters) {
    if (value != 0) text += fmt::format("{}={}; ", name.second, value);
  }
  return text;
}

using Complain = std::function<void(std::string_view checker, const std::string& what)>;

void CheckDraws(const Plan& plan, const Files& output, CounterValues counters,
                const Complain& complain) {
  std::map<std::string_view, std::multiset<std::string_view>> draws;  // by map
  for (const auto& [name, text] : output) {
    for (const std::string_view line : Split(text, '\n')) {
      const std::vector<std::string_view> fields = Split(line, '\t');
      if (fields.size() == 3) draws[fields[1]].insert(fields[2]);
    }
  }
  if (draws.size() + 1 != Split(plan.job.files.at("lines"), '\n').size()) {
    return complain("output", "it lacks a map");
  }
  int64_t sum = 0;
  for (const auto& [map, drawn] : draws) {
    if (drawn.size() != kKeysOfRandomMap) {
      return complain("output", fmt::format("it has {} records of {}", drawn.size(), map));
    }
    if (*drawn.begin() != *drawn.rbegin()) {
      return complain("one run", fmt::format("its reducers have mixed two runs of {}", map));
    }
    sum += std::stoll(std::string(*drawn.begin()));
  }
  if (const int64_t counted = counters[{"test", "drawn"}]; counted != sum) {
    complain("counters", fmt::format("its output has {}, and its counter {}", sum, counted));
  }
}

// The reference shares no code with the product, but knows only plain jobs.
void CheckAgainstTwins(const Plan& plan, const Files& output, const CounterValues& counters,
                       const Complain& complain) {
  const jobs::Spec spec = jobs::TestSpec(plan.job.properties);
  if (plan.kind == Kind::kPlain) {
    const std::string why = FirstDifference(output, jobs::ReferenceOutput(spec, plan.job).parts);
    if (!why.empty()) return complain("output", "unlike in the reference, " + why);
  }
  jobs::MemoryJob alone;
  if (const Status s = alone.Run(spec, plan.job); !s.ok()) {
    return complain("output", "on one machine it fails: " + s.message());
  }
  const std::string why = FirstDifference(output, alone.output);
  if (!why.empty()) return complain("output", "unlike on one machine, " + why);
  const std::string got = TextOfCounters(counters), wanted = TextOfCounters(alone.counters.all());
  if (got != wanted) complain("counters", fmt::format("it has {}not {}", got, wanted));
}

}  // namespace

Plan Plan::Draw(size_t number, const jobs::Buffers& buffers, Random& random) {
  Plan plan;
  plan.number = number;
  if (random.Chance(0.45)) {
    plan.kind = OneOf(random, {Kind::kRandomMapper, Kind::kRandomMapper, Kind::kRandomMapper,
                               Kind::kCompressed, Kind::kPoisoned, Kind::kDoomed, Kind::kCombined});
  } else if (buffers.buffer_bytes > 10'000 && random.Chance(0.1)) {
    plan.kind = Kind::kLarge;
  }
  plan.job = JobOfKind(plan.kind, random);
  plan.job.buffers = buffers;
  if (random.Chance(0.2)) plan.shipped = std::string(random.Between(1, 3000), 's');
  plan.flaky = plan.kind != Kind::kPoisoned && plan.kind != Kind::kDoomed && random.Chance(0.3);
  plan.slow = plan.kind == Kind::kRandomMapper || random.Chance(0.3);
  plan.changes_input = random.Chance(0.3);
  plan.killed = random.Chance(0.05);
  plan.bulky = random.Chance(0.25);
  for (const char* limit : {"mapreduce.map.memory.mb", "mapreduce.reduce.memory.mb"})
    plan.job.properties[limit] = OneOf(random, {"100", "100", "400", "1024"});
  if (plan.kind != Kind::kPlain) return plan;
  plan.whole_files = random.Chance(0.25);
  if (plan.whole_files) {
    plan.job.properties["mapreduce.input.fileinputformat.split.minsize"] =
        std::to_string(INT64_MAX);
    if (random.Chance(0.6))
      plan.packing = jobs::kCompressions[random.Below(jobs::kCompressions.size())];
  }
  plan.has_table = random.Chance(0.05);
  if (plan.job.properties.contains(std::string(property::kMapper)) && random.Chance(0.3))
    plan.warning = "a stage has failed";
  return plan;
}

Files Plan::InputFiles() const {
  Files files;
  for (const auto& [name, text] : job.files) {
    files[name + std::string(jobs::SuffixOf(packing))] =
        packing == jobs::Spec::Compression::kNone ? text : jobs::Packed(packing, text);
  }
  if (has_table) files[kTableName] = "PAR1\x15\4\x15\n";
  return files;
}

jobs::Properties Plan::AllProperties() const {
  jobs::Properties all(job.properties.begin(), job.properties.end());
  const std::string url = fmt::format("s3://{}/{}", bucket, Folder());
  jobs::SetProperty(all, "mapreduce.job.name", std::to_string(number));
  jobs::SetProperty(all, property::kInput, url + "in");
  jobs::SetProperty(all, property::kOutput, url + "out");
  if (!shipped.empty()) jobs::SetProperty(all, property::kFiles, url + "shipped#alias");
  return all;
}

void Plan::Check(const jobspb::JobInfo& info, Files output, Violations& violations) const {
  const Complain complain = [&](std::string_view checker, const std::string& what) {
    violations.Report(checker, fmt::format("{} in {}: {}", info.id(), Folder(), what));
  };
  if (info.state() != jobspb::Job::SUCCEEDED) {
    const std::string& why = info.trouble().message();
    if (!output.empty()) return complain("whole", "it has not succeeded, but has output");
    if (killed && info.state() == jobspb::Job::KILLED) return;
    if (kind == Kind::kDoomed && why.find(kDoom) != std::string::npos) return;
    if (has_table && why.find(Folder() + "in/" + kTableName) != std::string::npos) return;
    return complain("success", why);
  }
  if (has_table) return complain("success", "it has read a table as text");
  if (whole_files && info.maps().tasks() != job.files.size()) {
    return complain("output", "it has split a file against its settings");
  }
  if (!warning.empty() && std::ranges::count(info.warnings(), warning) != 1) {
    return complain("warnings", "it does not tell of its failed stage once");
  }
  if (output.erase("_SUCCESS") == 0) return complain("whole", "it lacks _SUCCESS");
  CounterValues counters;
  for (const jobspb::Counter& counter : info.counters()) {
    counters[{counter.group(), counter.name()}] = counter.value();
  }
  if (kind == Kind::kRandomMapper) return CheckDraws(*this, output, counters, complain);
  CheckAgainstTwins(*this, output, counters, complain);
}

}  // namespace cairn::sim::batch
