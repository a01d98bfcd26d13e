#include "src/services/jobs/planner/planner.h"

#include <algorithm>
#include <chrono>
#include <set>
#include <utility>

#include "src/base/log.h"
#include "src/base/probe.h"
#include "src/objects/ledger/tokens.h"
#include "src/services/jobs/planner/inquiries.h"
#include "src/services/jobs/planner/orders.h"
#include "src/services/jobs/records/calls.h"
#include "src/services/jobs/records/limits.h"
#include "src/services/jobs/records/records.h"
#include "src/services/jobs/records/rights.h"

namespace cairn::jobs {
namespace {

constexpr size_t kMaxHeldInquiries = 4096;
// Large jobs are loaded and cleaned with pauses, in which the loop does other work.
constexpr env::Duration kPauseInLongWork = env::milliseconds(1);

int64_t MillisOf(env::Duration duration) {
  return std::chrono::duration_cast<env::milliseconds>(duration).count();
}

// An overloaded store applies nothing, and beats wait for that. Dropping their workers would repeat
// maps, whose reports overload it again. Sessions are kept alive even then, so they tell who is gone.
void ExcuseLateBeats(mvcc::Store& store, env::Time now, env::Duration hold, WorkerTable& table) {
  if (!store.overloaded()) return;
  for (auto& [session, worker] : table.workers()) {
    if (worker.answer || now - worker.heard < hold) continue;
    if (!objects::CheckSessionOwner(store, session, worker.beat.token()).ok()) continue;
    RARE_PROBE("jobs", "an overloaded leader excuses a late beat");
    worker.heard = now;
  }
}

}  // namespace

Planner::Planner(Parts parts, const PlannerOptions& options)
    : parts_(std::move(parts)),
      options_(options),
      task_table_(parts_.executor, parts_.store),
      worker_table_(parts_.executor, task_table_, options, parts_.term),
      plan_(parts_.executor, [this] { Plan(); }) {
  plan_.Request();
}

void Planner::OnChange(const RecordChange& change) {
  task_table_.Note(change);
  plan_.Request();
}

void Planner::OnQuery(std::string_view query, QueryAnswer answer) {
  task_table_
      .NoteCaughtUp();  // a leader gets queries only after it has applied an entry of its term
  plan_.Request();
  if (command::QueryKind(query.front()) == kBeatQuery) {
    jobspb::Beat beat;
    if (!objects::ParseRecord(query.substr(1), &beat)) return answer(command::Malformed());
    return worker_table_.OnBeat(std::move(beat), std::move(answer));
  }
  jobspb::Inquiry inquiry;
  if (!objects::ParseRecord(query.substr(1), &inquiry)) return answer(command::Malformed());
  if (asked_.size() >= kMaxHeldInquiries) {
    return answer(Status(StatusCode::kResourceExhausted, "too many requests wait for jobs"));
  }
  const env::Duration hold = inquiry.wait() ? options_.inquiry_hold : env::Duration(0);
  asked_.push_back({std::move(inquiry), parts_.executor.Now() + hold, std::move(answer)});
}

void Planner::Plan() {
  const env::Time now = parts_.executor.Now();
  const Result<bool> loads = task_table_.Follow();
  if (!loads.ok()) {
    if (errors_.Allow(now)) log::Error("jobs cannot be planned", {{"error", loads.status()}});
    return WakeAt(now + options_.hold);
  }
  if (*loads) WakeAt(now + kPauseInLongWork);
  if (!task_table_.ready()) return;
  ExcuseLateBeats(parts_.store, now, options_.hold, worker_table_);
  worker_table_.Review();
  if (now >= next_judgement_) JudgeSubmitters();
  std::erase_if(barred_, [now](const auto& bar) { return bar.second <= now; });
  for (auto& [id, job] : task_table_.live()) {
    if (!barred_.contains(id)) MoveOn(job);
  }
  if (!barred_.contains(0)) Sweep();
  Dispatch(now, options_, task_table_, worker_table_, &counts_);
  AnswerBeats();
  AnswerInquiries();
  if (!task_table_.live().empty() || !task_table_.ended().empty() ||
      !worker_table_.workers().empty()) {
    WakeAt(now + options_.hold);
  }
}

void Planner::WakeAt(env::Time time) {
  if (time >= wake_) return;
  wake_ = time;
  timer_.At(time, [this] {
    wake_ = env::Time::Never();
    plan_.Request();
  });
}

// ---- Commands

void Planner::MoveOn(PlannedJob& job) {
  const uint64_t id = job.record.id();
  jobspb::Command command;
  if (job.record.state() == jobspb::Job::PREPARING) {
    if (parts_.executor.Now() - job.changed < options_.abandon_after) return;
    command.set_abandon(id);
  } else if (IsComplete(job.record)) {
    command.set_publish(id);
  } else if (!job.doom.empty()) {
    command.mutable_fail()->set_job(id);
    command.mutable_fail()->set_message(job.doom);
  } else {
    if (!job.loaded || job.files_of.empty()) return;
    *command.mutable_lose() = FindLostMaps(job);
    if (command.lose().maps().empty()) return;
    counts_.lost_maps += command.lose().maps().size();
  }
  Propose(id, std::move(command));
}

jobspb::Command::Lose Planner::FindLostMaps(const PlannedJob& job) const {
  const std::vector<PlannedTask>& maps = job.stage(false).tasks;
  jobspb::Command::Lose lose;
  lose.set_job(job.record.id());
  const auto add = [&](uint32_t index, const std::string& complaint) {
    if (lose.maps_size() == kMaxLostAtOnce) return;
    jobspb::Command::Lose::Map& map = *lose.add_maps();
    map.set_index(index);
    map.set_attempt(maps[index].attempt);
    if (!worker_table_.IsGone(maps[index].session))
      map.set_complaint(complaint.substr(0, kMaxMessageBytes));
  };
  std::set<uint32_t> supplied;  // reduces that have fetched all
  for (const auto& [session, worker] : worker_table_.workers()) {
    for (const auto& [id, attempt] : worker.attempts) {
      if (!attempt.wanted() || attempt.task().job() != lose.job() || !attempt.task().reduce())
        continue;
      if (attempt.told.phase() != jobspb::Beat::Running::FETCHING) {
        supplied.insert(attempt.task().index());
      }
      for (const jobspb::Beat::Running::Complaint& complaint : attempt.told.complaints()) {
        const uint32_t index = complaint.map();
        if (index >= maps.size() || maps[index].state != jobspb::Task::DONE ||
            maps[index].attempt != complaint.attempt()) {
          continue;
        }
        add(index, worker.beat.name() + " cannot fetch the output of map " + std::to_string(index) +
                       " from " + *maps[index].address + ": " + complaint.message());
      }
    }
  }
  // A file that nobody needs is not made again, because a random mapper would undo all reduces.
  if (supplied.size() == job.stage(true).open) return lose;
  for (const auto& [session, indexes] : job.files_of) {
    if (!worker_table_.IsGone(session) && session != job.evicted_from) continue;
    for (const uint32_t index : indexes) add(index, "");
  }
  return lose;
}

// A job ends with the rights of its key.
void Planner::JudgeSubmitters() {
  next_judgement_ = parts_.executor.Now() + env::seconds(1);
  objects::CatalogRecords records(parts_.store, /*waits=*/true);
  records.directory = parts_.directory;
  for (auto& [id, job] : task_table_.live()) {
    const jobspb::Trouble trouble = CheckSubmitter(records, job.record);
    if (IsTrouble(trouble) && records.failure().ok())
      job.doom = trouble.message().substr(0, kMaxMessageBytes);
  }
}

void Planner::Sweep() {
  jobspb::Command command;
  if (!task_table_.unclean().empty()) {
    command.set_clean(*task_table_.unclean().begin());
  } else if (!task_table_.by_age().empty()) {
    const auto [ended, id] = *task_table_.by_age().begin();
    const bool crowded = task_table_.by_age().size() > options_.max_kept;
    const int64_t age = parts_.clock.ReachedMs().value_or(0) - ended;
    if (age < MillisOf(crowded ? options_.keep_at_least : options_.keep)) return;
    if (!crowded && !parts_.may_delete_by_age()) return;
    command.set_forget(id);
  } else {
    return;
  }
  Propose(0, std::move(command));
}

void Planner::Propose(uint64_t subject, jobspb::Command command) {
  barred_[subject] = env::Time::Never();
  const auto on_reply = [this, subject](const Result<std::string>& reply) {
    const env::Time now = parts_.executor.Now();
    if (!reply.ok() && failed_commands_.Allow(now)) {
      log::Info("a command of the planner has failed", {{"error", reply.status()}});
    }
    WakeAt(barred_[subject] = now + (reply.ok() ? kPauseInLongWork : options_.hold));
  };
  parts_.propose(EncodeJobsCommand(std::move(command), parts_.clock.NowMs()),
                 lifetime_.Guard(on_reply));
}

// ---- Queries

void Planner::AnswerBeats() {
  for (auto& [session, worker] : worker_table_.workers()) {
    if (!worker.answer) continue;
    const Result<jobspb::Orders> orders = OrdersFor(worker, task_table_, parts_.store);
    std::string bytes = orders.ok() ? orders->SerializeAsString() : "";
    const env::Time until = worker.heard + options_.hold;
    if (bytes.empty() && until > parts_.executor.Now()) {
      WakeAt(until);
    } else if (orders.ok()) {
      std::exchange(worker.answer, nullptr)(std::move(bytes));
    } else {
      std::exchange(worker.answer, nullptr)(orders.status());
    }
  }
}

void Planner::AnswerInquiries() {
  for (Asked& asked : std::exchange(asked_, {})) {
    const bool runs = task_table_.live().contains(JobOfText(asked.inquiry.job()).value_or(0));
    if (runs && asked.until > parts_.executor.Now()) {
      WakeAt(asked.until);
      asked_.push_back(std::move(asked));
      continue;
    }
    Result<jobspb::Answer> answer =
        AnswerInquiry(asked.inquiry, task_table_, worker_table_, parts_.store, parts_.directory);
    if (answer.ok()) {
      // Without it, a gateway of 0.5.0 refuses to combine files.
      answer->set_may_combine(true);
      asked.answer(answer->SerializeAsString());
    } else {
      asked.answer(answer.status());
    }
  }
}

}  // namespace cairn::jobs
