#include "src/objects/chain/frames.h"

#include <cstring>
#include <utility>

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

namespace field {

void Put(WireWriter& out, bool value) { out.U8(value ? 1 : 0); }
void Put(WireWriter& out, uint32_t value) { out.U32(value); }
void Put(WireWriter& out, uint64_t value) { out.U64(value); }
void Put(WireWriter& out, const std::string& value) { out.String(value); }
void Put(WireWriter& out, DiskId value) { out.U64(value.value); }

void Put(WireWriter& out, const ExtentId& value) {
  out.U64(value.number);
  out.U64(value.random);
}

void Put(WireWriter& out, const CopyId& value) {
  Put(out, value.extent);
  out.U32(value.generation);
}

void Put(WireWriter& out, const BlockRange& value) {
  out.U32(value.begin);
  out.U32(value.end);
}

void Put(WireWriter& out, const Place& value) {
  Put(out, value.disk);
  out.U32(value.generation);
  out.String(value.address.text);
}

void Put(WireWriter& out, const Status& value) {
  out.U8(static_cast<uint8_t>(value.code()));
  out.String(value.message());
}

void Put(WireWriter& out, const DiskReport& value) {
  Put(out, value.disk);
  out.U64(value.total_bytes);
  out.U64(value.free_bytes);
  Put(out, value.stalled);
  Put(out, value.damaged);
  out.U64(value.errors);
}

bool Get(WireReader& in, bool* value) {
  const uint8_t byte = in.U8();
  *value = byte == 1;
  return in.ok() && byte <= 1;
}

bool Get(WireReader& in, uint32_t* value) {
  *value = in.U32();
  return in.ok();
}

bool Get(WireReader& in, uint64_t* value) {
  *value = in.U64();
  return in.ok();
}

bool Get(WireReader& in, std::string* value) {
  *value = in.String();
  return in.ok();
}

bool Get(WireReader& in, DiskId* value) { return Get(in, &value->value); }

bool Get(WireReader& in, ExtentId* value) {
  return Get(in, &value->number) && Get(in, &value->random);
}

bool Get(WireReader& in, CopyId* value) {
  return Get(in, &value->extent) && Get(in, &value->generation);
}

bool Get(WireReader& in, BlockRange* value) {
  return Get(in, &value->begin) && Get(in, &value->end) && value->begin <= value->end;
}

bool Get(WireReader& in, Place* value) {
  return Get(in, &value->disk) && Get(in, &value->generation) && Get(in, &value->address.text);
}

bool Get(WireReader& in, Status* value) {
  const auto code = static_cast<StatusCode>(in.U8());
  std::string message;
  if (!Get(in, &message) || code > StatusCode::kUnauthenticated) return false;
  *value = Status(code, std::move(message));
  return true;
}

bool Get(WireReader& in, DiskReport* value) {
  return Get(in, &value->disk) && Get(in, &value->total_bytes) && Get(in, &value->free_bytes) &&
         Get(in, &value->stalled) && Get(in, &value->damaged) && Get(in, &value->errors);
}

}  // namespace field
}  // namespace cairn::objects
