// VolumeApi: serves the sessions of one volume on this member, and has what they share. It lives from
// the group's opening to its closing.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include "src/base/lifetime.h"
#include "src/env/timer.h"
#include "src/net/http/server.h"
#include "src/services/frontend/call_table.h"
#include "src/services/volumes/api/duties.h"
#include "src/services/volumes/api/keep.h"
#include "src/services/volumes/api/parts.h"

namespace cairn::etcd {
class Callers;
}

namespace cairn::volumes {

class SessionStream;

class VolumeApi {
 public:
  // It becomes the machine's observer.
  explicit VolumeApi(VolumeParts parts);
  VolumeApi(const VolumeApi&) = delete;
  VolumeApi& operator=(const VolumeApi&) = delete;
  ~VolumeApi();

  // The handlers of kSessionPath and kKeepCall.
  std::unique_ptr<http::StreamHandler> Open(const etcd::Callers& callers,
                                            const http::CallInfo& info, http::StreamCall call);
  void Keep(const frontend::Incoming<kKeepCall>& call);
  void OnReplicaChanged();

  const VolumeParts& parts() const { return parts_; }
  Duties& duties() { return duties_; }

  // ---- For its streams

  // Like Replica::ReadIndex.
  void Refresh(replica::Replica::ReadDone done);
  // How long ago this copy certainly had all acknowledged commits. If that is more than half of
  // `wanted_ms`, it refreshes in the background, so that frequent readers never wait.
  uint64_t AgeMs(uint64_t wanted_ms);
  // Has SessionStream::Tick called while any stream is busy.
  void KeepTicking();
  // Has the stream's OnApplied called once, after the next entry with a command.
  void TellOfNextEntry(uint64_t stream) { awaiting_.push_back(stream); }
  void Forget(uint64_t stream);

 private:
  void OnApplied(const std::optional<Machine::Progress>& progress);
  // `visit` may end any stream.
  template <class Visit>
  void ForEachStream(Visit visit);

  const VolumeParts parts_;
  Duties duties_;
  std::map<uint64_t, SessionStream*> streams_;  // their calls own them
  uint64_t last_stream_ = 0;
  std::vector<uint64_t> awaiting_;
  std::optional<env::Time> fresh_at_;  // a BootTime, which also runs while the machine sleeps
  bool refreshing_ = false;
  env::Timer tick_timer_{parts_.executor}, refresh_timer_{parts_.executor};
  Lifetime lifetime_;
};

}  // namespace cairn::volumes
