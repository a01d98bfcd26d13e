#include "src/services/mount/cleaner/fsck.h"

#include <algorithm>

namespace cairn::mount {
namespace {

constexpr size_t kCheckedAtOnce = 256;
constexpr size_t kMaxPathBytes = 4096;
// A part remembers about this much of an inode, a segment, or a record of inline data.
constexpr uint64_t kRememberedBytes = 96;
constexpr uint64_t kLeastMemoryOfACheck = 16 << 20;

Status ReadPrefix(mvcc::RangeScan& scan, std::string_view prefix, mvcc::Visitor visit) {
  const std::string end = std::string(prefix) + '\xff';
  scan.Restart({.keys = {prefix, end}});
  for (;;) {
    const Result<bool> more = scan.Step(kCheckedAtOnce, SIZE_MAX, visit);
    if (!more.ok() || !*more) return more.status();
  }
}

}  // namespace

uint64_t Fsck::PartsFor(const mvcc::Store& store, uint64_t memory_bytes) {
  const auto records = static_cast<uint64_t>(store.stats().keys);
  return 1 + records * kRememberedBytes / std::max(memory_bytes, kLeastMemoryOfACheck);
}

Result<FsckReport> Fsck::Run(mvcc::Store& store, const IsKept& is_kept, LostBlocks lost,
                             uint64_t parts) {
  Fsck fsck(store, std::move(lost), parts);
  while (true) {
    const Result<bool> more = fsck.Step();
    if (!more.ok()) return more.status();
    if (!*more) return fsck.report();
    for (const NewSegment& segment : fsck.TakeSegments()) {
      const Result<bool> kept = is_kept ? is_kept(segment) : true;
      const Status noted = kept.ok() && !*kept ? fsck.NoteNotKept(segment.number) : kept.status();
      if (!noted.ok()) return noted;
    }
  }
}

FsckReport Fsck::OfRecords(absl::FunctionRef<void(std::string_view prefix, mvcc::Visitor)> read) {
  Fsck fsck;
  const auto look_up = [read](std::string_view prefix, mvcc::Visitor visit) {
    read(prefix, visit);
    return OkStatus();
  };
  FsckPart part({.number = 0, .of = 1}, look_up, fsck.lost_, &fsck.findings_);
  read(KeyOf(Table::kSegments), [&](const mvcc::KeyValue& kv) { part.VisitSegment(kv); });
  read("", [&](const mvcc::KeyValue& kv) { part.Visit(kv); });
  part.LookUpFiles();
  while (part.ConcludeSome()) {
  }
  fsck.SeekFindings();
  while (fsck.SeekParents())
    read(KeyOf(Table::kEntries), [&](const mvcc::KeyValue& kv) { fsck.VisitEntry(kv); });
  fsck.WriteReport();
  return std::move(fsck.findings_.report);
}

Result<bool> Fsck::Step() {
  chose_revision_ = phase_ == Phase::kBegin;
  Status status;
  if (phase_ == Phase::kBegin) {
    status = BeginPart();
  } else if (phase_ == Phase::kSegments || phase_ == Phase::kRecords) {
    status = ReadSome();
  } else if (phase_ == Phase::kConclusions) {
    const bool more = part_->ConcludeSome();
    status = part_->failure();
    if (!more) {
      part_.reset();
      lookups_.reset();
      phase_ = begun_parts_ < parts_ ? Phase::kBegin : Phase::kPaths;
    }
    if (phase_ == Phase::kPaths) SeekFindings();
  } else if (phase_ == Phase::kPaths) {
    status = SeekSome();
  }
  if (!status.ok()) return status;
  return phase_ != Phase::kEnd;
}

Status Fsck::BeginPart() {
  const std::string from = KeyOf(Table::kSegments), to = EndOf(Table::kSegments);
  for (std::unique_ptr<mvcc::RangeScan>* scan : {&scan_, &lookups_}) {
    auto begun = store_->Scan({.keys = {from, to}});
    if (!begun.ok()) return begun.status();
    *scan = *std::move(begun);
  }
  const auto look_up = [this](std::string_view prefix, mvcc::Visitor visit) {
    return ReadPrefix(*lookups_, prefix, visit);
  };
  part_.emplace(FsckPart::Share{begun_parts_++, parts_}, look_up, lost_, &findings_);
  phase_ = Phase::kSegments;
  return part_->failure();
}

Status Fsck::ReadSome() {
  const bool segments = phase_ == Phase::kSegments;
  const Result<bool> more = scan_->Step(kCheckedAtOnce, SIZE_MAX, [&](const mvcc::KeyValue& kv) {
    segments ? part_->VisitSegment(kv) : part_->Visit(kv);
  });
  if (!more.ok()) return more.status();
  part_->LookUpFiles();
  if (!*more) {
    const std::string all(1, '\0');
    segments ? scan_->Restart({.keys = {all, all}}) : scan_.reset();
    phase_ = segments ? Phase::kRecords : Phase::kConclusions;
  }
  return part_->failure();
}

void Fsck::SeekFindings() {
  for (const auto& [file, bytes] : findings_.lost) parents_.insert(file.second);
  for (const auto& [ino, problem] : findings_.faults) parents_.insert(ino);
}

Status Fsck::SeekSome() {
  if (scan_ == nullptr && !SeekParents()) {
    WriteReport();
    phase_ = Phase::kEnd;
    return OkStatus();
  }
  if (scan_ == nullptr) {
    const std::string from = KeyOf(Table::kEntries), to = EndOf(Table::kEntries);
    auto begun = store_->Scan({.keys = {from, to}});
    if (!begun.ok()) return begun.status();
    scan_ = *std::move(begun);
  }
  const Result<bool> more = scan_->Step(4 * kCheckedAtOnce, SIZE_MAX,
                                        [this](const mvcc::KeyValue& kv) { VisitEntry(kv); });
  if (more.ok() && (!*more || sought_.empty())) scan_.reset();
  return more.status();
}

void Fsck::VisitEntry(const mvcc::KeyValue& kv) {
  Entry entry;
  if (kv.key.size() <= 9 || !DecodeRecord(kv.value, &entry) || sought_.erase(entry.ino) == 0)
    return;
  const Ino parent(NumberIn(kv.key, 0));
  names_[entry.ino] = {parent, std::string(NameIn(kv.key))};
  parents_.insert(parent);
}

bool Fsck::SeekParents() {
  sought_ = std::exchange(parents_, {});
  std::erase_if(sought_, [this](Ino ino) { return ino == kRootIno || names_.contains(ino); });
  return !sought_.empty() && ++depth_ <= kMaxPathBytes / 2;
}

std::string Fsck::PathOf(Ino ino) const {
  std::string path;
  for (Ino at = ino; at != kRootIno;) {
    const auto name = names_.find(at);
    if (name == names_.end() || path.size() > kMaxPathBytes)
      return "the inode " + std::to_string(ino.value);
    path.insert(0, "/" + name->second.name);
    at = name->second.parent;
  }
  return path.empty() ? "/" : path;
}

// The lines about files come first.
void Fsck::WriteReport() {
  std::vector<std::string> lines;
  lines.reserve(findings_.lost.size() + findings_.faults.size());
  for (const auto& [file, bytes] : findings_.lost) {
    lines.push_back(PathOf(file.second) + (file.first.empty() ? "" : " in the snapshot ") +
                    file.first + ": " + std::to_string(bytes) + " bytes have no good copy");
  }
  for (const auto& [ino, problem] : findings_.faults) lines.push_back(PathOf(ino) + ": " + problem);
  std::vector<std::string>& all = findings_.report.lines;
  all.insert(all.begin(), lines.begin(), lines.end());
  all.resize(std::min(all.size(), FsckReport::kMaxLines));
}

}  // namespace cairn::mount
