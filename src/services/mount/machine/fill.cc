#include "src/services/mount/machine/fill.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

namespace cairn::mount {
namespace {

bool NamesFitTree(MachineTables& tables, const std::vector<cmd::Fill::Name>& names) {
  std::map<Ino, const Inode*> added;
  std::set<std::string> keys;
  const auto find = [&](Ino ino) -> const Inode* {
    if (const auto at = added.find(ino); at != added.end()) return at->second;
    const Node* node = tables.nodes.Find(ino);
    return node != nullptr ? &node->inode : nullptr;
  };
  for (const cmd::Fill::Name& name : names) {
    const Inode* known = find(name.ino);
    if (known != nullptr && (known->is_directory() || known->type() != name.inode.type()))
      return false;
    const Inode* parent = name.ino == kRootIno ? &name.inode : find(name.parent);
    if (parent == nullptr || !parent->is_directory()) return false;
    added.emplace(name.ino, &name.inode);
    if (name.ino == kRootIno) continue;
    const std::string key = EntryKey(name.parent, name.name);
    Entry entry;
    if (!IsValidName(name.name) || !keys.insert(key).second || tables.metadata.Get(key, &entry))
      return false;
  }
  return true;
}

bool FitsTree(MachineTables& tables, const cmd::Fill& fill) {
  const auto is_in_file = [&](const cmd::Fill::Range& range) {
    const Node* node = tables.nodes.Find(range.ino);
    return node != nullptr && node->inode.type() == FileType::kRegular &&
           range.length <= kChunkBytes && range.offset <= node->inode.size &&
           range.length <= node->inode.size - range.offset;
  };
  return NamesFitTree(tables, fill.names) && std::ranges::all_of(fill.ranges, is_in_file) &&
         std::ranges::all_of(fill.inline_ranges, is_in_file) &&
         (fill.life == 0 || tables.nodes.Find(kRootIno) != nullptr);
}

// Links and entries are counted anew, because a file may have had names outside the copied folder.
void AddCopiedName(MachineTables& tables, const cmd::Fill::Name& name) {
  const bool directory = name.inode.is_directory();
  const Ino around = name.ino == kRootIno ? Ino() : tables.nodes.Find(name.parent)->inode.subtree;
  if (Node* known = tables.nodes.Change(name.ino)) {
    ++known->inode.links;
    // A file of an adopted subtree may have an earlier name outside.
    if (known->inode.subtree == Ino()) known->inode.subtree = around;
  } else {
    Node node{name.inode};
    node.inode.links = directory ? 2 : 1;
    if (directory) {
      node.inode.size = 0;
      node.inode.parent = name.parent;
    }
    node.inode.subtree = around;
    if (!name.subtree.empty() && directory) {
      node.inode.subtree = name.ino;
      tables.metadata.ChangeSubtree(name.ino) = {
          .path = name.subtree, .quota = name.quota, .adopted = name.adopted()};
    }
    tables.nodes.Add(name.ino, std::move(node));
    if (!name.xattrs.empty())
      tables.metadata.Put(KeyOf(Table::kXattrs, name.ino.value), name.xattrs);
    // No later session may make an inode of this number.
    uint64_t& last_session = tables.metadata.head().last_session;
    last_session = std::max(last_session, CreatorOf(name.ino).value);
  }
  if (name.ino == kRootIno) return;
  tables.metadata.Put(EntryKey(name.parent, name.name), Entry{name.ino, name.inode.type()},
                      /*fresh=*/true);
  Inode& parent = tables.nodes.Change(name.parent)->inode;
  ++parent.size;
  if (directory) ++parent.links;
}

void AddCopiedBytes(Contents& contents, std::span<const cmd::Fill::Range> ranges,
                    std::span<const NewSegment> segments, std::string_view inline_data) {
  CHECK(contents.BeginPayload(segments, inline_data), "the floor is 0 until the file system opens");
  for (const cmd::Fill::Range& range : ranges) {
    contents.SetCipherHead(range.cipher_head);
    contents.Write(range.ino, range.offset, range.length);
  }
  contents.EndPayload();
}

}  // namespace

Result<bool> ApplyFill(MachineTables& tables, const cmd::Fill& fill) {
  Metadata& metadata = tables.metadata;
  if (metadata.head().life != 0) return false;
  const std::string key = KeyOf(Table::kFill);
  FillProgress progress;
  if (!metadata.Get(key, &progress)) metadata.Put(key, progress);
  metadata.head().counted = UINT64_MAX;
  if (fill.number != progress.number + 1) return false;
  if (!FitsTree(tables, fill))
    return Status(StatusCode::kDataLoss, Reason::kOther,
                  "the records of the origin do not fit together");
  for (const cmd::Fill::Name& name : fill.names) AddCopiedName(tables, name);
  AddCopiedBytes(tables.contents, fill.ranges, fill.segments, {});
  AddCopiedBytes(tables.contents, fill.inline_ranges, {}, fill.inline_data);
  if (fill.life == 0) {
    metadata.Put(key, FillProgress{fill.number, fill.cursor});
    return false;
  }
  metadata.Delete(key);
  metadata.head().life = fill.life;
  return true;
}

}  // namespace cairn::mount
