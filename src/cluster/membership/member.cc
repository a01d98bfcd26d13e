#include "src/cluster/membership/member.h"

#include <openssl/evp.h>

#include <algorithm>
#include <array>

#include "src/base/check.h"
#include "src/base/file_fields.h"
#include "src/base/ordered_key.h"

namespace cairn::membership {
namespace {

constexpr uint8_t kRecordVersion = 1;
constexpr uint8_t kLearner = 1;
constexpr uint8_t kJoining = 2;
constexpr uint8_t kWitness = 4;  // added to one of the others

uint64_t FirstBytesOfSha1(std::string_view bytes) {
  std::array<unsigned char, EVP_MAX_MD_SIZE> digest{};
  unsigned size = 0;
  CHECK_EQ(EVP_Digest(bytes.data(), bytes.size(), digest.data(), &size, EVP_sha1(), nullptr), 1);
  uint64_t v = 0;
  for (size_t i = 0; i < 8; ++i) v = v << 8 | digest[i];
  return v;
}

}  // namespace

NodeId MemberId(std::vector<std::string> peer_urls, std::string_view token,
                std::optional<int64_t> unix_seconds) {
  std::sort(peer_urls.begin(), peer_urls.end());
  std::string input;
  for (const std::string& url : peer_urls) input += url;
  input += token;
  if (unix_seconds) input += std::to_string(*unix_seconds);
  return NodeId(FirstBytesOfSha1(input));
}

ClusterId MakeClusterId(std::vector<NodeId> members) {
  std::sort(members.begin(), members.end());
  std::string input;
  for (const NodeId id : members) input += OrderedKey(id.value);
  return ClusterId(FirstBytesOfSha1(input));
}

bool UsesAnyOf(const std::vector<Member>& members, NodeId except,
               const std::vector<std::string>& urls) {
  return std::ranges::any_of(members, [&](const Member& m) {
    return m.id != except && std::ranges::any_of(m.peer_urls, [&](const std::string& url) {
             return std::ranges::find(urls, url) != urls.end();
           });
  });
}

std::string EncodeMember(const Member& member) {
  const uint8_t kind = member.is_learner ? kLearner : member.joining ? kJoining : 0;
  const auto bits = static_cast<uint8_t>(kind | (member.is_witness ? kWitness : 0));
  return codec::Encode(codec::Always(kRecordVersion), codec::Fixed(member.id), codec::Fixed(bits),
                       member.name, member.peer_urls, member.client_urls);
}

Result<Member> DecodeMember(std::string_view record) {
  Member member;
  uint8_t bits = 0;
  const bool whole =
      codec::Decode(record, codec::Always(kRecordVersion), codec::Fixed(member.id),
                    codec::Fixed(bits), member.name, member.peer_urls, member.client_urls);
  const auto kind = static_cast<uint8_t>(bits & ~kWitness);
  member.is_witness = (bits & kWitness) != 0;
  member.is_learner = kind == kLearner;
  member.joining = kind == kJoining;
  if (whole && kind <= kJoining) return member;
  return Status(StatusCode::kDataLoss, "the record of a member in the store is damaged");
}

}  // namespace cairn::membership
