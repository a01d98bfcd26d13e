#include "src/services/etcd/restore/etcd_log.h"

#include <algorithm>
#include <array>
#include <boost/crc.hpp>
#include <boost/json/parse.hpp>
#include <optional>
#include <string>
#include <utility>

#include "src/base/proto.h"
#include "src/base/wire.h"
#include "src/cluster/membership/url.h"

namespace cairn::etcd::restore {
namespace {

// The types of records.
constexpr uint64_t kIdsRecord = 1;       // 1: member, 2: cluster
constexpr uint64_t kEntryRecord = 2;     // 1: type, 2: term, 3: index, 4: data
constexpr uint64_t kStateRecord = 3;     // 1: term, 2: vote, 3: commit
constexpr uint64_t kSnapshotRecord = 5;  // 1: index, 2: term
// The type of an entry whose data is a change of the members. 3: member, 4: the member as JSON.
constexpr uint64_t kChangeEntry = 1;

constexpr int kPaddingShift = 56;

using Crc32c = boost::crc_optimal<32, 0x1EDC6F41, 0xFFFFFFFF, 0xFFFFFFFF, true, true>;

Status EtcdHasRun() { return {StatusCode::kFailedPrecondition, "etcd has run there"}; }
Status LogIsBroken() { return {StatusCode::kDataLoss, "its log is damaged or unfinished"}; }

// The first fields of a message, by their numbers.
struct Fields {
  explicit Fields(std::string_view message) {
    ProtoReader reader(message);
    while (reader.Next()) {
      const uint32_t field = reader.key() >> 3;
      if (field >= number.size()) continue;
      if (reader.key() == ProtoKey(field, ProtoType::kVarint)) number[field] = reader.varint();
      if (reader.key() == ProtoKey(field, ProtoType::kBytes)) bytes[field] = reader.bytes();
    }
    ok = reader.ok();
  }

  std::array<uint64_t, 5> number = {};
  std::array<std::string_view, 5> bytes = {};
  bool ok = false;
};

std::optional<membership::Member> MemberOfChange(const Fields& change) {
  boost::system::error_code error;
  const std::string_view text = change.bytes[4];
  const boost::json::value json = boost::json::parse({text.data(), text.size()}, error);
  if (error || !json.is_object() || change.number[3] == 0) return std::nullopt;
  const boost::json::value* name = json.get_object().if_contains("name");
  const boost::json::value* urls = json.get_object().if_contains("peerURLs");
  if (name == nullptr || !name->is_string() || urls == nullptr || !urls->is_array()) {
    return std::nullopt;
  }
  membership::Member member;
  member.id = NodeId(change.number[3]);
  member.name = name->get_string().c_str();
  for (const boost::json::value& url : urls->get_array()) {
    if (!url.is_string()) return std::nullopt;
    const auto parsed = membership::ParseUrl(url.get_string().c_str());
    if (!parsed.ok()) return std::nullopt;
    member.peer_urls.push_back(parsed->text);
  }
  if (member.peer_urls.empty()) return std::nullopt;
  std::ranges::sort(member.peer_urls);
  return member;
}

class RestoreRecords {
 public:
  Status Add(uint64_t type, const Fields& data) {
    if (!data.ok) return LogIsBroken();
    if (type == kEntryRecord) return AddEntry(data);
    if (type == kStateRecord && data.number[1] > 1) return EtcdHasRun();
    if (type == kSnapshotRecord) snapshot_ = data.number[1];
    if (type == kIdsRecord) {
      restore_.self = NodeId(data.number[1]);
      restore_.cluster = ClusterId(data.number[2]);
    }
    return OkStatus();
  }

  Result<EtcdRestore> Finish() {
    std::vector<membership::Member>& members = restore_.members;
    std::ranges::sort(members, {}, &membership::Member::id);
    const bool whole =
        snapshot_ == members.size() &&
        std::ranges::count(members, restore_.self, &membership::Member::id) > 0 &&
        std::ranges::adjacent_find(members, {}, &membership::Member::id) == members.end();
    if (!whole) return LogIsBroken();
    return std::move(restore_);
  }

 private:
  Status AddEntry(const Fields& entry) {
    if (entry.number[1] != kChangeEntry || entry.number[2] != 1) return EtcdHasRun();
    std::optional<membership::Member> member = MemberOfChange(Fields(entry.bytes[4]));
    if (!member) return LogIsBroken();
    restore_.members.push_back(*std::move(member));
    return OkStatus();
  }

  EtcdRestore restore_;
  uint64_t snapshot_ = 0;  // the index of the last mark
};

}  // namespace

Result<EtcdRestore> ReadEtcdRestoreLog(std::string_view log) {
  RestoreRecords records;
  Crc32c crc;
  WireReader in(log);
  // A frame may follow a stretch that damage has turned into zeros.
  while (in.rest().find_first_not_of('\0') != std::string_view::npos) {
    const uint64_t length = in.U64();
    const Fields record(in.Bytes(length & ((uint64_t{1} << kPaddingShift) - 1)));
    in.Bytes(length >> kPaddingShift & 7);
    const std::string_view data = record.bytes[3];
    crc.process_bytes(data.data(), data.size());
    if (length == 0 || !in.ok() || !record.ok || record.number[2] != crc.checksum()) {
      return LogIsBroken();
    }
    if (Status s = records.Add(record.number[1], Fields(data)); !s.ok()) return s;
  }
  return records.Finish();
}

}  // namespace cairn::etcd::restore
