#include "src/services/mount/machine/subtrees.h"

#include <algorithm>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "src/base/quoted.h"
#include "src/services/mount/machine/old_rules.h"
#include "src/services/mount/machine/view.h"

namespace cairn::mount {
namespace {

// Members keep them in memory, and one frame names all that are full.
constexpr size_t kMaxSubtrees = 65536;
// A few milliseconds of work.
constexpr size_t kNamesJoinedAtOnce = 256;

Status PathError(StatusCode code, std::string_view path, const char* problem) {
  return {code, Reason::kOther, Quoted(path) + problem};
}

Status WaitsForMount(std::string_view path) {
  return PathError(StatusCode::kOutOfRange, path, " waits for a mount");
}

// As View::FolderAt, before this entry.
Ino FollowPath(Metadata& metadata, uint64_t snapshot, Ino from, std::string_view path) {
  const Result<Ino> folder = View(metadata.store(), snapshot).FolderAt(path, from);
  metadata.Note(folder.status());
  return folder.ok() ? *folder : Ino();
}

// In the live tree. 0: there is none.
Ino FindFolder(Metadata& metadata, std::string_view path) {
  if (!format5::SubtreesKeepPaths(metadata.head())) return FollowPath(metadata, 0, kRootIno, path);
  const auto [top, rest] = format5::SplitAtSubtree(metadata.subtrees(), path);
  return FollowPath(metadata, 0, top, rest);
}

Status NoFolder(std::string_view path) {
  return PathError(StatusCode::kNotFound, path,
                   " is not a folder of the file system; make it first");
}

Result<Ino> SubtreeAt(Metadata& metadata, std::string_view path) {
  const Ino top = FindFolder(metadata, path);
  const auto found = metadata.subtrees().find(top);
  if (found != metadata.subtrees().end() &&
      (!format5::SubtreesKeepPaths(metadata.head()) || found->second.path == path))
    return top;
  return PathError(StatusCode::kNotFound, path, " is not a subtree; see `cairn fs subtrees`");
}

// The subtree to which the mount's right confines it. 0: none.
Result<Ino> PermittedSubtree(Metadata& metadata, const cmd::Attach& attach) {
  if (attach.subtree.empty()) return Ino();
  // A running mount keeps its folder through renames, as long as it comes with the same right.
  const auto without_options = [](std::string_view key) { return key.substr(0, key.find(',')); };
  const auto session = metadata.sessions().find(attach.session);
  if (!format5::SubtreesKeepPaths(metadata.head()) && session != metadata.sessions().end() &&
      session->second.subtree != Ino() &&
      without_options(session->second.right) == without_options(attach.right))
    return session->second.subtree;
  const Result<Ino> top = SubtreeAt(metadata, attach.subtree);
  if (!top.ok() || metadata.subtrees().at(*top).path == attach.subtree) return top;
  return PathError(StatusCode::kNotFound, attach.subtree,
                   " is a subtree that was moved here; an operator must confirm that with "
                   "`cairn fs subtree`");
}

// The path is that of the snapshot. But `top` is a live subtree: an earlier one at its path may have been
// another user's.
Result<MountRoot> FindSnapshotRoot(MachineTables& tables, const cmd::Attach& attach, Ino top) {
  const uint64_t number = tables.snapshots.NumberOf(attach.snapshot);
  if (attach.snapshot_number != 0 && attach.snapshot_number != number)
    return PathError(StatusCode::kNotFound, attach.snapshot, ", the mounted snapshot, was removed");
  if (number == 0)
    return PathError(StatusCode::kNotFound, attach.snapshot,
                     " is not among its snapshots; see `cairn fs snapshots`");
  const std::string_view below =
      std::string_view(attach.path).substr(std::min(attach.subtree.size(), attach.path.size()));
  const Ino root = attach.root != Ino()
                       ? attach.root
                       : FollowPath(tables.metadata, number, top != Ino() ? top : kRootIno, below);
  Node node;
  const Result<bool> found =
      View(tables.metadata.store(), number).Get(KeyOf(Table::kNodes, root.value), &node);
  tables.metadata.Note(found.status());
  if (found.ok() && *found && (top == Ino() || top == node.inode.subtree))
    return MountRoot{root, node.inode.subtree, number};
  return PathError(StatusCode::kNotFound, attach.path,
                   top == Ino() ? " is not a folder of that snapshot"
                                : " was not in this subtree when the snapshot was taken");
}

// Whether `holds` is true of the folder, or of one above it.
bool IsOrLiesIn(Nodes& nodes, Ino folder, absl::FunctionRef<bool(Ino, const Inode&)> holds) {
  for (const Node* node = nodes.Find(folder); node != nullptr && folder != kRootIno;
       node = nodes.Find(folder = node->inode.parent)) {
    if (holds(folder, node->inode)) return true;
  }
  return false;
}

Status CheckPlace(MachineTables& tables, Ino parent, std::string_view path) {
  if (tables.metadata.subtrees().size() >= kMaxSubtrees)
    return PathError(StatusCode::kResourceExhausted, path,
                     " is one subtree too many; use another file system");
  if (parent == Ino()) return NoFolder(path.substr(0, path.rfind('/')));
  if (IsOrLiesIn(tables.nodes, parent, [](Ino, const Inode& at) { return at.subtree != Ino(); }))
    return PathError(StatusCode::kFailedPrecondition, path,
                     " lies in another subtree; choose a place outside");
  return OkStatus();
}

// A moved subtree that had this path loses it, so that no rename can hand it to the new one's users.
void GivePath(MachineTables& tables, Ino top, const cmd::MakeSubtree& make) {
  for (const auto& [other, subtree] : tables.metadata.subtrees()) {
    if (other != top && subtree.path == make.path)
      tables.snapshots.RedefineSubtree(other).path.insert(0, "formerly ");
  }
  Subtree& subtree = tables.metadata.subtrees().contains(top)
                         ? tables.snapshots.RedefineSubtree(top)
                         : tables.metadata.ChangeSubtree(top);
  subtree.path = make.path;
  if (make.quota != 0) subtree.quota = make.quota;
}

// The session has the parent's lock.
Result<Ino> AddFolder(MachineTables& tables, SessionId session, Ino parent,
                      const cmd::MakeSubtree& make) {
  const item::Make folder{parent,
                          make.path.substr(make.path.rfind('/') + 1),
                          MakeIno(session, 1),
                          ModeOf(FileType::kDirectory, make.mode),
                          make.uid,
                          make.gid};
  if (Entry entry; tables.metadata.Get(EntryKey(parent, folder.name), &entry)) {
    return PathError(StatusCode::kAlreadyExists, make.path,
                     entry.type != FileType::kDirectory
                         ? " exists, and is not a folder"
                         : " exists, and a folder needs format version 6 to become a subtree");
  }
  StepWork(tables, {.session = session, .ops = {op::Batch{1, {Item{make.time, folder}}}}}).Go();
  return folder.ino;
}

Status AddTop(MachineTables& tables, SessionId session, Ino parent, const cmd::MakeSubtree& make) {
  const Result<Ino> folder = AddFolder(tables, session, parent, make);
  if (!folder.ok()) return folder.status();
  Node* top = tables.nodes.Change(*folder);
  if (top == nullptr) return DamagedRecord();
  top->inode.subtree = *folder;
  GivePath(tables, *folder, make);
  return OkStatus();
}

// A folder on the way to a subtree belongs to root. The next entry finds it, and goes on below it.
Status AddParent(MachineTables& tables, SessionId session, Ino parent, std::string_view path,
                 Timestamp time) {
  const Result<Ino> folder =
      AddFolder(tables, session, parent, {.path = std::string(path), .mode = 0755, .time = time});
  return folder.ok() ? WaitsForMount(path) : folder.status();
}

// False: a mount still has its lock. An inode that is in another subtree stays there.
bool JoinInode(MachineTables& tables, Ino top, Ino ino) {
  const Node* node = tables.nodes.Find(ino);
  if (node == nullptr) tables.metadata.Note(DamagedRecord());
  if (node == nullptr || node->inode.subtree != Ino()) return true;
  if (!tables.locks.Vacate({ino})) return false;
  Inode& inode = tables.nodes.SetInode(ino, node->inode).inode;
  inode.subtree = top;
  if (inode.is_directory() && inode.size > 0) tables.metadata.MarkJoining(top, ino);
  return true;
}

void JoinSomeEntries(MachineTables& tables, Ino top) {
  Metadata& metadata = tables.metadata;
  std::vector<std::pair<std::string, std::string>> folders;  // their keys, and the next names
  const auto add_folder = [&](const mvcc::KeyValue& kv) {
    if (!DecodeRecord(kv.value, &folders.emplace_back(kv.key, "").second))
      metadata.Note(DamagedRecord());
  };
  metadata.Note(ReadPage(metadata.store(), KeyOf(Table::kJoining, top.value),
                         KeyOf(Table::kJoining, top.value + 1), kNamesJoinedAtOnce, add_folder)
                    .status());
  size_t left = kNamesJoinedAtOnce;
  for (const auto& [key, from] : folders) {
    const Ino folder(NumberIn(key, 1));
    std::vector<Entry> entries;
    const auto add_entry = [&](const mvcc::KeyValue& kv) {
      if (!DecodeRecord(kv.value, &entries.emplace_back())) metadata.Note(DamagedRecord());
    };
    const auto rest = ReadPage(metadata.store(), EntryKey(folder, from),
                               KeyOf(Table::kEntries, folder.value + 1), left, add_entry);
    if (!rest.ok()) return metadata.Note(rest.status());
    bool all = true;
    for (const Entry& entry : entries) all = JoinInode(tables, top, entry.ino) && all;
    if (all && *rest) metadata.Put(key, std::string(NameIn(**rest)));
    if (all && !*rest) metadata.Mark(key, false, metadata.ChangeSubtree(top).joining);
    left -= entries.size();
    if (left == 0) return;
  }
}

// The folder may also be a subtree that was moved, or whose adoption has begun.
Status Adopt(MachineTables& tables, Ino top, const cmd::MakeSubtree& make) {
  const std::map<Ino, Subtree>& subtrees = tables.metadata.subtrees();
  const Node* node = tables.nodes.Find(top);
  if (node == nullptr) return DamagedRecord();
  const bool begins = !subtrees.contains(top);
  if (begins) {
    if (Status s = CheckPlace(tables, node->inode.parent, make.path); !s.ok()) return s;
    for (const auto& [other, subtree] : subtrees) {
      if (!subtree.path.empty() &&
          IsOrLiesIn(tables.nodes, other, [top](Ino at, const Inode&) { return at == top; }))
        return PathError(StatusCode::kFailedPrecondition, make.path,
                         " has another subtree in it; see `cairn fs subtrees`");
    }
  }
  if (make.mode != cmd::MakeSubtree::kWithoutOwner &&
      (node->inode.uid != make.uid || node->inode.gid != make.gid)) {
    if (!tables.locks.Vacate({top}, aspect::kAccess | aspect::kGroup))
      return WaitsForMount(make.path);
    Inode& inode = tables.nodes.SetInode(top, node->inode).inode;
    inode.uid = make.uid;
    inode.gid = make.gid;
    inode.ctime = make.time;
  }
  if (!JoinInode(tables, top, top)) return WaitsForMount(make.path);
  GivePath(tables, top, make);
  if (begins) tables.metadata.ChangeSubtree(top).adopted = true;
  JoinSomeEntries(tables, top);
  if (subtrees.at(top).joining > 0) return WaitsForMount(make.path);
  tables.locks.EndOperatorSession();
  return OkStatus();
}

}  // namespace

Result<MountRoot> FindMountRoot(MachineTables& tables, const cmd::Attach& attach) {
  Metadata& metadata = tables.metadata;
  if (metadata.head().cluster != attach.cluster || (attach.path.empty() && attach.snapshot.empty()))
    return MountRoot();
  // First, so that such a user learns nothing of other folders.
  const Result<Ino> top = PermittedSubtree(metadata, attach);
  if (!top.ok()) return top.status();
  if (!attach.snapshot.empty()) return FindSnapshotRoot(tables, attach, *top);
  const Ino root = attach.root != Ino() ? attach.root : FindFolder(metadata, attach.path);
  if (root == Ino()) return NoFolder(attach.path);
  const Node* node = tables.nodes.Find(root);
  const auto subtree = metadata.subtrees().find(node != nullptr ? node->inode.subtree : Ino());
  if (attach.root == Ino() && subtree != metadata.subtrees().end() && subtree->second.joining > 0)
    return PathError(StatusCode::kNotFound, attach.path,
                     " is still becoming a subtree; let `cairn fs subtree` finish, or repeat it");
  if (node == nullptr || (*top != Ino() && *top != node->inode.subtree))
    return PathError(StatusCode::kNotFound, attach.path, " was removed; mount it again");
  return MountRoot{root, node->inode.subtree};
}

Status MakeSubtree(MachineTables& tables, const cmd::MakeSubtree& make) {
  Metadata& metadata = tables.metadata;
  const Ino folder = FindFolder(metadata, make.path);
  if (const auto known = metadata.subtrees().find(folder); known != metadata.subtrees().end() &&
                                                           known->second.path == make.path &&
                                                           known->second.joining == 0)
    return PathError(StatusCode::kAlreadyExists, make.path,
                     " is a subtree already; `cairn fs quota` changes it");
  if (folder != Ino() && !format5::AdoptsNoFolder(metadata.head()))
    return Adopt(tables, folder, make);

  const auto above = [](std::string_view path) { return path.substr(0, path.rfind('/')); };
  std::string_view next = make.path;  // the folder that this entry makes
  Ino parent = FindFolder(metadata, above(next));
  while (make.makes_parents && parent == Ino() && !above(next).empty()) {
    next = above(next);
    parent = FindFolder(metadata, above(next));
  }
  if (Status s = CheckPlace(tables, parent, make.path); !s.ok()) return s;
  if (tables.nodes.Find(parent) == nullptr) return DamagedRecord();
  const Result<SessionId> session = tables.locks.OperatorSession();
  if (!session.ok()) return session.status();
  if (!tables.locks.Seize(*session, {parent})) return WaitsForMount(make.path);
  const Status added = next == make.path ? AddTop(tables, *session, parent, make)
                                         : AddParent(tables, *session, parent, next, make.time);
  tables.locks.End(*session);
  return added;
}

Status SetSubtreeQuota(MachineTables& tables, const cmd::SetQuota& set) {
  const Result<Ino> top = SubtreeAt(tables.metadata, set.path);
  if (top.ok()) tables.snapshots.RedefineSubtree(*top).quota = set.quota;
  return top.status();
}

}  // namespace cairn::mount
