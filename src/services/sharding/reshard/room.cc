#include "src/services/sharding/reshard/room.h"

#include "src/cluster/member/group_member.h"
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

void GuardRoom(ShardCopy& copy, const std::string& self, const ReshardOptions& options) {
  if (copy.machine().phase() != ShardMachine::Phase::kImporting) return;
  member::GroupMember& group = copy.group();
  env::Executor& executor = group.env().executor;
  const env::Time next = executor.Now() + kBetweenRoomChecks;
  const Status room =
      CheckRoom(group.env().files, env::ParentOf(group.ScratchFolder({})), self, options);
  if (!room.ok()) {
    Call(copy.calls(), copy.store().root(), Place::kLeader,
         AskToStop{group.id().value, room.message()}, next, [](const auto&) {});
  }
  executor.Schedule(next, [&copy, self, &options] { GuardRoom(copy, self, options); });
}

}  // namespace cairn::sharding::reshard
