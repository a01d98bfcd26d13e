#include "src/store/mvcc/files/change_journal.h"

#include <algorithm>
#include <utility>

#include "src/base/ordered_key.h"
#include "src/store/mvcc/files/hidden_versions.h"

namespace cairn::mvcc {
namespace {

constexpr std::string_view kMarksKey = "b";
constexpr char kJournalPrefix = 'c';
constexpr size_t kJournalChunkBytes = 4096;
constexpr uint64_t kMostJournalPages = 16384;  // which bounds a reader's memory
// Each attempt at the same backup leaves a mark with the same number.
constexpr ptrdiff_t kMostAttemptMarks = 3;
constexpr size_t kMostMarks = 16;

// In the order in which they sort.
std::string JournalChunkKey(uint64_t page, Family family, uint32_t chunk) {
  return OrderedKey(kJournalPrefix, page, family, chunk);
}
std::string JournalPageKey(uint64_t page) {
  return OrderedKey(kJournalPrefix, page, uint8_t{UINT8_MAX});
}
std::string JournalHeadKey() { return OrderedKey(kJournalPrefix, uint64_t{UINT64_MAX}); }

Status JournalDamaged() {
  return {StatusCode::kDataLoss, "store: the journal of changes cannot be decoded"};
}

// Without `needed`, a missing entry leaves `to` as it is.
template <class T>
Status ReadJournalEntry(SortedFiles& files, std::string_view key, bool needed, T&& to) {
  std::string bytes;
  const Result<bool> found = files.Get(Family::kSystem, key, &bytes);
  if (!found.ok()) return found.status();
  return (*found ? codec::Decode(bytes, to) : !needed) ? OkStatus() : JournalDamaged();
}

// The moment of the files' last flush.
Result<Moment> ReadMoment(SortedFiles& files) {
  const auto point = ReadDurablePoint(files);
  if (!point.ok()) return point.status();
  return Moment::Of(point->value_or(DurablePoint()));
}

// Merges the names of one family from all pages after a moment, and looks their values up.
class ChangeCursor final : public SortedFiles::Cursor {
 public:
  ChangeCursor(SortedFiles& files, Family family, const Moment& since, int64_t compacted)
      : files_(files), family_(family), since_(since), hidden_(compacted, /*whole=*/false) {}

  void Seek(std::string_view target) override {
    if (!std::exchange(begun_, true)) {
      status_ = OpenPages();
      Next();
    }
    while (Valid() && key_ < target) Next();
  }
  void Next() override {
    for (valid_ = false; !valid_ && status_.ok() && !heap_.empty();) {
      std::ranges::pop_heap(heap_, SortsLater);
      Names& names = *heap_.back();
      if (names.key != key_) {
        key_ = names.key;
        status_ = family_ == Family::kVersions ? LoadVersion(names.tombstone) : LoadRecord();
      }
      if (status_.ok()) status_ = AdvanceLast();
    }
  }
  bool Valid() const override { return valid_ && status_.ok(); }
  std::string_view key() const override { return key_; }
  std::string_view value() const override { return value_; }
  bool deleted() const override { return deleted_; }
  Status status() const override { return status_; }

 private:
  struct Names {
    uint64_t page = 0;
    uint32_t next_chunk = 0, chunks = 0;
    std::string chunk, key;
    std::string_view rest;  // of `chunk`
    bool tombstone = false;
  };
  static bool SortsLater(const std::unique_ptr<Names>& a, const std::unique_ptr<Names>& b) {
    return a->key > b->key;
  }

  Status OpenPages() {
    JournalHead head;
    if (Status s = ReadJournalEntry(files_, JournalHeadKey(), /*needed=*/true, head); !s.ok())
      return s;
    for (uint64_t number = head.next_page; number-- > head.first_page;) {
      JournalPage page;
      if (Status s = ReadJournalEntry(files_, JournalPageKey(number), /*needed=*/true, page);
          !s.ok())
        return s;
      if (since_.Includes(page.end)) break;
      Names& names = *heap_.emplace_back(std::make_unique<Names>());
      names.page = number;
      names.chunks = family_ == Family::kVersions ? page.version_chunks : page.record_chunks;
      if (Status s = AdvanceLast(); !s.ok()) return s;
    }
    return OkStatus();
  }

  // The last element of `heap_` is not part of the heap. It enters with its next name, or goes.
  Status AdvanceLast() {
    Names& names = *heap_.back();
    if (names.rest.empty()) {
      if (names.next_chunk == names.chunks) {
        heap_.pop_back();
        return OkStatus();
      }
      const Status read =
          ReadJournalEntry(files_, JournalChunkKey(names.page, family_, names.next_chunk++),
                           /*needed=*/true, codec::Rest(names.chunk));
      if (!read.ok()) return read;
      names.rest = names.chunk;
    }
    WireReader from(names.rest);
    const uint64_t shared = from.Varint();
    const std::string_view more = from.String();
    if (!from.ok() || shared / 2 > names.key.size()) return JournalDamaged();
    names.key.erase(shared / 2).append(more);
    names.tombstone = shared % 2 == 1;
    names.rest = from.rest();
    std::ranges::push_heap(heap_, SortsLater);
    return OkStatus();
  }

  Status LoadVersion(bool tombstone) {
    const std::optional<int64_t> main = MainOfVersionKey(key_);
    if (!main) return JournalDamaged();
    if (*main <= since_.revision || hidden_.Drops(key_, {})) return OkStatus();
    valid_ = true;
    if (tombstone) {
      EncodeVersion({}, {}, &value_);
      return OkStatus();
    }
    const Result<bool> found = files_.Get(Family::kVersions, key_, &value_);
    if (!found.ok() || *found) return found.status();
    return {StatusCode::kDataLoss, "store: a version that the journal of changes names is missing"};
  }

  Status LoadRecord() {
    value_.clear();
    const Result<bool> found = files_.Get(Family::kSystem, key_, &value_);
    valid_ = true;
    deleted_ = found.ok() && !*found;
    return found.status();
  }

  SortedFiles& files_;
  const Family family_;
  const Moment since_;
  HiddenVersions hidden_;
  std::vector<std::unique_ptr<Names>> heap_;
  std::string key_, value_;
  bool begun_ = false, valid_ = false, deleted_ = false;
  Status status_;
};

}  // namespace

Status ChangeMarks::Load(SortedFiles& files) {
  return ReadJournalEntry(files, kMarksKey, /*needed=*/false, marks_);
}

void ChangeMarks::Add(const ChangeMark& mark) {
  if (Has(mark.id)) return;
  std::erase_if(marks_, [&](const ChangeMark& each) {
    return each.line == mark.line && each.number + 1 < mark.number;
  });
  const auto is_rival = [&](const ChangeMark& each) {
    return each.line == mark.line && each.number == mark.number;
  };
  if (std::ranges::count_if(marks_, is_rival) >= kMostAttemptMarks)
    marks_.erase(std::ranges::find_if(marks_, is_rival));
  if (marks_.size() >= kMostMarks) marks_.erase(marks_.begin());
  marks_.push_back(mark);
  changed_ = true;
}

bool ChangeMarks::Has(uint64_t id) const {
  return std::ranges::count(marks_, id, &ChangeMark::id) > 0;
}

std::vector<ChangeMark> ChangeMarks::Take() {
  changed_ = false;
  return marks_;
}

Status JournalWriter::Begin(std::span<const ChangeMark> marks) {
  if (marks.empty()) return OkStatus();
  batch_.Put(Family::kSystem, kMarksKey, codec::Encode(marks));
  if (Status s = ReadJournalEntry(files_, JournalHeadKey(), /*needed=*/false, head_); !s.ok())
    return s;
  const Result<Moment> last = ReadMoment(files_);
  if (!last.ok()) return last.status();
  // A flush without a mark, or one of an earlier release, has noted nothing.
  const bool broken = head_.end != *last;
  if (Status s = Trim(marks, broken); !s.ok()) return s;
  if (broken) head_.begin = *last;
  // A mark that has come too late for the journal counts too. Then its successor is in time.
  on_ = std::ranges::any_of(marks, [this](const ChangeMark& mark) {
    return mark.since && mark.since->Includes(head_.overflow);
  });
  return OkStatus();
}

Status JournalWriter::Trim(std::span<const ChangeMark> marks, bool broken) {
  const uint64_t room = std::max(kLeastJournalRoom, files_.SizeBytes() / 8);
  for (; head_.first_page < head_.next_page; ++head_.first_page) {
    const std::string key = JournalPageKey(head_.first_page);
    JournalPage page;
    if (Status s = ReadJournalEntry(files_, key, /*needed=*/true, page); !s.ok()) return s;
    const auto needs_it = [&](const ChangeMark& mark) {
      return mark.since && mark.since->Includes(head_.overflow) && !mark.since->Includes(page.end);
    };
    if (!broken && std::ranges::any_of(marks, needs_it)) {
      if (head_.bytes <= room && head_.next_page - head_.first_page < kMostJournalPages) break;
      head_.overflow = page.end;
    }
    for (uint32_t chunk = 0; chunk < page.version_chunks; ++chunk)
      batch_.Delete(Family::kSystem, JournalChunkKey(head_.first_page, Family::kVersions, chunk));
    for (uint32_t chunk = 0; chunk < page.record_chunks; ++chunk)
      batch_.Delete(Family::kSystem, JournalChunkKey(head_.first_page, Family::kSystem, chunk));
    batch_.Delete(Family::kSystem, key);
    head_.begin = page.end;
    head_.bytes -= page.bytes;
    trimmed_ = true;
  }
  return OkStatus();
}

void JournalWriter::Add(Family family, std::string_view key, bool tombstone) {
  if (family != family_ || chunk_.size() >= kJournalChunkBytes) EndChunk();
  family_ = family;
  const auto shared = static_cast<size_t>(std::ranges::mismatch(key, last_key_).in1 - key.begin());
  WireWriter to(&chunk_);
  to.Varint(2 * shared + (tombstone ? 1 : 0));
  to.String(key.substr(shared));
  last_key_ = key;
}

void JournalWriter::EndChunk() {
  if (chunk_.empty()) return;
  uint32_t& chunks = family_ == Family::kVersions ? page_.version_chunks : page_.record_chunks;
  batch_.Put(Family::kSystem, JournalChunkKey(head_.next_page, family_, chunks++), chunk_);
  page_.bytes += chunk_.size();
  chunk_.clear();
  last_key_.clear();
}

void JournalWriter::End(const DurablePoint& point) {
  if (!on_ && !trimmed_) return;
  EndChunk();
  head_.end = page_.end = Moment::Of(point);
  if (!on_) head_.begin = head_.end;
  if (page_.bytes > 0) {
    batch_.Put(Family::kSystem, JournalPageKey(head_.next_page++), codec::Encode(page_));
    head_.bytes += page_.bytes;
  }
  batch_.Put(Family::kSystem, JournalHeadKey(), codec::Encode(head_));
}

Result<bool> JournalCovers(SortedFiles& files, const Moment& since) {
  JournalHead head;
  if (Status s = ReadJournalEntry(files, JournalHeadKey(), /*needed=*/false, head); !s.ok())
    return s;
  const Result<Moment> last = ReadMoment(files);
  if (!last.ok()) return last.status();
  return head.end == *last && since.Includes(head.begin);
}

std::unique_ptr<SortedFiles::Cursor> NewChangedVersions(SortedFiles& files, const Moment& since,
                                                        int64_t compacted) {
  return std::make_unique<ChangeCursor>(files, Family::kVersions, since, compacted);
}

std::unique_ptr<SortedFiles::Cursor> NewChangedRecords(SortedFiles& files, const Moment& since) {
  return std::make_unique<ChangeCursor>(files, Family::kSystem, since, /*compacted=*/0);
}

}  // namespace cairn::mvcc
