// Cache: the records whose locks the session has, with the journal's items applied.
//
// Its functions take the lock for the call. If they return null, false or kLacking, the call waits
// or has a failure, and its body returns kLacking. Records stay in place while the call holds them.
#pragma once

#include <absl/container/node_hash_map.h>
#include <absl/functional/function_ref.h>

#include <array>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "src/services/mount/client/journal.h"
#include "src/services/mount/client/listing.h"
#include "src/services/mount/client/locks.h"
#include "src/services/mount/client/reader.h"

namespace cairn::mount {

class Cache {
  struct SeekState;

 public:
  // The state of a call that asks for holes, from one run to the next.
  using Seeking = std::shared_ptr<SeekState>;

  Cache(Context& context, GatewaySession& link, Calls& calls, Journal& journal, LockCache& locks,
        Reader& reader);

  const Inode* Get(Call& call, Ino ino, LockMode mode = LockMode::kShared);
  // Gets the inode of a name, too, and asks ahead if a listing is being worked through.
  bool GetNamed(Call& call, Ino directory, std::string_view name, LockMode mode,
                std::optional<Entry>* entry);
  const FileLocks* GetFileLocks(Call& call, Ino ino, LockMode mode);

  // These follow a Get. `in_order`: later names are needed too.
  bool Find(Call& call, Ino directory, std::string_view name, std::optional<Entry>* entry,
            bool in_order = false);
  // As Listing::Walk. It waits only if it cannot visit anything.
  bool Walk(Call& call, Ino directory, std::string_view after,
            absl::FunctionRef<bool(std::string_view, Entry)> visit);
  // Whether a program has listed it under this lock.
  bool IsListed(Ino directory) { return DirectoryOf(directory).listed; }
  const Inode& InodeOf(Ino ino) const { return nodes_.at(ino).inode; }
  const Xattrs& XattrsOf(Ino ino) const;
  Reader::File FileOf(Ino ino) const;
  const FileLocks& FileLocksOf(Ino ino) const { return file_locks_.at(ino); }

  // Only the store knows a file's holes. These follow a Get, and return 0, kLacking or an errno.
  int Seek(Call& call, Ino ino, bool hole, Seeking& seeking, uint64_t* offset);
  // Makes Inode::stored exact, as of a moment during the call.
  int CountStored(Call& call, Ino ino, Seeking& seeking);
  bool IsCounted(Ino ino) const { return nodes_.at(ino).counted; }

  // Applies the item, and adds it to the journal. Returns as Apply does.
  int Change(Call& call, Item item, const SharedBytes& data = {});

  // Null without the lock.
  const Inode* Peek(Ino ino) const;
  // A path for each of `inodes`, as far as the cache knows it. Adds the directories above them.
  std::map<Ino, std::string> FindPaths(std::set<Ino>& inodes) const;
  // Removes the file locks of a session that has ended.
  void DropFileLocksOf(SessionId session);

  void OnGranted(wire::Granted& granted);
  void OnLost(LockId id, absl::FunctionRef<bool(Ino)> is_known_to_kernel);
  void OnForgottenByKernel(Ino ino);
  void KeepWithinLimits();

 private:
  class Editor;

  struct Directory {
    explicit Directory(bool empty) : listing(empty) {}

    Listing listing;
    bool fetching = false;
    bool gone = false;     // with its snapshot
    CallId fresh_for = 0;  // the list of snapshots was asked for after this call began
    Waiters waiters;
    bool listed = false;            // by a program
    std::array<size_t, 2> ahead{};  // the next number of shared and exclusive locks to ask for
    size_t descents = 0;            // subdirectories that a program has listed
    size_t scouts = 0;              // subdirectories that were scouted
    std::string last_scouted;
  };
  struct Node {
    Inode inode;
    uint64_t tenure = 0;
    uint64_t version = 0;
    bool counted = true;
    std::unique_ptr<Xattrs> xattrs;
    std::unique_ptr<Directory> directory;
  };

  Node& Add(Ino ino, Inode inode);
  void SetXattrs(Node& node, Xattrs xattrs);
  Directory& DirectoryOf(Ino ino);
  void Fetch(Call& call, Ino ino, const std::string& from, uint32_t limit);
  // A snapshot is taken without a lock. So a call that needs to know all asks for a newer list than itself.
  bool RefreshSnapshots(Call& call);
  void AskAhead(Ino directory, std::string_view name, FileType type, LockMode mode);
  // A program that lists one subdirectory after another walks the tree. *Scouts* then fetch the next
  // ones, with all below them, until they have seen `budget` names.
  void OnDescent(Ino parent);
  void Scout(Ino directory, const std::shared_ptr<size_t>& budget);

  Context& context_;
  GatewaySession& link_;
  Calls& calls_;
  Journal& journal_;
  LockCache& locks_;
  Reader& reader_;

  absl::node_hash_map<Ino, Node> nodes_;
  absl::node_hash_map<Ino, FileLocks> file_locks_;
  // The last directory and name of inodes in use whose entries have left the cache. Only for FindPaths.
  absl::node_hash_map<Ino, std::pair<Ino, std::string>> last_places_;
  uint64_t last_version_ = 0;
  env::Time stats_files_until_;  // so long, a walk counts as one that looks at each file
  size_t names_ = 0;             // in all listings
};

}  // namespace cairn::mount
