#include "src/services/jobs/core/codec.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "src/services/jobs/core/testing/memory_job.h"

namespace cairn::jobs::codec_test {
namespace {

using ::testing::HasSubstr;
using Compression = Spec::Compression;

std::string Packed(Compression compression, std::string_view text, size_t piece = SIZE_MAX) {
  std::string packed;
  const auto append = [&](std::string_view bytes) { packed += bytes; };
  Packer packer(compression);
  for (; !text.empty(); text.remove_prefix(std::min(piece, text.size()))) {
    EXPECT_EQ(packer.Write(text.substr(0, piece), append), OkStatus());
  }
  EXPECT_EQ(packer.Finish(append), OkStatus());
  return packed;
}

// The lines of the file, or the error.
std::string Read(const std::string& name, const std::string& bytes, size_t buffer_bytes = 5) {
  RandomJob job;
  job.files[name] = bytes;
  job.buffers.buffer_bytes = buffer_bytes;
  const Spec spec = TestSpec({{"mapreduce.job.reduces", "0"},
                              {"mapreduce.job.maps", "9"},
                              {"stream.map.output", "keyonlytext"}});
  MemoryJob run;
  const Status status = run.Run(spec, job);
  return status.ok() ? run.output.at("part-00000") : status.ToString();
}

class Codecs : public ::testing::TestWithParam<Compression> {
 protected:
  const std::string name_ = "in" + std::string(SuffixOf(GetParam()));
};

TEST_P(Codecs, AllMembersAreRead) {
  const std::string members = Packed(GetParam(), "\xef\xbb\xbfone\r") + Packed(GetParam(), "") +
                              Packed(GetParam(), "\ntwo");
  EXPECT_EQ(Read(name_, members), "one\ntwo\n");
  EXPECT_EQ(Read(name_, members + std::string(20, '\0')), "one\ntwo\n");
  EXPECT_EQ(Read(name_, ""), "");
}

TEST_P(Codecs, DamageIsAnErrorThatNamesTheFile) {
  const std::string packed = Packed(GetParam(), "one\ntwo\n");
  const std::string error = "InvalidArgument: cannot unpack \"" + name_ + "\"";
  for (size_t bytes = 1; bytes < packed.size(); ++bytes) {
    ASSERT_THAT(Read(name_, packed.substr(0, bytes)), HasSubstr(error + ": it is cut short"));
  }
  EXPECT_THAT(Read(name_, packed + "and more text"), HasSubstr(error));
  EXPECT_THAT(Read(name_, "plain text\n"), HasSubstr(error));
  std::string flipped = packed;
  flipped[flipped.size() - 3] ^= 1;
  EXPECT_THAT(Read(name_, flipped), HasSubstr(error));
}

TEST_P(Codecs, PiecesDoNotChangeThePackedBytes) {
  std::string text;
  for (int i = 0; text.size() < 200'000; ++i) text += std::to_string(i * 7919) + "\n";
  const std::string packed = Packed(GetParam(), text);
  EXPECT_TRUE(packed == Packed(GetParam(), text, 1001));
  EXPECT_TRUE(Read(name_, packed, 4096) == text);
}

TEST_P(Codecs, PartsArePackedAlsoIfEmpty) {
  RandomJob job;
  job.files["in"] = "a\t1\n";
  Spec spec;
  spec.compression = GetParam();
  spec.reducers = 2;
  MemoryJob run;
  ASSERT_EQ(run.Run(spec, job), OkStatus());
  const std::string suffix(SuffixOf(GetParam()));
  EXPECT_EQ(Read(name_, run.output.at("part-00000" + suffix)), "a\t1\n");
  EXPECT_EQ(run.output.at("part-00001" + suffix), Packed(GetParam(), ""));
}

INSTANTIATE_TEST_SUITE_P(All, Codecs,
                         ::testing::Values(Compression::kDeflate, Compression::kGzip,
                                           Compression::kBzip2, Compression::kZstd));

TEST(Packers, WriteTheHeaderOfTheirSuffix) {
  EXPECT_TRUE(Packed(Compression::kDeflate, "a").starts_with("\x78\x9c"));
  EXPECT_TRUE(Packed(Compression::kGzip, "a").starts_with("\x1f\x8b"));
  EXPECT_TRUE(Packed(Compression::kBzip2, "a").starts_with("BZh"));
  EXPECT_TRUE(Packed(Compression::kZstd, "a").starts_with("\x28\xb5\x2f\xfd"));
}

}  // namespace
}  // namespace cairn::jobs::codec_test
