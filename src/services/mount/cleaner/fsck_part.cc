#include "src/services/mount/cleaner/fsck_part.h"

#include <algorithm>

#include "src/services/mount/machine/view.h"

namespace cairn::mount {
namespace {

constexpr size_t kConcludedAtOnce = 2048, kLookupsAtOnce = 128;
constexpr size_t kMostKnownInodes = 16384;

// Whether cmd::Reap will come to this record of a taken lock.
bool IsAbandoned(const Head& head, std::string_view key) {
  return std::ranges::any_of(head.abandoned, [key](std::string_view from) {
    return from <= key && NumberIn(from, 0) == NumberIn(key, 0);
  });
}

}  // namespace

void FsckFindings::Complain(std::string line) {
  ++report.problems;
  if (report.lines.size() < FsckReport::kMaxLines) report.lines.push_back(std::move(line));
}

void FsckFindings::Complain(Ino ino, const char* problem) {
  ++report.problems;
  if (faults.size() < FsckReport::kMaxLines) faults.emplace(ino, problem);
}

// A file that has no line any more may be counted several times.
void FsckFindings::AddLost(const File& file, uint64_t bytes) {
  const bool known = lost.contains(file);
  if (!known) ++report.problems;
  if (known || lost.size() < FsckReport::kMaxLines) lost[file] += bytes;
}

FsckPart::FsckPart(Share share, LookUp look_up, const LostBlocks& lost, FsckFindings* findings)
    : share_(share), look_up_(std::move(look_up)), lost_(lost), findings_(*findings) {
  // Chunks count towards these, and come before them.
  failure_ = look_up_(KeyOf(Table::kSubtrees), [this](const mvcc::KeyValue& kv) {
    const Ino top(NumberIn(kv.key, 0));
    subtrees_[top] = codec::Parse<Subtree>(kv.value).value_or(Subtree());
    if (subtrees_[top].joining > 0) joining_.insert(top);
  });
}

// Numbers come in runs, so their high bits are mixed first.
bool FsckPart::Owns(uint64_t number) const {
  return (number * 0x9e3779b97f4a7c15 >> 32) % share_.of == share_.number;
}

// Each part may find it, but only one says so.
void FsckPart::ComplainOf(const mvcc::KeyValue& kv) {
  if (!Owns(NumberIn(kv.key, 0))) return;
  findings_.Complain("the record " + std::string(kv.key.substr(0, 1)) + " " +
                     std::to_string(NumberIn(kv.key, 0)) + " is malformed, or should not exist");
}

void FsckPart::VisitSegment(const mvcc::KeyValue& kv) {
  const uint64_t number = NumberIn(kv.key, 0);
  Segment foreign;
  Segment& segment = Owns(number) ? segments_[number].segment : foreign;
  if (!DecodeRecord(kv.value, &segment)) return ComplainOf(kv);
  counts_.segment_bytes += segment.slice.length;
  counts_.held_bytes += segment.held_bytes();
  if (Owns(number)) unasked_.push_back({number, segment.slice});
  if (!segment.named() || segment.live > segment.slice.length) ComplainOf(kv);
}

// A segment that has died since the part's revision may be given back already.
Status FsckPart::NoteNotKept(uint64_t segment, mvcc::Store& store) {
  Segment now;
  const Result<bool> named = ReadRecord(store, KeyOf(Table::kSegments, segment), &now);
  if (named.ok()) segments_.at(segment).lost = *named;
  return named.status();
}

void FsckPart::Visit(const mvcc::KeyValue& kv) {
  if (checks_sums()) Count(kv);
  if (!VisitRecord(kv)) ComplainOf(kv);
}

void FsckPart::Count(const mvcc::KeyValue& kv) {
  const auto table = static_cast<Table>(kv.key.front());
  counts_.orphans += table == Table::kOrphans ? 1 : 0;
  counts_.remains += table == Table::kRemains ? 1 : 0;
  counts_.fragmented += table == Table::kFragmented ? 1 : 0;
  counts_.badly_fragmented += table == Table::kBadlyFragmented ? 1 : 0;
  counts_.queues += table == Table::kQueues ? 1 : 0;
  counts_.dead += table == Table::kDead ? 1 : 0;
  if (table == Table::kJoining) --subtrees_[Ino(NumberIn(kv.key, 0))].joining;
  Node node;
  if (table != Table::kNodes || !DecodeRecord(kv.value, &node)) return;
  ++counts_.inodes;
  if (NumberIn(kv.key, 0) < head_.counted) record_bytes_ += RecordBytes(node.inode);
  if (node.inode.subtree == Ino()) return;
  Subtree& subtree = subtrees_[node.inode.subtree];
  --subtree.inodes;
  subtree.used_bytes -= RecordBytes(node.inode) + (subtree.adopted ? node.inode.stored : 0);
}

// These matter to all parts.
bool FsckPart::VisitRecord(const mvcc::KeyValue& kv) {
  const uint64_t number = NumberIn(kv.key, 0);
  switch (static_cast<Table>(kv.key.front())) {
    case Table::kChunks:
      return kv.key.size() == 17 && VisitChunk(Ino(number), NumberIn(kv.key, 1), kv.value);
    case Table::kEntries:
      return kv.key.size() > 9 && VisitEntry(kv);
    case Table::kFill:
      if (checks_sums())
        findings_.Complain("it is incomplete: the command that makes it has not finished");
      return head_.incomplete();
    case Table::kHead:
      return DecodeRecord(kv.value, &head_);
    case Table::kSnapshots: {
      const std::optional<Snapshot> snapshot = codec::Parse<Snapshot>(kv.value);
      return snapshot && snapshots_.emplace(number, snapshot->name).second;
    }
    case Table::kVersions:
      return kv.key.size() >= 19 && VisitVersion(kv);
    case Table::kSessions: {
      Session session;
      return DecodeRecord(kv.value, &session) &&
             sessions_.emplace(SessionId(number), session.taken).second;
    }
    case Table::kTaken: {
      const auto session = sessions_.find(SessionId(number));
      return session != sessions_.end() ? session->second-- > 0 : IsAbandoned(head_, kv.key);
    }
    default:
      return !Owns(number) || VisitOwnRecord(kv);
  }
}

bool FsckPart::VisitOwnRecord(const mvcc::KeyValue& kv) {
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
    case Table::kSubtrees:
      return codec::Parse<Subtree>(kv.value).has_value();
    case Table::kJoining:
      return kv.key.size() == 17 && codec::Parse<std::string>(kv.value).has_value();
    case Table::kFileLocks:
      return inodes_[ino].file_locks = true;
    case Table::kNodes:
      return VisitNode(ino, kv.value);
    case Table::kHolds:
      named_inline_data_.insert(
          inline_data_.extract(OrderedKey(Table::kInlineData, kv.key.substr(1))));
      return DecodeRecord(kv.value, &holds_[std::string(kv.key)]);
    case Table::kSnapshotState:
      return codec::Parse<SnapshotState>(kv.value).has_value();
    case Table::kRemains:
      return remains_.insert(ino).second;
    case Table::kDead:
      return !segments_.contains(ino.value);
    case Table::kGateways:
    case Table::kSegments:
      return true;
    default:
      return marks_.erase(std::string(kv.key)) > 0;
  }
}

bool FsckPart::VisitVersion(const mvcc::KeyValue& kv) {
  const std::string_view record = RecordOfVersion(kv.key);
  const std::string previous = std::exchange(last_version_, kv.key);
  const auto table = static_cast<Table>(record.front());
  if (kv.value.empty()) return true;
  if (table == Table::kXattrs) return codec::Parse<Xattrs>(kv.value).has_value();
  if (table == Table::kEntries) return codec::Parse<Entry>(kv.value).has_value();
  if (table == Table::kNodes) return codec::Parse<Node>(kv.value).has_value();
  if (table == Table::kSubtrees) return codec::Parse<Subtree>(kv.value).has_value();
  Chunk chunk;
  if (table != Table::kChunks || !DecodeRecord(kv.value, &chunk)) return false;
  const Ino ino(NumberIn(record, 0));
  uint64_t lost = 0;
  for (const Piece& piece : chunk) {
    if (!piece.inlined) {
      const auto tally = segments_.find(piece.source);
      if (tally != segments_.end()) ++tally->second.holds;
      if (LacksPiece(piece)) lost += piece.length;
    } else if (Owns(ino.value)) {
      --holds_[KeyOf(Table::kHolds, ino.value, NumberIn(record, 1), piece.source)];
      const std::string data =
          KeyOf(Table::kInlineData, ino.value, NumberIn(record, 1), piece.source);
      if (uint64_t{piece.offset} + piece.length > named_inline_data_[data]) lost += piece.length;
    }
  }
  const bool follows = !previous.empty() && RecordOfVersion(previous) == record;
  for (auto reader = snapshots_.upper_bound(follows ? SnapshotOfVersion(previous) : 0);
       lost > 0 && reader != snapshots_.end() && reader->first <= SnapshotOfVersion(kv.key);
       ++reader) {
    findings_.AddLost({reader->second, ino}, lost);
  }
  return true;
}

bool FsckPart::VisitChunk(Ino ino, uint64_t index, std::string_view value) {
  Chunk chunk;
  if (!DecodeRecord(value, &chunk) || chunk.empty()) return false;
  const bool own = Owns(ino.value);
  std::set<std::string> used_inline;
  uint64_t end = 0, bytes = 0, lost = 0;
  for (const Piece& piece : chunk) {
    if (piece.start < end || piece.length == 0) return false;
    end = uint64_t{piece.start} + piece.length;
    bytes += piece.length;
    (piece.inlined ? counts_.inline_bytes : counts_.live_bytes) += piece.length;
    if (!piece.inlined) {
      const auto tally = segments_.find(piece.source);
      if (tally != segments_.end()) tally->second.named += piece.length;
      if (LacksPiece(piece)) lost += piece.length;
    } else if (own) {
      const auto data =
          inline_data_.find(KeyOf(Table::kInlineData, ino.value, index, piece.source));
      if (data != inline_data_.end()) used_inline.insert(data->first);
      if (data == inline_data_.end() || uint64_t{piece.offset} + piece.length > data->second)
        lost += piece.length;
    }
  }
  if (lost > 0) files_[ino].lost_bytes += lost;
  if (checks_sums() && !subtrees_.empty()) files_[ino].bytes += bytes;
  if (!own) return true;
  for (const std::string& key : used_inline) named_inline_data_.insert(inline_data_.extract(key));
  Seen& seen = inodes_[ino];
  seen.bytes += bytes;
  seen.end = index * kChunkBytes + end;
  const size_t seams = CountSeams(chunk);
  if (seams > kFragmentedSeams) marks_.insert(KeyOf(Table::kFragmented, ino.value, index));
  if (seams > kBadlyFragmentedSeams)
    marks_.insert(KeyOf(Table::kBadlyFragmented, ino.value, index));
  return end <= kChunkBytes;
}

bool FsckPart::LacksPiece(const Piece& piece) const {
  if (!Owns(piece.source)) return false;
  const auto tally = segments_.find(piece.source);
  if (tally == segments_.end() || tally->second.lost) return true;
  const objects::Slice& segment = tally->second.segment.slice;
  if (uint64_t{piece.offset} + piece.length > segment.length) return true;
  const auto lost = lost_.find(segment.extent.number);
  if (lost == lost_.end()) return false;
  const uint64_t from = uint64_t{segment.offset} + piece.offset, to = from + piece.length;
  return std::ranges::any_of(lost->second, [&](objects::BlockRange blocks) {
    return from < uint64_t{blocks.end} * objects::kBlockDataBytes &&
           uint64_t{blocks.begin} * objects::kBlockDataBytes < to;
  });
}

void FsckPart::LookUpFiles() {
  if (known_.size() > kMostKnownInodes) known_.clear();
  for (const auto& [ino, sums] : std::exchange(files_, {})) {
    const Known& file = Know(ino);
    if (file.exists && sums.lost_bytes > 0) findings_.AddLost({"", ino}, sums.lost_bytes);
    if (file.subtree != Ino() && sums.bytes > 0 && !subtrees_[file.subtree].adopted)
      subtrees_[file.subtree].used_bytes -= sums.bytes;
  }
}

bool FsckPart::VisitEntry(const mvcc::KeyValue& kv) {
  Entry entry;
  if (!DecodeRecord(kv.value, &entry) || !IsValidName(NameIn(kv.key))) return false;
  const Ino parent(NumberIn(kv.key, 0));
  if (Owns(parent.value)) {
    Seen& folder = inodes_[parent];
    ++folder.entries;
    if (entry.type == FileType::kDirectory) ++folder.subdirectories;
  }
  if (!Owns(entry.ino.value)) return true;
  Seen& seen = inodes_[entry.ino];
  if (seen.names++ == 0) {
    seen.parent = parent;
    seen.named_as = entry.type;
  }
  if (seen.named_as != entry.type) findings_.Complain(entry.ino, "its entries differ in type");
  return true;
}

bool FsckPart::VisitNode(Ino ino, std::string_view value) {
  Node node;
  if (!DecodeRecord(value, &node)) return false;
  const Inode& inode = node.inode;
  Seen& seen = inodes_[ino];
  seen.exists = true;
  seen.subtree = inode.subtree;
  has_root_ |= ino == kRootIno;
  const uint32_t names = seen.names + (ino == kRootIno ? 1 : 0);
  if (seen.names > 0 && seen.named_as != inode.type())
    findings_.Complain(ino, "its entry has another type");
  if (inode.is_directory()) {
    if (names > 1) findings_.Complain(ino, "the directory has several names");
    if (seen.names > 0 && inode.parent != seen.parent)
      findings_.Complain(ino, "its parent is wrong");
    if (inode.size != seen.entries) findings_.Complain(ino, "its number of entries is wrong");
    if (names == 0 && seen.entries > 0)
      findings_.Complain(ino, "the directory is removed, but not empty");
  } else if (seen.entries > 0) {
    findings_.Complain(ino, "it has entries, but is not a directory");
  }
  const uint32_t links = inode.is_directory() && names > 0 ? 2 + seen.subdirectories : names;
  if (inode.links != links) findings_.Complain(ino, "its number of links is wrong");
  const uint64_t size = inode.type() == FileType::kRegular ? inode.size : 0;
  if (seen.end > size || seen.bytes > inode.stored)
    findings_.Complain(ino, "it has bytes beyond its size");
  if (inode.xattr_bytes != seen.xattr_bytes)
    findings_.Complain(ino, "the size of its xattrs is wrong");
  if (inode.links == 0) marks_.insert(KeyOf(Table::kOrphans, ino.value));
  CheckLock({ino, LockPart::kContent}, node.content);
  CheckLock({ino, LockPart::kFileLocks}, node.file_locks);
  return true;
}

void FsckPart::CheckLock(LockId id, const LockState& lock) {
  if (!lock.waiters.empty()) marks_.insert(QueueKey(id));
  const auto is_exclusive = [](const Holder& holder) {
    return holder.mode == LockMode::kExclusive;
  };
  if (lock.holders.size() > 1 && std::ranges::any_of(lock.holders, is_exclusive)) {
    shared_.emplace_back(id.ino, lock.holders);
  }
}

FsckPart::Known& FsckPart::Know(Ino ino) {
  const auto [at, added] = known_.try_emplace(ino);
  Known& known = at->second;
  if (!added || !failure_.ok()) return known;
  ++lookups_;
  failure_ = look_up_(KeyOf(Table::kNodes, ino.value), [&known](const mvcc::KeyValue& kv) {
    Node node;
    if (DecodeRecord(kv.value, &node))
      known = {node.inode.parent, node.inode.subtree, /*exists=*/true, node.inode.links > 0};
  });
  return known;
}

bool FsckPart::ConcludeSome() {
  if (known_.size() > kMostKnownInodes) known_.clear();
  lookups_ = 0;
  size_t done = 0;
  const auto empty_out = [&](auto& all, auto check) {
    for (; !all.empty() && done < kConcludedAtOnce && lookups_ < kLookupsAtOnce; ++done) {
      check(*all.begin());
      all.erase(all.begin());
    }
    return all.empty();
  };
  const auto check_inode = [this](const auto& each) { CheckInode(each.first, each.second); };
  const auto check_segment = [this](const auto& each) {
    wrong_holds_ |= each.second.holds != each.second.segment.holds;
    if (each.second.named == each.second.segment.live) return;
    findings_.Complain("the segment " + std::to_string(each.first) +
                       " has a wrong count of live bytes");
  };
  const auto check_hold = [this](const auto& each) { wrong_holds_ |= each.second != 0; };
  if (!empty_out(inodes_, check_inode) || !empty_out(segments_, check_segment) ||
      !empty_out(holds_, check_hold) || !empty_out(named_inline_data_, [](const auto&) {}))
    return true;
  Conclude();
  if (checks_sums()) CheckSums();
  return false;
}

void FsckPart::CheckInode(Ino ino, const Seen& seen) {
  if (!seen.exists) {
    if (seen.names > 0 || seen.entries > 0 || seen.xattr_bytes > 0 || seen.file_locks ||
        !remains_.contains(ino)) {
      findings_.Complain(ino, "records name it, but it does not exist");
    }
    return;
  }
  if (seen.names == 0) return;
  if (seen.subtree != ino && !FitsItsFolder(seen))
    findings_.Complain(ino, "it belongs to another subtree than its folder");
  if (!IsRooted(seen.parent)) findings_.Complain(ino, "no path leads to it from the root");
}

bool FsckPart::FitsItsFolder(const Seen& seen) {
  const Ino around = Know(seen.parent).subtree;
  if (seen.subtree == around) return true;
  if (seen.subtree == Ino()) return joining_.contains(around);
  return seen.named_as != FileType::kDirectory && subtrees_[seen.subtree].adopted;
}

// It follows the directories' own records. Their parts compare those with the entries.
bool FsckPart::IsRooted(Ino directory) {
  std::set<Ino> path;
  for (Ino at = directory; at != kRootIno && !Know(at).rooted; at = Know(at).parent) {
    if (!Know(at).named || !path.insert(at).second) return false;
  }
  for (const Ino at : path) Know(at).rooted = true;
  return true;
}

void FsckPart::Conclude() {
  if (wrong_holds_) findings_.Complain("the holds of snapshots are counted wrongly");
  for (auto& [ino, holders] : shared_) {
    std::erase_if(holders, [this](const Holder& holder) {
      return holder.mode < LockMode::kShared || !sessions_.contains(holder.session);
    });
    const auto conflicts = [&all = holders](const Holder& holder) {
      return StandsInWay(holder, all.front());
    };
    if (std::ranges::any_of(holders, conflicts))
      findings_.Complain(ino, "the holders of its lock conflict");
  }
  if (!inline_data_.empty()) {
    findings_.Complain(std::to_string(inline_data_.size()) +
                       " records of inline data belong to no chunk");
  }
  if (!marks_.empty())
    findings_.Complain(std::to_string(marks_.size()) + " keys of indexes are missing");
  if (head_.life != 0 && Owns(kRootIno.value) && !has_root_)
    findings_.Complain("the root does not exist");
}

void FsckPart::CheckSums() {
  findings_.report.counts = counts_;
  for (const auto& [top, rest] : subtrees_) {
    if (rest.inodes != 0 || rest.used_bytes != 0 || rest.joining != 0)
      findings_.Complain(top, "the sums of the subtree are wrong");
  }
  const auto lacks_records = [](const auto& session) { return session.second != 0; };
  if (head_.counts != counts_ || head_.record_bytes != record_bytes_ ||
      std::ranges::any_of(sessions_, lacks_records)) {
    findings_.Complain("the sums of the file system are wrong");
  }
}

}  // namespace cairn::mount
