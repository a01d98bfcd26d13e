// The targets job_options, job_pipes and job_stderr: a job's command line, the pipes of its
// commands, and what its programs report.
#include "src/services/jobs/spec/options.h"

#include <algorithm>

#include "fuzz/target.h"
#include "src/base/check.h"
#include "src/base/text.h"
#include "src/services/jobs/programs/stderr_log.h"
#include "src/services/jobs/spec/glob.h"
#include "src/services/jobs/spec/pipes.h"
#include "src/services/jobs/spec/variables.h"

namespace cairn::jobs::options_target {

// Zero bytes separate the arguments. A file of -conf contains its own name.
void ReadOptions(std::string_view input) {
  std::vector<std::string> arguments;
  for (const std::string_view argument : cairn::Split(input, '\0'))
    arguments.emplace_back(argument);
  const std::string name = arguments.back().substr(0, 255);
  if (IsUtf8(name)) CHECK(MatchesGlob(EscapeGlob(name), name));
  CHECK_EQ(UnescapeGlob(EscapeGlob(name)), name);

  const auto options = ParseRunOptions(arguments, [](const std::string& path) { return path; });
  if (!options.ok()) return;
  const Result<Spec> spec = MakeSpec(options->properties);
  if (!spec.ok()) return;
  for (const std::string& variable : TaskVariables(*spec, {})) CHECK(!variable.starts_with('='));
  for (const Shipped& item : spec->shipped)
    CHECK(item.name.find('/') == std::string::npos && item.name != "..");
  const auto patterns = ExpandBraces(spec->inputs.front());
  if (patterns.ok()) MatchesGlob(patterns->front(), name);
}

std::vector<std::string> OptionsSeeds() {
  std::vector<std::string> seeds = {
      "-input~a/{b,c{1,2}}*,[^x-z]?~-output~o~-mapper~bin/m 'a b' | c~-files~bin/m,d#e~a/b1",
      "-input~i~-output~o~-Dmapreduce.map.env=A=$B:${C},D=~-Dstream.addenvironment=E=f G",
      "-input~s3a://b/i~-output~s3://b/o~-reducer~aggregate~-cmdenv~A=b~-io~keyonlytext",
      "-input~i~-output~o~-Dmapred.text.key.comparator.options=-n -k2.1,3.4r~-conf~<configuration>"
      "<property><name>mapred.task.timeout</name><value>5</value></property></configuration>"};
  for (std::string& seed : seeds) std::ranges::replace(seed, '~', '\0');
  return seeds;
}

// A zero byte separates the command from the reports of its stages.
void ReadPipes(std::string_view input) {
  const std::vector<std::string_view> pieces = cairn::Split(input, '\0');
  const WatchedPipes pipes = WatchPipes(pieces.front());
  CHECK(pipes.stages.empty() ? pipes.script == pieces.front() : pipes.stages.back().last);
  // The script only adds to the command.
  size_t at = 0;
  for (const char byte : pieces.front()) {
    at = pipes.script.find(byte, at);
    CHECK(at != std::string::npos);
    ++at;
  }
  for (const PipeStage& stage : pipes.stages) CHECK(!stage.command.empty());
  StageReports reports(pipes.stages, 0);
  reports.Feed(pieces.back());
  if (const auto& failed = reports.failed())
    CHECK(failed->status > 0 && !pipes.stages.at(failed->index).last);
}

std::vector<std::string> PipesSeeds() {
  return {std::string("grep a | m.py 2>&1 | head") + '\0' + "0 1\n1 3\n2 0\n",
          R"sh(! while a; do b | c; done | (d "$(e '|')" `f` ${g} \|) && { h; } |i # j)sh"};
}

std::pair<std::string, Counters> Reported(std::string_view bytes, size_t piece_size) {
  StderrLog log;
  StderrReader reader("reporter:", log);
  Status status;
  for (const std::string_view piece : fuzz::Pieces(bytes, piece_size)) {
    if (status.ok()) status = reader.Feed(piece);
  }
  if (status.ok()) status = reader.End();
  return {log.Tail() + log.status() + reader.LastLines() + status.message(), reader.counters()};
}

void ReadStderr(std::string_view input) {
  const size_t piece_size = fuzz::TakeByte(input);
  CHECK(Reported(input, piece_size) == Reported(input, 0));
}

std::vector<std::string> StderrSeeds() {
  return {"\3text\r\nreporter:counter:G,N,-2\nreporter:status:half\nreporter:counter:G"};
}

const bool kOptionsAdded = fuzz::AddTarget("job_options", {ReadOptions, OptionsSeeds});
const bool kPipesAdded = fuzz::AddTarget("job_pipes", {ReadPipes, PipesSeeds});
const bool kStderrAdded = fuzz::AddTarget("job_stderr", {ReadStderr, StderrSeeds});

}  // namespace cairn::jobs::options_target
