#include "src/services/jobs/wiring/worker_flags.h"

#include "src/services/frontend/config/flag_reader.h"

namespace cairn::jobs {
namespace {

uint64_t ReadSizeFlag(config::Reader& reader, std::string_view flag) {
  const std::string text = reader.Text(flag);
  const std::optional<int64_t> bytes = config::ParseSize(text);
  if (!text.empty() && !bytes) reader.RefuseValue(flag, ": give a size such as 500MB or 8GiB");
  return static_cast<uint64_t>(bytes.value_or(0));
}

WorkerFlags ReadWorkerValues(config::Reader& reader, const config::FlagValues& values) {
  WorkerFlags flags;
  flags.check = reader.Bool("check");
  flags.token = reader.Text("token");
  if (flags.token.empty() && !flags.check)
    reader.Fail("--token is missing; `cairn node create NAME` makes one");
  flags.scratch = reader.Text("scratch");
  if (values.Given("slots")) flags.slots = static_cast<uint32_t>(reader.Integer("slots", 1, 1024));
  flags.max_memory = ReadSizeFlag(reader, "max-memory");
  if (flags.max_memory > 0 && flags.max_memory < 32 << 20)
    reader.Fail("--max-memory must be at least 32MiB");
  flags.max_disk = ReadSizeFlag(reader, "max-disk");
  flags.lost_after = std::chrono::ceil<env::seconds>(reader.NotNegative("lost-after"));
  if (flags.lost_after < env::seconds(2) || flags.lost_after > env::seconds(3600))
    reader.RefuseValue("lost-after", " is out of range; give a time from 2s to 1h");
  flags.port = objects::ReadExternalClientFlags(reader, "listen-url", "advertise-url");

  const std::string isolation = reader.Word("isolation");
  if (isolation != "bubblewrap" && isolation != "none")
    reader.RefuseValue("isolation", ": give bubblewrap or none");
  SandboxOptions& sandbox = flags.sandbox;
  sandbox.isolates = isolation != "none";
  sandbox.allow_network = reader.Bool("allow-network");
  sandbox.read_only = values.GetList("read-only");
  sandbox.processes = static_cast<uint64_t>(reader.Integer("max-task-processes", 8, 1 << 15));
  if (const uint64_t bytes = ReadSizeFlag(reader, "max-task-disk")) sandbox.disk_bytes = bytes;
  return flags;
}

}  // namespace

std::vector<frontend::FlagGroup> WorkerFlagGroups() {
  return {
      {"",
       {{"token", "FILE", "the file from `cairn node create`; only --check needs none"},
        {"slots", "N", "how many tasks run at once; default: one for each core"},
        {"scratch", "DIR", "a new or empty folder for this worker alone; default: NAME.worker"},
        {"max-memory", "SIZE",
         "memory limit for all tasks together; default: 3/4 of the machine's"},
        {"max-disk", "SIZE",
         "disk limit for all tasks together; default: half of what is free in --scratch"},
        {"listen-url", "URL",
         "where it serves the output of its maps; default: the address by which it reaches the "
         "members, with any free port"},
        {"advertise-url", "URL", "where other workers reach it; default: where it listens"},
        {"lost-after", "TIME",
         "session timeout; the tasks of a silent worker are given up after 5s in any case", "10s"}},
       "",
       /*lenient=*/true},
      {"",
       {{"check", "", "test whether this machine can make a sandbox, and exit"},
        {"isolation", "bubblewrap|none", "with none, programs can read the token", "bubblewrap"},
        {"allow-network", "", "programs may use this machine's network"},
        {"read-only", "DIR...", "programs may read this too, such as /opt/conda; may be repeated"},
        {"max-task-disk", "SIZE", "disk limit for each task's programs", "10GiB"},
        {"max-task-processes", "N", "limit of processes and threads for each task", "1024"}},
       "The sandbox",
       /*lenient=*/true},
      objects::NodeFlags(),
      objects::PeerTlsFlags()};
}

Result<WorkerFlags> ReadWorkerFlags(env::FileSystem& files, const frontend::Invocation& call) {
  WorkerFlags flags;
  const Status read = objects::ReadAsSettings(files, call, config::Runs::kWorker,
                                              [&](config::Reader& reader, const auto& values) {
                                                flags = ReadWorkerValues(reader, values);
                                              });
  if (!read.ok()) return read;
  return flags;
}

}  // namespace cairn::jobs
