#include "src/library/node/introduction.h"

namespace cairn::node {
namespace {

constexpr std::string_view kIntroductionMagic = "CAIRNIN1";

}  // namespace

std::string Introduction::Encode() const {
  std::string bytes(kIntroductionMagic);
  WireWriter to(&bytes);
  to.U64(sender.value);
  to.U8(begun ? 1 : 0);
  charter.Put(to);
  to.U8(has_group ? 1 : 0);
  to.U64(proposed_id.value);
  to.String(address);
  to.U8(rejoining ? 1 : 0);
  return bytes;
}

std::optional<Introduction> Introduction::Decode(std::string_view bytes) {
  WireReader from(bytes);
  if (from.Bytes(kIntroductionMagic.size()) != kIntroductionMagic) return std::nullopt;
  Introduction said{NodeId(from.U64()), from.U8() != 0, Charter::Read(from)};
  said.has_group = from.U8() != 0;
  said.proposed_id = ClusterId(from.U64());
  said.address = from.String();
  said.rejoining = from.U8() != 0;
  const Addresses& founders = said.charter.founders;
  if (!from.ok() || founders.empty() || founders.contains(kNobody)) return std::nullopt;
  return said;
}

}  // namespace cairn::node
