// tests/integration/jobs_local_test.py has the diagnoses and the archives.
#include "src/services/jobs/programs/child_programs.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <signal.h>

#include <array>
#include <filesystem>

#include "src/services/jobs/programs/confinement.h"
#include "src/services/jobs/programs/shipping.h"
#include "src/services/jobs/programs/stderr_log.h"

namespace cairn::jobs::child_programs_test {

using testing::EndsWith;
using testing::HasSubstr;

class ChildProgramsTest : public testing::Test {
 protected:
  ChildProgramsTest() {
    ::signal(SIGPIPE, SIG_IGN);
    CHECK(::mkdtemp(folder_.data()) != nullptr);
    setting_.environment = {"PATH=/usr/bin:/bin"};
  }
  ~ChildProgramsTest() override {
    programs_.reset();
    EXPECT_TRUE(std::filesystem::remove(folder_));  // it is empty
  }

  Result<Counters> Run(const std::string& script, std::string_view input = "") {
    const bool pipe = script.find(" | ") != std::string::npos;
    spec_.mapper = {Step::Kind::kProgram, pipe ? script : "script", {"sh", "-c", script}};
    programs_.reset();
    programs_ = ChildPrograms::Make(spec_, {}, folder_ + "/attempt", setting_);
    auto program = programs_->Start(Role::kMapper, progress_);
    if (!program.ok()) return program.status();
    output_.clear();
    std::array<char, 50'000> buffer{};
    for (bool ended = false; !ended || !input.empty();) {
      if (input.empty()) (*program)->CloseInput();
      const auto moved = (*program)->Pump(input, buffer);
      if (!moved.ok()) return moved.status();
      input.remove_prefix(moved->taken);
      output_.append(buffer.data(), moved->given);
      ended = moved->ended;
    }
    (*program)->CloseInput();
    Result<Counters> counters = (*program)->Finish();
    warning_ = (*program)->Warning();
    return counters;
  }

  std::string folder_ = testing::TempDir() + "programs-XXXXXX";
  Spec spec_;
  ProgramSetting setting_;
  Progress progress_;
  std::unique_ptr<ChildPrograms> programs_;
  std::string output_;
  std::string warning_;
};

TEST_F(ChildProgramsTest, FullPipesCauseNoDeadlock) {
  const std::string input(3 << 20, 'x');
  ASSERT_TRUE(
      Run("head -c 1000000 /dev/zero >&2; head -c 1000000 /dev/zero; cat; echo end >&2", input)
          .ok());
  EXPECT_TRUE(output_ == std::string(1'000'000, '\0') + input);
  EXPECT_EQ(programs_->StderrTail().size(), kKeptStderrBytes);
  EXPECT_THAT(programs_->StderrTail(), EndsWith("end\n"));
}

TEST_F(ChildProgramsTest, AProgramNeedNotReadOrWrite) {
  const std::string input(3 << 20, 'x');
  EXPECT_TRUE(Run("head -c 2", input).ok());
  EXPECT_EQ(output_, "xx");
  EXPECT_TRUE(Run("exec >&-; wc -c >&2", input).ok());
  EXPECT_EQ(programs_->StderrTail(), "3145728\n");
}

TEST_F(ChildProgramsTest, WhatItLeavesRunningDoesNotHoldUpTheTask) {
  EXPECT_TRUE(Run("sleep 1000 & echo done").ok());
  EXPECT_EQ(output_, "done\n");
}

TEST_F(ChildProgramsTest, FailuresShowTheEndOfStderr) {
  const Status failed = Run("seq 100 >&2; printf last >&2; exit 3").status();
  EXPECT_EQ(failed.code(), StatusCode::kAborted);
  EXPECT_THAT(failed.message(), HasSubstr("the mapper `script` ended with status 3\n"));
  EXPECT_THAT(failed.message(), EndsWith("\n  100\n  last"));
  spec_.nonzero_exit_fails = false;
  EXPECT_TRUE(Run("exit 3").ok());
  EXPECT_THAT(Run("kill -9 $$").status().message(), HasSubstr("signal 9"));
  EXPECT_THAT(Run("exit 137").status().message(), HasSubstr("signal 9"));
}

TEST_F(ChildProgramsTest, AFailedStageOfAPipeWarnsOrFails) {
  for (const auto& [script, text] : std::vector<std::pair<std::string, std::string>>{
           {"sh -c 'echo a; echo why >&2; exit 1' | cat", "status 1: `sh -c 'echo a;"},
           {"echo a | sh -c 'cat; kill -9 $$' | cat", "signal 9"},
           {"exec 2> /dev/null ; exec sh -c 'echo a; exit 3' | cat ; true", "status 3"},
           {"set -e ; { echo a; false; echo b; } | cat", "status 1"},
           {"for s in 0 5 0; do (exit $s) | cat; done | cat ; echo a", "status 5"},
           {"f() { (echo a; exit 6) | cat; } ; if (f | cat) then :; fi", "status 6"},
           {"{ echo a; grep a missing; }|cat | cat", "status 2"}}) {
    SCOPED_TRACE(script);
    spec_.pipefail = false;
    ASSERT_TRUE(Run(script).ok());
    EXPECT_EQ(output_, "a\n");
    EXPECT_THAT(warning_, testing::AllOf(HasSubstr("map 0 may lack records"), HasSubstr(text)));
    spec_.pipefail = true;
    const Status failed = Run(script).status();
    EXPECT_EQ(failed.code(), StatusCode::kAborted);
    EXPECT_THAT(failed.message(), HasSubstr(text));
  }
  EXPECT_THAT(Run("true | exit 4").status().message(), HasSubstr("` ended with status 4"));
}

TEST_F(ChildProgramsTest, AStageThatIsNoLongerNeededHasNotFailed) {
  // Python too ignores SIGPIPE, and exits with status 1.
  for (const char* script : {"yes | cat | head -n 1", "( trap '' PIPE; yes ) | head -n 1",
                             "sh -c 'echo y; kill -PIPE $$' | cat", "A=b grep a | cat ; echo y",
                             "for i in 1 2; do (trap '' PIPE; yes) | head -n 1; done | uniq"}) {
    EXPECT_EQ(Run(script).status(), OkStatus()) << script;
    EXPECT_EQ(output_ + warning_, "y\n") << script;
  }
  spec_.nonzero_exit_fails = false;
  EXPECT_TRUE(Run("exit 3 | cat").ok());
}

TEST_F(ChildProgramsTest, OnlyAGrepMayEndWithStatusOne) {
  for (const char* script : {"cat | grep a", "A=b grep -E 'a|b' 2> /dev/null"}) {
    EXPECT_EQ(Run(script).status(), OkStatus()) << script;
  }
  for (const char* script : {"false | grep a", "cat | grep a missing", "cat | grep a ; false",
                             "false && cat | grep a", "grep a ; false", "grep a || false",
                             "! echo a | grep a", "loggrep() { false; } ; loggrep | cat"}) {
    EXPECT_EQ(Run(script).status().code(), StatusCode::kAborted) << script;
  }
}

TEST_F(ChildProgramsTest, SilenceEndsInATimeoutOrInCancel) {
  spec_.timeout = env::milliseconds(1);
  EXPECT_EQ(Run("sleep 1000").status().code(), StatusCode::kDeadlineExceeded);
  EXPECT_EQ(Run("exec >&- 2>&-; sleep 1000").status().code(), StatusCode::kDeadlineExceeded);
  progress_.Cancel();
  EXPECT_EQ(Run("sleep 1000").status().code(), StatusCode::kCancelled);
}

TEST_F(ChildProgramsTest, AConfinementWrapsTheCommandAndMayEndIt) {
  struct Wrapper final : Confinement {
    Result<std::unique_ptr<StartedProgram>> Start(const ProgramFolders& folders,
                                                  env::posix::ChildOptions child) override {
      child.argv.back() = "echo " + folders.writable + " >&2";
      return StartAsChild(child);
    }
    Status Check() override { return verdict; }
    Status verdict{StatusCode::kAborted, "used too much"};
  } wrapper;
  setting_.confinement = &wrapper;
  EXPECT_EQ(
      Run("true").status(),
      Status(StatusCode::kAborted, "the mapper `script` used too much\nIts stderr ends with:\n  " +
                                       folder_ + "/attempt"));
  wrapper.verdict = {StatusCode::kResourceExhausted, "the worker's disk is full"};
  EXPECT_EQ(Run("true").status(), wrapper.verdict);
}

TEST_F(ChildProgramsTest, ItsFolderGoesWhateverIsInIt) {
  const std::string other = folder_ + "/other";
  std::filesystem::create_directories(other + "/kept");
  EXPECT_TRUE(Run("ln -s ../../other link; mkdir -p $TMPDIR/$(printf 'a/%.0s' $(seq 100)) b/c; "
                  "chmod 0 b/c b")
                  .ok());
  programs_.reset();
  EXPECT_TRUE(std::filesystem::exists(other + "/kept"));
  EXPECT_TRUE(RemoveProgramsFolder(other).ok());
}

TEST(StderrReaderTest, PiecesMakeNoDifference) {
  const std::string long_line = "reporter:status:" + std::string(5000, 'x') + "\n";
  const std::string text = "a\nreporter:counter:G,N,2\r\nreporter:status: half \n" + long_line +
                           "reporter:counter:G,N\nreporter:counter:G,N,-7";
  for (const size_t size : {1, 7, 10'000}) {
    StderrLog log;
    StderrReader reader("reporter:", log);
    for (size_t at = 0; at < text.size(); at += size)
      ASSERT_TRUE(reader.Feed(std::string_view(text).substr(at, size)).ok());
    ASSERT_TRUE(reader.End().ok());
    EXPECT_EQ(reader.counters().Get("G", "N"), -5);
    EXPECT_EQ(log.status(), "half");
    EXPECT_THAT(log.Tail(), testing::StartsWith("a\n" + long_line + "cairn: neither"));
    EXPECT_THAT(log.Tail(), EndsWith("reporter:counter:G,N\n"));
  }
}

}  // namespace cairn::jobs::child_programs_test
