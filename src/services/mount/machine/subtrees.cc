#include "src/services/mount/machine/subtrees.h"

#include <string>
#include <string_view>

#include "src/base/quoted.h"
#include "src/base/text.h"

namespace cairn::mount {
namespace {

// Members keep them in memory, and one frame names all that are full.
constexpr size_t kMaxSubtrees = 65536;
// A command that is not repeated holds mounts up for this long.
constexpr uint32_t kOperatorLeaseSeconds = 2;

Status PathError(StatusCode code, std::string_view path, const char* problem) {
  return {code, Reason::kOther, Quoted(path) + problem};
}

// The top of the subtree whose path is `path`, or begins it. 0: none.
Ino SubtreeAround(const Metadata& metadata, std::string_view path) {
  Ino found;
  size_t longest = 0;
  for (const auto& [top, subtree] : metadata.subtrees()) {
    const size_t size = subtree.path.size();
    if (size <= longest || !path.starts_with(subtree.path) ||
        (path.size() > size && path[size] != '/'))
      continue;
    found = top;
    longest = size;
  }
  return found;
}

Result<Ino> SubtreeAt(const Metadata& metadata, std::string_view path) {
  const Ino top = SubtreeAround(metadata, path);
  if (top != Ino() && metadata.subtrees().at(top).path == path) return top;
  return PathError(StatusCode::kNotFound, path, " is not a subtree; see `cairn fs subtrees`");
}

// A subtree keeps its path if a folder above it is renamed. So nobody can put another in its place.
Result<Ino> FolderAt(Metadata& metadata, std::string_view path) {
  const Ino top = SubtreeAround(metadata, path);
  Entry entry{top == Ino() ? kRootIno : top};
  const size_t known = top == Ino() ? 0 : metadata.subtrees().at(top).path.size();
  for (const std::string_view name : Split(path.substr(known), '/')) {
    if (name.empty()) continue;
    if (!metadata.Get(EntryKey(entry.ino, name), &entry) || entry.type != FileType::kDirectory)
      return PathError(StatusCode::kNotFound, path,
                       " is not a folder of the file system; make it first");
  }
  return entry.ino;
}

Result<SessionId> OperatorSession(MachineTables& tables) {
  for (const auto& [id, session] : tables.metadata.sessions()) {
    if (session.is_operator() && !session.evicted) return id;
  }
  const Result<SessionId> id = tables.locks.Attach({.cluster = tables.metadata.head().cluster,
                                                    .host = "cairn fs subtree",
                                                    .lease_seconds = kOperatorLeaseSeconds});
  if (id.ok()) tables.metadata.ChangeSession(*id).link = 0;
  return id;
}

// The session has the parent's lock.
Status AddTop(MachineTables& tables, SessionId session, Ino parent, const cmd::MakeSubtree& make) {
  const item::Make folder{parent,
                          make.path.substr(make.path.rfind('/') + 1),
                          MakeIno(session, 1),
                          ModeOf(FileType::kDirectory, make.mode),
                          make.uid,
                          make.gid};
  if (Entry entry; tables.metadata.Get(EntryKey(parent, folder.name), &entry)) {
    return PathError(
        StatusCode::kAlreadyExists, make.path,
        " exists, but a subtree begins empty; rename it, make the subtree, and move its files in");
  }
  StepWork(tables, {.session = session, .ops = {op::Batch{1, {Item{make.time, folder}}}}}).Go();
  Node* top = tables.nodes.Change(folder.ino);
  if (top == nullptr) return DamagedRecord();
  top->inode.subtree = folder.ino;
  tables.metadata.ChangeSubtree(folder.ino) = {make.path, make.quota};
  return OkStatus();
}

}  // namespace

Result<Ino> FindMountRoot(MachineTables& tables, const cmd::Attach& attach) {
  if (attach.path.empty() || tables.metadata.head().cluster != attach.cluster) return kRootIno;
  // First, so that such a user learns nothing of other folders.
  const Result<Ino> top =
      attach.subtree.empty() ? Ino() : SubtreeAt(tables.metadata, attach.subtree);
  if (!top.ok()) return top;
  const Result<Ino> root =
      attach.root != Ino() ? attach.root : FolderAt(tables.metadata, attach.path);
  if (!root.ok()) return root;
  const Node* node = tables.nodes.Find(*root);
  if (node != nullptr && (*top == Ino() || *top == node->inode.subtree)) return root;
  return PathError(StatusCode::kNotFound, attach.path, " was removed; mount it again");
}

Status MakeSubtree(MachineTables& tables, const cmd::MakeSubtree& make) {
  Metadata& metadata = tables.metadata;
  if (SubtreeAt(metadata, make.path).ok())
    return PathError(StatusCode::kAlreadyExists, make.path,
                     " is a subtree already; `cairn fs quota` changes it");
  if (metadata.subtrees().size() >= kMaxSubtrees)
    return PathError(StatusCode::kResourceExhausted, make.path,
                     " is one subtree too many; use another file system");
  const Result<Ino> parent = FolderAt(metadata, make.path.substr(0, make.path.rfind('/')));
  if (!parent.ok()) return parent.status();
  const Node* node = tables.nodes.Find(*parent);
  if (node == nullptr) return DamagedRecord();
  if (node->inode.subtree != Ino())
    return PathError(StatusCode::kFailedPrecondition, make.path,
                     " lies in another subtree; choose a place outside");

  const Result<SessionId> session = OperatorSession(tables);
  if (!session.ok()) return session.status();
  tables.locks.RequestLock(*session, {{*parent}, LockMode::kExclusive});
  tables.locks.Take(*session, {*parent});
  if (!Locks::Holds(node->content, *session, LockMode::kExclusive))
    return PathError(StatusCode::kOutOfRange, make.path, " waits for a mount");
  const Status added = AddTop(tables, *session, *parent, make);
  tables.locks.End(*session);
  return added;
}

Status SetSubtreeQuota(Metadata& metadata, const cmd::SetQuota& set) {
  const Result<Ino> top = SubtreeAt(metadata, set.path);
  if (top.ok()) metadata.ChangeSubtree(*top).quota = set.quota;
  return top.status();
}

}  // namespace cairn::mount
