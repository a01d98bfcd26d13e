#include "src/services/s3/protocol/form.h"

#include <gtest/gtest.h>

#include "src/services/s3/protocol/encoding.h"

namespace cairn::s3 {
namespace {

std::string FormPart(const std::string& disposition, const std::string& value) {
  return "--b\r\nContent-Disposition: form-data; " + disposition + "\r\n\r\n" + value + "\r\n";
}

TEST(Form, IsReadHoweverItIsCut) {
  const std::string file = "\r\n--\r\r\n-b\r\n--c\r";
  const std::string body = FormPart("name=\"Key\"", "a\r\nb") + FormPart("name=empty", "") +
                           FormPart("filename=\"C:\\x;y=.txt\"; name=\"file\"", file) +
                           FormPart("name=late", "1") + "--b--\r\n";
  for (size_t size = 1; size <= body.size(); ++size) {
    FormDecoder decoder("b");
    std::string content;
    bool ended = false;
    for (size_t at = 0; at < body.size() && !ended; at += size) {
      std::string_view piece = std::string_view(body).substr(at, size);
      if (!decoder.at_file()) {
        ASSERT_FALSE(decoder.FeedFields(std::exchange(piece, {})));
      }
      if (decoder.at_file()) ended = decoder.FeedFile(piece, [&](auto bytes) { content += bytes; });
    }
    ASSERT_TRUE(ended);
    ASSERT_EQ(content, file);
    ASSERT_EQ(decoder.file_name(), "x;y=.txt");
    ASSERT_EQ(decoder.TakeFields(), (NamedValues{{"key", "a\r\nb"}, {"empty", ""}}));
  }
}

TEST(Form, RefusesBadFields) {
  const std::string key = FormPart("name=key", "a");
  for (const std::string& body : {key + "--b--", key + key + key, FormPart("", "") + key,
                                  FormPart("name=key", std::string(40'000, 'a'))}) {
    EXPECT_TRUE(FormDecoder("b").FeedFields(body)) << body.substr(0, 200);
  }
  EXPECT_EQ(BoundaryOf("Multipart/Form-Data; charset=utf-8; boundary=\"a b\""), "a b");
  EXPECT_FALSE(BoundaryOf("text/plain; boundary=a"));
}

TEST(Form, AFileIsNamedAsLibrariesWriteIt) {
  for (const auto& [parameters, name] :
       NamedValues{{R"(filename="a \"b\".txt")", R"(a "b".txt)"},
                   {R"(filename="C:\\a\\b.txt")", "b.txt"},
                   {R"(filename="=?utf-8?B?w6Q=?="; filename*=UTF-8''%C3%A4+1)", "ä+1"},
                   {"filename*=utf-8'en'..%2Fa", "a"},
                   {"filename=a; filename*=iso-8859-1''%E4", "a"}}) {
    FormDecoder decoder("b");
    ASSERT_FALSE(decoder.FeedFields(FormPart(parameters + "; name=file", "")));
    EXPECT_EQ(decoder.file_name(), name);
  }
}

TEST(Form, TheFilesNameGoesIntoEachFieldOnce) {
  NamedValues fields = {{"key", "${filename}/${filename}"}, {"x-amz-meta-a", "<${filename}>"}};
  ASSERT_FALSE(InsertFileName("a${filename}", &fields));
  EXPECT_EQ(fields, (NamedValues{{"key", "a${filename}/a${filename}"},
                                 {"x-amz-meta-a", "<a${filename}>"}}));
  EXPECT_TRUE(InsertFileName(std::string(11'000, 'a'), &fields));
}

TEST(Form, APolicyEndsInAnyZoneAndHasEachNameOnce) {
  const auto judged = [](const std::string& members, int64_t now) {
    SizeRange sizes;
    const MaybeError error = CheckFormPolicy(
        {{"policy", Base64(R"({"conditions": [{"a:{\"": ""}], )" + members + "}")}}, now, &sizes);
    return error ? NameOf(error->code) : "";
  };
  const std::string end = R"("expiration": "1970-01-01T02:00:09.123456+02:00")";
  EXPECT_EQ(judged(end, 9), "");
  EXPECT_EQ(judged(end, 10), "AccessDenied");
  EXPECT_EQ(judged(end + R"(, "conditions": [])", 9), "InvalidPolicyDocument");
  EXPECT_EQ(judged(R"("expiration": "infinite-future")", 9), "InvalidPolicyDocument");
}

TEST(Form, PolicyJudgesEachField) {
  SizeRange sizes;
  const auto judged = [&](const std::string& conditions, NamedValues fields, int64_t now = 0) {
    fields.emplace_back(
        "policy",
        Base64(R"({"expiration": "1970-01-01T00:00:09Z", "conditions": [)" + conditions + "]}"));
    const MaybeError error = CheckFormPolicy(fields, now, &sizes);
    return error ? NameOf(error->code) : "";
  };
  const std::string images = R"(["starts-with", "$Content-Type", "image/"])";
  EXPECT_EQ(judged(images, {{"content-type", "image/png"}, {"x-ignore-a", ""}}), "");
  EXPECT_EQ(judged(images, {{"content-type", "image/png"}}, 10), "AccessDenied");
  EXPECT_EQ(judged(images, {{"content-type", "image/png, text/html"}}), "AccessDenied");
  EXPECT_EQ(judged(images, {{"content-type", "image/png"}, {"key", "a"}}), "AccessDenied");
  EXPECT_EQ(judged(images, {}), "AccessDenied");
  EXPECT_EQ(judged(R"({"key": "a"})", {{"key", "ab"}}), "AccessDenied");
  EXPECT_EQ(judged("{}", {}), "InvalidPolicyDocument");
  EXPECT_EQ(judged(R"(["content-length-range", -1, 5])", {}), "InvalidPolicyDocument");
  EXPECT_EQ(judged(R"(["content-length-range", 0, 18446744073709551615])", {}), "");
  EXPECT_EQ(judged(R"(["content-length-range", 0.5, 1.05e1])", {}), "");
  EXPECT_EQ(std::pair(sizes.least, sizes.most), std::pair(uint64_t{1}, uint64_t{10}));
  EXPECT_EQ(judged(R"(["content-length-range", 1, "5"])", {}), "");
  EXPECT_EQ(std::pair(sizes.least, sizes.most), std::pair(uint64_t{1}, uint64_t{5}));
}

}  // namespace
}  // namespace cairn::s3
