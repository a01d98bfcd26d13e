#include "src/services/jobs/wiring/worker_flags.h"

#include <absl/strings/str_replace.h>

#include <array>

#include "src/services/common/config/flag_reader.h"

namespace cairn::jobs {
namespace {

using config::FlagKind;
constexpr config::FlagTopic kOwnFlag = config::FlagTopic::kOwn;

constexpr std::array kWorkerFlags = std::to_array<config::FlagSpec>({
    {"advertise-url", FlagKind::kText, "", kOwnFlag, "where other workers reach this one"},
    {"allow-network", FlagKind::kBool, "false", kOwnFlag, "programs may use the network"},
    {"check", FlagKind::kBool, "false", kOwnFlag, "only try the sandbox"},
    {"isolation", FlagKind::kText, "bubblewrap", kOwnFlag, "bubblewrap or none"},
    {"listen-url", FlagKind::kText, "", kOwnFlag, "where it serves the output of its maps"},
    {"lost-after", FlagKind::kDuration, "10s", kOwnFlag, "how long this worker may be silent"},
    {"max-disk", FlagKind::kText, "", kOwnFlag, "for input, sorted runs and the output of maps"},
    {"max-task-disk", FlagKind::kText, "10GiB", kOwnFlag, "for the files of a task's programs"},
    {"max-task-processes", FlagKind::kInteger, "1024", kOwnFlag, "with their threads"},
    {"peer-auto-tls", FlagKind::kBool, "false", kOwnFlag, "if the members have this flag"},
    {"peer-cert-file", FlagKind::kPath, "", kOwnFlag, "its certificate"},
    {"peer-key-file", FlagKind::kPath, "", kOwnFlag, "the key of that"},
    {"peer-trusted-ca-file", FlagKind::kPath, "", kOwnFlag, "the members' authority"},
    {"read-only", FlagKind::kPaths, "", kOwnFlag, "what programs may read too", true},
    {"scratch", FlagKind::kPath, "", kOwnFlag, "a folder for this worker alone"},
    {"slots", FlagKind::kInteger, "", kOwnFlag, "how many tasks run at once"},
    {"token", FlagKind::kPath, "", kOwnFlag, "the file from `cairn node add`"},
});

uint64_t ReadSizeFlag(config::Reader& reader, std::string_view flag) {
  const std::string text = reader.Text(flag);
  const std::optional<int64_t> bytes = config::ParseSize(text);
  if (!text.empty() && !bytes) reader.RefuseValue(flag, ": give a size such as 500MB or 8GiB");
  return static_cast<uint64_t>(bytes.value_or(0));
}

}  // namespace

std::string WorkerUsage() {
  return R"(usage: cairn worker --token=FILE [flags]
       cairn worker --check [flags]

Runs the tasks of a cluster's jobs, each in a sandbox. `cairn node add` makes the token.
SIGTERM or Ctrl-C stops it, and other workers take its tasks. See docs/operating/workers.md.

  --token FILE             the file from `cairn node add`
  --slots N                how many tasks run at once; default: one for each core
  --scratch DIR            a folder for this worker alone; default: NAME.worker, by the token
  --max-disk SIZE          for input, sorted runs and the output of maps; default: half of
                           what is free in --scratch
  --listen-url URL         where it serves the output of its maps; default: the address by
                           which it reaches the members, with any free port
  --advertise-url URL      where other workers reach it; default: where it listens
  --lost-after TIME        how long it may be silent before its session ends; default: 10s

The sandbox:
  --check                  only try whether it can be made
  --isolation KIND         bubblewrap or none; with none, programs can read the token
  --allow-network          programs may use this machine's network
  --read-only DIR          programs may read this too; may be repeated
  --max-task-disk SIZE     for the files of a task's programs; default: 10GiB
  --max-task-processes N   for a task's programs, with their threads; default: 1024

If the members use TLS among themselves:
  --peer-cert-file FILE        its certificate, for the address that it advertises
  --peer-key-file FILE         the key of that
  --peer-trusted-ca-file FILE  the members' authority
  --peer-auto-tls              instead of these, if the members have this flag

Exit status: 0 after a signal, or if --check succeeds. 1 if it cannot start. 2 if a flag is wrong.
)";
}

Result<WorkerFlags> ReadWorkerFlags(std::span<const std::string> arguments) {
  config::FlagTable table;
  table.Add({kWorkerFlags});
  const Result<config::FlagValues> values = config::ReadFlags(table, arguments, {});
  if (!values.ok())
    return Invalid(
        absl::StrReplaceAll(values.status().message(), {{"help server", "help worker"}}));
  std::vector<std::string> warnings;
  config::Reader reader(*values, &warnings);
  WorkerFlags flags;
  flags.check = reader.Bool("check");
  flags.token = reader.Text("token");
  if (flags.token.empty() && !flags.check)
    reader.Fail("--token is missing; `cairn node add NAME` makes one");
  flags.scratch = reader.Text("scratch");
  if (values->Given("slots")) flags.slots = static_cast<uint32_t>(reader.Integer("slots", 1, 1024));
  flags.max_disk = ReadSizeFlag(reader, "max-disk");
  flags.lost_after = std::chrono::ceil<env::seconds>(reader.NotNegative("lost-after"));
  if (flags.lost_after < env::seconds(2) || flags.lost_after > env::seconds(3600))
    reader.RefuseValue("lost-after", " is out of range; give a time from 2s to 1h");
  flags.port = s3::ReadOutsiderFlags(reader, "listen-url", "advertise-url");

  const std::string isolation = reader.Word("isolation");
  if (isolation != "bubblewrap" && isolation != "none")
    reader.RefuseValue("isolation", ": give bubblewrap or none");
  SandboxOptions& sandbox = flags.sandbox;
  sandbox.isolates = isolation != "none";
  sandbox.allow_network = reader.Bool("allow-network");
  sandbox.read_only = values->GetList("read-only");
  sandbox.processes = static_cast<uint64_t>(reader.Integer("max-task-processes", 8, 1 << 15));
  if (const uint64_t bytes = ReadSizeFlag(reader, "max-task-disk")) sandbox.disk_bytes = bytes;
  if (!reader.status().ok()) return reader.status();
  return flags;
}

}  // namespace cairn::jobs
