// Source: the records of one store in one state, and the bytes that they name. It is a running store
// or a saved one. All calls block.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "src/base/fields.h"
#include "src/base/status.h"
#include "src/objects/extent.h"
#include "src/operations/backups/transfer/decrypted.h"

namespace cairn::past {

// The most bytes of one answer, apart from its last record.
inline constexpr size_t kPageBytes = 1 << 20;

struct Record {
  std::string key{};
  std::string value{};
  int64_t revision = 0;  // of its last change
};
void Fields(auto& io, Is<Record> auto& v) { io(v.key, v.value, v.revision); }

struct RecordRange {
  std::string from{};
  std::string to{};  // as mvcc::KeyRange::range_end
  uint64_t most = 1;
  int64_t revision = 0;  // 0: the newest
};
void Fields(auto& io, Is<RecordRange> auto& v) { io(v.from, v.to, v.most, v.revision); }

struct RecordPage {
  // Takes the records in order. False: the page is full, and `rest` is set.
  bool Add(const RecordRange& range, std::string_view key, std::string_view value, int64_t changed);

  std::vector<Record> records{};
  std::optional<std::string> rest{};  // the first key that did not fit
  size_t bytes = 0;
};
void Fields(auto& io, Is<RecordPage> auto& v) { io(v.records, v.rest); }

// The first key behind all that begin with `prefix`, as a range's end.
std::string EndOfPrefix(const std::string& prefix);

class Source {
 public:
  using LoadKeys = std::function<Result<backup::SavedKeys>()>;

  explicit Source(LoadKeys load_keys) : load_keys_(std::move(load_keys)) {}
  Source(const Source&) = delete;
  Source& operator=(const Source&) = delete;
  virtual ~Source() = default;

  Result<RecordPage> Page(std::string from, std::string to, size_t most) {
    return ReadRecords({std::move(from), std::move(to), most, revision_});
  }
  Result<std::optional<Record>> Get(std::string key);
  // Later reads see the store at this revision.
  void Pin(int64_t revision) { revision_ = revision; }
  int64_t revision() const { return revision_; }

  // These two give plain bytes.
  Result<std::string> Read(const objects::Slice& slice);
  Status DecryptInline(const objects::Slice& place, std::string* bytes);

 private:
  virtual Result<RecordPage> ReadRecords(const RecordRange& range) = 0;
  virtual Result<std::string> ReadStored(const objects::Slice& slice) = 0;
  Status NeedKeys();

  const LoadKeys load_keys_;
  std::optional<backup::SavedKeys> keys_;
  int64_t revision_ = 0;
};

}  // namespace cairn::past
