#include "src/env/posix/child.h"

#include <fcntl.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <poll.h>
#include <signal.h>
#include <sys/resource.h>

#include <array>
#include <thread>

namespace cairn::env::posix::child_test {

ChildOptions Shell(const std::string& script) {
  ChildOptions options;
  options.program = "/bin/sh";
  options.argv = {"sh", "-c", script};
  options.environment = {"PATH=/usr/bin:/bin"};
  return options;
}

// Returns once no process has the pipe open any more.
std::string Drain(PipeEnds& pipe) {
  pipe.write.Close();
  std::string all;
  std::array<char, 256> piece{};
  for (ssize_t n = 0; (n = ::read(pipe.read.get(), piece.data(), piece.size())) > 0;)
    all.append(piece.data(), static_cast<size_t>(n));
  return all;
}

std::string OutputOf(ChildOptions options) {
  PipeEnds pipe = *MakePipe();
  options.descriptors.push_back({1, pipe.write.get()});
  const auto child = *Child::Start(options);
  return Drain(pipe);
}

TEST(ChildTest, GetsItsFolderVariablesAndLimits) {
  ChildOptions options = Shell("pwd; echo $A $HOME; ulimit -n");
  options.folder = "/proc";
  options.environment.emplace_back("A=b");
  options.limits = {{RLIMIT_NOFILE, 77}};
  EXPECT_EQ(OutputOf(options), "/proc\nb\n77\n");
}

TEST(ChildTest, GetsOnlyTheChosenDescriptors) {
  const Descriptor inherited(::open("/dev/null", O_RDONLY));
  ChildOptions options = Shell("ls /proc/$$/fd");
  options.descriptors = {{9, inherited.get()}};
  EXPECT_EQ(OutputOf(options), "0\n1\n2\n9\n");
}

TEST(ChildTest, TellsHowItEnded) {
  const auto child = *Child::Start(Shell("exit 3"));
  pollfd ended{child->pidfd(), POLLIN, 0};
  ASSERT_EQ(::poll(&ended, 1, -1), 1);
  EXPECT_EQ(child->Poll()->status, 3);
  EXPECT_EQ(child->Wait().ToString(), "ended with status 3");

  // The signal is ignored here, but not there.
  const auto before = ::signal(SIGTERM, SIG_IGN);
  EXPECT_EQ((*Child::Start(Shell("kill $$")))->Wait().ShellStatus(), 128 + SIGTERM);
  ::signal(SIGTERM, before);
}

TEST(ChildTest, ReportsTheStepThatFailed) {
  ChildOptions options = Shell("");
  int error = 0;
  options.folder = "/no/such";
  EXPECT_THAT(Child::Start(options, &error).status().message(), testing::HasSubstr("enter /no"));
  EXPECT_EQ(error, 0);
  options.folder = "";
  options.program = "/no/such";
  EXPECT_EQ(Child::Start(options, &error).status().code(), StatusCode::kNotFound);
  EXPECT_EQ(error, ENOENT);
}

TEST(ChildTest, ItsDescendantsEndWithIt) {
  PipeEnds pipe = *MakePipe();
  ChildOptions options = Shell("sleep 1000 & echo started");
  options.descriptors = {{1, pipe.write.get()}};
  EXPECT_TRUE((*Child::Start(options))->Wait().ok());
  EXPECT_EQ(Drain(pipe), "started\n");
}

TEST(ChildTest, EndsWithTheThreadThatStartedIt) {
  std::unique_ptr<Child> child;
  std::thread([&] { child = *Child::Start(Shell("exec sleep 1000")); }).join();
  EXPECT_EQ(child->Wait().signal, SIGKILL);
}

TEST(ChildTest, FindsProgramsLikeAShell) {
  EXPECT_EQ(FindProgram("sh", "/no/such:/bin"), "/bin/sh");
  EXPECT_EQ(FindProgram("./x", "/bin"), "./x");
  EXPECT_EQ(FindProgram("bin", "/usr"), std::nullopt);
}

}  // namespace cairn::env::posix::child_test
