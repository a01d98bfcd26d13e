#include "src/services/jobs/core/codec.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "src/services/jobs/core/testing/memory_job.h"

namespace cairn::jobs::codec_test {
namespace {

using ::testing::HasSubstr;
using Compression = Spec::Compression;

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
  if (GetParam() == Compression::kSnappy || GetParam() == Compression::kLz4) return;  // no checksum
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

INSTANTIATE_TEST_SUITE_P(All, Codecs, ::testing::ValuesIn(kCompressions));

// Hadoop cuts a large write into several chunks, and may end with an empty block.
TEST(HadoopBlocks, MayHaveSeveralChunksOrNone) {
  using std::string_literals::operator""s;
  const std::string none = "\0\0\0\0"s, size = "\0\0\0\x09"s;
  const std::string snappy = size + "\0\0\0\5\3\x08one\0\0\0\x08\6\x14\nmore\n"s;
  const std::string lz4 = size + "\0\0\0\4\x30one\0\0\0\7\x60\nmore\n"s;
  for (const auto& [name, block] : {std::pair("in.snappy", snappy), std::pair("in.lz4", lz4)}) {
    EXPECT_EQ(Read(name, none), "");
    EXPECT_EQ(Read(name, block + none + block + none), "one\nmore\none\nmore\n");
    EXPECT_THAT(Read(name, "\0\0\0\x08"s + block.substr(4)), HasSubstr("damaged data"));
    EXPECT_THAT(Read(name, "\0\0\0\x0a"s + block.substr(4)), HasSubstr("cut short"));
    EXPECT_THAT(Read(name, size + none), HasSubstr("damaged data"));
  }
}

TEST(HadoopBlocks, OtherFramingsAreRefused) {
  EXPECT_THAT(Read("in.lz4", "\x04\x22\x4d\x18\x64\x40"), HasSubstr("framing of another tool"));
  EXPECT_THAT(Read("in.snappy", "\x82SNAPPY"), HasSubstr("framing of another tool"));
}

TEST(ZstdWindows, TakeMemoryOnlyAsFarAsTheyAreFilled) {
  // A stream's header has its window in the sixth byte, as `zstd --long=LOG` sets it.
  const auto with_window = [](size_t bytes, int log) {
    std::string packed = Packed(Compression::kZstd, std::string(bytes, '\n'));
    packed[5] = static_cast<char>((log - 10) << 3);
    return packed;
  };
  const auto unpack = [](std::string_view packed, uint64_t window_bytes) {
    Unpacker unpacker(
        "in.zst", [&]() -> Result<std::string_view> { return std::exchange(packed, {}); },
        window_bytes);
    std::string text(10 << 20, '\0');
    return unpacker.Read(text).status().message();
  };
  EXPECT_EQ(Read("in.zst", with_window(200'000, 31), 4096).size(), 200'000u);
  EXPECT_EQ(unpack(with_window(9 << 20, 23), 8 << 20), "");
  EXPECT_THAT(unpack(with_window(9 << 20, 31), 8 << 20),
              ::testing::EndsWith("add -D cairn.input.window.mb=2048"));

  const Spec usual = TestSpec({}), wide = TestSpec({{"cairn.input.window.mb", "2048"}});
  EXPECT_EQ(TaskMemory(wide, false) - TaskMemory(usual, false), uint64_t{2048 - 128} << 20);
  EXPECT_EQ(TaskMemory(wide, true), TaskMemory(usual, true));
}

TEST(Packers, WriteTheHeaderOfTheirSuffix) {
  EXPECT_TRUE(Packed(Compression::kDeflate, "a").starts_with("\x78\x9c"));
  EXPECT_TRUE(Packed(Compression::kGzip, "a").starts_with("\x1f\x8b"));
  EXPECT_TRUE(Packed(Compression::kBzip2, "a").starts_with("BZh"));
  EXPECT_TRUE(Packed(Compression::kZstd, "a").starts_with("\x28\xb5\x2f\xfd"));
}

}  // namespace
}  // namespace cairn::jobs::codec_test
