#include "src/objects/chain/frames.h"

#include <cstring>

#include "src/base/checksum.h"
#include "src/store/auth/login/digest.h"

namespace cairn::objects {
namespace {

uint32_t FrameChecksum(std::string_view frame) {
  return static_cast<uint32_t>(Checksum(frame.substr(sizeof(uint32_t))));
}

}  // namespace

void AppendFrame(FrameType type, uint32_t call, std::string_view fields, uint32_t blocks,
                 std::string* to) {
  const size_t begin = to->size();
  WireWriter out(to);
  out.U32(0);
  out.U32(static_cast<uint32_t>(fields.size()));
  out.U32(call);
  out.U32(blocks | static_cast<uint32_t>(type) << 16);
  out.Bytes(fields);
  const uint32_t checksum = FrameChecksum(std::string_view(*to).substr(begin));
  std::memcpy(to->data() + begin, &checksum, sizeof checksum);
}

FrameHead ParseFrameHead(std::string_view frame) {
  WireReader in(frame.substr(sizeof(uint32_t)));
  FrameHead head;
  head.field_bytes = in.U32();
  head.call = in.U32();
  const uint32_t last = in.U32();
  head.blocks = static_cast<uint16_t>(last);
  head.type = static_cast<FrameType>(last >> 16);
  return head;
}

bool HasRightChecksum(std::string_view frame) {
  return WireReader(frame).U32() == FrameChecksum(frame);
}

std::string Proof(const PortKey& key, Prover prover, std::string_view client_nonce,
                  std::string_view server_nonce) {
  std::string text;
  WireWriter out(&text);
  out.String(prover == Prover::kClient ? "cairn data client" : "cairn data server");
  out.U32(kPortVersion);
  out.U64(key.cluster.value);
  out.U64(key.store);
  out.String(client_nonce);
  out.String(server_nonce);
  return std::string(auth::View(auth::HmacSha256(key.secret, text)));
}

}  // namespace cairn::objects
