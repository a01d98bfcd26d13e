#include "src/cluster/version/versions.h"

#include <algorithm>

#include "src/base/check.h"
#include "src/base/file_fields.h"
#include "src/base/hex.h"
#include "src/base/mutation.h"
#include "src/base/proto.h"
#include "src/store/command/command.h"

namespace cairn::version {
namespace {

constexpr uint8_t kRecordVersion = 1;
constexpr std::string_view kAgreedKey = "version/cluster";
constexpr std::string_view kMemberPrefix = "version/member/";

// Always all 16 digits, like the records of members.
std::string MemberKey(NodeId id) { return std::string(kMemberPrefix) + PaddedHex(id.value); }

}  // namespace

void Fields(auto& io, Is<Version> auto& v) {
  io(v.value);
  io.Check(v.value != 0);
}
void Fields(auto& io, Is<Range> auto& v) {
  io(v.lowest, v.highest);
  io.Check(v.lowest <= v.highest);
}
void Fields(auto& io, Is<Published> auto& v) { io(codec::Fixed(v.member), v.speaks); }

Versions::Versions(const mvcc::Store& store, Range speaks)
    : store_(store), speaks_(speaks), agreed_(kFirst) {
  const std::optional<std::string> record = store_.System(kAgreedKey);
  if (!record.has_value()) return;
  // The files are checksummed and only Agree writes this record, so an unreadable one is our own
  // bug.
  const bool whole = codec::Decode(*record, codec::Always(kRecordVersion), agreed_);
  CHECK(whole && agreed_ > kFirst, "record of the cluster's version");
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
  Range range;
  const bool whole = codec::Decode(*record, codec::Always(kRecordVersion), range);
  CHECK(whole, "record of a member's version");
  return range;
}

// No program speaks only one such version.
bool Versions::IsPresumed(NodeId member) const {
  const std::optional<Range> range = Of(member);
  return range && range->lowest == range->highest && range->lowest >= kOldestServed;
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
  txn.SetSystem(MemberKey(member), codec::Encode(codec::Always(kRecordVersion), speaks));
}

void Versions::Agree(mvcc::WriteTxn& txn, Version to) {
  CHECK_GT(to, agreed_);
  txn.SetSystem(std::string(kAgreedKey), codec::Encode(codec::Always(kRecordVersion), to));
  agreed_ = to;
}

// A member that has a catalog keeps the look of its own record, so it may get new stores.
Range Presume(const std::optional<Range>& published, Version to) {
  const bool has_catalog =
      published && published->highest >= kManyGroups && published->lowest < kOldestServed;
  return {has_catalog ? published->lowest : to, to};
}

std::string EncodePublished(const Published& published) { return codec::Encode(published); }

std::optional<Published> DecodePublished(std::string_view body) {
  return codec::Parse<Published>(body);
}

std::string EncodeAgreed(Version version) { return codec::Encode(version); }

std::optional<Version> DecodeAgreed(std::string_view body) { return codec::Parse<Version>(body); }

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
