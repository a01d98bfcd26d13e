#include "src/services/volumes/wiring/store_kind.h"

#include <functional>
#include <string>
#include <utility>

#include "src/base/check.h"
#include "src/base/fixed_words.h"
#include "src/base/quoted.h"
#include "src/services/router/etcd_front_end.h"
#include "src/services/volumes/api/volume_api.h"

namespace cairn::volumes {
namespace {

// Ties the API of one volume to its group and its site.
class ServedVolume {
 public:
  ServedVolume(etcd::StoreApi& store, VolumeParts parts)
      : group_(store.group()), api_(std::move(parts)) {
    group_.SetQueryHandler(kLockQuery, std::bind_front(&Duties::OnQuery, &api_.duties()));
    group_.replica_observers().Add(this, [this] { api_.OnReplicaChanged(); });
    etcd::EtcdApi& services = store.services();
    store.site().HandleStream(std::string(kSessionPath),
                              [this, &services](const http::CallInfo& info, http::StreamCall call) {
                                return api_.Open(services.callers(), info, call);
                              });
    services.Serve(frontend::Bind(kKeepCall, std::bind_front(&VolumeApi::Keep, &api_)));
  }
  ServedVolume(const ServedVolume&) = delete;
  ServedVolume& operator=(const ServedVolume&) = delete;
  ~ServedVolume() {
    group_.replica_observers().Remove(this);
    group_.SetQueryHandler(kLockQuery, nullptr);
  }

 private:
  member::StoreCopy& group_;
  VolumeApi api_;
};

// Through the default store, a member without any volume also learns which calls it must pass on.
void RefuseCalls(etcd::StoreApi& store) {
  const auto refusal = [&group = store.group()] {
    return Status(StatusCode::kFailedPrecondition,
                  "the store " + Quoted(group.name()) + " " + FixedWords(Reason::kNotAVolume));
  };
  store.site().HandleStream(std::string(kSessionPath),
                            [refusal](const http::CallInfo&, http::StreamCall call) {
                              call.Finish(refusal());
                              return std::unique_ptr<http::StreamHandler>();
                            });
  store.site().HandleUnary(store.services().methods().Declare(kKeepCall),
                           [refusal](const http::CallInfo&, std::string_view,
                                     http::UnaryCall call) { call.Fail(refusal()); });
}

}  // namespace

void AddStoreKind(member::HostOptions& options, size_t most_patch_bytes) {
  member::StoreKind kind = options.kinds.at(std::string(placement::kEtcdKind));
  kind.make = [most_patch_bytes](const member::MachineParts& parts) {
    return Machine::Make(parts, most_patch_bytes);
  };
  kind.adjust = [](member::GroupOptions& group) { group.auto_compaction = {}; };
  options.kinds[std::string(placement::kVolumeKind)] = std::move(kind);
}

Machine& MachineOf(member::StoreCopy& group) {
  CHECK(group.kind() == placement::kVolumeKind);
  return static_cast<Machine&>(group.kind_applier());
}

void ServeVolumes(router::EtcdFrontEnd& front_end, NodeId self, const VolumeTimes& times,
                  const std::shared_ptr<VolumeStats>& stats) {
  front_end.ExtendAll([self, times, stats, meter = front_end.meter()](etcd::StoreApi& store) {
    member::StoreCopy& group = store.group();
    if (group.kind() != placement::kVolumeKind) return RefuseCalls(store);
    store.Keep(std::make_shared<ServedVolume>(
        store, VolumeParts{.executor = group.env().executor,
                           .replica = group.replica(),
                           .store = group.store(),
                           .machine = MachineOf(group),
                           .directory = group.directory(),
                           .alarms = group.alarms(),
                           .versions = group.versions(),
                           .catch_up = store.services().catch_up(),
                           .quota = store.services().quota(),
                           .board = group.board(),
                           .self = self,
                           .name = group.name(),
                           .has_copy = [&group](NodeId id) { return group.record().IsHolder(id); },
                           .read_failed = [&group](const Status& why) { group.OnReadFailed(why); },
                           .times = times,
                           .stats = stats,
                           .memory = store.site().options().memory,
                           .meter = meter}));
  });
}

}  // namespace cairn::volumes
