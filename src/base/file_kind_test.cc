#include "src/base/file_kind.h"

#include <gtest/gtest.h>

#include <string>

namespace cairn::file_kind_test {
namespace {

FileKind KindOf(const std::string& bytes) { return GuessFileKind(bytes).kind; }

TEST(FileKind, KnowsSignaturesAtTheirOffsets) {
  EXPECT_EQ(KindOf("\x1f\x8b\x08"), FileKind::kCompressed);
  EXPECT_EQ(KindOf(std::string(257, '\0') + "ustar"), FileKind::kArchive);
  EXPECT_EQ(KindOf(std::string(16, '\0') + "\xed\xda\x0c\xed"), FileKind::kEtcdBackup);
  EXPECT_EQ(KindOf(std::string(8, '\0') + "\x08\x04\x10"), FileKind::kEtcdLog);
  EXPECT_EQ(KindOf("ZKSN"), FileKind::kZooKeeperSnapshot);
  EXPECT_EQ(KindOf("ZKLG"), FileKind::kZooKeeperLog);
  EXPECT_EQ(KindOf("cairnbak"), FileKind::kClusterBackup);
}

TEST(FileKind, TellsFilesWithoutASignatureApart) {
  EXPECT_EQ(KindOf(""), FileKind::kEmpty);
  EXPECT_EQ(KindOf(std::string(600, '\0')), FileKind::kZeros);
  EXPECT_EQ(KindOf("\x01\x02"), FileKind::kUnknown);
  EXPECT_EQ(KindOf("subject=x\n-----BEGIN CERTIFICATE-----\n"), FileKind::kPem);
  EXPECT_EQ(GuessFileKind(" {\"error\": 1}").name, "a JSON text");
  EXPECT_EQ(GuessFileKind("\n").name, "a text file");
}

}  // namespace
}  // namespace cairn::file_kind_test
