#include "src/cluster/member/repair/failure_handler.h"

#include "src/base/log.h"
#include "src/cluster/member/host_context.h"
#include "src/cluster/member/repair/recheck.h"
#include "src/env/disk_reads.h"

namespace cairn::member {
namespace {

// The pause before retrying something that other processes may have prevented.
constexpr env::Duration kPause = env::seconds(5);
// With this much free space, a flush did not fail for lack of it.
constexpr uint64_t kEnoughFreeBytes = 1 << 30;

}  // namespace

void FailureHandler::OnFailure(const Status& why) {
  if (!replica_.stopped().ok()) return;
  if (why.code() == StatusCode::kAborted) return host_.Reopen(state_.group);
  if (why.code() == StatusCode::kDataLoss && state_.damage.ok()) {
    if (Status s = state_.home.MarkDamaged(why.message()); !s.ok()) {
      log::Error("could not record that the state is damaged", {{"error", s}});
      return replica_.Stop(s);
    }
  }
  state_failed_ = true;
  replica_.Stop(why);
}

// A lack of descriptors or memory is temporary, and closing the group releases those that it holds.
void FailureHandler::OnUnreadable(const Status& why) {
  const bool worked = replica_.stopped().ok();
  OnFailure(why);
  if (!worked || why.code() != StatusCode::kResourceExhausted) return;
  env_.executor.Schedule(env_.executor.Now() + kPause, [this] { host_.Reopen(state_.group); });
}

// Resources are exhausted: if the disk has room, descriptors or memory are lacking.
void FailureHandler::OnFlushFailed(const Status& why) {
  if (why.code() == StatusCode::kResourceExhausted) {
    const auto space = env_.files.Space(options_.store_folder);
    if (space.ok() && space->free_bytes > kEnoughFreeBytes) return OnUnreadable(why);
  }
  OnFailure(why);
}

// Runs in its own turn, because the reader is still on the stack.
void FailureHandler::OnReadFailed(const Status& why) {
  if (why.code() != StatusCode::kDataLoss) return;
  env_.executor.Post([this, why] { OnFailure(why); });
}

// The first group's loop has the record of the rejoin request, and stops all other groups.
void FailureHandler::OnPromisesLost(const std::string& why) {
  Host& first = host_.context().first();
  const auto record = [&first, why](const env::Reply<Status>& stop) {
    first.OnPromisesLost(why, stop);
  };
  env::Ask<Status>(env_.executor, first.executor(), record,
                   [this](const Status& stop) { replica_.Stop(stop); });
  replica_.Stop({StatusCode::kDataLoss, why});  // without waiting for another loop
}

// The next opening finds out what is damaged, and what the member may still promise. It ends the
// process while the whole disk fails, or if a member alone still cannot read the file. So the
// failure then gets time to pass, and LocalGroups restarts the member.
void FailureHandler::OnReplicaStopped() {
  if (replica_.stopped().code() != StatusCode::kDataLoss) return;
  const std::string& folder = state_failed_ ? options_.store_folder : host_.options().wal.directory;
  if (env::ProbeDisk(env_.files, folder).code() == StatusCode::kInternal) return;
  if (!state_failed_) return host_.RestartSoon();
  const bool waits = host_.cluster().alone && state_.group == kFirstGroup &&
                     DamageMayPass(state_.home) &&
                     !Recheck(env_.files, options_.files, state_.home).ok();
  if (!waits) host_.Reopen(state_.group);
}

}  // namespace cairn::member
