#include "src/services/mount/cleaner/fsck.h"

#include <algorithm>

#include "src/services/mount/machine/view.h"

namespace cairn::mount {
namespace {

constexpr size_t kCheckedAtOnce = 256;
constexpr size_t kMaxPathBytes = 4096;

// Whether cmd::Reap will come to this record of a taken lock.
bool IsAbandoned(const Head& head, std::string_view key) {
  return std::ranges::any_of(head.abandoned, [key](std::string_view from) {
    return from <= key && NumberIn(from, 0) == NumberIn(key, 0);
  });
}

}  // namespace

Result<FsckReport> Fsck::Run(mvcc::Store& store, IsKept is_kept, LostBlocks lost) {
  Fsck fsck(store, std::move(is_kept), std::move(lost));
  while (true) {
    const Result<bool> more = fsck.Step();
    if (!more.ok()) return more.status();
    if (!*more) return fsck.report();
  }
}

FsckReport Fsck::OfRecords(absl::FunctionRef<void(std::string_view prefix, mvcc::Visitor)> read) {
  Fsck fsck;
  const auto visit = [&fsck](const mvcc::KeyValue& kv) { fsck.Visit(kv); };
  fsck.phase_ = Phase::kSegments;
  read(KeyOf(Table::kSegments), visit);
  fsck.phase_ = Phase::kRecords;
  read("", visit);
  fsck.phase_ = Phase::kInodes;
  while (*fsck.Step()) {
  }
  return std::move(fsck.report_);
}

// Segments come first, so that each chunk knows whether its bytes are lost. In the order of the keys,
// all that counts towards an inode comes before it, and its indexes come after it.
Result<bool> Fsck::Step() {
  if (phase_ == Phase::kBegin) {
    const std::string from = KeyOf(Table::kSegments), to = EndOf(Table::kSegments);
    auto scan = store_->Scan({.keys = {from, to}});
    if (!scan.ok()) return scan.status();
    scan_ = *std::move(scan);
    phase_ = Phase::kSegments;
  } else if (phase_ == Phase::kSegments || phase_ == Phase::kRecords) {
    const Result<bool> more =
        scan_->Step(kCheckedAtOnce, SIZE_MAX, [this](const mvcc::KeyValue& kv) { Visit(kv); });
    if (!more.ok()) return more;
    if (Status s = AskForSegments(); !s.ok()) return s;
    if (*more) return true;
    const std::string all(1, '\0');
    phase_ == Phase::kSegments ? scan_->Restart({.keys = {all, all}}) : scan_.reset();
    phase_ = phase_ == Phase::kSegments ? Phase::kRecords : Phase::kInodes;
  } else if (phase_ == Phase::kInodes && !CheckSomeInodes()) {
    ConcludeSnapshots();
    Conclude();
    phase_ = Phase::kEnd;
  }
  return phase_ != Phase::kEnd;
}

void Fsck::Complain(std::string line) {
  if (++report_.problems <= FsckReport::kMaxLines) report_.lines.push_back(std::move(line));
}

void Fsck::Visit(const mvcc::KeyValue& kv) {
  if (phase_ == Phase::kSegments ? VisitSegment(kv) : VisitRecord(kv)) return;
  Complain("the record " + std::string(kv.key.substr(0, 1)) + " " +
           std::to_string(NumberIn(kv.key, 0)) + " is malformed, or should not exist");
}

bool Fsck::VisitSegment(const mvcc::KeyValue& kv) {
  const uint64_t number = NumberIn(kv.key, 0);
  Segment& segment = segments_[number].segment;
  if (!DecodeRecord(kv.value, &segment)) return false;
  report_.counts.segment_bytes += segment.slice.length;
  if (is_kept_) unasked_.push_back(number);
  report_.counts.held_bytes += segment.held_bytes();
  return segment.named() && segment.live <= segment.slice.length;
}

// A segment that has died since the scan's revision may be given back already.
Status Fsck::AskForSegments() {
  for (const uint64_t number : std::exchange(unasked_, {})) {
    Tally& tally = segments_.at(number);
    const Result<bool> kept = is_kept_({number, tally.segment.slice});
    if (!kept.ok()) return kept.status();
    if (*kept) continue;
    Segment now;
    const Result<bool> named = ReadRecord(*store_, KeyOf(Table::kSegments, number), &now);
    if (!named.ok()) return named.status();
    tally.lost = *named;
  }
  return OkStatus();
}

bool Fsck::VisitRecord(const mvcc::KeyValue& kv) {
  const Ino ino(NumberIn(kv.key, 0));
  switch (static_cast<Table>(kv.key.front())) {
    case Table::kXattrs: {
      Xattrs xattrs;
      const bool whole = DecodeRecord(kv.value, &xattrs);
      for (const auto& [name, value] : xattrs) {
        inodes_[ino].xattr_bytes += static_cast<uint32_t>(name.size() + value.size());
      }
      return whole && !xattrs.empty();
    }
    case Table::kInlineData: {
      std::string_view bytes;
      const bool whole = DecodeRecord(kv.value, &bytes);
      inline_data_.emplace(kv.key, bytes.size());
      return whole;
    }
    case Table::kChunks:
      return kv.key.size() == 17 && VisitChunk(ino, NumberIn(kv.key, 1), kv.value);
    case Table::kEntries:
      return kv.key.size() > 9 && VisitEntry(kv);
    case Table::kSubtrees:
      return DecodeRecord(kv.value, &subtrees_[ino]);
    case Table::kFileLocks:
      return inodes_[ino].file_locks = true;
    case Table::kFill:
      Complain("it is incomplete: the command that makes it has not finished");
      return head_.incomplete();
    case Table::kHead:
      return DecodeRecord(kv.value, &head_);
    case Table::kNodes:
      return VisitNode(ino, kv.value);
    case Table::kHolds:
      named_inline_data_.insert(
          inline_data_.extract(OrderedKey(Table::kInlineData, kv.key.substr(1))));
      return DecodeRecord(kv.value, &holds_[std::string(kv.key)]);
    case Table::kSnapshotState:
      return codec::Parse<SnapshotState>(kv.value).has_value();
    case Table::kSnapshots: {
      const std::optional<Snapshot> snapshot = codec::Parse<Snapshot>(kv.value);
      return snapshot && snapshots_.emplace(ino.value, snapshot->name).second;
    }
    case Table::kVersions:
      return kv.key.size() >= 19 && VisitVersion(kv);
    case Table::kRemains:
      ++report_.counts.remains;
      return remains_.insert(ino).second;
    case Table::kSessions: {
      Session session;
      return DecodeRecord(kv.value, &session) &&
             sessions_.emplace(SessionId(ino.value), session.taken).second;
    }
    case Table::kTaken: {
      const auto session = sessions_.find(SessionId(ino.value));
      return session != sessions_.end() ? session->second-- > 0 : IsAbandoned(head_, kv.key);
    }
    case Table::kDead:
      ++report_.counts.dead;
      return !segments_.contains(ino.value);
    case Table::kGateways:
    case Table::kSegments:
      return true;
    default:
      return VisitMark(kv.key);
  }
}

bool Fsck::VisitVersion(const mvcc::KeyValue& kv) {
  const std::string_view record = RecordOfVersion(kv.key);
  const std::string previous = std::exchange(last_version_, kv.key);
  const auto table = static_cast<Table>(record.front());
  if (kv.value.empty()) return true;
  if (table == Table::kXattrs) return codec::Parse<Xattrs>(kv.value).has_value();
  if (table == Table::kEntries) return codec::Parse<Entry>(kv.value).has_value();
  if (table == Table::kNodes) return codec::Parse<Node>(kv.value).has_value();
  Chunk chunk;
  if (table != Table::kChunks || !DecodeRecord(kv.value, &chunk)) return false;
  const Ino ino(NumberIn(record, 0));
  uint64_t lost = 0;
  for (const Piece& piece : chunk) {
    if (piece.inlined) {
      --holds_[KeyOf(Table::kHolds, ino.value, NumberIn(record, 1), piece.source)];
      const std::string data =
          KeyOf(Table::kInlineData, ino.value, NumberIn(record, 1), piece.source);
      if (uint64_t{piece.offset} + piece.length > named_inline_data_[data]) lost += piece.length;
      continue;
    }
    const auto tally = segments_.find(piece.source);
    if (tally != segments_.end()) ++tally->second.holds;
    if (tally == segments_.end() || tally->second.lost ||
        HasLostBlocks(tally->second.segment.slice, piece))
      lost += piece.length;
  }
  const bool follows = !previous.empty() && RecordOfVersion(previous) == record;
  for (auto reader = snapshots_.upper_bound(follows ? SnapshotOfVersion(previous) : 0);
       lost > 0 && reader != snapshots_.end() && reader->first <= SnapshotOfVersion(kv.key);
       ++reader) {
    lost_in_snapshots_[{reader->first, ino}] += lost;
  }
  return true;
}

void Fsck::ConcludeSnapshots() {
  for (const auto& [file, bytes] : lost_in_snapshots_) {
    Complain(PathOf(file.second) + " in the snapshot " + snapshots_.at(file.first) + ": " +
             std::to_string(bytes) + " bytes have no good copy");
  }
  const auto is_wrong = [](const auto& each) {
    return each.second.holds != each.second.segment.holds;
  };
  const auto is_left = [](const auto& each) { return each.second != 0; };
  if (std::ranges::any_of(segments_, is_wrong) || std::ranges::any_of(holds_, is_left))
    Complain("the holds of snapshots are counted wrongly");
}

bool Fsck::VisitMark(std::string_view key) {
  const auto table = static_cast<Table>(key.front());
  Counts& counts = report_.counts;
  counts.orphans += table == Table::kOrphans ? 1 : 0;
  counts.untidy += table == Table::kUntidy ? 1 : 0;
  counts.shredded += table == Table::kShredded ? 1 : 0;
  counts.queues += table == Table::kQueues ? 1 : 0;
  return marks_.erase(std::string(key)) > 0;
}

bool Fsck::VisitChunk(Ino ino, uint64_t index, std::string_view value) {
  Chunk chunk;
  if (!DecodeRecord(value, &chunk) || chunk.empty()) return false;
  Seen& seen = inodes_[ino];
  std::set<std::string> used_inline;
  uint64_t end = 0;
  for (const Piece& piece : chunk) {
    if (piece.start < end || piece.length == 0) return false;
    end = uint64_t{piece.start} + piece.length;
    seen.bytes += piece.length;
    uint64_t size = 0;
    if (piece.inlined) {
      report_.counts.inline_bytes += piece.length;
      const auto data =
          inline_data_.find(KeyOf(Table::kInlineData, ino.value, index, piece.source));
      if (data != inline_data_.end()) used_inline.insert(data->first);
      if (data != inline_data_.end()) size = data->second;
    } else if (const auto tally = segments_.find(piece.source); tally != segments_.end()) {
      report_.counts.live_bytes += piece.length;
      tally->second.named += piece.length;
      const objects::Slice& slice = tally->second.segment.slice;
      if (!tally->second.lost && !HasLostBlocks(slice, piece)) size = slice.length;
    }
    if (uint64_t{piece.offset} + piece.length > size) seen.lost_bytes += piece.length;
  }
  for (const std::string& key : used_inline) named_inline_data_.insert(inline_data_.extract(key));
  seen.end = index * kChunkBytes + end;
  const size_t seams = CountSeams(chunk);
  if (seams > kUntidySeams) marks_.insert(KeyOf(Table::kUntidy, ino.value, index));
  if (seams > kShreddedSeams) marks_.insert(KeyOf(Table::kShredded, ino.value, index));
  return end <= kChunkBytes;
}

bool Fsck::HasLostBlocks(const objects::Slice& segment, const Piece& piece) const {
  const auto lost = lost_.find(segment.extent.number);
  if (lost == lost_.end()) return false;
  const uint64_t from = uint64_t{segment.offset} + piece.offset, to = from + piece.length;
  return std::ranges::any_of(lost->second, [&](objects::BlockRange blocks) {
    return from < uint64_t{blocks.end} * objects::kBlockDataBytes &&
           uint64_t{blocks.begin} * objects::kBlockDataBytes < to;
  });
}

bool Fsck::VisitEntry(const mvcc::KeyValue& kv) {
  Entry entry;
  if (!DecodeRecord(kv.value, &entry) || !IsValidName(NameIn(kv.key))) return false;
  const Ino parent(NumberIn(kv.key, 0));
  ++inodes_[parent].entries;
  if (entry.type == FileType::kDirectory) ++inodes_[parent].subdirectories;
  Seen& seen = inodes_[entry.ino];
  if (seen.names++ > 0) return seen.named_as == entry.type;
  seen.parent = parent;
  seen.name = NameIn(kv.key);
  seen.named_as = entry.type;
  return true;
}

bool Fsck::VisitNode(Ino ino, std::string_view value) {
  Node node;
  if (!DecodeRecord(value, &node)) return false;
  const Inode& inode = node.inode;
  Seen& seen = inodes_[ino];
  seen.exists = true;
  ++report_.counts.inodes;
  if (ino.value < head_.counted) record_bytes_ += RecordBytes(inode);
  seen.subtree = inode.subtree;
  if (inode.subtree != Ino()) {
    --subtrees_[inode.subtree].inodes;
    subtrees_[inode.subtree].used_bytes -= RecordBytes(inode) + seen.bytes;
  }
  const uint32_t names = seen.names + (ino == kRootIno ? 1 : 0);
  if (seen.names > 0 && seen.named_as != inode.type()) Complain(ino, "its entry has another type");
  if (inode.is_directory()) {
    if (names > 1) Complain(ino, "the directory has several names");
    if (seen.names > 0 && inode.parent != seen.parent) Complain(ino, "its parent is wrong");
    if (inode.size != seen.entries) Complain(ino, "its number of entries is wrong");
    if (names == 0 && seen.entries > 0) Complain(ino, "the directory is removed, but not empty");
  } else if (seen.entries > 0) {
    Complain(ino, "it has entries, but is not a directory");
  }
  const uint32_t links = inode.is_directory() && names > 0 ? 2 + seen.subdirectories : names;
  if (inode.links != links) Complain(ino, "its number of links is wrong");
  const uint64_t size = inode.type() == FileType::kRegular ? inode.size : 0;
  if (seen.end > size || seen.bytes > inode.stored) Complain(ino, "it has bytes beyond its size");
  if (inode.xattr_bytes != seen.xattr_bytes) Complain(ino, "the size of its xattrs is wrong");
  if (inode.links == 0) marks_.insert(KeyOf(Table::kOrphans, ino.value));
  CheckLock({ino, LockPart::kContent}, node.content);
  CheckLock({ino, LockPart::kFileLocks}, node.file_locks);
  return true;
}

void Fsck::CheckLock(LockId id, const LockState& lock) {
  if (!lock.waiters.empty()) marks_.insert(QueueKey(id));
  const auto is_exclusive = [](const Holder& holder) {
    return holder.mode == LockMode::kExclusive;
  };
  if (lock.holders.size() > 1 && std::ranges::any_of(lock.holders, is_exclusive)) {
    shared_.emplace_back(id.ino, lock.holders);
  }
}

bool Fsck::CheckSomeInodes() {
  auto at = inodes_.lower_bound(next_inode_);
  for (size_t n = 0; at != inodes_.end() && n < 8 * kCheckedAtOnce; ++n, ++at) {
    CheckInode(at->first, at->second);
  }
  if (at != inodes_.end()) next_inode_ = at->first;
  return at != inodes_.end();
}

void Fsck::CheckInode(Ino ino, const Seen& seen) {
  if (!seen.exists) {
    if (seen.names > 0 || seen.entries > 0 || seen.xattr_bytes > 0 || seen.file_locks ||
        !remains_.contains(ino)) {
      Complain(ino, "records name it, but it does not exist");
    }
    return;
  }
  if (seen.lost_bytes > 0) {
    Complain(PathOf(ino) + ": " + std::to_string(seen.lost_bytes) + " bytes have no good copy");
  }
  if (seen.names > 0 && seen.subtree != ino && seen.subtree != inodes_.at(seen.parent).subtree)
    Complain(ino, "it belongs to another subtree than its folder");
  if (seen.names > 0 && !IsRooted(ino)) Complain(ino, "no path leads to it from the root");
}

bool Fsck::IsRooted(Ino ino) {
  std::vector<Seen*> path;
  for (; ino != kRootIno && !inodes_.at(ino).rooted; ino = path.back()->parent) {
    if (inodes_.at(ino).names == 0 || path.size() > inodes_.size()) return false;
    path.push_back(&inodes_.at(ino));
  }
  for (Seen* seen : path) seen->rooted = true;
  return true;
}

void Fsck::Conclude() {
  for (auto& [ino, holders] : shared_) {
    std::erase_if(holders, [this](const Holder& holder) {
      return holder.mode < LockMode::kShared || !sessions_.contains(holder.session);
    });
    const auto conflicts = [&all = holders](const Holder& holder) {
      return StandsInWay(holder, all.front());
    };
    if (std::ranges::any_of(holders, conflicts)) Complain(ino, "the holders of its lock conflict");
  }
  for (const auto& [ino, problem] : faults_) Complain(PathOf(ino) + ": " + problem);
  for (const auto& [number, tally] : segments_) {
    if (tally.named == tally.segment.live) continue;
    Complain("the segment " + std::to_string(number) + " has a wrong count of live bytes");
  }
  for (const auto& [top, rest] : subtrees_) {
    if (rest.inodes != 0 || rest.used_bytes != 0)
      Complain(PathOf(top) + ": the sums of the subtree are wrong");
  }
  if (!inline_data_.empty())
    Complain(std::to_string(inline_data_.size()) + " records of inline data belong to no chunk");
  if (!marks_.empty()) Complain(std::to_string(marks_.size()) + " keys of indexes are missing");
  const auto lacks_records = [](const auto& session) { return session.second != 0; };
  if (head_.counts != report_.counts || head_.record_bytes != record_bytes_ ||
      std::ranges::any_of(sessions_, lacks_records)) {
    Complain("the sums of the file system are wrong");
  }
  if (head_.life != 0 && !inodes_[kRootIno].exists) Complain("the root does not exist");
}

std::string Fsck::PathOf(Ino ino) const {
  std::string path;
  for (Ino at = ino; at != kRootIno;) {
    const auto seen = inodes_.find(at);
    if (seen == inodes_.end() || seen->second.names == 0 || path.size() > kMaxPathBytes) {
      return "the inode " + std::to_string(ino.value);
    }
    path.insert(0, "/" + seen->second.name);
    at = seen->second.parent;
  }
  return path.empty() ? "/" : path;
}

}  // namespace cairn::mount
