// SiteJob: a member's work for its cluster's role (docs/internals/standby.md). Each pass takes the next
// step from the site's record and the repository, so any member can go on after any crash.
//
// Its view of the record may be old. That is safe, because each change of the record names the one
// before it, and each mark in the repository is written once.
//
// Pass blocks, and runs on one thread. The other calls are for any thread.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>

#include "src/operations/backups/wiring/backup_flags.h"
#include "src/operations/backups/wiring/member_job.h"
#include "src/operations/sites/site_member.h"
#include "src/operations/sites/sources.h"
#include "src/operations/sites/stage.h"

namespace cairn::standby {

class SiteJob {
 public:
  struct Options {
    std::string member;  // its name
    std::string stage;   // the StageFolder
    std::string master_key_file;
    member::FilesKind::Open open;
  };
  struct Progress {
    apply::SiteBackup applied;
    Status outcome;  // of the last attempt
  };

  // `files` and `member` outlive it.
  SiteJob(env::FileSystem& files, SiteMember& member, Options options);

  void Use(config::BackupConfig config);
  Progress progress() const;
  Status Pass(backup::Cluster& cluster, backup::MemberJob::Turn& turn);

 private:
  Status Attempt();
  Status Open();
  env::Duration Interval() const;
  // A change that has lost to another is no failure: the next pass sees the new record.
  Status Change(apply::SiteRecord next);

  // ---- The site that serves
  Status Serve();
  Status NoteSuccessor();
  Status HandOver();
  Status Settle();

  // ---- The standby
  Status Follow();
  Status Apply(const backup::Manifest& manifest, const placement::StoreMap& map);
  // Returns the label that `files` has then.
  Result<std::string> ApplyFiles(const backup::Manifest& manifest);
  Status Refill(const backup::Manifest* manifest);
  Status RefillFollowed(const backup::Manifest& manifest);
  Status CheckMasterKey();
  Status Pin(NodeId reader, const backup::Manifest& manifest);
  Status Unpin(NodeId reader, const backup::Manifest& kept);
  Status NoteApplied(const backup::Manifest& manifest);

  // ---- Its promotion, in promotion.cc
  Status Promote();
  Status TakeOver();
  Status MakeFinal(const backup::Manifest& manifest);
  Status MakePlan(const backup::Manifest& manifest);
  Status Prepare(const backup::Manifest& manifest);
  Status Switch(uint64_t identity);
  Result<backup::Manifest> Target() const;
  Status MarkDone();
  bool HasQuorum(const placement::StoreMap& map) const;

  env::FileSystem& files_;
  SiteMember& member_;
  const Options options_;

  mutable std::mutex mutex_;  // for these two
  std::optional<config::BackupConfig> wanted_;
  Progress progress_;

  config::BackupConfig config_;
  std::unique_ptr<backup::Place> place_;  // a site that serves needs no key for its poll
  std::unique_ptr<backup::Repository> repository_;
  Sources sources_;
  Stage stage_;
  std::map<NodeId, backup::BackupId> pinned_;  // by reader
  std::optional<env::Time> quorum_since_;
  env::Time next_attempt_, next_scrub_;
  backup::BackupId refilled_without_trash_;
  // Of the present pass:
  backup::Cluster* cluster_ = nullptr;
  SiteView view_;
};

}  // namespace cairn::standby
