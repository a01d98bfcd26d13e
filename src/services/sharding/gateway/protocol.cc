#include "src/services/sharding/gateway/protocol.h"

#include "src/base/proto.h"
#include "src/services/sharding/order/sharded_store.h"
#include "src/services/sharding/state/commands.h"

namespace cairn::sharding {
namespace {

// No message of protobuf begins with this byte.
constexpr char kLateAnswerMark = 0;

}  // namespace

bool MayPass(const Status& status) {
  return IsMoved(status) || RefusalOf(status) != Refusal::kNone ||
         status.code() == StatusCode::kUnavailable || status.code() == StatusCode::kCancelled;
}

void Write(WireWriter& to, const WriteHead& head) {
  to.Varint(head.space << 1 | (head.ranges ? 1 : 0));
}

WriteHead ReadWriteHead(WireReader& from) {
  const uint64_t both = from.Varint();
  return {.space = both >> 1, .ranges = (both & 1) != 0};
}

void Fields(auto& io, Is<LateAnswer> auto& v) {
  io(v.repeated, v.past.before, v.past.after, codec::Rest(v.past.path));
}

std::string Encode(const LateAnswer& late) {
  return codec::Encode(codec::Fixed(kLateAnswerMark), late);
}

std::optional<LateAnswer> DecodeLateAnswer(std::string_view reply) {
  if (!reply.starts_with(kLateAnswerMark)) return std::nullopt;
  WireReader reader(reply.substr(1));
  return codec::Take<LateAnswer>(reader);
}

void AppendReadHead(int64_t item, bool judged, const auth::Caller* caller, std::string* to) {
  codec::Append(to, item, judged, caller != nullptr ? std::string_view(caller->name) : "",
                caller != nullptr ? caller->since : 0);
}

void AppendRangeRequest(const etcd::RangeRequest& request, std::string* to) {
  ProtoWriter writer(to);
  writer.Bytes(1, request.key);
  writer.Bytes(2, request.range_end);
  writer.Int64(3, request.limit);
  writer.Int64(4, request.revision);
  writer.Int64(5, static_cast<int32_t>(request.sort_order));
  writer.Int64(6, static_cast<int32_t>(request.sort_target));
  writer.Bool(8, request.keys_only);
  writer.Bool(9, request.count_only);
  writer.Int64(10, request.min_mod_revision);
  writer.Int64(11, request.max_mod_revision);
  writer.Int64(12, request.min_create_revision);
  writer.Int64(13, request.max_create_revision);
}

// A shard writes the fields in the order of their numbers.
RangeParts SplitRangeResponse(std::string_view response) {
  const Headed headed = SplitHeader(response);
  RangeParts parts{.revision = headed.revision, .fields = {}};
  for (ProtoReader reader(headed.rest); reader.Next();) {
    if (reader.key() == ProtoKey(2, ProtoType::kBytes)) {
      const char* const end = reader.bytes().data() + reader.bytes().size();
      parts.fields = headed.rest.substr(0, static_cast<size_t>(end - headed.rest.data()));
      ++parts.keys;
    } else if (reader.key() == ProtoKey(3, ProtoType::kVarint)) {
      parts.more = reader.boolean();
    } else if (reader.key() == ProtoKey(4, ProtoType::kVarint)) {
      parts.count = reader.int64();
    }
  }
  return parts;
}

mvcc::KeyValue ReadKeyValue(std::string_view message) {
  mvcc::KeyValue kv;
  for (ProtoReader reader(message); reader.Next();) {
    switch (reader.key()) {
      case ProtoKey(1, ProtoType::kBytes):
        kv.key = reader.bytes();
        break;
      case ProtoKey(2, ProtoType::kVarint):
        kv.create_revision = reader.int64();
        break;
      case ProtoKey(3, ProtoType::kVarint):
        kv.mod_revision = reader.int64();
        break;
      case ProtoKey(4, ProtoType::kVarint):
        kv.version = reader.int64();
        break;
      case ProtoKey(5, ProtoType::kBytes):
        kv.value = reader.bytes();
        break;
      case ProtoKey(6, ProtoType::kVarint):
        kv.lease = reader.int64();
        break;
    }
  }
  return kv;
}

std::string_view BytesField(std::string_view message, uint32_t field) {
  std::string_view found;
  for (ProtoReader reader(message); reader.Next();) {
    if (reader.key() == ProtoKey(field, ProtoType::kBytes)) found = reader.bytes();
  }
  return found;
}

int64_t NumberField(std::string_view message, uint32_t field) {
  int64_t found = 0;
  for (ProtoReader reader(message); reader.Next();) {
    if (reader.key() == ProtoKey(field, ProtoType::kVarint)) found = reader.int64();
  }
  return found;
}

Headed SplitHeader(std::string_view answer) {
  ProtoReader reader(answer);
  if (!reader.Next() || reader.key() != ProtoKey(1, ProtoType::kBytes)) return {0, answer};
  const std::string_view header = reader.bytes();
  const auto end = static_cast<size_t>(header.data() - answer.data()) + header.size();
  return {NumberField(header, 3), answer.substr(end)};
}

}  // namespace cairn::sharding
