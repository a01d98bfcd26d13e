// BackupTimes: when the cluster, and each store, was last backed up through any member.
//
// Members pass all of them on with their vitals, and each keeps the newest times in a file
// (docs/reference/formats/disk.md#identity). So the times outlive restarts and the member that sent
// the backup, and need neither a majority nor a format version. Nothing but warnings depends on
// them.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "proto/cairn/monitor.pb.h"
#include "src/base/types.h"
#include "src/cluster/placement/store_map.h"
#include "src/env/env.h"

namespace cairn::backup {

class BackupTimes {
 public:
  // Reads the file. A missing or damaged one counts as empty.
  BackupTimes(env::Env env, std::string path);
  BackupTimes(const BackupTimes&) = delete;
  BackupTimes& operator=(const BackupTimes&) = delete;
  // Writes what is not written yet.
  ~BackupTimes();

  const cairnpb::Backups& times() const { return times_; }

  // A backup has been sent whole just now. `stores` is the present map.
  void NoteStore(GroupId store, const placement::StoreMap& stores);
  void NoteCluster(const placement::StoreMap& stores);
  // Takes the times that are newer, and forgets the stores that were removed.
  void Merge(const cairnpb::Backups& told, const placement::StoreMap& stores);

 private:
  int64_t NowMs() const { return env_.executor.UnixNanos() / 1'000'000; }
  std::string Encode() const;
  void Save();

  const env::Env env_;
  const std::string path_;
  cairnpb::Backups times_;
  bool changed_ = false;  // since the last write began
  bool writing_ = false;
  std::unique_ptr<env::Worker> worker_;  // made for the first write
};

}  // namespace cairn::backup
