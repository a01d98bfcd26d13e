#include "src/services/sharding/reshard/room.h"

#include "src/cluster/background/report.h"
#include "src/cluster/member/key_store_copy.h"
#include "src/services/sharding/reshard/messages.h"
#include "src/services/sharding/state/shard_machine.h"

namespace cairn::sharding::reshard {
namespace {

constexpr env::Duration kBetweenRoomChecks = env::milliseconds(100);

}  // namespace

Status CheckRoom(env::FileSystem& files, const std::string& folder, const std::string& self,
                 const ReshardOptions& options) {
  const Result<env::DiskSpace> space = files.Space(folder);
  if (!space.ok() || space->free_bytes >= options.spare_bytes ||
      static_cast<double>(space->free_bytes) >=
          options.spare_share * static_cast<double>(space->total_bytes))
    return OkStatus();
  return {StatusCode::kResourceExhausted, "the disk of " + self + " has only " +
                                              std::to_string(space->free_bytes >> 20) +
                                              " MiB free; make room there"};
}

env::Routine<> GuardRoom(ShardCopy& copy, std::string self, const ReshardOptions& options) {
  member::KeyStoreCopy& group = copy.group();
  env::Executor& executor = group.env().executor;
  const std::string folder(env::ParentOf(group.ScratchFolder({})));
  while (copy.machine().phase() == ShardMachine::Phase::kImporting) {
    const Status room = CheckRoom(group.env().files, folder, self, options);
    if (!room.ok()) {
      Call(copy.calls(), copy.store().root(), Place::kLeader,
           AskToStop{group.id().value, room.message()}, executor.Now() + kBetweenRoomChecks,
           background::LogFailure("stop a copy that lacks room", group.name()));
    }
    co_await env::Sleep(executor, kBetweenRoomChecks);
  }
}

}  // namespace cairn::sharding::reshard
