#include "src/services/mount/machine/origin.h"

#include <algorithm>

#include "src/base/quoted.h"
#include "src/services/mount/machine/encrypted.h"

namespace cairn::mount {
namespace {

// These keep an entry and a turn of the loop short.
constexpr size_t kRecordsPerFill = 256;
constexpr size_t kRecordBytesPerFill = 256 << 10;
constexpr size_t kCursorDepth = 64;
constexpr size_t kEntriesPerRead = 16;  // those behind a folder are read again

Status GetExisting(const View& view, std::string_view key, auto* record) {
  const Result<bool> found = view.Get(key, record);
  return found.ok() && !*found ? DamagedRecord() : found.status();
}

}  // namespace

struct Origin::Cursor {
  std::vector<std::string> folders;  // from the top down: the key at which each goes on
  std::string chunk = KeyOf(Table::kChunks, 0, 0);  // the key at which the bytes go on
  uint32_t start = 0;                               // in that chunk
  // Not 0: the cursor had forgotten its place in the folder, which is behind the entry of this one.
  Ino left;

  bool Read(const FillProgress& progress) {
    const auto has_inode = [](const std::string& key) { return key.size() >= 9; };
    return progress.number == 0 || (codec::Decode(progress.cursor, folders, chunk, start, left) &&
                                    has_inode(chunk) && std::ranges::all_of(folders, has_inode));
  }
};

Result<FillNeed> ReadFillNeed(mvcc::Store& incomplete) {
  FillNeed need;
  const Result<bool> found = ReadRecord(incomplete, KeyOf(Table::kFill), &need.progress);
  if (!found.ok()) return found.status();
  Origin::Cursor cursor;
  if (!cursor.Read(need.progress)) return DamagedRecord();
  if (need.progress.number == 0 || !cursor.folders.empty()) return need;
  const auto read = ReadPage(incomplete, KeyOf(Table::kNodes, NumberIn(cursor.chunk, 0)),
                             EndOf(Table::kNodes), kRecordsPerFill, [&](const mvcc::KeyValue& kv) {
                               need.inodes.emplace_back(NumberIn(kv.key, 0));
                             });
  if (!read.ok()) return read.status();
  need.finished = need.inodes.empty();
  return need;
}

Result<Origin> Origin::At(View tree, View live, std::string_view path) {
  Entry entry{kRootIno, FileType::kDirectory};
  for (size_t begin = 0, end = 0; begin < path.size(); begin = end + 1) {
    end = std::min(path.find('/', begin), path.size());
    const std::string_view name = path.substr(begin, end - begin);
    if (name.empty() || name == ".") continue;
    const Result<bool> found = tree.Get(EntryKey(entry.ino, name), &entry);
    if (!found.ok()) return found.status();
    if (*found && entry.type == FileType::kDirectory) continue;
    return Status(StatusCode::kNotFound,
                  Quoted(path.substr(0, end)) +
                      (*found ? " is not a folder" : " does not exist there") +
                      "; --path names a folder, from the root of the file system");
  }
  return Origin(std::move(tree), std::move(live), entry.ino);
}

Result<cmd::Fill> Origin::Next(const FillNeed& need, uint64_t bytes) const {
  cmd::Fill fill{.number = need.progress.number + 1};
  Cursor cursor;
  if (!cursor.Read(need.progress)) return DamagedRecord();
  if (fill.number == 1) {
    if (Status s = AddName(top_, "", top_, fill); !s.ok()) return s;
    cursor.folders = {EntryKey(top_, "")};
  }
  const Status added =
      cursor.folders.empty() ? AddBytes(need.inodes, bytes, cursor, fill) : AddNames(cursor, fill);
  if (!added.ok()) return added;
  fill.cursor = codec::Encode(cursor.folders, cursor.chunk, cursor.start, cursor.left);
  return fill;
}

Status Origin::VisitSlices(Ino file, absl::FunctionRef<Status(const objects::Slice&)> visit) const {
  for (Cursor cursor; NumberIn(cursor.chunk, 0) <= file.value;) {
    cmd::Fill part;
    if (Status s = AddBytes({file}, kChunkBytes, cursor, part); !s.ok()) return s;
    for (const NewSegment& segment : part.segments) {
      if (Status s = visit(segment.slice); !s.ok()) return s;
    }
  }
  return OkStatus();
}

Result<std::string> Origin::PathOf(const cmd::Fill::Name& name) const {
  const Result<std::string> folder = tree_.PathOf(name.parent, top_);
  if (!folder.ok()) return folder;
  return *folder + "/" + name.name;
}

Status Origin::AddName(Ino parent, std::string_view name, Ino ino, cmd::Fill& to) const {
  Node node;
  if (Status s = GetExisting(tree_, KeyOf(Table::kNodes, ino.value), &node); !s.ok()) return s;
  to.names.push_back({parent == top_ ? kRootIno : parent, std::string(name),
                      ino == top_ ? kRootIno : ino, node.inode});
  // Below another top, its path would be wrong.
  if (node.inode.subtree == ino && top_ == kRootIno) {
    Subtree subtree;
    const Result<bool> found = tree_.Get(KeyOf(Table::kSubtrees, ino.value), &subtree);
    if (!found.ok()) return found.status();
    // Before format 6, snapshots kept no subtree's record. If it is gone, only the quota is unknown.
    const Result<std::string> path =
        subtree.path.empty() ? PathOf(to.names.back()) : Result<std::string>(subtree.path);
    if (!path.ok()) return path.status();
    if (subtree.adopted) to.names.back().inode.subtree = Ino();
    to.names.back().subtree = *path;
    to.names.back().quota = subtree.quota;
  }
  if (node.inode.xattr_bytes == 0) return OkStatus();
  return GetExisting(tree_, KeyOf(Table::kXattrs, ino.value), &to.names.back().xattrs);
}

Status Origin::AddNames(Cursor& cursor, cmd::Fill& to) const {
  size_t bytes = 0;
  for (size_t reads = 0; !cursor.folders.empty() && reads + to.names.size() < kRecordsPerFill &&
                         bytes < kRecordBytesPerFill;
       ++reads) {
    const size_t depth = cursor.folders.size();
    const Ino folder(NumberIn(cursor.folders.back(), 0));
    std::vector<std::pair<std::string, std::string>> entries;
    const auto rest = tree_.Page(
        cursor.folders.back(), KeyOf(Table::kEntries, folder.value + 1), kEntriesPerRead,
        [&](std::string_view key, std::string_view value) { entries.emplace_back(key, value); });
    if (!rest.ok()) return rest.status();
    cursor.folders.pop_back();
    if (*rest) cursor.folders.push_back(**rest);
    for (const auto& [key, value] : entries) {
      Entry entry;
      if (!DecodeRecord(value, &entry)) return DamagedRecord();
      if (cursor.left != Ino()) {
        if (cursor.left == entry.ino) cursor.left = Ino();
        continue;
      }
      if (Status s = AddName(folder, NameIn(key), entry.ino, to); !s.ok()) return s;
      bytes += to.names.back().inode.xattr_bytes + to.names.back().inode.target.size();
      if (entry.type != FileType::kDirectory) continue;
      cursor.folders.resize(depth);
      cursor.folders.back() = key + '\1';  // no name has a NUL
      cursor.folders.push_back(EntryKey(entry.ino, ""));
      if (depth == kCursorDepth) cursor.folders.erase(cursor.folders.begin());
      break;
    }
    if (!*rest && cursor.left != Ino()) return DamagedRecord();
    if (!cursor.folders.empty() || folder == top_) continue;
    Node node;
    if (Status s = GetExisting(tree_, KeyOf(Table::kNodes, folder.value), &node); !s.ok()) return s;
    cursor.folders = {EntryKey(node.inode.parent, "")};
    cursor.left = folder;
  }
  return OkStatus();
}

Status Origin::AddPiece(std::string_view chunk, const Piece& piece, cmd::Fill& to) const {
  const uint64_t ino = NumberIn(chunk, 0), index = NumberIn(chunk, 1);
  std::string data;
  Segment segment;
  const Status found =
      piece.inlined ? GetExisting(live_, KeyOf(Table::kInlineData, ino, index, piece.source), &data)
                    : GetExisting(live_, KeyOf(Table::kSegments, piece.source), &segment);
  if (!found.ok()) return found;
  if (uint64_t{piece.offset} + piece.length > (piece.inlined ? data.size() : segment.slice.length))
    return DamagedRecord();
  (piece.inlined ? to.inline_ranges : to.ranges)
      .push_back({Ino(ino), index * kChunkBytes + piece.start, piece.length});
  const uint32_t offset = segment.slice.offset + piece.offset;
  NewSegment* last = to.segments.empty() ? nullptr : &to.segments.back();
  if (piece.inlined) {
    to.inline_data.append(data, piece.offset, piece.length);
    if ((piece.source & kEncryptedSource) != 0)
      to.inline_ranges.back().cipher_head = CipherHead(CipherPlace(data, piece.offset));
  } else if (last != nullptr && last->number == piece.source &&
             last->slice.offset + last->slice.length == offset) {
    last->slice.length += piece.length;
  } else {
    to.segments.push_back({piece.source, {segment.slice.extent, offset, piece.length}});
  }
  return OkStatus();
}

Status Origin::AddBytes(const std::vector<Ino>& inodes, uint64_t bytes, Cursor& cursor,
                        cmd::Fill& to) const {
  size_t reads = 0;
  for (const Ino ino : inodes) {
    cursor.chunk = std::max(cursor.chunk, KeyOf(Table::kChunks, ino.value, 0));
    for (const std::string end = KeyOf(Table::kChunks, ino.value + 1, 0); cursor.chunk < end;) {
      if (++reads > kRecordsPerFill) return OkStatus();
      Chunk pieces;
      bool whole = true;
      const auto rest = tree_.Page(std::string(cursor.chunk), end, 1,
                                   [&](std::string_view key, std::string_view value) {
                                     cursor.chunk = key;
                                     whole = DecodeRecord(value, &pieces);
                                   });
      if (!rest.ok() || !whole) return whole ? rest.status() : DamagedRecord();
      // The cleaner may have cut the chunk into other pieces since the last command.
      for (const Piece& piece : PiecesWithin(pieces, cursor.start, kChunkBytes)) {
        if (bytes == 0 || to.inline_data.size() >= kRecordBytesPerFill ||
            to.ranges.size() + to.inline_ranges.size() == kRecordsPerFill)
          return OkStatus();
        if (Status s = AddPiece(cursor.chunk, piece, to); !s.ok()) return s;
        bytes -= std::min<uint64_t>(bytes, piece.length);
        cursor.start = piece.end();
      }
      cursor.chunk = rest->value_or(end);
      cursor.start = 0;
    }
  }
  return OkStatus();
}

}  // namespace cairn::mount
