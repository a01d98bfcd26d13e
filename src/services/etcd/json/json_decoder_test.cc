// JSON as people, clients and Windows write it. json_codec_test.cc compares with protobuf's own
// codec.
#include "src/services/etcd/json/json_decoder.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "proto/etcd/rpc.pb.h"

namespace cairn::etcd::json_decoder_test {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;

class RequestTest : public ::testing::Test {
 protected:
  Result<std::string> FromJson(std::string_view text) {
    JsonDecoder decoder(type_, text);
    std::string message;
    const auto found = decoder.Read(text.size(), &message);
    if (!found.ok()) return found.status();
    return message;
  }
  etcdserverpb::RangeRequest Read(std::string_view text) {
    const Result<std::string> bytes = FromJson(text);
    EXPECT_TRUE(bytes.ok()) << bytes.status() << " " << text;
    etcdserverpb::RangeRequest request;
    if (bytes.ok()) {
      EXPECT_TRUE(request.ParseFromString(*bytes));
    }
    return request;
  }
  std::string ErrorOf(std::string_view text) {
    const Result<std::string> bytes = FromJson(text);
    EXPECT_FALSE(bytes.ok()) << text;
    return bytes.status().message();
  }
  JsonSchema schema_;
  const JsonMessage& type_ = *schema_.Of(etcdserverpb::RangeRequest::descriptor());
};

// A body that its client leaves open grows like this.
TEST_F(RequestTest, ATextThatGrows) {
  const std::string text = R"( {"key":"Zm9v","limit":12} {"key":"YmFy"} )";
  JsonDecoder decoder(type_, "", /*whole=*/false);
  std::vector<std::string> messages;
  std::string message;
  for (size_t size = 1; size <= text.size(); ++size) {
    const std::string so_far = text.substr(0, size);
    decoder.Grow(so_far, /*whole=*/false);
    auto found = decoder.Read(100, &message);
    ASSERT_TRUE(found.ok()) << found.status();
    if (*found == JsonDecoder::Found::kMessage) messages.push_back(message);
  }
  EXPECT_EQ(messages, (std::vector{*FromJson(R"({"key":"Zm9v","limit":12})"),
                                   *FromJson(R"({"key":"YmFy"})")}));
  decoder.Grow(text, /*whole=*/true);
  EXPECT_EQ(*decoder.Read(100, &message), JsonDecoder::Found::kEnd);
}

TEST_F(RequestTest, RequestsAsClientsWriteThem) {
  for (const char* text :
       {R"({"key":"Zm9v","range_end":"Zm9w","limit":"5","sort_order":"DESCEND","keys_only":true})",
        R"({"key":"Zm9v","rangeEnd":"Zm9w","limit":5,"sortOrder":2,"keysOnly":true})",
        R"({"key":"Zm9v","range_end":"Zm9w","limit":5.0,"sort_order":"2","keys_only":true,
            "revision":null,"a field of tomorrow":[{"x":1}]})"}) {
    const auto r = Read(text);
    EXPECT_EQ(r.key(), "foo") << text;
    EXPECT_EQ(r.range_end(), "fop") << text;
    EXPECT_EQ(r.limit(), 5) << text;
    EXPECT_EQ(r.sort_order(), etcdserverpb::RangeRequest::DESCEND) << text;
    EXPECT_TRUE(r.keys_only()) << text;
  }
  EXPECT_EQ(Read("{}").ByteSizeLong(), 0u);
  EXPECT_EQ(Read(R"({"revision":1e15})").revision(), 1'000'000'000'000'000);
  EXPECT_EQ(Read(R"({"revision":"-9223372036854775808"})").revision(), INT64_MIN);
}

TEST_F(RequestTest, ErrorsNameTheMistake) {
  EXPECT_THAT(ErrorOf(R"({"key":5})"), HasSubstr("\"key\": not a string"));
  EXPECT_THAT(ErrorOf(R"({"key":"*"})"), HasSubstr("\"key\": not base64"));
  EXPECT_THAT(ErrorOf(R"({"limit":"9223372036854775808"})"), HasSubstr("\"limit\": not a whole"));
  EXPECT_THAT(ErrorOf(R"({"limit":1.5})"), HasSubstr("\"limit\""));
  EXPECT_THAT(ErrorOf(R"({"limit":"5x"})"), HasSubstr("\"limit\""));
  EXPECT_THAT(ErrorOf(R"({"limit":{}})"), HasSubstr("\"limit\""));
  EXPECT_THAT(ErrorOf(R"({"keys_only":"yes"})"), HasSubstr("\"keys_only\": not true or false"));
  EXPECT_THAT(ErrorOf(R"({"sort_order":"SIDEWAYS"})"), HasSubstr("\"sort_order\""));
  EXPECT_THAT(ErrorOf("[]"), HasSubstr("must be an object"));
}

// The second value is plain text. Decoding it would silently give two different bytes.
TEST_F(RequestTest, InvalidBase64IsRefused) {
  EXPECT_EQ(Read(R"({"key":"Zm9v"})").key(), "foo");
  EXPECT_THAT(ErrorOf(R"({"key":"bar"})"), HasSubstr("\"key\": not base64"));
}

TEST_F(RequestTest, TheLastOfRepeatedValuesWinsUnlessTheyWouldBeMixed) {
  EXPECT_EQ(Read(R"({"x":1,"x":2,"range_end":"Zm9v","rangeEnd":"Zm9w"})").range_end(), "fop");
  const JsonMessage& txn = *schema_.Of(etcdserverpb::TxnRequest::descriptor());
  std::string message;
  const auto mixed = JsonDecoder(txn, R"({"success":[],"success":[]})").Read(100, &message);
  EXPECT_THAT(mixed.status().message(), HasSubstr("\"success\": it is given twice"));
}

TEST_F(RequestTest, NullDoesNotResetAValue) {
  EXPECT_THAT(ErrorOf(R"({"key":"Zm9v","key":null})"), HasSubstr("\"key\": it is given twice"));
  EXPECT_EQ(Read(R"({"key":null,"key":"Zm9v"})").key(), "foo");
}

// The lengths of large objects are written at the end, those of small ones immediately.
TEST_F(RequestTest, LargeObjectsWithinObjects) {
  const JsonMessage& txn = *schema_.Of(etcdserverpb::TxnRequest::descriptor());
  for (const size_t size : {3, 100, 3000, 4090, 5000, 20000}) {
    etcdserverpb::TxnRequest request;
    std::string before, after;
    etcdserverpb::TxnRequest* inner = &request;
    for (int depth = 0; depth < 50; ++depth) {
      before += R"({"success":[{"request_put":{"key":"Zm9v","value":")" +
                std::string(depth % 7 == 0 ? size / 3 * 4 : 4, 'A') + R"("}},{"request_txn":)";
      after += "}]}";
      auto* put = inner->add_success()->mutable_request_put();
      put->set_key("foo");
      put->set_value(std::string(depth % 7 == 0 ? size / 3 * 3 : 3, '\0'));
      inner = inner->add_success()->mutable_request_txn();
    }
    std::string message;
    const std::string text = before + "{}" + after;
    const auto found = JsonDecoder(txn, text).Read(text.size(), &message);
    ASSERT_TRUE(found.ok()) << found.status();
    etcdserverpb::TxnRequest read;
    ASSERT_TRUE(read.ParseFromString(message));
    EXPECT_EQ(message, request.SerializeAsString()) << size;
  }
}

TEST_F(RequestTest, ErrorsSayWhereAndWhatIsThere) {
  EXPECT_THAT(ErrorOf("{'key':'Zm9v'}"), AllOf(HasSubstr("line 1, column 2"), HasSubstr("\"'key':"),
                                               HasSubstr("double quotes")));
  EXPECT_THAT(ErrorOf("{\n  \"key\": \"Zm9v\",\n}"),
              AllOf(HasSubstr("line 3, column 1"), HasSubstr("remove the comma")));
  EXPECT_THAT(ErrorOf("{\"\xc3\xa4\": \xe2\x80\x9cx\xe2\x80\x9d}"),
              AllOf(HasSubstr("line 1, column 7"), HasSubstr("double quotes")));
  EXPECT_THAT(ErrorOf("{\"key\":\"Zm9v\""), HasSubstr("ends too early, at line 1, column 14"));
  EXPECT_THAT(ErrorOf(R"({"key":5})"), HasSubstr("line 1, column"));
}

TEST_F(RequestTest, FilesSavedOnWindows) {
  EXPECT_EQ(Read("\xef\xbb\xbf{\"key\":\"Zm9v\"}\r\n").key(), "foo");
  EXPECT_THAT(ErrorOf(std::string_view("\xff\xfe{\0}\0", 6)), HasSubstr("UTF-16"));
}

// Reads several values in steps. Long values arrive in parts.
TEST_F(RequestTest, TheValuesOfAStream) {
  const std::string text = R"({"key":"Zm9v"} null {"limit":"12345","x":[[{}],"y"]}{})";
  for (const size_t step : {1, 2, 7, 1000}) {
    JsonDecoder decoder(type_, text);
    std::vector<std::string> messages;
    for (std::string message;;) {
      const auto found = decoder.Read(step, &message);
      ASSERT_TRUE(found.ok()) << found.status();
      if (*found == JsonDecoder::Found::kEnd) break;
      if (*found == JsonDecoder::Found::kMessage) messages.push_back(message);
    }
    etcdserverpb::RangeRequest key, limit;
    key.set_key("foo");
    limit.set_limit(12345);
    EXPECT_EQ(messages, (std::vector<std::string>{key.SerializeAsString(), "",
                                                  limit.SerializeAsString(), ""}));
    EXPECT_EQ(decoder.unknown_name(), "x");
  }
}

}  // namespace
}  // namespace cairn::etcd::json_decoder_test
