// A file system. A user gets what a mount with its permission would show in a snapshot. Besides, each
// inode on the way must allow it today if it still exists, and so must the one that now has its path.
#include <algorithm>
#include <set>
#include <utility>
#include <variant>

#include "src/base/checksum.h"
#include "src/base/text.h"
#include "src/operations/past/tree.h"
#include "src/services/mount/client/acl.h"
#include "src/services/mount/machine/snapshots.h"
#include "src/services/mount/machine/sources.h"
#include "src/services/mount/machine/view.h"

namespace cairn::past {
namespace {

using mount::Ino;
using mount::KeyOf;
using mount::Table;

// `source` outlives the result.
mount::View ViewOf(Source& source, uint64_t snapshot) {
  const auto read = [&source](std::string_view from, std::string_view to, size_t most,
                              mvcc::RecordVisitor visit) -> Result<std::optional<std::string>> {
    Result<RecordPage> page = source.Page(std::string(from), std::string(to), most);
    if (!page.ok()) return page.status();
    for (const Record& record : page->records) visit(record.key, record.value);
    return std::move(page->rest);
  };
  return {read, snapshot};
}

struct FoundInode {
  Ino ino;
  mount::Inode inode{};
  mount::Xattrs xattrs{};
  Ino namesake{};  // has its path and type today; 0: none has, or nobody has looked
};
using MaybeInode = Result<std::optional<FoundInode>>;

MaybeInode ReadInode(const mount::View& view, Ino ino) {
  mount::Node node;
  Result<bool> exists = view.Get(KeyOf(Table::kNodes, ino.value), &node);
  if (!exists.ok()) return exists.status();
  if (!*exists) return std::optional<FoundInode>();
  FoundInode found{ino, std::move(node.inode)};
  if (found.inode.xattr_bytes > 0)
    exists = view.Get(KeyOf(Table::kXattrs, ino.value), &found.xattrs);
  if (!exists.ok()) return exists.status();
  return std::optional(std::move(found));
}

uint64_t StampOfInode(const FoundInode& found) {
  const mount::Inode& inode = found.inode;
  if (inode.is_directory()) return 0;
  return Checksum(codec::Encode(found.ino, inode.size, inode.mtime, inode.ctime)) | 1;
}

class SavedFiles final : public Tree {
 public:
  SavedFiles(TreeParts parts, uint64_t snapshot)
      : parts_(std::move(parts)), snapshot_(snapshot), view_(ViewOf(*parts_.then, snapshot)) {}

  Result<std::optional<Item>> Find() override {
    const MaybeInode found = Resolve();
    if (!found.ok()) return found.status();
    if (!*found) return std::optional<Item>();
    const Result<Item> item = ItemOf(**found);
    if (!item.ok()) return item.status();
    return std::optional(*item);
  }

  Result<ItemPage> List(const std::string& from) override {
    const Result<FoundInode> folder =
        Open(mount::FileType::kDirectory, mount::kMayRead | mount::kMaySearch);
    if (!folder.ok()) return folder.status();
    std::vector<Record> entries;
    const auto add = [&entries](std::string_view key, std::string_view value) {
      entries.push_back({std::string(mount::NameIn(key)), std::string(value)});
    };
    const auto rest = view_.Page(mount::EntryKey(folder->ino, from),
                                 KeyOf(Table::kEntries, folder->ino.value + 1), kPageItems, add);
    if (!rest.ok()) return rest.status();
    ItemPage page;
    if (*rest) page.next = mount::NameIn(**rest);
    size_t bytes = 0;
    for (const Record& record : entries) {
      if (bytes >= kPageBytes) return ItemPage{std::move(page.items), record.key};
      mount::Entry entry;
      if (!mount::DecodeRecord(record.value, &entry)) return mount::DamagedRecord();
      MaybeInode child = Reach(entry.ino);
      if (!child.ok()) return child.status();
      if (!*child) continue;
      if (!(*child)->xattrs.empty()) {
        if (Status s = FindNamesake(folder->namesake, record.key, &**child); !s.ok()) return s;
      }
      Result<Item> item = ItemOf(**child);
      if (!item.ok()) return item.status();
      item->name = record.key;
      page.items.push_back(*std::move(item));
      bytes += (*child)->inode.xattr_bytes + (*child)->inode.target.size();
    }
    return page;
  }

  Result<ItemBytes> Read(uint64_t offset) override {
    const Result<FoundInode> file = Open(mount::FileType::kRegular, mount::kMayRead);
    if (!file.ok()) return file.status();
    const uint64_t size = file->inode.size;
    ItemBytes read{StampOfInode(*file)};
    if (offset >= size) return read;
    const Result<std::optional<Record>> record = FirstChunk(file->ino, offset);
    if (!record.ok()) return record.status();
    const uint64_t index = *record ? mount::NumberIn((*record)->key, 1) : 0;
    const uint64_t base = *record ? std::min(index * mount::kChunkBytes, size) : size;
    read.zeros = std::max(base, offset) - offset;
    if (base == size) return read;
    mount::Chunk chunk;
    if (!mount::DecodeRecord((*record)->value, &chunk)) return mount::DamagedRecord();
    const auto from = static_cast<uint32_t>(std::max(base, offset) - base);
    const auto to = static_cast<uint32_t>(std::min<uint64_t>(size - base, mount::kChunkBytes));
    for (const mount::Piece& piece : mount::PiecesWithin(chunk, from, to)) {
      const Result<std::string> bytes = BytesOf(file->ino, index, piece);
      if (!bytes.ok()) return bytes.status();
      read.bytes.resize(piece.start - from);
      read.bytes += *bytes;
    }
    read.bytes.resize(to - from);
    return read;
  }

 private:
  // Sets `right_` and `top_`. A permission for a plain folder, or for a moved subtree, opens nothing.
  Status ChooseRight() {
    if (parts_.today == nullptr) return OkStatus();
    const mount::View today = ViewOf(*parts_.today, 0);
    for (const FolderRight& right : parts_.permit.rights.folders) {
      const Result<Ino> top = today.FolderAt(right.path);
      if (!top.ok()) return top.status();
      mount::Subtree subtree;
      const Result<bool> found = today.Get(KeyOf(Table::kSubtrees, top->value), &subtree);
      if (!found.ok()) return found.status();
      if (subtree.path != right.path) continue;
      right_ = right;
      top_ = *top;
      return OkStatus();
    }
    return Forbidden(parts_.name);
  }

  // Whether the source has a whole file system, and the snapshot.
  Result<bool> HasState() const {
    const mount::View own = ViewOf(*parts_.then, 0);
    mount::Head head;
    mount::Snapshot snapshot;
    const Result<bool> opened = own.Get(KeyOf(Table::kHead), &head);
    if (!opened.ok()) return opened;
    if (head.incomplete() || snapshot_ == 0) return !head.incomplete();
    return own.Get(KeyOf(Table::kSnapshots, snapshot_), &snapshot);
  }

  MaybeInode Reach(Ino ino) const {
    MaybeInode found = ReadInode(view_, ino);
    if (found.ok() && *found && !right_.path.empty() && (*found)->inode.subtree != top_)
      found->reset();
    return found;
  }

  bool checks_modes() const {
    return parts_.today != nullptr && (parts_.user.uid != 0 || right_.squashed);
  }

  // Editors replace a file's inode, so a later chmod reaches only the new one.
  Status FindNamesake(Ino folder, std::string_view name, FoundInode* then) const {
    if (!checks_modes() || folder == Ino()) return OkStatus();
    mount::Entry entry;
    const Result<bool> found = ViewOf(*parts_.today, 0).Get(mount::EntryKey(folder, name), &entry);
    if (found.ok() && *found && entry.type == then->inode.type()) then->namesake = entry.ino;
    return found.status();
  }

  MaybeInode Resolve() {
    if (Status s = ChooseRight(); !s.ok()) return s;
    const Result<bool> exists = HasState();
    if (!exists.ok()) return exists.status();
    if (!*exists) return std::optional<FoundInode>();
    MaybeInode at = Reach(top_);
    if (at.ok() && *at) (*at)->namesake = top_;
    const std::string below = parts_.name.path.substr(right_.path.size());
    for (const std::string_view name : Split(below, '/')) {
      if (!at.ok() || !*at) break;
      if (name.empty()) continue;
      if (!(*at)->inode.is_directory()) return std::optional<FoundInode>();
      if (Status s = Check(**at, mount::kMaySearch); !s.ok()) return s;
      mount::Entry entry;
      const Result<bool> found = view_.Get(mount::EntryKey((*at)->ino, name), &entry);
      if (!found.ok()) return found.status();
      if (!*found) return std::optional<FoundInode>();
      const Ino folder_today = (*at)->namesake;
      at = Reach(entry.ino);
      if (!at.ok() || !*at) break;
      if (Status s = FindNamesake(folder_today, name, &**at); !s.ok()) return s;
    }
    return at;
  }

  Result<FoundInode> Open(mount::FileType type, uint32_t needed) {
    const MaybeInode found = Resolve();
    if (!found.ok()) return found.status();
    if (!*found || (*found)->inode.type() != type) return Absent(parts_.name);
    if (Status s = Check(**found, needed); !s.ok()) return s;
    return **found;
  }

  Status Check(const FoundInode& then, uint32_t needed) const {
    if (!checks_modes()) return OkStatus();
    const UnixUser& user = parts_.user;
    const auto mapped = [this](uint32_t id) {
      return id == 0 && right_.squashed ? mount::kNobodyId : id;
    };
    const auto is_in_group = [&](uint32_t gid) {
      return gid == mapped(user.gid) || (user.uid != 0 && std::ranges::count(user.groups, gid) > 0);
    };
    const auto permits = [&](const FoundInode& each) {
      return mount::IsPermitted(each.inode, each.xattrs, mapped(user.uid), is_in_group, needed);
    };
    bool permitted = permits(then);
    for (const Ino ino : std::set{then.ino, then.namesake}) {
      if (ino == Ino()) continue;
      const MaybeInode today = ReadInode(ViewOf(*parts_.today, 0), ino);
      if (!today.ok()) return today.status();
      permitted = permitted && (!*today || permits(**today));
    }
    if (permitted) return OkStatus();
    return Forbidden(parts_.name, "its mode or that of a folder above it keeps out the uid " +
                                      std::to_string(mapped(user.uid)));
  }

  Result<Item> ItemOf(const FoundInode& found) const {
    const mount::Inode& inode = found.inode;
    const bool is_regular = inode.type() == mount::FileType::kRegular;
    Item item{.has_bytes = is_regular,
              .is_folder = inode.is_directory(),
              .size = is_regular ? inode.size : 0,
              .changed_ns = inode.mtime,
              .stamp = StampOfInode(found),
              .mode = inode.mode,
              .uid = inode.uid,
              .gid = inode.gid,
              .target = inode.target};
    if (found.xattrs.empty()) return item;
    const Status readable = Check(found, mount::kMayRead);
    if (!readable.ok() && readable.code() != StatusCode::kPermissionDenied) return readable;
    for (const auto& [name, value] : found.xattrs) {
      if (name == mount::kAccessAcl || name == mount::kDefaultAcl ||
          (name.starts_with("user.") && readable.ok()))
        item.xattrs[name] = value;
    }
    return item;
  }

  // The chunk with this offset, or else the next one.
  Result<std::optional<Record>> FirstChunk(Ino ino, uint64_t offset) const {
    std::optional<Record> first;
    const auto take = [&first](std::string_view key, std::string_view value) {
      first = Record{std::string(key), std::string(value)};
    };
    std::optional<std::string> next = KeyOf(Table::kChunks, ino.value, offset / mount::kChunkBytes);
    while (next && !first) {
      auto rest = view_.Page(*next, KeyOf(Table::kChunks, ino.value + 1), 1, take);
      if (!rest.ok()) return rest.status();
      next = *std::move(rest);
    }
    return first;
  }

  Result<std::string> BytesOf(Ino ino, uint64_t chunk, const mount::Piece& piece) const {
    Result<mount::Source> place = mount::SourceOf(ViewOf(*parts_.then, 0), ino, chunk, piece);
    if (!place.ok()) return place.status();
    if (const auto* slice = std::get_if<objects::Slice>(&*place)) return parts_.then->Read(*slice);
    if (const auto* plain = std::get_if<SharedBytes>(&*place)) return std::string(plain->view());
    auto& encrypted = std::get<mount::EncryptedBytes>(*place);
    if (Status s = parts_.then->DecryptInline(encrypted.place, &encrypted.bytes); !s.ok()) return s;
    return encrypted.bytes;
  }

  const TreeParts parts_;
  const uint64_t snapshot_;
  const mount::View view_;
  FolderRight right_;
  Ino top_ = mount::kRootIno;
};

}  // namespace

std::unique_ptr<Tree> FileTree(TreeParts parts, uint64_t snapshot) {
  return std::make_unique<SavedFiles>(std::move(parts), snapshot);
}

Result<std::vector<Origin>> SnapshotsIn(Source& source) {
  const Result<RecordPage> page =
      source.Page(KeyOf(Table::kSnapshots), mount::EndOf(Table::kSnapshots), mount::kMaxSnapshots);
  if (!page.ok()) return page.status();
  std::vector<Origin> moments;
  for (const Record& record : page->records) {
    mount::Snapshot snapshot;
    if (!mount::DecodeRecord(record.value, &snapshot)) return mount::DamagedRecord();
    moments.push_back({Origin::Kind::kSnapshot, snapshot.time * 1000,
                       static_cast<int64_t>(mount::NumberIn(record.key, 0)), snapshot.name});
  }
  return moments;
}

}  // namespace cairn::past
