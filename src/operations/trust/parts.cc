#include "src/operations/trust/parts.h"

#include "src/cluster/background/proposal.h"
#include "src/cluster/background/report.h"

namespace cairn::pki {
namespace {

constexpr env::Duration kLogTimeout = env::seconds(4);

Status NotServing() { return {StatusCode::kUnavailable, "this member does not serve"}; }

}  // namespace

Parts::Parts(const frontend::Process& process, std::string folder, Issuing issuing)
    : env(process.env),
      host(process.host),
      name(process.name),
      own(std::move(issuing)),
      calls_(process.calls),
      folder_(process.env.files, std::move(folder)),
      worker_(process.env.executor.NewWorker("pki", env::Priority::kOrdinary)) {}

void Parts::UpdateFileLater(const std::string& file, const std::string& text) {
  env::OnWorker(
      *worker_, [this, file, text] { return folder_.Update(file, text); },
      background::LogFailure("update a file in --pki-dir"));
}

env::Time Parts::Deadline() const { return env.executor.Now() + kLogTimeout; }

env::Future<Status> Parts::Limited() {
  env::Future<Status> future;
  env.executor.Schedule(Deadline() + env::seconds(1),
                        [set = future.Setter()] { set(Status::OutcomeUnknown(NotServing())); });
  return future;
}

bool Parts::HasState() { return host.Find(kFirstGroup) != nullptr && host.group().damage().ok(); }

int64_t Parts::Now() { return host.UseClock().NowMs() / 1000; }

std::optional<apply::SiteRole> Parts::RoleOfSite() {
  if (host.identity() == 0) return std::nullopt;
  return apply::ReadSite(host.group().store(), host.identity()).role;
}

const trust::Record& Parts::Stored() {
  std::optional<std::string> bytes = host.group().store().System(trust::kRecordName);
  if (bytes != stored_bytes_) {
    stored_ = trust::DecodeRecord(bytes);
    stored_bytes_ = std::move(bytes);
  }
  return stored_;
}

trust::Command Parts::CommandOf(trust::Change change, auth::Caller caller) {
  const int64_t reached_ms = host.UseClock().ReachedMs().value_or(0);
  return {cluster().id(), reached_ms / 1000, std::move(caller), std::move(change)};
}

Result<trust::Record> Parts::Try(const trust::Command& command) {
  if (Status s = host.group().versions().Check(trust::kRecordedKeys);
      !s.ok() && trust::NeedsRecordedKeys(command.change))
    return Status(s.code(), s.message());
  return trust::Apply(Stored(), command, {host.group().store(), cluster(), users()});
}

bool Parts::WouldAlter(const trust::Change& change) {
  const Result<trust::Record> next = Try(CommandOf(change, {}));
  return next.ok() && codec::Encode(*next) != stored_bytes_;
}

env::Routine<Result<trust::Record>> Parts::Commit(trust::Change change, auth::Caller caller) {
  if (!HasState()) co_return NotServing();
  const env::Future<Status> read = Limited();
  host.group().replica().ReadIndex(Deadline(), read.Setter());
  const Status fresh = co_await read;
  if (!fresh.ok() || !HasState()) co_return fresh.ok() ? NotServing() : fresh;
  const trust::Command command = CommandOf(std::move(change), std::move(caller));
  Result<trust::Record> tried = Try(command);
  if (!tried.ok() || codec::Encode(*tried) == stored_bytes_) co_return tried;
  std::string entry;
  command::Encode(command::Kind::kTrust, codec::Encode(command), &entry);
  const env::Future<Status> proposal = Limited();
  host.group().replica().Propose(entry, Deadline(), background::StatusSetter(proposal));
  const Status applied = co_await proposal;
  if (!applied.ok() || !HasState()) co_return applied.ok() ? NotServing() : applied;
  co_return Stored();
}

env::Routine<Status> Parts::ChangeMembers(std::string command) {
  if (!HasState()) co_return NotServing();
  const env::Future<Status> proposal = Limited();
  host.group().replica().ProposeConfChange(command, Deadline(), background::StatusSetter(proposal));
  const Status applied = co_await proposal;
  co_return applied.ok() && !HasState() ? NotServing() : applied;
}

}  // namespace cairn::pki
