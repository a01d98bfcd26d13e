#include "src/cluster/version/versions.h"

#include <algorithm>

#include "src/base/check.h"
#include "src/base/mutation.h"
#include "src/base/proto.h"
#include "src/base/wire.h"
#include "src/store/command/command.h"

namespace cairn::version {
namespace {

constexpr uint8_t kRecordVersion = 1;
constexpr std::string_view kAgreedKey = "version/cluster";
constexpr std::string_view kMemberPrefix = "version/member/";

// Always all 16 digits, like the records of members.
std::string MemberKey(NodeId id) {
  constexpr char kDigits[] = "0123456789abcdef";
  std::string key(kMemberPrefix);
  for (int shift = 60; shift >= 0; shift -= 4) key.push_back(kDigits[id.value >> shift & 0xf]);
  return key;
}

// Returns 0 for a number that is not a version.
Version ReadVersion(WireReader& from) {
  const uint64_t v = from.Varint();
  return Version(v <= UINT32_MAX ? static_cast<uint32_t>(v) : 0);
}

void PutRange(WireWriter& to, Range range) {
  to.Varint(range.lowest.value);
  to.Varint(range.highest.value);
}

// Returns nothing unless the remaining bytes are exactly one range.
std::optional<Range> ReadRange(WireReader& from) {
  Range range;
  range.lowest = ReadVersion(from);
  range.highest = ReadVersion(from);
  if (!from.done() || range.lowest.value == 0 || range.highest < range.lowest) return std::nullopt;
  return range;
}

}  // namespace

Versions::Versions(const mvcc::Store& store, Range speaks)
    : store_(store), speaks_(speaks), agreed_(kFirst) {
  const std::optional<std::string> record = store_.System(kAgreedKey);
  if (!record.has_value()) return;
  // The files are checksummed and only Agree writes this record, so an unreadable one is our own
  // bug.
  WireReader r(*record);
  CHECK_EQ(r.U8(), kRecordVersion);
  agreed_ = ReadVersion(r);
  CHECK(r.done() && agreed_ > kFirst, "record of the cluster's version");
}

bool Versions::Allows(Version v) const {
  if (MUTATION("format-before-agreement")) return speaks_.Contains(v);
  return v <= agreed_;
}

Status Versions::Check(Version v) const {
  if (Allows(v)) return OkStatus();
  return {StatusCode::kFailedPrecondition, Reason::kOther,
          "not all members can do this yet: upgrade every member first"};
}

std::optional<Range> Versions::Of(NodeId member) const {
  const std::optional<std::string> record = store_.System(MemberKey(member));
  if (!record.has_value()) return std::nullopt;
  WireReader r(*record);
  CHECK_EQ(r.U8(), kRecordVersion);
  const std::optional<Range> range = ReadRange(r);
  CHECK(range.has_value(), "record of a member's version");
  return range;
}

Version Versions::HighestOfAll(std::span<const NodeId> members) const {
  Range common{kFirst, Version(UINT32_MAX)};
  for (const NodeId member : members) {
    const std::optional<Range> range = Of(member);
    if (!range.has_value()) return kFirst;
    common.lowest = std::max(common.lowest, range->lowest);
    common.highest = std::min(common.highest, range->highest);
  }
  const bool any = !members.empty() && common.lowest <= common.highest;
  return any ? common.highest : kFirst;
}

void Versions::Publish(mvcc::WriteTxn& txn, NodeId member, Range speaks) {
  std::string record;
  WireWriter w(&record);
  w.U8(kRecordVersion);
  PutRange(w, speaks);
  txn.SetSystem(MemberKey(member), record);
}

void Versions::Agree(mvcc::WriteTxn& txn, Version to) {
  CHECK_GT(to, agreed_);
  std::string record;
  WireWriter w(&record);
  w.U8(kRecordVersion);
  w.Varint(to.value);
  txn.SetSystem(std::string(kAgreedKey), record);
  agreed_ = to;
}

std::string EncodePublished(const Published& published) {
  std::string body;
  WireWriter w(&body);
  w.U64(published.member.value);
  PutRange(w, published.speaks);
  return body;
}

std::optional<Published> DecodePublished(std::string_view body) {
  WireReader r(body);
  Published published;
  published.member = NodeId(r.U64());
  const std::optional<Range> range = ReadRange(r);
  if (!range.has_value()) return std::nullopt;
  published.speaks = *range;
  return published;
}

std::string EncodeAgreed(Version version) {
  std::string body;
  WireWriter(&body).Varint(version.value);
  return body;
}

std::optional<Version> DecodeAgreed(std::string_view body) {
  WireReader r(body);
  const Version version = ReadVersion(r);
  if (!r.done() || version.value == 0) return std::nullopt;
  return version;
}

std::string RehearsedPut(std::string_view key, std::string_view value) {
  std::string body(1, kRehearsedPut);
  ProtoWriter put(&body);
  put.Bytes(1, key);
  put.Bytes(2, value);
  std::string command;
  command::Encode(command::Kind::kRehearsal, body, &command);
  return command;
}

Status DoesNotSpeak(Version agreed, Range speaks) {
  return {StatusCode::kFailedPrecondition,
          "the cluster writes version " + std::to_string(agreed.value) +
              " of its formats, and this program speaks " + ToString(speaks) +
              ": start the program that this member had before, or a newer one"};
}

}  // namespace cairn::version
