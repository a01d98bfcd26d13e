// The target json: the number of one of etcd's messages, the size of pieces, then the text.
#include "fuzz/messages.h"
#include "fuzz/target.h"
#include "src/base/text.h"
#include "src/services/etcd/json/json_decoder.h"

namespace cairn::etcd::json_target {

using google::protobuf::Descriptor;
using google::protobuf::Message;

const JsonMessage& TableOf(const Descriptor* type) {
  static JsonSchema schema;
  return *schema.Of(type);
}

struct Decoded {
  std::vector<std::string> messages;
  bool ok = true;
  friend bool operator==(const Decoded&, const Decoded&) = default;
};

// The text arrives `step` bytes at a time.
Decoded DecodeAll(const Descriptor* type, std::string_view text, size_t step = SIZE_MAX) {
  size_t arrived = std::min(step, text.size());
  JsonDecoder decoder(TableOf(type), text.substr(0, arrived), arrived == text.size());
  Decoded decoded;
  for (std::string message;;) {
    const Result<JsonDecoder::Found> found = decoder.Read(step, &message);
    decoded.ok = found.ok();
    CHECK(IsUtf8(found.status().message()), "errors are sent as JSON");
    if (!found.ok() || *found == JsonDecoder::Found::kEnd) return decoded;
    if (*found == JsonDecoder::Found::kMessage) decoded.messages.push_back(message);
    if (*found != JsonDecoder::Found::kMoreToCome) continue;
    CHECK_LT(arrived, text.size());
    arrived = std::min(arrived + step, text.size());
    decoder.Grow(text.substr(0, arrived), arrived == text.size());
  }
}

// The message as protobuf itself writes it.
std::string Canonical(const Descriptor* type, std::string_view bytes) {
  const std::unique_ptr<Message> message(
      google::protobuf::MessageFactory::generated_factory()->GetPrototype(type)->New());
  CHECK(fuzz::ParseGenerated(bytes, message.get()));
  return message->SerializeAsString();
}

void CheckWayBack(const Descriptor* type, const std::string& bytes, size_t step) {
  std::string text, pieced;
  CHECK(AppendJson(TableOf(type), bytes, &text));
  JsonEncoder encoder(TableOf(type));
  for (const std::string_view piece : fuzz::Pieces(bytes, step)) CHECK(encoder.Add(piece, &pieced));
  CHECK(encoder.End(&pieced));
  CHECK_EQ(pieced, text);
  const Decoded again = DecodeAll(type, text);
  CHECK(again.ok && again.messages.size() == 1, text);
  CHECK(Canonical(type, again.messages[0]) == bytes, text);
}

void Read(std::string_view input) {
  const auto& file = *etcdserverpb::TxnRequest::descriptor()->file();
  const Descriptor* type = file.message_type(fuzz::TakeByte(input) % file.message_type_count());
  const size_t step = 1 + fuzz::TakeByte(input);
  const Decoded decoded = DecodeAll(type, input);
  CHECK(DecodeAll(type, input, step) == decoded, "pieces must make no difference");
  for (const std::string& message : decoded.messages) {
    CheckWayBack(type, Canonical(type, message), step);
  }
}

std::vector<std::string> Seeds() {
  std::vector<std::string> seeds;
  const auto add = [&seeds](const Message& message, const std::string& more = "") {
    std::string text;
    CHECK(AppendJson(TableOf(message.GetDescriptor()), message.SerializeAsString(), &text));
    seeds.push_back(fuzz::WithByte(message.GetDescriptor()->index(), "\7" + text + more));
  };
  add(fuzz::SampleTxn());
  add(fuzz::SampleTxn().success(1).request_range(),
      R"( null {"rangeEnd":"_-8","limit":1e3,"revision":null,"other":[{"a":-0.5}]})");
  etcdserverpb::WatchRequest watch;
  watch.mutable_create_request()->add_filters(etcdserverpb::WatchCreateRequest::NODELETE);
  add(watch, R"({"cancel_request":{"watch_id":"3"}})");
  etcdserverpb::MemberListResponse members;
  members.mutable_header()->set_member_id(UINT64_MAX);
  members.add_members()->add_peerurls("\"ü\n\1");
  add(members);
  // Lengths of large bodies are written later.
  etcdserverpb::TxnRequest large = fuzz::SampleTxn();
  large.mutable_success(0)->mutable_request_put()->set_value(std::string(4090, 'v'));
  add(large);
  return seeds;
}

const bool kAdded = fuzz::AddTarget("json", {Read, Seeds});

}  // namespace cairn::etcd::json_target
