#include "src/services/volumes/state/commands.h"

#include "src/base/fields.h"
#include "src/base/invalid.h"

namespace cairn::volumes {

std::string CommandOf(command::Kind kind, std::initializer_list<uint64_t> numbers) {
  return codec::Encode(codec::Fixed(kind), codec::Rest(numbers));
}

void EncodeRequestCommand(command::Kind kind, uint64_t time_ms, const auth::Caller* caller,
                          std::string_view message, std::string* to) {
  to->assign(1, static_cast<char>(kind));
  codec::Append(to, time_ms, caller != nullptr ? std::string_view(caller->name) : "",
                caller != nullptr ? caller->since : 0, codec::Rest(message));
}

bool DecodeRequestCommand(std::string_view body, RequestCommand* to) {
  WireReader r(body);
  return codec::Read(r, to->time_ms, to->caller.name, to->caller.since) &&
         Decode(r.rest(), &to->request);
}

Status CheckWrite(const Write& write) {
  if (write.id == 0 || write.id == write.base.id) return Invalid("a commit needs a new id");
  if (write.part == 0 || write.part == UINT32_MAX) return Invalid("parts count from 1");
  size_t bytes = 0;
  for (const Block& block : write.blocks) {
    if (block.form == Block::Form::kDrop) return Invalid("a commit has only blocks and patches");
    if (block.index >= BlocksIn(write.size)) return Invalid("a block lies beyond the file's end");
    bytes += block.bytes.size();
  }
  if (write.blocks.size() > kMaxPartBlocks || bytes > kMaxPartBytes)
    return Invalid("a part of a commit is too large");
  return OkStatus();
}

}  // namespace cairn::volumes
