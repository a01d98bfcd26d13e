#include "src/services/s3/protocol/hash_pair.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>

#include "src/base/mutation.h"

#ifdef __x86_64__
#include <cpuid.h>
#endif

namespace cairn::s3 {
namespace {

constexpr size_t kHashBlockBytes = 64;
static_assert(MD5_CBLOCK == kHashBlockBytes && SHA256_CBLOCK == kHashBlockBytes);

// How many bytes complete the block that the context has begun.
size_t RestOfBlock(const auto& context) {
  return (kHashBlockBytes - context.num) % kHashBlockBytes;
}

// OpenSSL's functions for one block do not count it. Those that do would cost a third of the gain.
void CountHashed(auto& context, size_t bytes) {
  const uint64_t bits = (uint64_t{context.Nh} << 32 | context.Nl) + uint64_t{8} * bytes;
  context.Nl = static_cast<uint32_t>(bits);
  context.Nh = static_cast<uint32_t>(bits >> 32);
}

}  // namespace

bool HashPair::TurnsPay() {
#ifdef __x86_64__
  // In a virtual machine, the question takes microseconds.
  static const bool has_sha = [] {
    unsigned a = 0, b = 0, c = 0, d = 0;
    return __get_cpuid_count(7, 0, &a, &b, &c, &d) != 0 && (b & bit_SHA) != 0;
  }();
  return has_sha;
#else
  return false;
#endif
}

HashPair::HashPair(bool in_turns) : in_turns_(in_turns) {
  MD5_Init(&md5_);
  SHA256_Init(&sha256_);
}

void HashPair::UpdateMd5(std::string_view bytes) { MD5_Update(&md5_, bytes.data(), bytes.size()); }

void HashPair::UpdateBoth(std::string_view bytes) {
  const auto* data = reinterpret_cast<const unsigned char*>(bytes.data());
  // Each signed chunk has a SHA-256 of its own, so the blocks of the two may begin at different bytes.
  const size_t md5_lead = RestOfBlock(md5_);
  const size_t sha256_lead =
      MUTATION("hashes-share-their-blocks") ? md5_lead : RestOfBlock(sha256_);
  const size_t lead = std::max(md5_lead, sha256_lead);
  size_t md5_done = 0, sha256_done = 0;
  if (in_turns_ && bytes.size() >= lead + kHashBlockBytes) {
    MD5_Update(&md5_, data, md5_lead);
    SHA256_Update(&sha256_, data, sha256_lead);
    const size_t whole = (bytes.size() - lead) / kHashBlockBytes * kHashBlockBytes;
    for (size_t at = 0; at < whole; at += kHashBlockBytes) {
      MD5_Transform(&md5_, data + md5_lead + at);
      SHA256_Transform(&sha256_, data + sha256_lead + at);
    }
    CountHashed(md5_, whole);
    CountHashed(sha256_, whole);
    md5_done = md5_lead + whole;
    sha256_done = sha256_lead + whole;
  }
  MD5_Update(&md5_, data + md5_done, bytes.size() - md5_done);
  SHA256_Update(&sha256_, data + sha256_done, bytes.size() - sha256_done);
}

Digest HashPair::Md5() const {
  MD5_CTX copy = md5_;
  std::array<char, MD5_DIGEST_LENGTH> bytes = {};
  MD5_Final(reinterpret_cast<unsigned char*>(bytes.data()), &copy);
  return Digest({bytes.data(), bytes.size()});
}

Digest HashPair::TakeSha256() {
  std::array<char, SHA256_DIGEST_LENGTH> bytes = {};
  SHA256_Final(reinterpret_cast<unsigned char*>(bytes.data()), &sha256_);
  SHA256_Init(&sha256_);
  return Digest({bytes.data(), bytes.size()});
}

}  // namespace cairn::s3
