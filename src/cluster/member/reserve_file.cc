#include "src/cluster/member/reserve_file.h"

#include <utility>

#include "src/base/log.h"
#include "src/cluster/background/report.h"
#include "src/env/worker.h"
#include "src/store/mvcc/tables/stored_file.h"

namespace cairn::member {
namespace {

constexpr env::Duration kReservePollInterval = env::seconds(3);
// So a member that lives for seconds, as in tests, pays nothing. Also the pause after a failure.
constexpr env::Duration kTakeReserveAfter = env::seconds(60);

}  // namespace

ReserveFile::ReserveFile(env::Env env, std::string path)
    : env_(env), path_(std::move(path)), take_after_(env.executor.Now() + kTakeReserveAfter) {
  Poll();
}

// The file has two thirds of what the member keeps free, and goes when less than a third is left.
// So the disk still counts as nearly full afterwards.
void ReserveFile::Poll() {
  const env::Time now = env_.executor.Now();
  const env::Duration wait = kReservePollInterval - (now - env::Time()) % kReservePollInterval;
  timer_.At(now + wait, [this] { Poll(); });
  const auto space = env_.files.Space(env::ParentOf(path_));
  if (!space.ok() || taking_) return;
  worker_.reset();
  const uint64_t kept = mvcc::tables::ReserveBytes(space->total_bytes);
  const uint64_t free = space->free_bytes;
  // Whatever still fills the disk would take this room too.
  const bool settled = std::exchange(free_before_, free) <= free;
  if (free < kept / 3 && settled && env_.files.Exists(path_)) {
    whole_ = false;
    const Status removed = env_.files.Remove(path_);
    if (removed.ok()) log::Warn("the disk is full, so the member gives up its reserve file");
  } else if (!whole_ && kept > 0 && free >= 3 * kept && now >= take_after_) {
    Take(kept / 3 * 2);
  }
}

// Some file systems must write all the bytes.
void ReserveFile::Take(uint64_t bytes) {
  taking_ = true;
  worker_ = env_.executor.NewWorker("reserve", env::Priority::kBackground);
  const auto allocate = [this, bytes] {
    const auto file = env_.files.Open(path_, env::OpenMode::kCreate);
    return file.ok() ? (*file)->Allocate(bytes) : file.status();
  };
  env::OnWorker(*worker_, allocate, [this](const Status& taken) {
    background::LogFailure("reserve room on the disk")(taken);
    whole_ = taken.ok();
    take_after_ = env_.executor.Now() + kTakeReserveAfter;
    taking_ = false;
  });
}

}  // namespace cairn::member
