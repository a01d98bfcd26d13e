#include "src/services/zookeeper/backup/snapshot_reader.h"

#include <absl/functional/function_ref.h>

#include <algorithm>

#include "src/services/zookeeper/backup/snapshot_format.h"
#include "src/services/zookeeper/backup/unpacker.h"
#include "src/services/zookeeper/tree/path.h"

namespace cairn::zookeeper {
namespace {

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
      if (had > snapshot_format::kMaxRecordBytes || Peek().size() == had) {
        Fail("is damaged, or its end is missing");
      }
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
    buffer_.erase(0, buffer_.size() - rest_.size());
    if (contents_ == nullptr && status_.ok()) {
      auto contents = Unpacker::For(file_);
      status_ = contents.status();
      if (contents.ok()) contents_ = *std::move(contents);
    }
    if (status_.ok()) status_ = contents_->AppendSome(&buffer_);
    return rest_ = buffer_;
  }

  void Fail(const std::string& what) {
    if (status_.ok()) status_ = {StatusCode::kDataLoss, "the file " + what};
  }
  const Status& status() const { return status_; }

 private:
  env::File& file_;
  std::unique_ptr<Unpacker> contents_;  // from the first read on
  std::string buffer_;
  std::string_view rest_;  // the end of buffer_
  snapshot_format::Adler32 checksum_;
  Status status_;
};

namespace {

void SkipHeaderAndSessions(SnapshotInput& in) {
  const std::string_view begin = in.Peek();
  if (!begin.starts_with(snapshot_format::kMagic)) {
    const FileGuess guess = GuessFileKind(begin);
    in.Fail(guess.kind == FileKind::kZooKeeperSnapshot
                ? "is damaged, or is a snapshot of an unknown version"
                : snapshot_format::WrongKind("a snapshot", guess));
  }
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
  return {r.Long(), r.Long(), r.Long(), r.Long(), r.Int(), r.Int(),
          r.Int(),  r.Long(), 0,        0,        r.Long()};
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
  if (in_->Take(parse) && node_.path != snapshot_format::kEnd) {
    zxid_ = std::max({zxid_, node_.stat.mzxid, node_.stat.pzxid});
    const auto acl = acls_.find(acl_number);
    node_.acl = acl == acls_.end() ? std::string_view() : acl->second;
    if (node_.path.empty()) node_.path = kRootPath;
    if (node_.path.starts_with('/')) return &node_;
    in_->Fail("is damaged: a path does not begin with a slash");
  }
  zxid_ = std::max(zxid_, TakeTrailer(*in_));
  if (!in_->status().ok()) return in_->status();
  return static_cast<const SnapshotNode*>(nullptr);
}

}  // namespace cairn::zookeeper
