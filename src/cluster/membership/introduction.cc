#include "src/cluster/membership/introduction.h"

#include "src/base/wire.h"

namespace cairn::membership {
namespace {

constexpr uint8_t kVersion = 1;
// More than any real cluster has. Without a limit, damaged bytes could use up the memory.
constexpr uint64_t kMostMembers = 1024;

void PutMembers(WireWriter& to, const std::vector<Member>& members) {
  to.Varint(members.size());
  for (const Member& member : members) to.String(EncodeMember(member));
}

Status ReadMembers(WireReader& from, std::vector<Member>* members) {
  const uint64_t count = from.Varint();
  if (!from.ok() || count > kMostMembers) return {StatusCode::kDataLoss, "a list is too long"};
  for (uint64_t i = 0; i < count; ++i) {
    auto member = DecodeMember(from.String());
    if (!member.ok()) return member.status();
    members->push_back(*std::move(member));
  }
  return OkStatus();
}

}  // namespace

std::string EncodeIntroduction(const Introduction& introduction) {
  std::string bytes;
  WireWriter to(&bytes);
  to.U8(kVersion);
  to.U64(introduction.cluster.value);
  PutMembers(to, introduction.first_members);
  PutMembers(to, introduction.members);
  to.U8(introduction.begun);
  if (introduction.offer) {
    to.U64(introduction.offer->place.value);
    to.String(introduction.offer->why);
  }
  return bytes;
}

Result<Introduction> DecodeIntroduction(std::string_view bytes) {
  WireReader from(bytes);
  if (from.U8() != kVersion) {
    return Status(StatusCode::kDataLoss, "the introduction has an unknown version");
  }
  Introduction introduction;
  introduction.cluster = ClusterId(from.U64());
  if (Status s = ReadMembers(from, &introduction.first_members); !s.ok()) return s;
  if (Status s = ReadMembers(from, &introduction.members); !s.ok()) return s;
  const uint8_t begun = from.U8();
  if (from.ok() && !from.done()) {
    const NodeId place(from.U64());
    introduction.offer = Offer{place, std::string(from.String())};
  }
  if (!from.done() || begun > 1) {
    return Status(StatusCode::kDataLoss, "the introduction is malformed");
  }
  introduction.begun = begun == 1;
  return introduction;
}

}  // namespace cairn::membership
