// SiteJob: does the tasks that protocol/machine.h names for a member. It decides nothing itself.
//
// Pass blocks, and runs on one thread. The other calls are for any thread.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>

#include "src/env/log_limit.h"
#include "src/operations/backups/wiring/backup_flags.h"
#include "src/operations/backups/wiring/member_job.h"
#include "src/operations/sites/cards.h"
#include "src/operations/sites/marks.h"
#include "src/operations/sites/site_member.h"
#include "src/operations/sites/sources.h"
#include "src/operations/sites/stage.h"

namespace cairn::standby {

// How often a standby looks for the next backup of such a schedule.
env::Duration PollIntervalFor(uint64_t every_seconds);

class SiteJob {
 public:
  struct Options {
    std::string member;  // its name
    std::string stage;   // the StageFolder
    std::string master_key_file;
    member::FilesKind::Open open;
    env::Duration election_timeout;
  };
  struct Progress {
    apply::SiteBackup applied;
    Rival rival;
    Status outcome;  // of the last pass
  };

  // `files` and `member` outlive it.
  SiteJob(env::FileSystem& files, SiteMember& member, Options options);

  void Use(config::BackupConfig config);
  Progress progress() const;
  Status Pass(backup::Cluster& cluster, backup::MemberJob::Turn& turn);

 private:
  // Returns whether a pass may now find something new to do.
  bool TakeView(MemberView view);
  Status RunTasks();
  Status Perform(const Step& step);
  Status PerformOn(Task task, const backup::Manifest& manifest);
  env::Duration Interval() const;
  Status Open();
  SiteMarks marks() const { return SiteMarks(*repository_); }
  Status CheckHas(const apply::SiteBackup& backup) const;
  // Into `manifest_`.
  Status Load(const apply::SiteBackup& backup);

  // ---- The site that serves, in hand_over.cc
  Status CatchUp();
  Status AwaitStandbys(const backup::Manifest& made, env::Duration took);
  Result<apply::SiteBackup> SaveLast();
  Result<backup::Manifest> SaveWhole();
  Status Settle();

  // ---- The standby, in following.cc
  Result<Offer> Survey();
  // Its failure must not hold the standby up, so it only logs that.
  void ServeLogins();
  Status CheckLocks();
  placement::StoreMap MapFor(const backup::Manifest& manifest) const;
  void NoteStores(const placement::StoreMap& map);
  Status Apply(const backup::Manifest& manifest, const placement::StoreMap& map);
  // Aborted until no client can write there.
  Result<FilesView> ReadFencedFiles();
  // Returns the label that `files` has then.
  Result<std::string> ApplyFiles(const backup::Manifest& manifest);
  // Returns the master key that the bytes need.
  Result<uint64_t> Feed(const backup::Manifest& manifest);
  Status Fetch(const backup::Manifest& manifest);
  Status CheckMasterKey();
  Status Pin(NodeId reader, const backup::Manifest& manifest);
  Status Unpin(NodeId reader, const backup::Manifest& kept);
  void ReadApplied();
  Status NoteApplied(const backup::Manifest& manifest);

  // ---- Its promotion, in promotion.cc
  Status VerifyStage(const backup::Manifest& manifest);
  Result<apply::Rehearsal> Rehearse();
  Result<uint64_t> TakeOver();
  Result<std::string> MakePlan(const backup::Manifest& manifest);
  Status Prepare(const apply::SiteBackup& backup);
  Status Switch(uint64_t identity);

  env::FileSystem& files_;
  SiteMember& member_;
  const Options options_;

  mutable std::mutex mutex_;  // for these two
  std::optional<config::BackupConfig> wanted_;
  Progress progress_;

  config::BackupConfig config_;
  std::unique_ptr<backup::Repository> repository_;
  Sources sources_;
  Stage stage_;
  CardWriter card_{member_};
  env::LogLimit card_warnings_;
  backup::Manifest manifest_;
  std::map<NodeId, backup::BackupId> pinned_;  // by reader
  env::Time step_since_, next_pass_, next_scrub_;
  // The change that follows a long task may lose to another. These spare the next pass that task.
  uint64_t caught_up_for_ = 0, stage_verified_for_ = 0;  // an order
  std::pair<uint64_t, apply::Rehearsal> rehearsed_;      // likewise
  std::pair<NodeId, apply::SiteBackup> saved_last_;      // behind this fence
  // Of the present pass:
  backup::Cluster* cluster_ = nullptr;
  MemberView view_;
  Findings found_;
};

}  // namespace cairn::standby
