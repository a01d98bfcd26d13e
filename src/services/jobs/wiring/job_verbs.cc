#include "src/services/jobs/wiring/job_verbs.h"

#include <absl/strings/ascii.h>
#include <absl/time/time.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "src/base/json.h"
#include "src/base/text.h"
#include "src/cluster/monitor/screen.h"
#include "src/cluster/monitor/words.h"
#include "src/services/frontend/client/output.h"
#include "src/services/jobs/local/display.h"
#include "src/services/jobs/local/notes.h"
#include "src/services/jobs/records/calls.h"
#include "src/services/jobs/records/limits.h"
#include "src/services/jobs/records/records.h"
#include "src/services/jobs/spec/variables.h"
#include "src/services/jobs/wiring/operator_calls.h"

namespace cairn::jobs {
namespace {

using TableRows = std::vector<std::vector<std::string>>;

// Trouble becomes an error. The answer has the job, unless the path is that of the list.
Result<jobspb::Answer> AskGateway(GatewayLink& gateway, std::string method, const std::string& path,
                                  s3::NamedValues query = {}) {
  Result<jobspb::Answer> answer = CallApi(gateway, std::move(method), path, std::move(query));
  if (!answer.ok() ||
      (!IsTrouble(answer->trouble()) && (path.empty() || !answer->jobs().empty()))) {
    return answer;
  }
  return Status(StatusCode::kFailedPrecondition, answer->trouble().message());
}

// Gives the list if `id` is empty, or else that job, and its tasks from `first_task` on.
using AskAboutJobs =
    std::function<Result<jobspb::Answer>(const std::string& id, std::optional<int> first_task)>;

AskAboutJobs Through(GatewayLink& gateway, bool kills = false) {
  return [&gateway, kills](const std::string& id, std::optional<int> first_task) {
    if (first_task)
      return AskGateway(gateway, "GET", "/" + id + "/tasks",
                        {{"first", std::to_string(*first_task)}});
    return AskGateway(gateway, kills ? "DELETE" : "GET", id.empty() ? "" : "/" + id);
  };
}

AskAboutJobs Through(frontend::RootClient& cluster, bool kills) {
  return [&cluster, kills](const std::string& id,
                           std::optional<int> first_task) -> Result<jobspb::Answer> {
    jobspb::Inquiry inquiry;
    inquiry.set_job(id);
    if (id.empty()) inquiry.set_list(true);
    if (first_task) {
      inquiry.mutable_tasks()->set_first(*first_task);
      inquiry.mutable_tasks()->set_limit(UINT32_MAX);
    }
    Result<jobspb::Answer> answer = cluster.Ask(kills ? kKillCall : kInquireCall, inquiry);
    if (!answer.ok() || id.empty() || !answer->jobs().empty()) return answer;
    return Status(StatusCode::kNotFound, "there is no such job; see `cairn job ls --operator`");
  };
}

std::string StateWord(const std::string& name) {
  std::string word = absl::AsciiStrToLower(name);
  std::ranges::replace(word, '_', '-');
  return word;
}

std::string SecondsText(uint64_t millis) {
  return monitor::Rounded(static_cast<double>(millis) / 1000) + "s";
}

client::Listing JobsListing(const google::protobuf::RepeatedPtrField<jobspb::JobInfo>& jobs,
                            bool wide) {
  using Cell = client::Listing::Cell;
  const auto done = [](const jobspb::JobInfo::Progress& progress) {
    return Cell(
        std::to_string(progress.done()) + "/" + std::to_string(progress.tasks()),
        JsonObject().Number("done", progress.done()).Number("tasks", progress.tasks()).End());
  };
  std::vector<std::string> columns = {"JOB",       "STATE", "MAPS",   "REDUCES",
                                      "SUBMITTED", "TOOK",  "OUTPUT", "NAME"};
  if (wide) columns.insert(columns.end(), {"ACCOUNT", "WAITS-FOR"});
  client::Listing list(std::move(columns));
  for (const jobspb::JobInfo& job : jobs) {
    const int64_t millis = std::max<int64_t>(job.ended() - job.submitted(), 0);
    const Cell took(SecondsText(millis), std::to_string(static_cast<double>(millis) / 1000));
    const Cell none("-", "null");
    std::vector<Cell> cells = {
        job.id(),
        StateWord(jobspb::Job::State_Name(job.state())),
        done(job.maps()),
        done(job.reduces()),
        absl::FormatTime("%Y-%m-%dT%H:%M:%SZ", absl::FromUnixMillis(job.submitted()),
                         absl::UTCTimeZone()),
        job.ended() == 0 ? none : took,
        job.output(),
        job.name().empty() ? none : job.name()};
    if (wide)
      cells.insert(cells.end(),
                   {Cell(job.account()), job.waits_for().empty() ? none : job.waits_for()});
    list.Add(cells);
  }
  return list;
}

// The job, with all its tasks.
Result<jobspb::Answer> FetchTasks(const AskAboutJobs& ask, const std::string& id) {
  Result<jobspb::Answer> all = ask(id, 0);
  while (all.ok() && static_cast<uint32_t>(all->tasks_size()) <
                         all->jobs(0).maps().tasks() + all->jobs(0).reduces().tasks()) {
    const Result<jobspb::Answer> next = ask(id, all->tasks_size());
    if (!next.ok()) return next;
    if (next->tasks().empty()) break;
    all->mutable_tasks()->MergeFrom(next->tasks());
  }
  return all;
}

TaskIdentity IdentityOf(const jobspb::JobInfo& job, const jobspb::TaskInfo& task,
                        uint32_t attempt) {
  TaskIdentity identity;
  identity.job = job.id();
  identity.is_map = !task.reduce();
  identity.index = task.index();
  identity.attempt = attempt;
  return identity;
}

// The maps count first in `task`.
Result<std::string> FetchLog(GatewayLink& gateway, const std::string& id, int task,
                             const jobspb::TaskInfo::Try& attempt) {
  const Result<jobspb::Answer> answer =
      AskGateway(gateway, "GET", "/" + id + "/log",
                 {{"task", std::to_string(task)}, {"attempt", std::to_string(attempt.id())}});
  if (!answer.ok()) return answer.status();
  return answer->log().data();
}

// These come from the logs. As warnings of the workers, they would crowd out the others.
Status AddNotesOnAttempts(GatewayLink& gateway, const std::string& id,
                          std::vector<std::string>& notes, TaskTimes& times) {
  using Try = jobspb::TaskInfo::Try;
  const Result<jobspb::Answer> answer = FetchTasks(Through(gateway), id);
  if (!answer.ok()) return answer.status();
  const std::string command = "`cairn job log " + id + "`";
  uint64_t failures = 0;
  for (const bool reduce : {false, true}) {
    // Each log costs a request, so only the longest is read.
    const Try* longest = &Try::default_instance();
    int its_task = 0;
    for (int n = 0; n < answer->tasks_size(); ++n) {
      if (answer->tasks(n).reduce() != reduce) continue;
      for (const Try& attempt : answer->tasks(n).attempts()) {
        (reduce ? times.reduces : times.maps) += env::milliseconds(attempt.millis());
        if (attempt.state() == Try::FAILED) ++failures;
        if (attempt.state() != Try::SUCCEEDED || attempt.log_bytes() <= longest->log_bytes())
          continue;
        longest = &attempt;
        its_task = n;
      }
    }
    if (longest->log_bytes() == 0) continue;
    const Result<std::string> log = FetchLog(gateway, id, its_task, *longest);
    if (!log.ok()) return log.status();
    std::string note = NoteOnStderr(
        (reduce ? "reduce " : "map ") + std::to_string(answer->tasks(its_task).index()), *log,
        command);
    if (!note.empty()) notes.push_back(std::move(note));
  }
  if (failures > 0) {
    notes.push_back(monitor::Counted(failures, "attempt", "attempts") + " failed; see " + command);
  }
  return OkStatus();
}

Status ShowJob(const AskAboutJobs& ask, GatewayLink* gateway, const std::string& id,
               const PrintText& print) {
  using Try = jobspb::TaskInfo::Try;
  const Result<jobspb::Answer> answer = FetchTasks(ask, id);
  if (!answer.ok()) return answer.status();
  const jobspb::JobInfo& job = answer->jobs(0);
  TableRows rows = {{"TASK", "ATTEMPT", "STATE", "WORKER", "TOOK", "PROGRESS", "STATUS"}};
  for (const jobspb::TaskInfo& task : answer->tasks()) {
    const std::string name = TaskName(IdentityOf(job, task, 0));
    for (const Try& attempt : task.attempts()) {
      const int percent = static_cast<int>(100 * attempt.progress());
      rows.push_back({name, std::to_string(attempt.number()),
                      StateWord(Try::State_Name(attempt.state())), attempt.worker(),
                      SecondsText(attempt.millis()),
                      attempt.state() == Try::RUNNING ? std::to_string(percent) + "%" : "-",
                      attempt.status().empty() ? "-" : attempt.status()});
    }
    if (task.attempts().empty() && job.state() == jobspb::Job::RUNNING) {
      rows.push_back({name, "-", "waiting", "-", "-", "-", "-"});
    }
  }
  std::string notes;
  for (const std::string& warning : job.warnings()) notes += "warning: " + warning + "\n";
  if (job.state() == jobspb::Job::SUCCEEDED && gateway != nullptr)
    notes += Join(NotesOnJob(*gateway, nullptr, job), "\n");
  if (!job.waits_for().empty()) notes += "the job waits for " + job.waits_for();
  notes += job.trouble().message();
  print(JobsListing(answer->jobs(), gateway == nullptr).Table() + "\n" + monitor::Table(rows));
  if (!job.counters().empty()) print("\n" + CountersText(CountersOf(job)));
  if (!notes.empty()) print("\n");
  for (const std::string_view line : cairn::Split(notes, '\n')) {
    if (!line.empty()) print(monitor::Printable(line) + "\n");
  }
  return OkStatus();
}

// `wanted` is empty, or the name of a task or an attempt, or its end from "m_" or "r_" on.
Status ShowLogs(GatewayLink& gateway, const std::string& id, const std::string& wanted,
                const PrintText& print) {
  using Try = jobspb::TaskInfo::Try;
  const Result<jobspb::Answer> answer = FetchTasks(Through(gateway), id);
  if (!answer.ok()) return answer.status();
  const auto names = [&](const std::string& name) {
    return wanted.empty() || name == wanted ||
           (name.ends_with("_" + wanted) && (wanted.starts_with("m_") || wanted.starts_with("r_")));
  };
  bool known = wanted.empty();
  for (int n = 0; n < answer->tasks_size(); ++n) {
    const jobspb::TaskInfo& task = answer->tasks(n);
    const bool whole_task = names(TaskName(IdentityOf(answer->jobs(0), task, 0)));
    known |= whole_task;
    for (const Try& attempt : task.attempts()) {
      const std::string name = AttemptName(IdentityOf(answer->jobs(0), task, attempt.number()));
      if (!whole_task && !names(name)) continue;
      known = true;
      if (attempt.log_bytes() == 0) continue;
      const Result<std::string> log = FetchLog(gateway, id, n, attempt);
      if (!log.ok()) return log.status();
      print("==> " + monitor::Printable(name + " on " + attempt.worker()) + ": " +
            StateWord(Try::State_Name(attempt.state())) + "\n");
      print(*log);
      if (!log->ends_with('\n')) print("\n");
    }
  }
  if (known) return OkStatus();
  return {StatusCode::kNotFound,
          "the job has no task " + Quoted(wanted) + "; see `cairn job ls " + id + "`"};
}

}  // namespace

Status DoJobVerb(GatewayLink* gateway, const frontend::Invocation& call, const PrintText& print) {
  const std::vector<std::string>& words = call.operands;
  if (call.Is("log")) return ShowLogs(*gateway, words[0], words.size() > 1 ? words[1] : "", print);
  const bool kills = call.Is("rm"), json = call.On("json");
  const auto cluster =
      gateway == nullptr ? call.connect() : std::unique_ptr<frontend::RootClient>();
  if (!cluster.ok()) return cluster.status();
  const AskAboutJobs ask =
      gateway == nullptr ? Through(**cluster, kills) : Through(*gateway, kills);
  if (!kills && !json && !words.empty()) return ShowJob(ask, gateway, words[0], print);
  const Result<jobspb::Answer> answer = ask(words.empty() ? "" : words[0], std::nullopt);
  if (!answer.ok()) return answer.status();
  if (!kills) {
    const client::Listing list = JobsListing(answer->jobs(), json || gateway == nullptr);
    const std::vector<std::string>& objects = list.objects();
    print(!json           ? list.Table()
          : call.Is("ls") ? client::JsonList("jobs", objects)
                          : objects[0] + "\n");
    return OkStatus();
  }
  const jobspb::JobInfo& job = answer->jobs(0);
  if (job.state() != jobspb::Job::KILLED) {
    return {StatusCode::kFailedPrecondition,
            "the job has " + StateWord(jobspb::Job::State_Name(job.state())) + " already"};
  }
  print("killed " + monitor::Printable(job.id()) + "\n");
  return OkStatus();
}

std::vector<std::string> NotesOnJob(GatewayLink& gateway, const Spec* spec,
                                    const jobspb::JobInfo& job) {
  std::vector<std::string> notes;
  if (job.warnings_size() == kMaxJobWarnings)
    notes.emplace_back("any further warnings are left out");
  TaskTimes times;
  if (const Status s = AddNotesOnAttempts(gateway, job.id(), notes, times); !s.ok()) {
    notes.push_back("warning: the stderr of the tasks cannot be read: " + s.message());
  }
  const uint32_t given_up = job.maps().given_up() + job.reduces().given_up();
  for (std::string& note :
       NotesOnOutput(job.maps().tasks(), given_up, CountersOf(job), job.output()))
    notes.push_back(std::move(note));
  if (spec == nullptr) return notes;
  std::string note = NoteOnSmallFiles(*spec, job.maps().tasks(), CountersOf(job), times);
  if (!note.empty()) notes.push_back(std::move(note));
  return notes;
}

Counters CountersOf(const jobspb::JobInfo& job) {
  Counters counters;
  for (const jobspb::Counter& named : job.counters()) {
    // Only a job that has failed for that has too many.
    (void)counters.Add(named.group(), named.name(), named.value());
  }
  return counters;
}

}  // namespace cairn::jobs
