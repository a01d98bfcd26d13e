#include "src/services/s3/protocol/xml.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "src/services/s3/protocol/limits.h"
#include "src/services/s3/protocol/test_message.h"

namespace cairn::s3::testing::xml_test {
namespace {

using ::testing::EndsWith;
using ::testing::HasSubstr;

std::string Repeated(std::string_view text, size_t times) {
  std::string all;
  for (size_t i = 0; i < times; ++i) all += text;
  return all;
}

TEST(Xml, TextSurvivesByteForByte) {
  const std::string key = " a\t<&>\"']]>\r\n\xc3\xa4\xf0\x9f\x98\x80\x7f ";
  XmlWriter writer("Delete");
  writer.Open("Object").Text("Key", key).Number("Size", 7).Close().Bool("Quiet", true);
  EXPECT_TRUE(writer.exact());
  XmlElement root;
  ASSERT_EQ(Outcome(ParseXml(writer.Finish(), "Delete", &root)), "Ok");
  EXPECT_EQ(root.children.at(0).TextOf("Key"), key);
  EXPECT_EQ(root.children.at(0).TextOf("Size"), "7");
  EXPECT_EQ(root.TextOf("Quiet"), "true");
  EXPECT_FALSE(root.TextOf("Key"));
}

TEST(Xml, WhatItCannotHoldIsReplacedAndReported) {
  for (const char* text : {"a\x01z", "a\xffz", "a\xef\xbf\xbfz"}) {
    XmlWriter writer("A");
    EXPECT_FALSE(writer.Content(text).exact());
    EXPECT_THAT(writer.Finish(), EndsWith(">a\xef\xbf\xbdz</A>"));
  }
}

TEST(Xml, PrefixesAreDropped) {
  XmlElement root;
  ASSERT_FALSE(ParseXml("<s:A xmlns:s='u'><s:B><![CDATA[<]]>&#x41;</s:B></s:A>", "A", &root));
  EXPECT_EQ(root.TextOf("B"), "<A");
}

TEST(Xml, RefusalsNameTheirCause) {
  const auto why = [](const std::string& document) {
    XmlElement root;
    return ParseXml(document, "A", &root).value_or(Error{.message = "Ok"}).message;
  };
  const auto nested = [](size_t depth) { return Repeated("<A>", depth) + Repeated("</A>", depth); };
  EXPECT_THAT(why(""), HasSubstr("needs XML"));
  EXPECT_THAT(why("<B/>"), HasSubstr("root must be A"));
  EXPECT_THAT(why("<A>\n<B></A>"), HasSubstr("in line 2"));
  EXPECT_THAT(why("<A>&x;</A>"), HasSubstr("undefined entity"));
  EXPECT_THAT(why("<!DOCTYPE A [<!ENTITY x 'y'>]><A>&x;</A>"), HasSubstr("DTD"));
  EXPECT_EQ(why(nested(kMaxXmlDepth)), "Ok");
  EXPECT_THAT(why(nested(kMaxXmlDepth + 1)), HasSubstr("too deeply"));
  EXPECT_THAT(why("<A>" + Repeated("<B/>", kMaxXmlElements) + "</A>"), HasSubstr("too many"));
  EXPECT_THAT(why(std::string(kMaxXmlBytes + 1, ' ')), HasSubstr("too long"));
}

TEST(Xml, AnError) {
  EXPECT_EQ(ErrorDocument({ErrorCode::kNoSuchKey, "<", {{"Key", "k"}}}, "/b/k", "1f"),
            "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<Error><Code>NoSuchKey</Code><Message>&lt;"
            "</Message><Key>k</Key><Resource>/b/k</Resource><RequestId>1f</RequestId></Error>");
  EXPECT_EQ(HttpStatusOf(ErrorCode::kStorageFull), 507);
  EXPECT_EQ(HttpStatusOf(ErrorOfRefusal(408).code), 400);
}

}  // namespace
}  // namespace cairn::s3::testing::xml_test
