#include "src/services/mount/fuse/signals.h"

#include <gtest/gtest.h>

#include <string>

namespace cairn::mount::signals_test {

PendingSignal With(const std::string& own, const std::string& shared, const std::string& blocked,
                   const std::string& caught) {
  return PendingSignalIn("Name:\tmake\nSigPnd:\t" + own + "\nShdPnd:\t" + shared + "\nSigBlk:\t" +
                         blocked + "\nSigIgn:\t0\nSigCgt:\t" + caught + "\n");
}

TEST(PendingSignal, DependsOnTheSignalAndItsHandler) {
  EXPECT_EQ(With("0", "10000", "0", "10000"), PendingSignal::kRoutine);  // SIGCHLD
  EXPECT_EQ(With("0", "2", "2", "0"), PendingSignal::kRoutine);          // SIGINT, blocked
  EXPECT_EQ(With("200", "2000", "0", "2200"), PendingSignal::kRoutine);  // SIGUSR1 and SIGALRM
  EXPECT_EQ(With("0", "2000", "0", "0"), PendingSignal::kFatal);
  EXPECT_EQ(With("0", "10002", "0", "10002"), PendingSignal::kUrgent);
  EXPECT_EQ(With("0", "4", "0", "2"), PendingSignal::kFatal);    // SIGQUIT
  EXPECT_EQ(With("100", "2", "0", "2"), PendingSignal::kFatal);  // SIGKILL
}

TEST(PendingSignal, OfAnUnknownThreadFailsNoCall) {
  EXPECT_EQ(PendingSignalOf(0), PendingSignal::kRoutine);
  EXPECT_EQ(PendingSignalIn(""), PendingSignal::kRoutine);
}

TEST(Yama, AllowsTracingByItsScopeAndTheCapability) {
  const std::string root = "Name:\tcairn\nCapEff:\t000001ffffffffff\n";
  const std::string container = "Name:\tcairn\nCapEff:\t00000000a80425fb\n";
  EXPECT_TRUE(YamaAllowsTracing("", container));
  EXPECT_TRUE(YamaAllowsTracing("0\n", container));
  EXPECT_FALSE(YamaAllowsTracing("1\n", container));
  EXPECT_TRUE(YamaAllowsTracing("2\n", root));
  EXPECT_FALSE(YamaAllowsTracing("3\n", root));
}

}  // namespace cairn::mount::signals_test
