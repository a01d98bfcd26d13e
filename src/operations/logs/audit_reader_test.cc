#include "src/operations/logs/audit_reader.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/stat.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>

#include "src/env/posix/real_env.h"
#include "src/operations/logs/log_line.h"

namespace cairn::logging::audit_reader_test {
namespace {

namespace fs = std::filesystem;
using ::testing::ElementsAre;
using ::testing::IsEmpty;

class AuditReader : public ::testing::Test {
 protected:
  AuditReader() { fs::create_directories(folder_); }
  ~AuditReader() override { fs::remove_all(folder_); }

  static std::string Line(int64_t second, const std::string& user = "root") {
    return R"({"ts":")" + Timestamp(second * 1'000'000'000, 6) + R"(","user":")" + user + "\"}";
  }
  void Append(const std::string& name, const std::string& text) const {
    std::ofstream(folder_ / name, std::ios::app) << text;
  }
  void Write(const std::string& name, std::initializer_list<int> seconds) const {
    for (const int second : seconds) Append(name, Line(second) + '\n');
  }
  // The next page.
  std::vector<std::string> Read() {
    const AuditPage page = ReadAuditPage(real_.env().files, query_).value();
    query_.from = page.next;
    return page.lines;
  }

  const fs::path folder_ =
      fs::temp_directory_path() / ("cairn-audit-reader-" + std::to_string(::getpid()));
  env::posix::RealEnv real_;
  AuditQuery query_{.paths = {folder_ / "a.log", folder_ / "b.log"}};
};

TEST_F(AuditReader, PagesMergeTheLogsAndSurviveARotation) {
  Write("a-2026-01-01T00-00-00.000.log", {1, 3});
  Write("a.log", {4, 6, 7});
  Write("b.log", {2, 5});
  query_.most_lines = 2;
  EXPECT_THAT(Read(), ElementsAre(Line(7), Line(6)));
  fs::rename(folder_ / "a.log", folder_ / "a-2026-01-02T00-00-00.000.log");
  Write("a.log", {8, 9, 10});
  Write("b.log", {11});
  EXPECT_THAT(Read(), ElementsAre(Line(5), Line(4)));
  const std::string before = query_.from;
  EXPECT_THAT(Read(), ElementsAre(Line(3), Line(2)));
  EXPECT_THAT(Read(), ElementsAre(Line(1)));
  EXPECT_EQ(query_.from, "");
  fs::remove(folder_ / "a-2026-01-01T00-00-00.000.log");
  query_.from = before;
  EXPECT_THAT(Read(), ElementsAre(Line(2)));
}

TEST_F(AuditReader, ASearchReadsOnlySoMuchAtATime) {
  std::string lines = Line(0, "Anna") + '\n' + Line(1, "annabel") + '\n' + Line(2, "a\\\"b") + '\n';
  for (int second = 3; second < 10'000; ++second) lines += Line(second) + '\n';
  Append("a.log", lines);
  query_.filter = " user=anna  1970";
  query_.most_read_bytes = lines.size() * 2 / 3;
  EXPECT_THAT(Read(), IsEmpty());
  EXPECT_THAT(Read(), ElementsAre(Line(0, "Anna")));
  query_ = {.paths = query_.paths, .filter = "A\"B"};
  EXPECT_THAT(Read(), ElementsAre(Line(2, "a\\\"b")));
  query_ = {.paths = query_.paths, .most_lines = 20'000, .most_page_bytes = lines.size()};
  EXPECT_EQ(Read().size(), 10'000U);
}

TEST_F(AuditReader, DamageHidesNoOtherLineAndAPipeIsLeftAlone) {
  Append("a.log", Line(1) + '\n' + std::string(300'000, '\0') + "\n\n" + Line(2) + "\n{\"ts");
  ASSERT_EQ(::mkfifo((folder_ / "b.log").c_str(), 0600), 0);
  const std::vector<std::string> lines = Read();
  ASSERT_GT(lines.size(), 3U);
  EXPECT_EQ(lines.front(), Line(2));
  EXPECT_EQ(lines.back(), Line(1));
  query_.from = "1.x";
  EXPECT_EQ(ReadAuditPage(real_.env().files, query_).status().code(), StatusCode::kInvalidArgument);
}

}  // namespace
}  // namespace cairn::logging::audit_reader_test
