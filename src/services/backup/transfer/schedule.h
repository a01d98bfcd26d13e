// Schedule: one member's part in making backups regularly.
//
// Members agree through the repository. The one that made the last backup makes the next, and the
// others step in when it is late. So members with different repositories each fill their own. Two
// backups at once do no harm.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "proto/cairn/backup.pb.h"
#include "src/services/backup/repository/repository.h"
#include "src/services/backup/transfer/cluster.h"
#include "src/services/common/retention.h"

namespace cairn::backup {

// A cluster without an identity prunes nothing. Its schedule reports that beyond this many overdue
// backups, so that an ordinary rolling upgrade stays healthy.
inline constexpr size_t kMostOverdueBackups = 30;

class Schedule {
 public:
  struct Options {
    std::string member;  // its name
    int64_t every_seconds = 0;
    std::optional<frontend::Retention> keep;
    uint64_t bytes_a_second = 0;
  };
  explicit Schedule(Options options) : options_(std::move(options)) {}

  // Makes a backup if it is this member's turn, and prunes. A backup with gaps is an error. `rank`
  // counts the members before this one. It blocks.
  Status Look(Cluster& cluster, const Repository& repository, size_t rank);
  // From the end of the last Look to the next.
  env::Duration pause() const { return pause_; }
  // When the newest whole backup of the schedule began, as far as it knows. 0: never.
  int64_t last_whole_seconds() const { return last_whole_seconds_; }

 private:
  Result<int64_t> SecondsToWait(const Repository& repository, const cairnpb::BackupPlan& plan,
                                size_t rank);
  Status Prune(Cluster& cluster, const Repository& repository, const cairnpb::BackupPlan& plan);

  const Options options_;
  env::Duration pause_{0};
  env::Time next_prune_;
  Status pruned_;
  int64_t last_whole_seconds_ = 0;
  bool looked_ = false;
};

// Notices that backups have stopped. A schedule that hangs in a dead folder reports no failure.
class ScheduleWatch {
 public:
  // 0: there is no schedule.
  ScheduleWatch(int64_t every_seconds, env::Time now)
      : every_seconds_(every_seconds), changed_(now) {}

  // Takes Schedule::last_whole_seconds. Returns for how long that has stood still, if it is too long.
  std::optional<env::Duration> Observe(int64_t last_whole_seconds, env::Time now);

 private:
  int64_t every_seconds_;
  int64_t last_whole_seconds_ = 0;
  env::Time changed_;
};

}  // namespace cairn::backup
