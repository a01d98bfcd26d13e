// Takes snapshots: on request, and by a file system's schedule.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "src/services/mount/cleaner/parts.h"

namespace cairn::mount {

// With a clone's group, it names the snapshot that is taken for that clone.
inline constexpr std::string_view kClonePrefix = ".clone-";

// It first waits for the journals of the mounts, for up to half of its time. Returns the sessions that
// have not answered. It does not wait for lapsed ones. The references outlive the routine.
env::Routine<Result<std::vector<SessionId>>> FlushAndSnapshot(env::Executor& executor,
                                                              replica::Replica& replica,
                                                              const Machine& machine,
                                                              const cmd::TakeSnapshot& take,
                                                              env::Time deadline);

// Repeats an operator's command while it waits for mounts, for up to half of its time. OutOfRange: it
// still waits. The references outlive the routine.
env::Routine<Status> ProposeUntilApplied(env::Executor& executor, replica::Replica& replica,
                                         const Command& command, env::Time deadline);

// What the schedule wants at `now`, in seconds since 1970. It removes a snapshot only once
// its successor exists, and only if `may_remove`.
std::optional<Command> NextBySchedule(const Snapshots& snapshots, int64_t now,
                                      bool may_remove = true);

}  // namespace cairn::mount
