// Sandboxes that serve several programs. tests/integration/jobs_sandbox_test.py has what a program
// sees, and its limits.
#include "src/services/jobs/sandbox/sandbox.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <signal.h>

#include <array>
#include <filesystem>

#include "src/services/jobs/programs/piped_child.h"
#include "src/services/jobs/programs/shipping.h"
#include "src/services/jobs/sandbox/launcher.h"

namespace cairn::jobs::sandbox_test {

using testing::HasSubstr;

// The first program of each sandbox has the same process id, and later ones have others.
constexpr char kOwnId[] = "echo $$";

class KeptSandboxTest : public testing::Test {
 protected:
  void SetUp() override {
    ::signal(SIGPIPE, SIG_IGN);
    CHECK(::mkdtemp(folder_.data()) != nullptr);
    if (!KernelAllowsSandbox()) GTEST_SKIP() << "bwrap cannot make a sandbox here";
    static const Result<std::unique_ptr<Sandbox>> made = Sandbox::Make({});
    ASSERT_EQ(made.status(), OkStatus());
    sandbox_ = made->get();
    Renew();
  }
  ~KeptSandboxTest() override {
    programs_.reset();
    cell_.reset();
    EXPECT_EQ(RemoveProgramsFolder(folder_), OkStatus());
  }

  // It asks bwrap itself, so that a fault of ours skips no test.
  static bool KernelAllowsSandbox() {
    env::posix::ChildOptions options;
    options.program = env::posix::FindProgram("bwrap", kSandboxPath).value_or("");
    options.argv = {"bwrap",  "--unshare-all", "--unshare-user", "--ro-bind", "/",        "/",
                    "--proc", "/proc",         "--dev",          "/dev",      "/bin/true"};
    const auto child = env::posix::Child::Start(options);
    return child.ok() && (*child)->Wait().ok();
  }

  void Renew() {
    programs_.reset();
    cell_ = sandbox_->NewCell(256 << 20, [](uint64_t) { return OkStatus(); });
    programs_ = ChildPrograms::Make(spec_, {}, folder_ + "/run", sandbox_->SettingFor(*cell_));
  }

  // Unlike a mapper, a reducer is looked up at each start.
  std::unique_ptr<Program> Start(const std::string& script) {
    spec_.reducer = {Step::Kind::kProgram, "script", {"sh", "-c", script}};
    return *programs_->Start(Role::kReducer, progress_);
  }

  // The output, or the error.
  static std::string Finish(Program& program) {
    program.CloseInput();
    std::string output;
    std::array<char, 4096> piece{};
    for (bool ended = false; !ended;) {
      const Result<Program::Moved> moved = program.Pump({}, piece);
      if (!moved.ok()) return moved.status().message();
      output.append(piece.data(), moved->given);
      ended = moved->ended;
    }
    const Status status = program.Finish().status();
    return status.ok() ? output : status.message();
  }

  std::string Run(const std::string& script) { return Finish(*Start(script)); }

  std::string folder_ = std::filesystem::absolute(testing::TempDir() + "sandbox-XXXXXX");
  const Sandbox* sandbox_ = nullptr;
  Spec spec_;
  Progress progress_;
  std::unique_ptr<Cell> cell_;
  std::unique_ptr<ChildPrograms> programs_;
};

TEST_F(KeptSandboxTest, TheNextProgramFindsNoProcessAndNoFile) {
  const std::string look = "find /tmp /dev/shm | sort; set -- /proc/[0-9]*; echo $#";
  const std::string first_id = Run(kOwnId), fresh = Run(look);
  EXPECT_THAT(fresh, testing::EndsWith("\n2\n"));
  EXPECT_EQ(
      Run("mkdir -p /tmp/a/b; touch /dev/shm/c ../d e; chmod 0 /tmp/a; "
          "setsid sleep 1000 <&- >&- 2>&- & until grep -q ^sleep /proc/$!/cmdline; do :; done"),
      "");
  EXPECT_TRUE(cell_->IsClean());
  EXPECT_TRUE(programs_->Reset());
  EXPECT_EQ(Run(look), fresh);
  EXPECT_NE(Run(kOwnId), first_id);
}

TEST_F(KeptSandboxTest, NoProgramRunsTheBinaryOfTheWorker) {
  env::posix::ChildOptions options;
  options.program = "/proc/self/exe";
  options.argv = {"itself",
                  "--gtest_list_tests"};  // this binary would end with 0, and nice refuses it
  const Status ran =
      RunPipedChild(std::move(options), {.subject = "it", .confinement = cell_.get()}, progress_);
  EXPECT_THAT(ran.message(), HasSubstr("status 125"));
}

TEST_F(KeptSandboxTest, AProgramMayBeginASession) {
  EXPECT_THAT(Run("exec setsid sh -c 'exit 7'"), HasSubstr("status 7"));
}

TEST_F(KeptSandboxTest, OtherLeftoversEndTheSandbox) {
  for (const char* script : {"ipcmk -S 1", "ipcmk -M 4096", "ipcmk -Q", "chmod 500 /tmp",
                             "chmod 0 /dev/pts/ptmx", "prlimit --pid 1 --nofile=77",
                             "chrt --batch -p 0 1", "bash -c 'echo > /dev/udp/127.0.0.1/9'"}) {
    SCOPED_TRACE(script);
    Renew();
    const std::string first_id = Run(kOwnId);
    ASSERT_TRUE(cell_->IsClean());
    EXPECT_EQ(Run(std::string(script) + " > /dev/null"), "");
    EXPECT_FALSE(cell_->IsClean());
    EXPECT_EQ(Run(kOwnId), first_id);
  }
}

TEST_F(KeptSandboxTest, MessageQueuesAreRemoved) {
  if (!std::filesystem::exists("/proc/sys/fs/mqueue")) GTEST_SKIP() << "the kernel has none";
  EXPECT_EQ(Run("touch /dev/mqueue/a; ls /dev/mqueue"), "a\n");
  EXPECT_EQ(Run("ls /dev/mqueue"), "");
}

TEST_F(KeptSandboxTest, TwoProgramsAtOnceDoNotShareOne) {
  const std::unique_ptr<Program> first = Start(std::string("cat; ") + kOwnId);
  const std::string first_id = Run(kOwnId);
  EXPECT_EQ(Finish(*first), first_id);
  EXPECT_TRUE(cell_->IsClean());
}

TEST_F(KeptSandboxTest, ATimeoutOrACancelEndsIt) {
  spec_.timeout = env::milliseconds(1);
  EXPECT_THAT(Run("sleep 1000"), HasSubstr("neither read nor wrote"));
  EXPECT_FALSE(cell_->IsClean());
  spec_.timeout = {};
  Renew();
  EXPECT_THAT(Run("kill -9 $$"), HasSubstr("status 137"));
  EXPECT_TRUE(cell_->IsClean());
  progress_.Cancel();
  EXPECT_EQ(Run("sleep 1000"), "cancelled");
  EXPECT_FALSE(cell_->IsClean());
}

TEST_F(KeptSandboxTest, AProgramThatSignalsItsGroupEndsAlone) {
  const std::string first_id = Run(kOwnId);
  EXPECT_THAT(Run("kill 0"), HasSubstr("status 143"));
  EXPECT_NE(Run(kOwnId), first_id);
}

TEST_F(KeptSandboxTest, ALargeEnvironmentArrives) {
  for (const char* name : {"A", "B", "C", "D"}) spec_.variables[name] = std::string(100'000, 'x');
  EXPECT_EQ(Run("echo ${#A} ${#D}"), "100000 100000\n");
}

TEST(LauncherTest, RunsOnlyAsTheFirstProcessOfASandbox) { EXPECT_EQ(RunLauncher(), 2); }

}  // namespace cairn::jobs::sandbox_test

int main(int argc, char** argv) {
  if (argc == 2 && argv[1] == cairn::jobs::kLauncherArgument) return cairn::jobs::RunLauncher();
  testing::InitGoogleMock(&argc, argv);
  return RUN_ALL_TESTS();
}
