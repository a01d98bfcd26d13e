#include "src/services/jobs/wiring/hadoop_command.h"

#include <absl/strings/str_replace.h>

#include <memory>
#include <optional>
#include <string>

#include "src/base/invalid.h"
#include "src/env/posix/real_env.h"
#include "src/services/frontend/client/output.h"
#include "src/services/jobs/local/local_files.h"
#include "src/services/jobs/local/local_tree.h"
#include "src/services/jobs/wiring/hadoop_fs.h"
#include "src/services/jobs/wiring/job_command.h"
#include "src/services/jobs/wiring/store_tree.h"

namespace cairn::jobs {
namespace {

// Callers choose the names of properties and options by it.
constexpr char kHadoopVersion[] = "3.3.6";

Result<HadoopPaths> HadoopPathsOf(const frontend::Invocation& call) {
  HadoopPaths paths{.root = "", .user = "hadoop"};
  for (const char* variable : {"USER", "LOGNAME", "HADOOP_USER_NAME"}) {
    if (!call.Variable(variable).empty()) paths.user = call.Variable(variable);
  }
  if (call.Variable("CAIRN_HDFS").empty()) return paths;
  const Result<std::string> root = paths.Resolve(call.Variable("CAIRN_HDFS"), /*local=*/true);
  if (!root.ok()) return root.status();
  paths.root = IsRemote(*root) ? *root : PlainPath(*root);
  return paths;
}

Result<int> RunStreaming(const frontend::Invocation& call) {
  std::span<const std::string> words = call.arguments.subspan(1);
  if (call.Is("jar")) {
    if (words.empty() || words[0].find("streaming", words[0].rfind('/') + 1) == std::string::npos)
      return Invalid("Cairn runs no Java, so the only jar is hadoop-streaming.jar");
    words = words.subspan(1);
  }
  const Result<HadoopPaths> paths = HadoopPathsOf(call);
  if (!paths.ok()) return paths.status();
  return RunJobWith(call, words,
                    {.hadoop = true, .resolve = std::bind_front(&HadoopPaths::Resolve, *paths)});
}

Result<int> RunFs(const frontend::Invocation& call) {
  const Result<HadoopPaths> paths = HadoopPathsOf(call);
  if (!paths.ok()) return paths.status();
  env::posix::RealEnv real;
  const auto gateway =
      s3::GatewayLink::Make(real.env(), call.environment,
                            {.run_turn = [&real](env::Duration wait) { real.loop().RunTurn(wait); },
                             .gives_up = [] { return false; },
                             .note = [](const std::string& text) { frontend::Complain(text, 0); }});
  if (!gateway.ok()) return RunHadoopFs(call.arguments.subspan(1), *paths, gateway.status());
  StoreTree store(**gateway);
  return RunHadoopFs(call.arguments.subspan(1), *paths, Result<StoreTree*>(&store));
}

Result<int> SayHadoopVersion(const frontend::Invocation& /*call*/) {
  return client::Finish(std::string("Hadoop ") + kHadoopVersion +
                        "\nThis is Cairn, which stands in for it.\n");
}

std::string ShellWord(const std::string& text) {
  return "'" + absl::StrReplaceAll(text, {{"'", "'\\''"}}) + "'";
}

// Scripts and mrjob look for the jar. It stays empty.
Result<int> MakeHadoopHome(const frontend::Invocation& call) {
  const std::string home = PlainPath(call.operands[0]);
  const std::string jar =
      home + "/share/hadoop/tools/lib/hadoop-streaming-" + kHadoopVersion + ".jar";
  const std::string script =
      "#!/bin/sh\nexec " + ShellWord(env::posix::RealPath("/proc/self/exe")) + " hadoop \"$@\"\n";
  LocalTree disk;
  const auto present = disk.List(home);
  const auto own = disk.Find(jar);
  if (present.ok() && !present->empty() && !(own.ok() && *own && (*own)->bytes == 0))
    return client::Failed(
        {StatusCode::kAlreadyExists, Quoted(home) + " has other files; give a new folder"});
  Status status = disk.Write(jar, [](const FileTree::Sink&) { return OkStatus(); });
  for (const char* name : {"/bin/hadoop", "/bin/hdfs", "/bin/mapred", "/bin/yarn"}) {
    if (status.ok())
      status = disk.Write(home + name, [&](const FileTree::Sink& sink) { return sink(script); });
    if (status.ok()) status = LocalTree::MakeExecutable(home + name);
  }
  if (!status.ok()) return client::Failed(status);
  return client::Finish("export HADOOP_HOME=" + ShellWord(home) +
                        "\nexport PATH=\"$HADOOP_HOME/bin:$PATH\"\n");
}

}  // namespace

frontend::Command HadoopCommand() {
  return {"hadoop",
          frontend::Task::kPrograms,
          "stand in for Hadoop, for its scripts and for mrjob",
          R"(The variable CAIRN_HDFS says where HDFS is: s3://BUCKET, or a local folder. Without it,
paths without a scheme are local. For a cluster, set the variables of `cairn job`. See
docs/using/jobs.md.)",
          {{"home", "DIR", "make a folder with Hadoop's commands, and print its variables",
            MakeHadoopHome},
           {"jar", "JAR OPTION...", "run a job; JAR is any path of the streaming jar", RunStreaming,
            /*own_syntax=*/true},
           {"streaming", "OPTION...", "the same without a jar", RunStreaming, /*own_syntax=*/true},
           {"fs|dfs", "VERB PATH...", "list, copy and remove files: -ls, -put, -cat, -rm and more",
            RunFs, /*own_syntax=*/true},
           {"version", "", "print the version of Hadoop that it follows", SayHadoopVersion}},
          {},
          "cairn hadoop home ~/hadoop\ncairn hadoop fs -ls s3://books",
          "That of `cairn job run` for a job. Otherwise 0 if it is done, 1 if not, and 2 if the "
          "command line is wrong."};
}

}  // namespace cairn::jobs
