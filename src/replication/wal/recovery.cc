#include "src/replication/wal/recovery.h"

#include <algorithm>
#include <memory>
#include <set>
#include <utility>

#include "src/base/checksum.h"
#include "src/base/mutation.h"
#include "src/replication/wal/reusable_segment.h"
#include "src/replication/wal/segment_files.h"
#include "src/replication/wal/segment_reader.h"

namespace cairn::wal {
namespace {

// Visits the entries of a section with the bytes stored as their data. False: `visit` returned
// false.
bool VisitData(const SegmentImage& image, const Examined& record, const Section& section,
               absl::FunctionRef<bool(LogIndex, const EntryHead&, std::string_view)> visit) {
  uint64_t at = record.head.offset + record.head.data_at() + section.data_at;
  for (size_t i = 0; i < section.entries.size(); ++i) {
    const EntryHead& entry = section.entries[i];
    if (!visit(section.first_index + i, entry, image.Bytes(at, entry.length))) return false;
    at += entry.length;
  }
  return true;
}

Result<Examined> ReadRecord(const SegmentImage& image, uint64_t offset) {
  auto head = HeadAt(image, offset);
  if (head.ok() && !*head) head = HeadByCopy(image, offset);
  if (!head.ok()) return head.status();
  if (!*head) return DescribeBreak(image, offset);
  return Examine(image, **head);
}

class Recovery {
 public:
  // Ignores the segments below `from`.
  Recovery(env::FileSystem& files, const std::string& directory, bool without_data, uint64_t from)
      : files_(files), directory_(directory), without_data_(without_data), from_(from) {}

  Result<RecoveredLog> Run();
  // After a failed Run: the lowest segment that may be intact; 0: there is none.
  uint64_t NextToTry() const;

 private:
  Status List();
  Status ReadIdentity();
  Result<SegmentImage> Load(uint64_t number);
  // Applies the whole records of a segment. Returns the offset after the last.
  Result<uint64_t> ReadRecords(const SegmentImage& image, uint64_t* records);
  Status ReadLastSegment(const SegmentImage& image);
  Status EndIn(const SegmentImage& image, uint64_t tail_at, const Tail& tail);
  Status Finish(const SegmentImage& image, const Examined& record);
  void NoteConfs(const SegmentImage& image, const Examined& record, const Section& section);
  void Refill(const SegmentImage& image, const std::vector<uint64_t>& residue);
  Status Apply(const SegmentImage& image, const Examined& record);
  Status ApplySection(const Examined& record, const Section& section);
  Status CheckComplete();
  std::string Path(const std::string& name) const { return directory_ + "/" + name; }

  env::FileSystem& files_;
  const std::string& directory_;
  const bool without_data_;
  const uint64_t from_;
  uint64_t reading_ = 0;  // the segment that was read last
  std::vector<uint64_t> numbers_;
  uint64_t low_ = 0;  // the range without a gap that ends with the highest number
  RecoveredLog out_;
  std::vector<Repair> mends_;  // repairs of damaged heads, from their copies
  // The segment before the one being read, and where its records end.
  std::optional<SegmentImage> before_;
  uint64_t before_end_ = 0;
  uint64_t last_record_ = 0;  // where the last record that was applied begins
};

Result<RecoveredLog> Recovery::Run() {
  if (Status s = List(); !s.ok()) return s;
  if (Status s = ReadIdentity(); !s.ok()) return s;
  if (numbers_.empty()) return std::move(out_);
  out_.next_record.any = true;
  for (uint64_t number = low_; number <= numbers_.back(); ++number) {
    reading_ = number;
    auto image = Load(number);
    if (!image.ok()) return image.status();
    out_.log_id = image->log_id;
    if (number == numbers_.back()) {
      if (Status s = ReadLastSegment(*image); !s.ok()) return s;
      break;
    }
    uint64_t records = 0;
    auto end = ReadRecords(*image, &records);
    if (!end.ok()) return end.status();
    // A segment is prepared only when the one before it holds a durable record.
    if (records == 0) return DescribeBreak(*image, *end);
    before_ = std::move(*image);
    before_end_ = *end;
  }
  if (Status s = CheckComplete(); !s.ok()) return s;
  // These follow the repair of the last record, which writes the record as it was read.
  out_.repairs.insert(out_.repairs.end(), mends_.begin(), mends_.end());
  out_.mends = mends_.size();
  return std::move(out_);
}

// If a record does not follow the one before, either this segment or the previous one is damaged.
uint64_t Recovery::NextToTry() const {
  if (reading_ == 0 || reading_ == numbers_.back()) return reading_ > low_ ? reading_ : 0;
  return std::max(reading_, low_ + 1);
}

Status Recovery::List() {
  auto names = files_.List(directory_);
  if (!names.ok()) return names.status();
  for (const std::string& name : *names) {
    if (const auto number = ParseSegmentName(name)) numbers_.push_back(*number);
    if (ParseSpareName(name)) out_.spares.push_back(name);
  }
  std::ranges::sort(numbers_);
  if (!numbers_.empty()) {
    low_ = numbers_.back();
    for (size_t i = numbers_.size() - 1; i-- > 0 && numbers_[i] + 1 == low_;) --low_;
    low_ = std::max(low_, from_);
  }
  return OkStatus();
}

Status Recovery::ReadIdentity() {
  const auto identity = wal::ReadIdentity(files_, directory_);
  if (!identity.ok()) return identity.status();
  const std::optional<IdentityHead>& head = *identity;
  if (!head) return OkStatus();
  out_.log_id = head->prefix.log_id;
  out_.highest_named = head->highest_segment;
  out_.upgraded = head->prefix.version == kUpgradedVersion;
  const uint64_t highest = numbers_.empty() ? 0 : numbers_.back();
  if (highest < out_.highest_named) {
    return Damage(Path(SegmentName(highest + 1)), 0, "segment missing");
  }
  return OkStatus();
}

Result<SegmentImage> Recovery::Load(uint64_t number) {
  auto image = LoadSegment(files_, Path(SegmentName(number)), number, out_.log_id, without_data_);
  if (image.ok() && image->bad_head) mends_.push_back(MendSegmentHead(*image));
  return image;
}

Result<uint64_t> Recovery::ReadRecords(const SegmentImage& image, uint64_t* records) {
  uint64_t at = kFirstRecord;
  *records = 0;
  while (at < image.bytes.size()) {
    auto head = HeadAt(image, at);
    if (head.ok() && !*head && without_data_) head = HeadByCopy(image, at);
    if (!head.ok()) return head.status();
    if (!*head) break;
    auto examined = Examine(image, **head);
    if (!examined.ok()) return examined.status();
    const bool known = without_data_ && KnownThoughDamaged(image, *examined);
    if (!examined->whole() && !known && !MUTATION("torn-tail-kept")) break;
    const Expected& expected = out_.next_record;
    if (!expected.any &&
        ((*head)->sequence != expected.sequence || (*head)->previous != expected.previous)) {
      // An intact record follows, but not the expected one: the records between are lost.
      if (*records == 0 && before_) return DescribeBreak(*before_, before_end_);
      return Damage(image.path, at, "record missing before this one");
    }
    if (Status s = Apply(image, *examined); !s.ok()) return s;
    if (known && examined->first_ok != examined->copy_ok) {
      mends_.push_back(MendRecordHead(image, *examined));
    }
    last_record_ = at;
    at += (*head)->total_bytes();
    ++*records;
  }
  return at;
}

// The last segment holds the log's end. Or it is only prepared, and the one before holds the end.
Status Recovery::ReadLastSegment(const SegmentImage& image) {
  uint64_t records = 0;
  auto end = ReadRecords(image, &records);
  if (!end.ok()) return end.status();
  if (records == 0 && !before_ && (image.number != 1 || out_.highest_named > 1)) {
    // A new log has a single segment without a record. Any other segment had predecessors.
    return Damage(Path(SegmentName(image.number - 1)), 0, "segment missing");
  }
  auto tail = JudgeTail(image, *end, out_.next_record);
  if (!tail.ok()) return tail.status();
  if (records > 0 || !before_) return EndIn(image, *end, *tail);

  auto before = JudgeTail(*before_, before_end_, out_.next_record);
  if (!before.ok()) return before.status();
  if (tail->kind != Tail::Kind::kClean && before->kind != Tail::Kind::kClean) {
    // A write to this segment had begun, so everything in the previous one was durable.
    return DescribeBreak(*before_, before_end_);
  }
  if (tail->kind == Tail::Kind::kFinish) return EndIn(image, *end, *tail);
  Refill(image, tail->residue);
  out_.prepared = SegmentInfo{image.number, image.generation, image.size};
  return EndIn(*before_, before_end_, *before);
}

Status Recovery::EndIn(const SegmentImage& image, uint64_t tail_at, const Tail& tail) {
  out_.active = SegmentInfo{image.number, image.generation, image.size};
  out_.tail = tail_at;
  Refill(image, tail.residue);
  if (tail.kind != Tail::Kind::kFinish) {
    if (tail_at > kFirstRecord) {
      out_.repairs.push_back(
          {image.path, last_record_, image.bytes.substr(last_record_, tail_at - last_record_)});
    }
    return OkStatus();
  }
  out_.tail += tail.record.head.total_bytes();
  return Finish(image, tail.record);
}

// Rewrites a torn record whose contents can be restored completely.
Status Recovery::Finish(const SegmentImage& image, const Examined& record) {
  RecordHead head = record.head;
  const uint64_t from = head.offset + (record.first_ok ? 0 : head.copy_at());
  const std::string meta = image.bytes.substr(from + sizeof head, head.meta_bytes);
  std::string bytes;
  const auto put_head = [&](uint8_t copy) {
    head.prefix.copy = copy;
    Seal(&head);
    bytes.append(reinterpret_cast<const char*>(&head), sizeof head).append(meta);
  };
  put_head(0);
  Examined whole = record;
  whole.head = head;
  bytes.append(image.bytes, head.offset + head.data_at(), head.data_bytes);
  bytes.resize(head.copy_at());
  put_head(1);
  bytes.resize(head.total_bytes());
  out_.repairs.push_back({image.path, head.offset, std::move(bytes)});
  return Apply(image, whole);
}

void Recovery::NoteConfs(const SegmentImage& image, const Examined& record,
                         const Section& section) {
  std::map<LogIndex, raft::Entry>& confs = out_.confs[section.group];
  confs.erase(confs.lower_bound(section.first_index), confs.end());
  VisitData(image, record, section,
            [&](LogIndex index, const EntryHead& entry, std::string_view data) {
              if (entry.type != raft::EntryType::kConfChange || Checksum(data) != entry.checksum)
                return true;
              confs[index] = {Term(entry.term), index, entry.type, SharedBytes::Copy(data)};
              return true;
            });
}

void Recovery::Refill(const SegmentImage& image, const std::vector<uint64_t>& residue) {
  for (size_t i = 0; i < residue.size();) {
    size_t n = 1;
    while (i + n < residue.size() && residue[i + n] == residue[i] + n * kSectorBytes) ++n;
    Repair repair{image.path, residue[i], std::string(n * kSectorBytes, '\0')};
    Fill(image.generation, repair.offset, repair.bytes);
    out_.repairs.push_back(std::move(repair));
    i += n;
  }
}

// Whether the record has one state for each of these groups, and no other.
template <class Groups>
bool HasStatesOf(const Examined& record, const Groups& groups) {
  std::set<GroupId> stated;
  for (const Section& section : record.sections) {
    if (section.type != SectionType::kState) continue;
    if (!groups.contains(section.group) || !stated.insert(section.group).second) return false;
  }
  return stated.size() == groups.size();
}

Status Recovery::Apply(const SegmentImage& image, const Examined& record) {
  const RecordHead& head = record.head;
  const bool opens = head.offset == kFirstRecord;
  if (opens != ((head.prefix.flags & kOpensSegment) != 0)) {
    return Damage(image.path, head.offset,
                  "contradiction: first record of a segment in its middle");
  }
  if (head.first_segment > head.segment) {
    return Damage(image.path, head.offset, "contradiction: the log begins after this segment");
  }
  // Opening the log may remove the earlier segments, and with them a group that is left out here.
  const bool lacks_states = opens && !out_.next_record.any && !HasStatesOf(record, out_.groups);
  for (const Section& section : record.sections) {
    if (Status s = ApplySection(record, section); !s.ok()) {
      return Damage(image.path, head.offset, "contradiction: " + s.message());
    }
    if (!section.entries.empty()) NoteConfs(image, record, section);
  }
  for (const DamagedEntry& entry : DamagedEntries(image, record)) {
    const auto found = out_.groups.find(entry.group);
    if (found == out_.groups.end()) continue;  // this record has also ended it
    GroupLog& group = found->second;
    if (entry.index > group.base().index) group.Lose(entry.index, entry.data);
  }
  if (lacks_states) {
    return Damage(image.path, head.offset, "contradiction: groups without a state");
  }
  out_.next_record = {
      .sequence = head.sequence + 1, .previous = head.prefix.checksum, .any = false};
  out_.first_segment = head.first_segment;
  out_.version = head.prefix.version;
  out_.last_is_mark = head.sections == 0;
  return OkStatus();
}

Status Recovery::ApplySection(const Examined& record, const Section& section) {
  const RecordHead& head = record.head;
  const auto wrong = [&section](std::string_view what) {
    return Status(StatusCode::kDataLoss,
                  std::string(what) + " in group " + std::to_string(section.group.value));
  };
  // No log gets that far, and the next indexes must not wrap around.
  if (std::max(section.base.index, section.last) > LogIndex(INT64_MAX)) {
    return wrong("an impossible index");
  }
  const bool known = out_.groups.contains(section.group);
  GroupLog& group = out_.groups[section.group];
  switch (section.type) {
    case SectionType::kState:
      if (head.offset != kFirstRecord) return wrong("state in the middle of a segment");
      if (section.last < section.base.index) return wrong("a log that ends before it begins");
      if (!known) {
        group.SetHardState(*section.hard_state);
        group.StartFrom(section.base, section.last);
      }
      if (group.hard_state() != *section.hard_state || group.base() != section.base ||
          group.last() != section.last) {
        return wrong("a state that differs from what was read");
      }
      return OkStatus();
    case SectionType::kCut:
      if (section.base.index < group.base().index || section.base.index > group.last()) {
        return wrong("a cut outside the log");
      }
      group.Cut(section.base);
      return OkStatus();
    case SectionType::kEnd:
      out_.groups.erase(section.group);
      out_.confs.erase(section.group);
      return OkStatus();
    case SectionType::kWrite:
      break;
  }
  if (section.hard_state) {
    if (section.hard_state->term < group.hard_state().term) return wrong("a term that falls");
    group.SetHardState(*section.hard_state);
  }
  if (section.resets) {
    if (!group.MayReset(section.base)) return wrong("a snapshot that goes back in time");
    group.Reset(section.base);
    out_.confs.erase(section.group);
  }
  if (section.entries.empty()) return OkStatus();
  if (!group.MayAppend(section.first_index, Term(section.entries[0].term))) {
    return wrong("a gap in the log, or a term that falls,");
  }
  group.Truncate(section.first_index);
  uint64_t bytes =
      2 * WriteSectionBytes(section.hard_state.has_value(), section.resets, section.entries.size());
  for (const EntryHead& entry : section.entries) {
    if (Term(entry.term) < group.last_term()) return wrong("a term that falls in the log");
    group.Extend(Term(entry.term), entry.type);
    bytes += entry.length;
  }
  group.Place({section.first_index, static_cast<uint32_t>(head.segment), head.offset},
              ShareOfRecord(bytes, head.meta_bytes, head.data_bytes));
  return OkStatus();
}

Status Recovery::CheckComplete() {
  if (out_.highest_named == 0 && (numbers_.back() > 1 || out_.next_record.sequence > 1)) {
    return Damage(Path(kIdentityName), 0, "file missing");
  }
  if (out_.next_record.any) {  // prepared and never written
    out_.next_record = {};
    out_.first_segment = low_;
  }
  if (out_.first_segment < low_) {
    return Damage(Path(SegmentName(low_ - 1)), 0, "segment missing");
  }
  for (const auto& [id, group] : out_.groups) {
    if (const auto index = group.FirstUnplaced()) {
      return Damage(Path(SegmentName(low_)), 0,
                    "entries missing: group " + std::to_string(id.value) + " from index " +
                        std::to_string(index->value));
    }
    // Opening the log would remove them.
    if (const auto lowest = group.LowestSegment(); lowest && *lowest < out_.first_segment) {
      return Damage(Path(SegmentName(*lowest)), 0,
                    "contradiction: entries in a segment that is given up, in group " +
                        std::to_string(id.value));
    }
  }
  for (const uint64_t number : numbers_) {
    if (number < out_.first_segment) out_.unneeded.push_back(number);
  }
  return OkStatus();
}

}  // namespace

Result<RecoveredLog> Recover(env::FileSystem& files, const std::string& directory,
                             bool without_data) {
  Status damage;
  for (uint64_t from = 0;;) {
    Recovery recovery(files, directory, without_data, from);
    auto log = recovery.Run();
    if (log.ok() || log.status().code() != StatusCode::kDataLoss) return log;
    if (damage.ok()) damage = log.status();
    // Later segments may say that the damaged one is no longer needed, and only not put aside yet.
    // A running member that finds such damage leaves the segment.
    from = recovery.NextToTry();
    if (from == 0) return damage;
  }
}

Status VisitEntries(env::FileSystem& files, const std::string& directory, const RecoveredLog& log,
                    GroupId group, LogIndex first, LogIndex last,
                    absl::FunctionRef<bool(const raft::Entry&)> visit) {
  const GroupLog& entries = log.groups.at(group);
  std::optional<SegmentImage> image;
  while (first <= last) {
    const GroupLog::Found found = entries.Find(first);
    const RecordRef& ref = found.ref;
    const std::string path = directory + "/" + SegmentName(ref.segment);
    if (!image || image->number != ref.segment) {
      image.reset();  // frees memory, because images are large
      auto loaded = LoadSegment(files, path, ref.segment, log.log_id, /*without_data=*/true);
      if (!loaded.ok()) return loaded.status();
      image = *std::move(loaded);
    }
    const auto record = ReadRecord(*image, ref.offset);
    if (!record.ok()) return record.status();
    // The last write that begins at this index counts.
    const std::vector<Section>& sections = record->sections;
    const auto section = std::find_if(sections.rbegin(), sections.rend(), [&](const Section& s) {
      return s.group == group && !s.entries.empty() && s.first_index == ref.first;
    });
    if (section == sections.rend()) {
      return Damage(path, ref.offset, "found another record in this place");
    }
    const LogIndex to = std::min(found.last, last);
    Status damage;
    const bool on =
        VisitData(*image, *record, *section,
                  [&](LogIndex index, const EntryHead& entry, std::string_view data) {
                    if (index < first || index > to) return true;
                    if (Checksum(data) != entry.checksum) {
                      damage = Damage(path, ref.offset,
                                      "data damaged (index " + std::to_string(index.value) + ")");
                      return false;
                    }
                    return visit({Term(entry.term), index, entry.type, SharedBytes::Copy(data)});
                  });
    if (!on) return damage;
    first = to.Next();
  }
  return OkStatus();
}

Status MakeRepairs(env::FileSystem& files, const std::vector<Repair>& repairs) {
  std::string open_path;
  std::unique_ptr<env::File> file;
  for (const Repair& repair : repairs) {
    if (repair.path != open_path) {
      if (file != nullptr) {
        if (Status s = file->Sync(); !s.ok()) return s;
      }
      auto opened = OpenSegmentFile(files, repair.path, env::OpenMode::kReadWrite);
      if (!opened.ok()) return opened.status();
      file = std::move(*opened);
      open_path = repair.path;
    }
    if (Status s = env::WriteOver(*file, repair.offset, repair.bytes); !s.ok()) return s;
  }
  return file == nullptr ? OkStatus() : file->Sync();
}

}  // namespace cairn::wal
