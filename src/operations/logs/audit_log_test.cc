#include "src/operations/logs/audit_log.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <atomic>
#include <filesystem>
#include <fstream>

namespace cairn::logging::audit_log_test {
namespace {

namespace fs = std::filesystem;
using audit::Kind;
using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::HasSubstr;

class Audit : public ::testing::Test {
 protected:
  ~Audit() override { fs::remove_all(folder_); }

  std::unique_ptr<AuditLog> Open() {
    const config::LogConfig config{.outputs = {}, .audit_folder = folder_, .audit_bytes = 1 << 20};
    return AuditLog::Open(
               config, [this] { return seconds_ * 1'000'000'000; }, names_)
        .value();
  }
  std::vector<std::string> Lines(const std::string& name) const {
    std::vector<std::string> lines;
    std::ifstream file(folder_ / name);
    for (std::string line; std::getline(file, line);) lines.push_back(line);
    return lines;
  }
  static void Refuse(const std::string& peer) {
    audit::Write(Kind::kRefusal,
                 {.service = "s", .call = "c", .peer = peer, .key = std::string(900, 'k')});
  }

  const fs::path folder_ =
      fs::temp_directory_path() / ("cairn-audit-" + std::to_string(::getpid()));
  std::atomic<int64_t> seconds_ = 0;
  LogNames names_;
};

TEST_F(Audit, TextStaysText) {
  auto files = Open();
  audit::Write(Kind::kChange,
               {.service = "process", .call = "c", .user = "jö\"}\n{", .key = "\xff"});
  audit::Write(Kind::kChange,
               {.service = "process", .call = "c", .key = std::string(1023, 'k') + "ö"});
  audit::Write(Kind::kAccess, {.service = "s", .call = "c"});
  files.reset();
  const std::string first = R"("user":"jö\"}\n{","key":"\ufffd","key-hex":"ff"})";
  EXPECT_THAT(Lines("changes.log"),
              ElementsAre(HasSubstr(first), HasSubstr(R"(k","key-bytes":1025})")));
  EXPECT_FALSE(fs::exists(folder_ / "access.log"));
}

TEST_F(Audit, OneAddressDoesNotHideTheRefusalsOfAnother) {
  auto files = Open();
  for (int port = 0; port < 5000; ++port) Refuse("one:" + std::to_string(port));
  Refuse("other:1");
  files.reset();
  int left_out = 0;
  for (const std::string& line : Lines("refusals.log")) {
    if (line.find("left-out") != line.npos) left_out += std::stoi(line.substr(line.rfind(':') + 1));
  }
  EXPECT_EQ(left_out, 4900);
  EXPECT_THAT(Lines("refusals.log"), Contains(HasSubstr("other:1")));
}

TEST_F(Audit, ALongFloodNeitherFillsTheDiskNorPushesOutChanges) {
  auto files = Open();
  audit::Write(Kind::kChange, {.service = "process", .call = "before"});
  for (; seconds_ < 10'000; ++seconds_) Refuse("one:1");
  audit::Write(Kind::kChange, {.service = "process", .call = "after"});
  files.reset();
  uintmax_t bytes = 0;
  for (const auto& file : fs::directory_iterator(folder_)) bytes += file.file_size();
  EXPECT_LT(bytes, (1U << 20) + 1000);
  EXPECT_THAT(Lines("changes.log"), ElementsAre(HasSubstr("before"), HasSubstr("after")));
}

TEST_F(Audit, AFileThatTakesNothingHoldsUpNoOther) {
  fs::create_directory(folder_);
  fs::create_symlink("/dev/full", folder_ / "refusals.log");
  auto files = Open();
  for (; seconds_ < 10'000; ++seconds_) Refuse("one:1");
  audit::Write(Kind::kChange, {.service = "process", .call = "kept"});
  files.reset();
  EXPECT_THAT(Lines("changes.log"), ElementsAre(HasSubstr("kept")));
}

}  // namespace
}  // namespace cairn::logging::audit_log_test
