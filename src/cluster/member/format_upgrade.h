// FormatUpgrade: lets this member's log and stores take their newest formats, once the cluster has
// agreed on the version that has them. Until then the member can go back to an earlier release.
//
// The log is marked first. An earlier release opens it before any store, and so ends before it can
// take the new files for damage.
#pragma once

#include <functional>
#include <utility>

#include "src/base/lifetime.h"
#include "src/base/log.h"
#include "src/cluster/version/versions.h"
#include "src/env/executor.h"
#include "src/replication/wal/wal.h"

namespace cairn::member {

class FormatUpgrade {
 public:
  // The references outlive it. `upgrade_files`: see FilesKind::upgrade.
  FormatUpgrade(env::Executor& executor, const version::Versions& versions, wal::Wal& log,
                std::function<void()> upgrade_files, env::Duration interval)
      : executor_(executor),
        versions_(versions),
        log_(log),
        upgrade_files_(std::move(upgrade_files)),
        interval_(interval) {
    Look();
  }

 private:
  void Look() {
    if (versions_.agreed() < version::kObjects) return LookAfter(interval_);
    log_.Upgrade(lifetime_.Guard([this](const Status& marked) {
      if (marked.ok()) return upgrade_files_();
      log::Warn("the log could not be marked as upgraded; will try again", {{"error", marked}});
      LookAfter(env::seconds(60));
    }));
  }
  void LookAfter(env::Duration pause) {
    executor_.Schedule(executor_.Now() + pause, lifetime_.Guard([this] { Look(); }));
  }

  env::Executor& executor_;
  const version::Versions& versions_;
  wal::Wal& log_;
  const std::function<void()> upgrade_files_;
  const env::Duration interval_;
  Lifetime lifetime_;
};

}  // namespace cairn::member
