#include "src/services/jobs/wiring/job_command.h"

#include <cstdio>
#include <string>

#include "src/env/posix/file.h"
#include "src/services/frontend/client/options.h"
#include "src/services/frontend/client/output.h"
#include "src/services/frontend/help.h"
#include "src/services/jobs/local/run_job.h"
#include "src/services/jobs/wiring/cluster_command.h"

namespace cairn::jobs {
namespace {

// Only for the help. ParseRunOptions reads them, by Hadoop's rules.
std::vector<frontend::Flag> HadoopOptions() {
  return {
      {"-input", "PATH",
       "a file, folder or pattern, or - for stdin; may repeat, or be a list with commas"},
      {"-output", "PATH", "the folder for the result, which must not exist; - for stdout"},
      {"-mapper", "COMMAND", "gets the lines of the input, and writes KEY, a tab and VALUE", "cat"},
      {"-reducer", "COMMAND", "gets those lines sorted by key; may also be `aggregate` or NONE"},
      {"-combiner", "COMMAND", "shrinks a map's output early; it may run any number of times"},
      {"-numReduceTasks", "N", "the number of reducers and parts; with 0 nothing is sorted", "1"},
      {"-partitioner", "CLASS",
       "HashPartitioner, KeyFieldBasedPartitioner or TotalOrderPartitioner"},
      {"-files|-file|-cacheFile", "PATH",
       "files for the programs' working directory; a list with commas, in which PATH#NAME renames"},
      {"-archives|-cacheArchive", "PATH", "like -files, but unpacked from zip or tar"},
      {"-cmdenv", "NAME=VALUE", "a variable for the programs"},
      {"-D|-jobconf", "NAME=VALUE", "a property; docs/reference/jobs.md lists them"},
      {"-conf", "FILE", "properties in Hadoop's XML"},
      {"-inputformat", "CLASS",
       "TextInputFormat, CombineTextInputFormat, KeyValueTextInputFormat or NLineInputFormat"},
      {"-outputformat", "CLASS", "TextOutputFormat or NullOutputFormat"},
      {"-io", "text|keyonlytext", "with keyonlytext, the whole line is the key"},
      {"-lazyOutput", "", "write no empty parts"},
      {"-background", "", "print the job's id and return; only with an s3:// output"},
      {"-verbose", "", "show each attempt and its stderr; only for a local job"}};
}

Result<int> RunJob(const frontend::Invocation& invocation) {
  return RunJobWith(invocation, invocation.arguments.subspan(1), {});
}

frontend::FlagGroup OperatorFlags() {
  frontend::FlagGroup group = client::ConnectionFlags();
  group.verbs = "ls status rm";
  group.flags.insert(
      group.flags.begin(),
      {"operator", "", "reach all accounts' jobs through the client port, with the role root"});
  return group;
}

// Here the exit status 2 would mean that an input is missing.
Result<int> WithoutJobVerb(const frontend::Invocation& invocation) {
  const Status why = frontend::NeedsVerb(*invocation.command);
  return frontend::Complain(why.message() + "; see `cairn help job`", kJobFailed);
}

}  // namespace

int RunJobWith(const frontend::Invocation& invocation, std::span<const std::string> arguments,
               Dialect dialect) {
  dialect.variable = std::bind_front(&frontend::Invocation::Variable, &invocation);
  env::posix::PosixFileSystem disk;
  const Result<RunOptions> options = ParseRunOptions(
      arguments, [&](const std::string& path) { return env::ReadWholeFile(disk, path); },
      [&](const std::string& path) { return disk.Exists(path); }, dialect);
  if (!options.ok()) return frontend::Complain(options.status().message(), kJobFailed);
  if (options->help) {
    std::fputs(frontend::HelpOf(JobCommand()).c_str(), stdout);
    return kJobSucceeded;
  }
  const Result<Spec> spec = MakeSpec(options->properties);
  if (!spec.ok()) return frontend::Complain(spec.status().message(), kPropertyInvalid);
  for (const std::string& warning : spec->warnings) frontend::Complain("warning: " + warning, 0);
  if (options->background && !IsRemote(spec->output)) {
    return frontend::Complain(
        "-background works only with s3:// as the output; use the shell's & instead", kJobFailed);
  }
  Display display(dialect.hadoop);
  if (!StagingFolderOf(*spec).empty()) return RunOnCluster(invocation, *options, *spec, display);
  return RunLocalJob(*spec, invocation.environment, options->verbose, display);
}

frontend::Command JobCommand() {
  return {
      "job",
      frontend::Task::kPrograms,
      "MapReduce, on local files or on a cluster",
      R"(Any program that reads and writes lines can be a mapper or a reducer. With local paths,
a job runs on all cores of this machine. With any s3:// path, it runs on the workers of a cluster. See
docs/using/jobs.md.

The client file or AWS_ENDPOINT_URL names the cluster's S3 gateway. The key comes from that
file, or from the variables that `cairn key create NAME --jobs` prints. A JOB is an id, or the number at its end. A TASK is like
m_000005 or r_000000.)",
      {{"run|create", "-input PATH -output PATH", "run a job, with the options of Hadoop Streaming",
        RunJob, /*own_syntax=*/true},
       {"ls", "[JOB]", "list the jobs of a cluster", ManageJobs},
       {"status", "JOB", "show one, with its tasks", ManageJobs},
       {"log", "JOB [TASK]", "print the stderr of attempts that have ended", ManageJobs},
       {"rm|kill", "JOB", "kill a job; it stays in the list", ManageJobs},
       {"", "", "", WithoutJobVerb, /*own_syntax=*/true}},
      {{"run", HadoopOptions()}, {"ls status", {client::kJsonFlag}}, OperatorFlags()},
      R"(cairn job run -input books -output counts -mapper "tr -s ' ' '\n'" -reducer 'uniq -c')",
      R"(0 if the job succeeded. 1 if it failed, or an option is wrong. 2 if an input is missing.
3 if a property is invalid. 4 if the output exists. 5 if the job could not be submitted. 6 if the
command lost track of it.)"};
}

}  // namespace cairn::jobs
