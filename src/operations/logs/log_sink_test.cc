#include "src/operations/logs/log_sink.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <map>

#include "src/operations/logs/log_line.h"
#include "src/operations/logs/log_output.h"

namespace cairn::logging::log_sink_test {
namespace {

using ::testing::HasSubstr;

constexpr int64_t kWhen = 1'763'776'547'123'456'789;  // 2025-11-22 01:55:47 UTC

std::string Line(config::LogFormat format, std::initializer_list<log::Field> fields,
                 const LogNames& names = {}) {
  return FormatLogLine(format, {kWhen, log::Level::kWarn, "disk \"full\"", fields}, names);
}

TEST(LogSink, JsonAsZapWritesIt) {
  EXPECT_EQ(
      Line(config::LogFormat::kJson, {{"term", Term(7)}, {"path", "a\nb"}, {"ok", true}}),
      "{\"level\":\"warn\",\"ts\":\"2025-11-22T01:55:47.123456Z\",\"msg\":\"disk \\\"full\\\"\","
      "\"term\":7,\"path\":\"a\\nb\",\"ok\":true}\n");
  EXPECT_EQ(Line(config::LogFormat::kJson, {}),
            "{\"level\":\"warn\",\"ts\":\"2025-11-22T01:55:47.123456Z\",\"msg\":\"disk "
            "\\\"full\\\"\"}\n");
}

TEST(LogSink, Console) {
  EXPECT_EQ(Line(config::LogFormat::kConsole, {{"term", Term(7)}}),
            "2025-11-22T01:55:47.123456Z\tWARN\tdisk \"full\"\t{\"term\":7}\n");
}

TEST(LogSink, MembersHaveNamesAndIds) {
  LogNames names;
  names.SetSelf(NodeId(0xa1), "m1");
  names.Set(NodeId(0xb2), "m2");
  const std::initializer_list<log::Field> fields = {
      {"member", NodeId(0xa1)}, {"peer", NodeId(0xb2)}, {"from", NodeId(0xc3)}, {"left-out", 0}};
  EXPECT_THAT(Line(config::LogFormat::kJson, fields, names),
              HasSubstr(R"(full\"","peer":"b2","peer-name":"m2","from":"c3",)"
                        R"("local-member-name":"m1","local-member-id":"a1"})"));
  EXPECT_EQ(Line(config::LogFormat::kText, fields, names),
            "2025-11-22T01:55:47.123Z WARN  m1(a1) disk \"full\"  peer=m2(b2)  from=c3\n");
}

TEST(LogSink, TextStaysOnItsLine) {
  EXPECT_THAT(Line(config::LogFormat::kText, {{"host", "a\n\x1b[2J"}, {"left-out", 3}}),
              HasSubstr("host=\"a\\n\\u001b[2J\"  left-out=3\n"));
}

class LogFileTest : public ::testing::Test {
 protected:
  using Files = std::map<std::string, std::string>;
  static constexpr uint64_t kTwoLines = 70;

  LogFileTest() { EXPECT_NE(::mkdtemp(folder_.data()), nullptr); }
  ~LogFileTest() override { std::filesystem::remove_all(folder_); }

  Result<log::Sink> Open(std::optional<config::LogRotation> rotation = {}) {
    return MakeLogSink(
        {.format = config::LogFormat::kConsole,
         .outputs = {folder_ + "/m1.log"},
         .rotation = rotation},
        [this] { return now_; }, names_);
  }
  // Logs one line for each letter.
  static void Log(const log::Sink& sink, std::string_view letters) {
    for (const char& letter : letters) sink(log::Level::kInfo, {&letter, 1}, {});
  }
  // The letters in each file.
  Files Read() const {
    Files files;
    for (const auto& entry : std::filesystem::directory_iterator(folder_)) {
      std::ifstream file(entry.path());
      for (std::string line; std::getline(file, line);)
        files[entry.path().filename()] += line.back();
    }
    return files;
  }

  std::string folder_ = ::testing::TempDir() + "/cairn-log-XXXXXX";
  int64_t now_ = kWhen;
  LogNames names_;
};

TEST_F(LogFileTest, Appends) {
  Log(*Open(), "ab");
  Log(*Open(), "c");
  EXPECT_EQ(Read(), (Files{{"m1.log", "abc"}}));
}

TEST_F(LogFileTest, AFileThatCannotBeOpenedIsNamed) {
  std::filesystem::remove(folder_);
  EXPECT_THAT(Open().status().message(), HasSubstr(folder_ + "/m1.log"));
}

TEST_F(LogFileTest, FollowsWhenAnotherProgramRotates) {
  const log::Sink sink = *Open();
  Log(sink, "a");
  std::filesystem::rename(folder_ + "/m1.log", folder_ + "/m1.log.1");
  Log(sink, "b");
  EXPECT_EQ(Read(), (Files{{"m1.log.1", "a"}, {"m1.log", "b"}}));
}

TEST_F(LogFileTest, RotatesBySizeAndRemovesOnlyItsOwnOldestFiles) {
  std::ofstream(folder_ + "/m0-2020-01-01T00-00-00.000.log") << "x\n";
  std::ofstream(folder_ + "/m1-1.log") << "y\n";
  Log(*Open({{.max_bytes = kTwoLines, .max_backups = 2}}), "abcdefg");
  EXPECT_EQ(Read(), (Files{{"m0-2020-01-01T00-00-00.000.log", "x"},
                           {"m1-1.log", "y"},
                           {"m1-2025-11-22T01-55-47.124.log", "cd"},
                           {"m1-2025-11-22T01-55-47.125.log", "ef"},
                           {"m1.log", "g"}}));
}

TEST_F(LogFileTest, RemovesByAge) {
  const log::Sink sink = *Open({{.max_bytes = kTwoLines, .max_age_days = 1}});
  Log(sink, "abc");
  now_ += 2 * 86'400'000'000'000;
  Log(sink, "de");
  EXPECT_EQ(Read(), (Files{{"m1-2025-11-24T01-55-47.123.log", "cd"}, {"m1.log", "e"}}));
}

TEST_F(LogFileTest, LeavesALinkAlone) {
  std::filesystem::create_symlink("real", folder_ + "/m1.log");
  Log(*Open({{.max_bytes = kTwoLines}}), "abc");
  EXPECT_EQ(Read(), (Files{{"m1.log", "abc"}, {"real", "abc"}}));
}

// A pipe with a reading end that reads only on request.
class Pipe {
 public:
  Pipe() { EXPECT_EQ(::pipe(ends_), 0); }
  ~Pipe() {
    ::close(ends_[0]);
    ::close(ends_[1]);
  }
  int writing_end() const { return ends_[1]; }
  // Reads until `text` has arrived.
  bool ReadUntil(std::string_view text) {
    char buffer[4096];
    while (received.find(text) == std::string::npos) {
      const ssize_t n = ::read(ends_[0], buffer, sizeof buffer);
      if (n <= 0) return false;
      received.append(buffer, static_cast<size_t>(n));
    }
    return true;
  }
  std::string received;

 private:
  int ends_[2];
};

std::string DroppedText(uint64_t lines) { return "dropped " + std::to_string(lines) + "\n"; }

// Without the buffer, the first line that does not fit into the pipe would block forever.
TEST(LogOutput, AStoppedReaderBlocksNobodyAndDroppedLinesAreCounted) {
  Pipe pipe;
  constexpr size_t kBuffer = 20'000;
  LogOutput output(pipe.writing_end(), kBuffer, DroppedText);
  const std::string line = std::string(999, 'x') + '\n';
  constexpr size_t kLines = 500;  // half a megabyte; a pipe holds 64 KiB
  for (size_t i = 0; i < kLines; ++i) output.Write(line);
  ASSERT_TRUE(pipe.ReadUntil("\ndropped "));
  const std::string whole = pipe.received.substr(0, pipe.received.find('d'));
  EXPECT_EQ(whole.size() % line.size(), 0u);
  const size_t kept = whole.size() / line.size();
  EXPECT_LT(kept, kLines);
  EXPECT_GE(kept * line.size(), kBuffer);
  output.Write("later\n");
  ASSERT_TRUE(pipe.ReadUntil("later\n"));
  EXPECT_EQ(pipe.received.substr(whole.size()), DroppedText(kLines - kept) + "later\n");
}

TEST(LogOutput, LongLinesComeWholeAndInOrder) {
  Pipe pipe;
  LogOutput output(pipe.writing_end(), 1 << 20, DroppedText);
  std::string expected;
  for (int i = 0; i < 20; ++i) {
    const std::string line = std::string(20'000, static_cast<char>('a' + i)) + '\n';
    expected += line;
    output.Write(line);
  }
  ASSERT_TRUE(pipe.ReadUntil("ttt\n"));
  EXPECT_EQ(pipe.received, expected);
}

// Lines that the output accepts immediately are written when Write returns.
TEST(LogOutput, EndsEvenIfItsReaderHasStopped) {
  Pipe pipe;
  {
    LogOutput output(pipe.writing_end(), 1 << 20, DroppedText);
    for (int i = 0; i < 100; ++i) output.Write(std::string(999, 'y') + '\n');
  }
  ASSERT_TRUE(pipe.ReadUntil("yyy\n"));
}

}  // namespace
}  // namespace cairn::logging::log_sink_test
