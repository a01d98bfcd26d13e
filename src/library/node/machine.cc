#include "src/library/node/machine.h"

#include <algorithm>
#include <utility>

#include "src/base/log.h"
#include "src/env/worker.h"

namespace cairn::node {
namespace {

// About what an entry takes in the log beside its command.
constexpr uint64_t kEntryOverhead = 64;

}  // namespace

Machine::Machine(env::Executor& executor, const Directory& directory, UserState& user,
                 const LoadedSnapshot& from, uint64_t snapshot_after_bytes, Callbacks callbacks)
    : directory_(directory),
      user_(user),
      snapshot_after_bytes_(snapshot_after_bytes),
      callbacks_(std::move(callbacks)),
      applied_(from.file.last),
      roster_(from.roster),
      newest_(from.file),
      newest_conf_(roster_.conf),
      take_(executor, [this] { Take(); }),
      worker_(executor.NewWorker("snapshot-save", env::Priority::kOrdinary)) {}

Machine::Reply Machine::Apply(raft::EntryId id, std::string_view command, bool /*reply_wanted*/) {
  Result<std::string> answer = user_.Apply(id.index, command);
  if (answer.ok() || answer.status().code() == StatusCode::kAborted) {
    Advance(id, command.size());
  } else {
    Fail(answer.status());
  }
  return answer;
}

Machine::Reply Machine::Continue() {
  CHECK(false, "Apply finishes every command");
  return std::nullopt;
}

Result<std::string> Machine::ApplyConf(raft::EntryId id, const raft::ConfState& conf,
                                       std::string_view command, bool /*reply_wanted*/) {
  roster_.Apply(conf, command);
  Advance(id, command.size());
  callbacks_.on_roster();
  return std::string();
}

// A large state is saved less often, so that snapshots cost the disk about as much as the log.
void Machine::Advance(raft::EntryId id, size_t bytes) {
  applied_ = id;
  bytes_since_snapshot_ += bytes + kEntryOverhead;
  if (bytes_since_snapshot_ >= std::max(snapshot_after_bytes_, newest_.bytes)) Flush();
}

void Machine::Take() {
  if (saving_ || failed_ || applied_.index < user_.index()) return;
  Image image{applied_, roster_};
  if (Status s = user_.Freeze(&image); !s.ok()) return Fail(s);
  saving_ = std::move(image);
  bytes_since_snapshot_ = 0;
  env::OnWorker(
      *worker_, [this] { return directory_.Save(*saving_, ending_); },
      [this](const Result<SnapshotFile>& saved) { OnSaved(saved); });
}

void Machine::OnSaved(const Result<SnapshotFile>& saved) {
  const raft::ConfState conf = saving_->roster.conf;
  saving_.reset();
  if (saved.ok()) {
    newest_ = *saved;
    newest_conf_ = conf;
  } else if (saved.status().code() == StatusCode::kResourceExhausted) {
    ++unsaved_;
    why_unsaved_ = saved.status();
    log::Warn("a snapshot could not be saved, so the log grows until the next one",
              {{"error", saved.status()}});
  } else {
    return Fail(saved.status());
  }
  RemoveOldSnapshots();
}

void Machine::Keep(std::string name) {
  kept_ = std::move(name);
  // Otherwise it would remove the file that is being saved.
  if (!saving_ && !failed_) RemoveOldSnapshots();
}

void Machine::RemoveOldSnapshots() {
  worker_->Run(
      [&directory = directory_, needed = std::vector{newest_.name(), kept_}] {
        const Status removed = directory.RemoveSnapshotsBut(needed);
        if (!removed.ok()) log::Warn("an old snapshot could not be removed", {{"error", removed}});
      },
      [] {});
}

void Machine::Fail(const Status& why) {
  failed_ = true;
  callbacks_.on_failure(why);
}

}  // namespace cairn::node
