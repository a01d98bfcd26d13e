#include "src/zookeeper/backup/snapshot_reader.h"

#include <absl/functional/function_ref.h>

#include <algorithm>

#include "src/zookeeper/backup/snapshot_format.h"
#include "src/zookeeper/tree/path.h"
#include "src/zookeeper/wire/stored_owner.h"

namespace cairn::zookeeper {
namespace {

constexpr size_t kReadBytes = 1 << 20;
constexpr size_t kMaxRecordBytes = 64 << 20;  // more than any member takes in a request
constexpr size_t kSealBytes = sizeof(int64_t) + sizeof(int32_t) + snapshot_format::kEnd.size();

}  // namespace

// Keeps the first error. After it, nothing more is read.
class SnapshotInput {
 public:
  explicit SnapshotInput(env::File& file) : file_(file) {}

  // Takes one record. `parse` runs again if the buffer held only a part of it. Its views are valid
  // until the next call.
  bool Take(absl::FunctionRef<void(JuteReader&)> parse) {
    while (status_.ok()) {
      JuteReader reader(rest_);
      parse(reader);
      if (reader.ok()) {
        checksum_.Add(rest_.substr(0, rest_.size() - reader.rest().size()));
        rest_ = reader.rest();
        return true;
      }
      const size_t had = rest_.size();
      if (had > kMaxRecordBytes || Peek().size() == had) Fail("is damaged, or its end is missing");
    }
    return false;
  }

  int32_t TakeCount() {
    int32_t count = 0;
    return Take([&](JuteReader& r) { count = r.Int(); }) ? count : 0;
  }

  void TakeSeal() {
    const int64_t expected = checksum_.value();
    bool fits = false;
    Take(
        [&](JuteReader& r) { fits = r.Long() == expected && r.String() == snapshot_format::kEnd; });
    if (!fits) Fail("is damaged: its checksum is wrong");
  }

  // Reads more of the file, and returns all that is not taken yet.
  std::string_view Peek() {
    const size_t kept = rest_.size();
    buffer_.erase(0, buffer_.size() - kept);
    buffer_.resize(kept + kReadBytes);
    const Result<size_t> read = file_.ReadAt(offset_, std::span(buffer_).subspan(kept));
    if (status_.ok()) status_ = read.status();
    buffer_.resize(kept + (read.ok() ? *read : 0));
    offset_ += buffer_.size() - kept;
    return rest_ = buffer_;
  }

  void Fail(const std::string& what) {
    if (status_.ok()) status_ = {StatusCode::kDataLoss, "the file " + what};
  }
  const Status& status() const { return status_; }

 private:
  env::File& file_;
  uint64_t offset_ = 0;
  std::string buffer_;
  std::string_view rest_;  // the end of buffer_
  snapshot_format::Adler32 checksum_;
  Status status_;
};

namespace {

void SkipHeaderAndSessions(SnapshotInput& in) {
  const std::string_view begin = in.Peek();
  if (begin.starts_with("\x1f\x8b") || begin.starts_with("\x82SNAPPY"))
    in.Fail("is compressed; unpack it");
  if (!begin.starts_with(snapshot_format::kMagic))
    in.Fail("is not a snapshot in ZooKeeper's format");
  in.Take([](JuteReader& r) {
    r.Long();  // the magic
    r.Long();  // the id of the database
  });
  for (int32_t n = in.TakeCount(); n > 0 && in.status().ok(); --n) {
    in.Take([](JuteReader& r) {
      r.Long();
      r.Int();
    });
  }
}

std::map<int64_t, std::string> TakeAcls(SnapshotInput& in) {
  std::map<int64_t, std::string> acls{{snapshot_format::kOpenAclNumber, std::string(kOpenAcl)}};
  for (int32_t n = in.TakeCount(); n > 0 && in.status().ok(); --n) {
    in.Take([&](JuteReader& r) {
      const int64_t number = r.Long();
      const std::string_view acl = ReadAcl(r);
      if (r.ok()) acls[number] = acl;
    });
  }
  return acls;
}

Stat ReadStoredStat(JuteReader& r) {
  Stat stat{r.Long(), r.Long(), r.Long(), r.Long(), r.Int(), r.Int(),
            r.Int(),  r.Long(), 0,        0,        r.Long()};
  // The file counts only the creations of children.
  stat.cversion = static_cast<int32_t>(2 * static_cast<uint32_t>(stat.cversion));
  return stat;
}

// Returns the zxid of the snapshot, or 0. ZooKeeper has a digest since 3.6, and the zxid since 3.9.
int64_t TakeTrailer(SnapshotInput& in) {
  int64_t zxid = 0;
  in.TakeSeal();
  if (in.Peek().size() > sizeof zxid + kSealBytes) {
    in.Take([&](JuteReader& r) {
      zxid = r.Long();
      r.Int();
      r.Long();
    });
    in.TakeSeal();
  }
  if (!in.Peek().empty()) {
    in.Take([&](JuteReader& r) { zxid = r.Long(); });
    in.TakeSeal();
  }
  return zxid;
}

}  // namespace

SnapshotReader::SnapshotReader(env::File& file) : in_(std::make_unique<SnapshotInput>(file)) {}
SnapshotReader::~SnapshotReader() = default;

Result<const SnapshotNode*> SnapshotReader::Next() {
  if (acls_.empty()) {
    SkipHeaderAndSessions(*in_);
    acls_ = TakeAcls(*in_);
  }
  int64_t acl_number = 0;
  const auto parse = [&](JuteReader& r) {
    node_.path = r.String();
    if (node_.path == snapshot_format::kEnd) return;
    node_.data = r.Buffer();
    acl_number = r.Long();
    node_.stat = ReadStoredStat(r);
  };
  while (in_->Take(parse) && node_.path != snapshot_format::kEnd) {
    zxid_ = std::max({zxid_, node_.stat.mzxid, node_.stat.pzxid});
    if (node_.stat.ephemeral_owner != 0 && !TtlOfOwner(node_.stat.ephemeral_owner)) continue;
    const auto acl = acls_.find(acl_number);
    if (acl == acls_.end()) {
      in_->Fail("is damaged: the ACL of a node is missing");
      break;
    }
    node_.acl = acl->second;
    if (node_.path.empty()) node_.path = kRootPath;
    return &node_;
  }
  zxid_ = std::max(zxid_, TakeTrailer(*in_));
  if (!in_->status().ok()) return in_->status();
  return static_cast<const SnapshotNode*>(nullptr);
}

}  // namespace cairn::zookeeper
