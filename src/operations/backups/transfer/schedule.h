// Schedule: one member's part in making backups regularly.
//
// Members agree through the repository. The one that made the last backup makes the next, and the
// others step in when it is late. So members with different repositories each fill their own. Two
// backups at once do no harm.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "proto/cairn/backup.pb.h"
#include "src/operations/backups/repository/marks.h"
#include "src/operations/backups/transfer/cluster.h"
#include "src/services/frontend/retention.h"

namespace cairn::backup {

// What a schedule has seen. Any thread may read it, also while a backup hangs.
struct ScheduleNews {
  std::atomic<int64_t> last_whole_seconds = 0;  // when the newest whole backup began; 0: unknown
  std::atomic<int64_t> age_seconds = 0;         // of that backup, when it was seen
  std::atomic<uint64_t> attempts = 0;           // backups of this member, also failed ones
  std::atomic<bool> has_turn = false;           // no other member has saved since its last attempt
  std::atomic<uint64_t> damaged_packs = 0;
  std::atomic<bool> prunes_free_nothing = false;  // the bucket keeps the old versions
};

class Schedule {
 public:
  struct Options {
    std::string member;  // its name
    int64_t every_seconds = 0;
    std::optional<frontend::Retention> keep;
    uint64_t bytes_a_second = 0;
    int64_t check_every_seconds = 0;  // 0: never
  };
  explicit Schedule(Options options,
                    std::shared_ptr<ScheduleNews> news = std::make_shared<ScheduleNews>())
      : options_(std::move(options)), news_(std::move(news)) {}

  // Makes a backup if it is this member's turn. A backup with gaps is an error. `rank` counts the
  // members before this one. It blocks. The Caretaker does the rest.
  Status Poll(Cluster& cluster, const Repository& repository, size_t rank);
  // From the end of the last Poll to the next.
  env::Duration pause() const { return pause_; }

 private:
  Result<int64_t> SecondsToWait(const Repository& repository, const cairnpb::BackupPlan& plan,
                                size_t rank);
  void NoteWhole(const Manifest& backup, int64_t now, const Marks& marks);

  const Options options_;
  const std::shared_ptr<ScheduleNews> news_;
  env::Duration pause_{0};
  uint64_t since_ = 0;  // the next backup needs none before this number
  bool polled_ = false;
};

// Notices that backups have stopped. A schedule that hangs in a dead folder reports no failure.
class ScheduleWatch {
 public:
  explicit ScheduleWatch(env::Time now) : changed_(now) {}

  // Takes the ScheduleNews. Returns for how long the time has stood still. The first one counts with
  // its age, so that a restart hides nothing.
  env::Duration Observe(int64_t last_whole_seconds, env::Time now, int64_t age_seconds = 0);

 private:
  int64_t last_whole_seconds_ = 0;
  env::Time changed_;
};

}  // namespace cairn::backup
