#include "src/services/jobs/planner/worker_rights.h"

#include <algorithm>
#include <charconv>
#include <set>
#include <utility>
#include <vector>

#include "src/objects/chain/members_secret.h"
#include "src/objects/ledger/ledger.h"
#include "src/objects/ledger/tokens.h"
#include "src/services/jobs/records/calls.h"
#include "src/services/jobs/records/records.h"
#include "src/store/auth/login/digest.h"

namespace cairn::jobs {
namespace {

using objects::WorkerQuery;

Status NotItsTask() { return {StatusCode::kPermissionDenied, "the worker has no such task"}; }

struct AttemptSigner {
  std::string Sign(const jobspb::Attempt& attempt) const {
    const jobspb::TaskId& task = attempt.task();
    const std::string text =
        "cairn attempt" + codec::Encode(token, attempt.id(), task.job(), task.reduce(),
                                        task.index(), attempt.round(), attempt.number());
    return std::string(auth::View(auth::HmacSha256(secret, text)));
  }
  bool HasSigned(const jobspb::Attempt& attempt) const {
    return auth::SameSecret(attempt.signature(), Sign(attempt));
  }

  std::string secret;
  uint64_t token;
};

bool ParseBehindKind(auto kind, std::string_view bytes, google::protobuf::MessageLite* body) {
  return bytes.starts_with(static_cast<char>(kind)) && objects::ParseRecord(bytes.substr(1), body);
}

void PassBeat(Planner& planner, const AttemptSigner& signer, const WorkerQuery& query,
              QueryAnswer answer) {
  jobspb::Beat beat;
  if (!ParseBehindKind(kBeatQuery, query.body, &beat)) return answer(NotItsTask());
  if (Status s = objects::CheckSessionOwner(planner.store(), beat.session(), query.token); !s.ok())
    return answer(s);
  for (const jobspb::Beat::Running& running : beat.running()) {
    if (!signer.HasSigned(running.attempt())) return answer(NotItsTask());
  }
  beat.set_token(query.token);
  beat.set_name(query.name);
  planner.OnQuery(EncodeBeat(beat),
                  [signer, answer = std::move(answer)](const Result<std::string>& bytes) mutable {
                    Result<jobspb::Orders> orders = DecodeOrders(bytes);
                    if (!orders.ok()) return answer(orders.status());
                    for (jobspb::Assignment& start : *orders->mutable_start())
                      start.mutable_attempt()->set_signature(signer.Sign(start.attempt()));
                    answer(orders->SerializeAsString());
                  });
}

// Such as "part-00005.gz" or "_skipped/part-00005", for the task 5.
bool IsPartOfTask(std::string_view name, const jobspb::Job& job, const jobspb::TaskId& task) {
  const bool is_last_stage = task.reduce() || job.reduces().tasks() == 0;
  if (!(is_last_stage && name.starts_with("part-")) && !name.starts_with("_skipped/part-"))
    return false;
  name.remove_prefix(name.find('-') + 1);
  uint32_t index = 0;
  return std::from_chars(name.data(), name.data() + name.size(), index).ec == std::errc() &&
         index == task.index() && name.find('/') == std::string_view::npos;
}

Result<std::string> CheckOwnReport(mvcc::Store& store, const AttemptSigner& signer,
                                   const WorkerQuery& query) {
  jobspb::Command command;
  if (!ParseBehindKind(kJobsCommand, query.body, &command)) return NotItsTask();
  const jobspb::Report& report = command.report();
  if (!signer.HasSigned(report.attempt())) return NotItsTask();
  objects::CatalogRecords records(store, /*waits=*/true);
  jobspb::Job job;
  records.Find(keys::Job(report.attempt().task().job()), &job);
  if (!records.failure().ok()) return records.failure();
  for (const jobspb::Report::Part& part : report.success().parts()) {
    if (!IsPartOfTask(part.name(), job, report.attempt().task())) return NotItsTask();
  }
  // The store has a verdict for a session that has ended.
  const Status own = objects::CheckSessionOwner(store, report.session(), query.token);
  if (!own.ok() && own.code() != StatusCode::kAborted) return own;
  return std::string();
}

// A map reads beyond its split to the end of a line, so it gets the whole file.
Status FindInputsOf(const LiveAttempt& attempt, mvcc::Store& store) {
  objects::CatalogRecords records(store, /*waits=*/true);
  const jobspb::TaskId& id = attempt.task();
  std::set<uint32_t> files;
  jobspb::Task task;
  if (!id.reduce() && records.Find(keys::Task(id.job(), false, id.index()), &task)) {
    for (uint32_t i = 0; i <= task.split().more_files(); ++i) files.insert(task.split().file() + i);
  }
  jobspb::Description description;
  records.Find(keys::Description(id.job()), &description);
  for (const jobspb::ShippedFile& shipped : description.shipped()) {
    if (shipped.length() > 0) files.insert(shipped.file());
  }
  std::vector<uint64_t> lists;
  for (const uint32_t number : files) {
    jobspb::File file;
    if (records.Find(keys::File(id.job(), number), &file) && file.list().id() != 0)
      lists.push_back(file.list().id());
  }
  if (records.failure().ok()) attempt.inputs = std::move(lists);
  return records.failure();
}

Result<std::string> ListsOfAttempts(mvcc::Store& store,
                                    const std::vector<const LiveAttempt*>& attempts) {
  std::set<uint64_t> lists;
  for (const LiveAttempt* attempt : attempts) {
    if (Status s = attempt->inputs ? OkStatus() : FindInputsOf(*attempt, store); !s.ok()) return s;
    lists.insert(attempt->inputs->begin(), attempt->inputs->end());
  }
  return codec::Encode(std::vector<uint64_t>(lists.begin(), lists.end()));
}

Result<std::string> AnswerFromTasks(const Planner& planner, const WorkerQuery& query) {
  std::vector<const LiveAttempt*> attempts;
  bool known = false;
  for (const auto& [session, worker] : planner.worker_table().workers()) {
    if (worker.beat.token() != query.token) continue;
    known = true;
    for (const auto& [id, attempt] : worker.attempts) {
      if (planner.task_table().live().contains(attempt.task().job())) attempts.push_back(&attempt);
    }
  }
  if (!planner.task_table().ready() || (!known && planner.worker_table().counting()))
    return Status(StatusCode::kUnavailable, "a new leader does not know the worker's tasks yet");
  if (query.about == WorkerQuery::kInputs) return ListsOfAttempts(planner.store(), attempts);
  for (const LiveAttempt* attempt : attempts) {
    const jobspb::TaskId& task = attempt->task();
    if (task.reduce() && query.body == codec::Encode(task.job(), task.index()))
      return std::string();
  }
  return NotItsTask();
}

}  // namespace

void WorkerRights::OnQuery(Planner& planner, std::string_view bytes, QueryAnswer answer) {
  const uint64_t version = objects::ReadLedgerState(planner.store()).tokens_version();
  if (std::exchange(version_, version) != version) tokens_ = objects::ReadTokens(planner.store());
  WorkerQuery query;
  if (!codec::Decode(bytes.substr(1), query)) return answer(command::Malformed());
  if (std::ranges::count(tokens_.tokens(), query.token, &objects::pb::TokenRecord::id) == 0)
    return answer(NotItsTask());
  const AttemptSigner signer{
      std::string(objects::SecretOfId(tokens_.members_secret(), query.token).secret), query.token};
  if (query.about == WorkerQuery::kQuery)
    return PassBeat(planner, signer, query, std::move(answer));
  answer(query.about == WorkerQuery::kCommand ? CheckOwnReport(planner.store(), signer, query)
                                              : AnswerFromTasks(planner, query));
}

}  // namespace cairn::jobs
