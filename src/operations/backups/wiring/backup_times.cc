#include "src/operations/backups/wiring/backup_times.h"

#include <iterator>
#include <utility>

#include "src/base/checksum.h"
#include "src/base/log.h"
#include "src/base/wire.h"
#include "src/env/worker.h"

namespace cairn::backup {
namespace {

// A time further ahead comes from a wrong clock. It must not hide the true backups until then.
constexpr int64_t kMostAheadMs = 3'600'000;

void WarnUnlessWritten(const Status& written) {
  if (!written.ok()) log::Warn("cannot record the time of the last backup", {{"error", written}});
}

}  // namespace

BackupTimes::BackupTimes(env::Env env, std::string path) : env_(env), path_(std::move(path)) {
  if (!env.files.Exists(path_)) return;
  const Result<std::string> bytes = env::ReadWholeFile(env.files, path_);
  WireReader reader(bytes.ok() ? std::string_view(*bytes) : std::string_view());
  const uint64_t checksum = reader.U64();
  if (reader.ok() && checksum == Checksum(reader.rest()) &&
      times_.ParseFromString(std::string(reader.rest()))) {
    return;
  }
  times_.Clear();
  log::Warn("the times of the last backups are lost here; the other members still know them",
            {{"path", path_}});
}

BackupTimes::~BackupTimes() {
  worker_.reset();
  if (changed_ || writing_) WarnUnlessWritten(env::ReplaceFile(env_.files, path_, Encode()));
}

void BackupTimes::NoteStore(GroupId store, const placement::StoreMap& stores) {
  cairnpb::Backups made;
  (*made.mutable_store_ms())[store.value] = NowMs();
  Merge(made, stores);
}

void BackupTimes::NoteCluster(const placement::StoreMap& stores) {
  cairnpb::Backups made;
  made.set_cluster_ms(NowMs());
  auto& store_ms = *made.mutable_store_ms();
  store_ms[kFirstGroup.value] = made.cluster_ms();
  for (const auto& [group, record] : stores.all()) store_ms[group.value] = made.cluster_ms();
  Merge(made, stores);
}

void BackupTimes::Merge(const cairnpb::Backups& told, const placement::StoreMap& stores) {
  const int64_t latest = NowMs() + kMostAheadMs;
  const auto replaces = [latest](int64_t time, int64_t known) {
    return time > 0 && time <= latest && (time > known || known > latest);
  };
  const auto removed = [&stores](GroupId group) {
    return group != kFirstGroup && group <= stores.last_group() && stores.Find(group) == nullptr;
  };
  if (replaces(told.cluster_ms(), times_.cluster_ms())) {
    times_.set_cluster_ms(told.cluster_ms());
    changed_ = true;
  }
  auto& store_ms = *times_.mutable_store_ms();
  for (const auto& [group, time] : told.store_ms()) {
    if (removed(GroupId(group))) continue;
    if (!replaces(time, store_ms.contains(group) ? store_ms.at(group) : 0)) continue;
    store_ms[group] = time;
    changed_ = true;
  }
  for (auto at = store_ms.begin(); changed_ && at != store_ms.end();)
    at = removed(GroupId(at->first)) ? store_ms.erase(at) : std::next(at);
  Save();
}

std::string BackupTimes::Encode() const {
  const std::string message = times_.SerializeAsString();
  std::string bytes;
  WireWriter(&bytes).U64(Checksum(message));
  return bytes + message;
}

// A failed write is not repeated before the next change.
void BackupTimes::Save() {
  if (writing_ || !std::exchange(changed_, false)) return;
  writing_ = true;
  if (worker_ == nullptr) worker_ = env_.executor.NewWorker("backups", env::Priority::kOrdinary);
  env::OnWorker(
      *worker_, [this, bytes = Encode()] { return env::ReplaceFile(env_.files, path_, bytes); },
      [this](const Status& written) {
        writing_ = false;
        WarnUnlessWritten(written);
        Save();
      });
}

}  // namespace cairn::backup
