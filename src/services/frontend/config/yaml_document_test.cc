#include "src/services/frontend/config/yaml_document.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace cairn::config::yaml_document_test {
namespace {

TEST(YamlDocument, ReadsFilesAsPeopleSaveThem) {
  for (const char* text : {"a: 1\nb: 2", "\ufeffa: 1\r\nb: 2\r\n", "---\na: 1\nb: 2\n---\n# end\n",
                           "a:\u00a01\nb: 2\n", "{\n\t\"a\": 1,\n\t\"b\": 2\n}\n"}) {
    const Result<YAML::Node> root = ParseYamlDocument(text);
    ASSERT_TRUE(root.ok()) << root.status().message();
    EXPECT_EQ((*root)["a"].Scalar() + (*root)["b"].Scalar(), "12") << text;
  }
  EXPECT_TRUE(ParseYamlDocument("# nothing yet\n")->IsNull());
}

TEST(YamlDocument, RefusesAFileThatTheLibraryWouldReadInPart) {
  for (const char* text : {" a: 1\nb: 2\n", "a: 1\n--- {b: 2}\n", "a: 1\nb: \"2\nc: 3\n",
                           "a: 1\nb: '2\nc: 3\n", "{a: 1}\n, b: 2\n", "a:\n\tb: 2\n"}) {
    EXPECT_THAT(ParseYamlDocument(text).status().message(), testing::StartsWith("line 2: "))
        << text;
  }
}

}  // namespace
}  // namespace cairn::config::yaml_document_test
