#include "src/services/volumes/wiring/console_calls.h"

#include "src/services/volumes/wiring/store_kind.h"

namespace cairn::volumes {
namespace {

Result<std::string> VolumeAsJson(const console::ConsoleRequest& request, member::StoreCopy& group) {
  if (!request.root && !group.directory().CheckCaller(request.InStores()).ok())
    return console::NoRight("use this volume");
  const Machine& volume = MachineOf(group);
  JsonObject json;
  json.Number("bytes", volume.head().size).Number("commit_ms", volume.head().time_ms);
  return json.Number("keep_ms", volume.keep_ms()).End();
}

}  // namespace

void AddVolumeCalls(console::ConsoleCalls& calls) {
  constexpr console::ConsoleCall kVolume{"volume", "target", console::Level::kRead,
                                         audit::Kind::kAccess};
  calls.Add(kVolume, [&host = calls.host](const console::ConsoleRequest& request) {
    return console::ReadStore(host, request.Get("target"), placement::kVolumeKind, request.deadline,
                              std::bind_front(VolumeAsJson, request));
  });
}

}  // namespace cairn::volumes
