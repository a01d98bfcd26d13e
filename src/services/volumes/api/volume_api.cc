#include "src/services/volumes/api/volume_api.h"

#include <algorithm>
#include <chrono>
#include <functional>
#include <utility>

#include "src/base/fields.h"
#include "src/base/invalid.h"
#include "src/base/wire.h"
#include "src/services/volumes/api/session_stream.h"
#include "src/services/volumes/state/history.h"

namespace cairn::volumes {

template <class Visit>
void VolumeApi::ForEachStream(Visit visit) {
  for (auto at = streams_.begin(); at != streams_.end();) {
    const uint64_t number = at->first;
    visit(*at->second);
    at = streams_.upper_bound(number);
  }
}

VolumeApi::VolumeApi(VolumeParts parts) : parts_(std::move(parts)), duties_(parts_) {
  parts_.machine.SetObserver(
      [this](const std::optional<Machine::Progress>& progress) { OnApplied(progress); });
  parts_.machine.SetAppendObserver(std::bind_front(&Duties::OnAppended, &duties_));
  // So a copy that loses its leader still knows its age, also if nobody has read from it.
  const auto refresh = [this] {
    Refresh(background::LogFailure("learn a replica's age", parts_.name));
  };
  refresh();
  refresh_timer_.Every(std::chrono::minutes(1), refresh);
}

VolumeApi::~VolumeApi() {
  ForEachStream([](SessionStream& stream) { stream.Leave(); });
  parts_.machine.SetObserver(nullptr);
  parts_.machine.SetAppendObserver(nullptr);
}

std::unique_ptr<http::StreamHandler> VolumeApi::Open(const etcd::Callers& callers,
                                                     const http::CallInfo& info,
                                                     http::StreamCall call) {
  auto stream = std::make_unique<SessionStream>(*this, ++last_stream_, callers, info, call);
  streams_.emplace(last_stream_, stream.get());
  ++parts_.stats->sessions;
  return stream;
}

void VolumeApi::Forget(uint64_t stream) {
  streams_.erase(stream);
  --parts_.stats->sessions;
}

void VolumeApi::Keep(const frontend::Incoming<kKeepCall>& call) {
  const uint64_t keep_ms = call.request;
  auto answer = lifetime_.Guard([this, call](const Result<std::string>& set) {
    const Result<Snapshot> oldest = set.ok() ? OldestCommit(parts_.store) : set.status();
    if (!oldest.ok()) return call.Fail(oldest.status());
    call.Answer(Kept{parts_.machine.keep_ms(), oldest->time_ms});
  });
  if (keep_ms == 0) {
    return Refresh([answer = std::move(answer)](const Status& fresh) mutable {
      answer(apply::EmptyReply(fresh));
    });
  }
  if (keep_ms < InMs(parts_.times.least_keep))
    return call.Fail(Invalid("the history must be at least 5 minutes long"));
  parts_.replica.Propose(CommandOf(kKeepCommand, {keep_ms}), call.deadline, std::move(answer));
}

void VolumeApi::OnReplicaChanged() {
  duties_.OnReplicaChanged();
  if (parts_.replica.leader() == kNobody) return;
  ForEachStream([](SessionStream& stream) { stream.OnNewLeader(); });
}

void VolumeApi::OnApplied(const std::optional<Machine::Progress>& progress) {
  duties_.OnApplied(progress);
  for (const uint64_t number : std::exchange(awaiting_, {})) {
    if (const auto found = streams_.find(number); found != streams_.end())
      found->second->OnApplied();
  }
}

void VolumeApi::Refresh(replica::Replica::ReadDone done) {
  parts_.replica.ReadIndex(parts_.Deadline(),
                           lifetime_.Guard([this, asked = parts_.executor.BootTime(),
                                            done = std::move(done)](const Status& status) mutable {
                             if (status.ok())
                               fresh_at_ = std::max(fresh_at_.value_or(asked), asked);
                             done(status);
                           }));
}

uint64_t VolumeApi::AgeMs(uint64_t wanted_ms) {
  const uint64_t age =
      fresh_at_ ? InMs(parts_.executor.BootTime() - *fresh_at_) + 1 : Begin::kAnyAge;
  // This only asks ahead. If it fails, a reader soon asks for itself, and gets the error.
  if (age > wanted_ms / 2 && !std::exchange(refreshing_, true))
    Refresh([this](const Status&) { refreshing_ = false; });
  return age;
}

void VolumeApi::KeepTicking() {
  if (tick_timer_.waiting()) return;
  tick_timer_.After(parts_.times.tick,
                    [this] { ForEachStream([](SessionStream& stream) { stream.Tick(); }); });
}

}  // namespace cairn::volumes
