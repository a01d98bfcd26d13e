// Stage: a member's copies of the followed site's stores, beside its own data. Each is a set of sorted
// files that no group uses, so a backup's changes go straight into it, in one atomic step.
//
//   standby/GROUP     the followed store with that group, laid out as a group's folder
//   standby/files     at a promotion: the state of the standby's own store `files`
//   standby/applied   the last backup that this member has applied, for the status
//   standby/plan      see switch.h
//
// All calls block.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "src/cluster/member/snapshots/file_sets.h"
#include "src/cluster/placement/store_map.h"
#include "src/operations/backups/repository/repository.h"

namespace cairn::standby {

// In the family `system` of a staged set: its Label.
inline constexpr std::string_view kLabelKey = "p";

// One store of one backup.
struct Label {
  // Without that store, it has an empty one.
  static Label Of(const backup::Manifest& manifest, std::string_view store);
  static std::optional<Label> Parse(std::string_view bytes);
  std::string Encode() const;

  const backup::SavedStore& store() const { return manifest.stores.front(); }
  bool HasSameState(const Label& other) const;
  // Whether backup::VisitChanges may be tried.
  bool LeadsTo(const Label& later) const;

  backup::Manifest manifest;  // with only that store
};

// The map of a cluster of these members with the backup's stores. All members get the same, and a
// change of the members moves few stores. `files` is in it if `has_files`, whatever the backup has.
// A store that would lack a majority without those that are `away` goes to the others.
placement::StoreMap MapOf(const backup::Manifest& manifest, const std::vector<NodeId>& members,
                          const std::vector<NodeId>& away, bool has_files);

std::string StageFolder(const std::string& data_dir);
// Where the stage has the state of a group of that map. A shard's is under its root's number.
std::string StagedFolder(const std::string& stage, const placement::StoreRecord& store);

class Stage {
 public:
  Stage(env::FileSystem& files, member::FilesKind::Open open, std::string folder)
      : files_(files), open_(std::move(open)), folder_(std::move(folder)) {}

  // Brings the stores that `map` gives to `self` to this backup, and removes all others. `files` is
  // left out. After an error or a crash, each store is wholly at its earlier backup or at this one.
  Status Advance(const backup::Repository& repository, const backup::Manifest& manifest,
                 const placement::StoreMap& map, NodeId self, const std::function<bool()>& stops);

  // No scrub of a group reads these files, so their damage would show only after a promotion. A
  // round reads all stores, some files in each step. The next Advance replaces a damaged store.
  void BeginScrub();   // unless a round is running
  Status ScrubSome();  // an error says nothing about the files
  Status ScrubAll(const std::function<bool()>& stops);

 private:
  struct Work {
    const backup::Repository& repository;
    const std::function<bool()>& stops;
    std::string folder;
    Label to;
  };

  Status AdvanceStore(const Work& work);
  Status Update(const Work& work);
  Status Rebuild(const Work& work);
  Status RemoveOthers(const std::vector<Work>& wanted);
  // Returns whether it has read the store's last file.
  Result<bool> VerifySome(const std::string& folder);

  env::FileSystem& files_;
  const member::FilesKind::Open open_;
  const std::string folder_;
  std::map<std::string, Label> labels_;         // by folder; so an idle store is not opened
  std::set<std::string> unscrubbed_, damaged_;  // folders
  std::string verified_;  // the last file that the scrub has read of the first unscrubbed store
};

}  // namespace cairn::standby
