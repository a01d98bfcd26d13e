// The target log: the input is a list of steps, from which the log's own encoders make its files. So
// the checksums are right, but any number may be wrong. A log that opens must stay the same when it
// is opened again.
#include <cstring>

#include "fuzz/machine.h"
#include "fuzz/target.h"
#include "src/base/checksum.h"
#include "src/base/wire.h"
#include "src/replication/wal/record_builder.h"
#include "src/replication/wal/segment_files.h"
#include "src/replication/wal/wal.h"

namespace cairn::wal::log_target {

// Each is followed by its numbers, as varints.
enum Step : uint8_t {
  kState,   // group, term, commit, base term, base index, last index
  kWrite,   // group, flags, term, index, entries; for each: rise of the term, type, length
  kCut,     // group, term, index
  kEnd,     // group
  kRecord,  // ends the record: place and mask of a change in its head or meta, before the checksums
  kSegment,  // begins the next one: how many bytes it lacks
  kDamage,   // place, mask
  kTear,     // a sector that was not written
  kSteps,
};

constexpr uint64_t kLogId = 7, kMostSegments = 3;
const std::string kFolder = "/wal";

template <class Head>
void Place(Head head, uint8_t copy, std::string& segment, uint64_t at) {
  head.prefix.copy = copy;
  Seal(&head);
  std::memcpy(segment.data() + at, &head, sizeof head);
}

class Files {
 public:
  explicit Files(std::string_view steps) : in_(steps) {
    AddSegment(0);
    while (!in_.rest().empty()) Take(in_.U8() % kSteps);
  }

  void WriteTo(fuzz::Machine& machine) const {
    CHECK(machine.env().files.CreateDirectories(kFolder).ok());
    machine.WriteFile(kFolder + "/" + kIdentityName, EncodeIdentity(kLogId, segments_.size()));
    for (size_t i = 0; i < segments_.size(); ++i) {
      machine.WriteFile(kFolder + "/" + SegmentName(i + 1), segments_[i]);
    }
  }

 private:
  GroupId Group() { return GroupId(in_.Varint()); }
  raft::EntryId Id() { return {Term(in_.Varint()), LogIndex(in_.Varint())}; }

  void Take(int step) {
    if (step == kState) {
      const GroupId group = Group();
      const raft::EntryId state = Id(), base = Id();
      builder_.AddState(group, {state.term, {}, state.index}, base, LogIndex(in_.Varint()));
    } else if (step == kWrite) {
      AddWrite();
    } else if (step == kCut) {
      const GroupId group = Group();
      builder_.AddCut(group, Id());
    } else if (step == kEnd) {
      builder_.AddEnd(Group());
    } else if (step == kRecord) {
      EndRecord();
    } else if (step == kSegment) {
      AddSegment(in_.Varint() % (kMinSegmentBytes - kFirstRecord));
    } else if (step == kDamage) {
      Change(segments_.back());
    } else {
      const uint64_t at = kFirstRecord + in_.Varint() % 32 * kSectorBytes;
      if (at + kSectorBytes > segments_.back().size()) return;
      Fill(segments_.size(), at, std::span(segments_.back()).subspan(at, kSectorBytes));
    }
  }

  void Change(std::span<char> bytes) {
    char& byte = bytes[in_.Varint() % bytes.size()];
    byte = static_cast<char>(byte ^ in_.Varint());
  }

  void AddWrite() {
    static const std::string kData(1024, 'd');
    Write write{Group(), {}, {}};
    const uint64_t flags = in_.Varint();
    raft::EntryId id = Id();
    if ((flags & kHasHardState) != 0) write.hard_state = {id.term, {}, id.index};
    if ((flags & kResets) != 0) write.reset = id;
    for (uint64_t n = in_.Varint() % 4; n > 0; --n) {
      id = {Term(id.term.value + in_.Varint()), id.index.Next()};
      const auto type = static_cast<raft::EntryType>(in_.Varint());
      const std::string_view data(kData.data(), in_.Varint() % kData.size());
      write.entries.push_back({id.term, id.index, type, SharedBytes::Static(data)});
    }
    builder_.AddWrite(write);
  }

  void AddSegment(uint64_t lacks) {
    if (segments_.size() == kMostSegments) return;
    std::string& segment = segments_.emplace_back(kMinSegmentBytes - lacks, '\0');
    SegmentHead head;
    head.prefix.log_id = next_.prefix.log_id = kLogId;
    head.segment = head.generation = next_.segment = next_.generation = segments_.size();
    head.segment_bytes = segment.size();
    Fill(head.generation, 0, segment);
    Place(head, 0, segment, 0);
    Place(head, 1, segment, kHeadCopyOffset);
    next_.offset = kFirstRecord;
    next_.first_segment = 1;
    builder_.Start();
  }

  void EndRecord() {
    next_.prefix.flags = next_.offset == kFirstRecord ? kOpensSegment : 0;
    next_.durable = next_.sequence++;
    builder_.Finish(next_);
    std::string record;
    for (const std::string_view piece : builder_.pieces()) record += piece;
    builder_.Start();
    const RecordHead made = Unseal<RecordHead>(record).value();
    Change(std::span(record).first(made.data_at()));
    RecordHead head;
    std::memcpy(static_cast<void*>(&head), record.data(), sizeof head);
    const std::string meta = record.substr(sizeof head, made.meta_bytes);
    head.meta_checksum = Checksum(meta);
    record.replace(made.copy_at() + sizeof head, meta.size(), meta);
    Place(head, 0, record, 0);
    Place(head, 1, record, made.copy_at());
    if (next_.offset + record.size() > segments_.back().size()) return;
    segments_.back().replace(next_.offset, record.size(), record);
    next_.offset += static_cast<uint32_t>(record.size());
    next_.previous = WireReader(record).U64();
  }

  WireReader in_;
  std::vector<std::string> segments_;
  RecordBuilder builder_;
  RecordHead next_;
};

using Shapes = std::map<GroupId, raft::LogShape>;

// Also reads all entries.
Shapes ShapesOf(Wal& wal) {
  Shapes shapes;
  for (const GroupId group : wal.Groups()) {
    const raft::LogShape shape = shapes[group] = wal.Recovered(group).log;
    CHECK(shape.base.index <= shape.last);
    for (LogIndex index = shape.last; index > shape.base.index; index = index.Prev()) {
      const auto entries = wal.Read(group, index, shape.last, 600);
      CHECK(entries.ok() ? entries->front().index == index : !wal.Lost(group).empty(),
            entries.status().message());
    }
  }
  return shapes;
}

// False if the log is refused.
bool Open(std::string_view input) {
  fuzz::Machine machine;
  const Options options{.directory = kFolder,
                        .segment_bytes = kMinSegmentBytes,
                        .go_on_without_data = fuzz::TakeByte(input) % 2 == 1};
  Files(input).WriteTo(machine);
  auto wal = Wal::Open(machine.env(), options);
  if (!wal.ok()) {
    const StatusCode code = wal.status().code();
    CHECK(code == StatusCode::kDataLoss || code == StatusCode::kUnimplemented);
    return false;
  }
  const Shapes shapes = ShapesOf(**wal);
  machine.Wait(env::seconds(1));  // it writes a mark
  wal->reset();
  CHECK(ShapesOf(*Wal::Open(machine.env(), options).value()) == shapes);
  return true;
}

void Read(std::string_view input) { Open(input); }

std::vector<std::string> Seeds() {
  const auto steps = [](std::initializer_list<uint64_t> numbers) {
    std::string bytes;
    for (const uint64_t number : numbers) WireWriter(&bytes).Varint(number);
    return bytes;
  };
  const std::string record = steps({kRecord, 0, 0});
  const std::string first = steps({kWrite, 1, kHasHardState, 1, 0, 2, 0, 2, 5, 0, 0, 600}) + record;
  const std::vector seeds = {'\0' + first +
                                 steps({kCut, 1, 1, 1, kWrite, 2, kResets, 3, 9, 1, 0, 0, 4}) +
                                 record + steps({kEnd, 2}) + record,
                             '\0' + first + steps({kSegment, 0, kState, 1, 1, 0, 0, 0, 2}) + record,
                             '\0' + first + first + steps({kTear, 5}),
                             '\1' + first + record + steps({kDamage, kFirstRecord + 400, 1})};
  for (const std::string& seed : seeds) CHECK(Open(seed));
  return seeds;
}

const bool kAdded = fuzz::AddTarget("log", {Read, Seeds});

}  // namespace cairn::wal::log_target
