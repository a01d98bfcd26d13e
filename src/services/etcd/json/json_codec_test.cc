// Compares the codec with protobuf's own on random messages. Also tests where it differs on
// purpose.
#include "src/services/etcd/json/json_codec.h"

#include <google/protobuf/util/json_util.h>
#include <google/protobuf/util/message_differencer.h>
#include <gtest/gtest.h>

#include <boost/json/parse.hpp>

#include "proto/etcd/auth.pb.h"
#include "proto/etcd/rpc.pb.h"
#include "src/base/random.h"
#include "src/services/etcd/json/json_decoder.h"

namespace cairn::etcd::json_codec_test {
namespace {

using google::protobuf::FieldDescriptor;
using google::protobuf::Message;

std::string RandomText(Random& random, bool utf8) {
  std::string text;
  for (uint64_t n = random.Below(random.Chance(0.1) ? 300 : 8); n > 0; --n) {
    // Leaves out < > and DEL, which protobuf's JSON escapes without need.
    static constexpr std::string_view kPieces[] = {"a", "\"",       "\\",   "\n",
                                                   "/", "\xc3\xa4", "\x01", " "};
    if (utf8) {
      text += kPieces[random.Below(std::size(kPieces))];
    } else {
      text.push_back(static_cast<char>(random.Next()));
    }
  }
  return text;
}

uint64_t RandomNumber(Random& random) {
  const uint64_t bits = random.Next();
  return random.Chance(0.2) ? 0 : bits >> random.Below(64);
}

void Fill(Random& random, Message* m, int depth);

void FillField(Random& random, Message* m, const FieldDescriptor* f, int depth) {
  const auto* r = m->GetReflection();
  const bool many = f->is_repeated();
  switch (f->cpp_type()) {
    case FieldDescriptor::CPPTYPE_BOOL:
      return many ? r->AddBool(m, f, random.Chance(0.5)) : r->SetBool(m, f, random.Chance(0.5));
    case FieldDescriptor::CPPTYPE_INT32:
      return r->SetInt32(m, f, static_cast<int32_t>(RandomNumber(random)));
    case FieldDescriptor::CPPTYPE_UINT32:
      return r->SetUInt32(m, f, static_cast<uint32_t>(RandomNumber(random)));
    case FieldDescriptor::CPPTYPE_INT64:
      return many ? r->AddInt64(m, f, static_cast<int64_t>(RandomNumber(random)))
                  : r->SetInt64(m, f, static_cast<int64_t>(RandomNumber(random)));
    case FieldDescriptor::CPPTYPE_UINT64:
      return many ? r->AddUInt64(m, f, RandomNumber(random))
                  : r->SetUInt64(m, f, RandomNumber(random));
    case FieldDescriptor::CPPTYPE_ENUM: {
      const int number = random.Chance(0.1)
                             ? 77  // from a later version
                             : f->enum_type()
                                   ->value(static_cast<int>(random.Below(
                                       static_cast<uint64_t>(f->enum_type()->value_count()))))
                                   ->number();
      return many ? r->AddEnumValue(m, f, number) : r->SetEnumValue(m, f, number);
    }
    case FieldDescriptor::CPPTYPE_STRING: {
      const std::string text = RandomText(random, f->type() == FieldDescriptor::TYPE_STRING);
      return many ? r->AddString(m, f, text) : r->SetString(m, f, text);
    }
    case FieldDescriptor::CPPTYPE_MESSAGE:
      return Fill(random, many ? r->AddMessage(m, f) : r->MutableMessage(m, f), depth - 1);
    default:
      FAIL() << f->full_name();
  }
}

void Fill(Random& random, Message* m, int depth) {
  if (depth < 0) return;
  for (int i = 0; i < m->GetDescriptor()->field_count(); ++i) {
    const FieldDescriptor* f = m->GetDescriptor()->field(i);
    for (uint64_t n = f->is_repeated() ? random.Below(4) : random.Below(2); n > 0; --n) {
      FillField(random, m, f, depth);
    }
  }
}

// Decodes the text in steps of `step` bytes.
Result<std::string> FromJson(const JsonMessage& type, std::string_view text, size_t step) {
  JsonDecoder decoder(type, text);
  std::string message;
  for (;;) {
    const auto found = decoder.Read(step, &message);
    if (!found.ok()) return found.status();
    if (*found != JsonDecoder::Found::kNothingYet) return message;
  }
}

template <class M>
void CompareWithProtobuf(uint64_t seed) {
  Random random(seed);
  JsonSchema schema;
  const JsonMessage& type = *schema.Of(M::descriptor());
  google::protobuf::util::JsonPrintOptions options;
  options.preserve_proto_field_names = true;
  for (int i = 0; i < 200; ++i) {
    M message;
    Fill(random, &message, 5);
    const std::string bytes = message.SerializeAsString();
    std::string theirs, ours;
    ASSERT_TRUE(google::protobuf::util::MessageToJsonString(message, &theirs, options).ok());
    ASSERT_TRUE(AppendJson(type, bytes, &ours));
    // They may only differ in how they escape characters.
    ASSERT_EQ(boost::json::parse(ours), boost::json::parse(theirs)) << ours << "\n" << theirs;

    // The result must not depend on how the input is split.
    std::string cut;
    JsonEncoder encoder(type);
    for (size_t at = 0; at < bytes.size();) {
      const size_t n = random.Between(1, random.Chance(0.5) ? 3 : 100);
      ASSERT_TRUE(encoder.Add(std::string_view(bytes).substr(at, n), &cut));
      at += n;
    }
    ASSERT_TRUE(encoder.End(&cut));
    ASSERT_EQ(cut, ours);

    // Decoding must return the original message.
    const Result<std::string> again = FromJson(type, ours, random.Between(1, 100));
    ASSERT_TRUE(again.ok()) << again.status() << ours;
    M parsed;
    ASSERT_TRUE(parsed.ParseFromString(*again));
    ASSERT_TRUE(google::protobuf::util::MessageDifferencer::Equals(message, parsed)) << ours;
  }
}

TEST(JsonCodec, AgreesWithProtobufs) {
  CompareWithProtobuf<etcdserverpb::RangeRequest>(1);
  CompareWithProtobuf<etcdserverpb::RangeResponse>(2);
  CompareWithProtobuf<etcdserverpb::TxnRequest>(3);
  CompareWithProtobuf<etcdserverpb::TxnResponse>(4);
  CompareWithProtobuf<etcdserverpb::WatchRequest>(5);
  CompareWithProtobuf<etcdserverpb::WatchResponse>(6);
  CompareWithProtobuf<etcdserverpb::LeaseTimeToLiveResponse>(7);
  CompareWithProtobuf<etcdserverpb::HashKVResponse>(8);
  CompareWithProtobuf<etcdserverpb::MemberListResponse>(9);
  CompareWithProtobuf<etcdserverpb::AlarmResponse>(10);
  CompareWithProtobuf<etcdserverpb::StatusResponse>(11);
  CompareWithProtobuf<etcdserverpb::AuthRoleGrantPermissionRequest>(12);
}

TEST(JsonCodec, AnswersAsGrpcGatewayWritesThem) {
  etcdserverpb::RangeResponse response;
  response.mutable_header()->set_cluster_id(12585971608760269493u);
  response.mutable_header()->set_revision(2);
  auto* kv = response.add_kvs();
  kv->set_key("foo");
  kv->set_value("bar");
  kv->set_version(1);
  response.set_count(1);
  JsonSchema schema;
  std::string text;
  ASSERT_TRUE(AppendJson(*schema.Of(response.descriptor()), response.SerializeAsString(), &text));
  EXPECT_EQ(text, R"({"header":{"cluster_id":"12585971608760269493","revision":"2"},)"
                  R"("kvs":[{"key":"Zm9v","version":"1","value":"YmFy"}],"count":"1"})");
}

bool AppendFromBase64(std::string_view text, std::string* to) {
  Base64Reader reader;
  return reader.Add(text, to) && reader.End(to);
}

TEST(Base64, BothAlphabetsPaddedOrNot) {
  const std::string bytes("\xfb\xff\xfe\x00z", 5);
  std::string text;
  AppendBase64(bytes, &text);
  EXPECT_EQ(text, "+//+AHo=");
  for (const char* form : {"+//+AHo=", "-__-AHo=", "+//+AHo", "-__-AHo", "+//+\nAHo=\r\n"}) {
    std::string back;
    EXPECT_TRUE(AppendFromBase64(form, &back)) << form;
    EXPECT_EQ(back, bytes) << form;
  }
  for (const char* wrong :
       {"A", "AAAAA", "AB=", "AB===", "A=BC", "A B=", "bar", "YWJjZB", "AA==AA"}) {
    std::string back;
    EXPECT_FALSE(AppendFromBase64(wrong, &back)) << wrong;
  }
  for (size_t size = 0; size < 100; ++size) {
    std::string all, encoded, decoded;
    for (size_t i = 0; i < size; ++i) all.push_back(static_cast<char>(i * 37 + size));
    AppendBase64(all, &encoded);
    EXPECT_TRUE(AppendFromBase64(encoded, &decoded));
    EXPECT_EQ(decoded, all);
  }
}

TEST(JsonCodec, MalformedBytesAreNoAnswer) {
  JsonSchema schema;
  const JsonMessage& type = *schema.Of(etcdserverpb::RangeResponse::descriptor());
  std::string text;
  EXPECT_FALSE(AppendJson(type, "\x0a\x7f", &text));
  JsonEncoder cut(type);
  EXPECT_TRUE(cut.Add("\x0a\x7f", &text));
  EXPECT_FALSE(cut.End(&text));
  JsonEncoder group(type);
  EXPECT_FALSE(group.Add("\x0b", &text));
}

}  // namespace
}  // namespace cairn::etcd::json_codec_test
