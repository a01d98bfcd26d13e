// BlockSaver: saves the bytes of objects and files that a forerunner lacks, a few windows at once. It
// edits the forerunner's tree of windows, and looks only at the extents that may have changed.
#pragma once

#include <deque>
#include <functional>
#include <future>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "src/operations/backups/repository/tree_edit.h"
#include "src/operations/backups/repository/windows.h"
#include "src/operations/backups/transfer/cluster.h"

namespace cairn::backup {

// Where a tree of windows may be out of date. The default is: anywhere.
struct WindowScope {
  uint64_t settled = 0;                // in all later extents,
  std::vector<uint64_t> changed = {};  // and in these, which are in order
  bool suspect = false;                // it may use packs that are marked as damaged
  blockspb::OldTrash without = {};     // the new tree needs no blocks for these lists
};
// For the windows of `earlier`. `made` has its stores.
Result<WindowScope> FindWindowScope(BlobReader& blobs, const Manifest& earlier,
                                    const Manifest& made, const std::set<PackId>& damaged);

class BlockSaver {
 public:
  // Runs between windows, and each second. `in_doubt`: a call has failed. An error ends the work.
  using Tick = std::function<Status(bool in_doubt)>;

  BlockSaver(Cluster& cluster, Meter& meter, NewPacks& packs, const Tree& base, Tick tick);

  // Adds the bytes to `made`. Those that no disk gives are counted, and left out. The caller holds
  // the cluster's bytes, and has saved `files` since it got `last_extent` with that hold.
  Status Run(const WindowScope& scope, uint64_t last_extent, Manifest* made);
  // For a place that cannot be read. The tree is then written at once, at the end.
  void KeepEditsInMemory() { keeps_edits_ = true; }
  // The forerunner's windows, with all changes so far. Call it from `tick`.
  Result<Tree> Progress();

 private:
  struct Window {
    objects::ExtentId extent;
    uint32_t first = 0;  // block
    BlockSet live = {};
    BlockSet lacked = {};     // by the forerunner
    BlockSet wanted = {};     // to be read now
    std::string before = {};  // its value in the tree
    std::vector<Part> parts = {};
    std::string helper = {};  // the member that saves it; empty: this process
    uint64_t missing = 0;
    Status unanswered = {};  // by the disks, or by the helper
  };

  Status Update(const WindowScope& scope);
  Status UpdateChanged(const std::vector<uint64_t>& changed);
  Status UpdateFrom(uint64_t first);
  Status AddExtents(const blockspb::ListReply& page);
  Status DropUnlisted(uint64_t first, uint64_t end);
  Status AddWindow(Window window, const std::vector<std::string>& near);
  std::string ChooseHelper(const Window& window, const std::vector<std::string>& near);
  void Start(Window window);
  Result<Window> Save(Window window);
  Result<Part> AskHelper(const Window& window);
  Status EndFirst();
  Status End(const Window& window);
  Status Note(std::string key, std::optional<std::string> value);
  Status Edit(EditMode mode);

  Cluster& cluster_;
  Meter& meter_;
  NewPacks& packs_;
  const Tick tick_;
  const Team team_;
  uint64_t number_ = 0;  // of the backup
  BlobReader blobs_;
  std::optional<TreeReader> base_;
  Tree tree_;
  TreeEdits edits_;  // that `tree_` lacks
  bool rewriting_ = false, keeps_edits_ = false;
  blockspb::OldTrash without_;
  std::set<uint64_t> trimmed_;    // the extents with blocks of that trash
  std::set<std::string> listed_;  // the windows of the current page
  uint64_t seen_blocks_ = 0, missing_blocks_ = 0, total_bytes_ = 0;
  uint64_t first_incomplete_ = 0;                 // extent; 0: none
  std::map<std::string, size_t> threads_;         // by helper
  std::map<std::string, env::Time> shunned_;      // helpers that have failed, and until when
  std::deque<std::future<Result<Window>>> open_;  // last, because it waits for the threads
};

// The helper's side: it writes the blocks into the pack that the request names.
Result<blockspb::SaveReply> SaveAsHelper(Cluster& cluster, const Repository& repository,
                                         const blockspb::SaveRequest& request);

}  // namespace cairn::backup
