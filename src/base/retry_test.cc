#include "src/base/retry.h"

#include <gtest/gtest.h>

namespace cairn::retry_test {
namespace {

using std::chrono::milliseconds;

// In milliseconds, after the first failure, the second and so on. -1: it gives up.
std::vector<int64_t> Pauses(const RetryRule& rule, size_t endpoints) {
  std::vector<int64_t> pauses;
  RetryRule::Duration waited{0};
  while (pauses.size() < 8) {
    const auto pause = rule.PauseAfter(pauses.size() + 1, endpoints, waited);
    pauses.push_back(pause ? *pause / milliseconds(1) : -1);
    if (!pause) break;
    waited += *pause;
  }
  return pauses;
}

TEST(RetryRule, ItsRoundsRunWithoutPausesOrATimeout) {
  EXPECT_EQ(Pauses({}, 1), (std::vector<int64_t>{-1}));
  EXPECT_EQ(Pauses({.rounds = 2}, 3), (std::vector<int64_t>{0, 0, 0, 0, 0, -1}));
}

TEST(RetryRule, FurtherRoundsFollowUntilTheTimeout) {
  EXPECT_EQ(Pauses({.timeout = milliseconds(300)}, 2), (std::vector<int64_t>{0, 250, 0, 250, -1}));
}

TEST(RetryRule, ThePauseDoublesUpToItsLimit) {
  const RetryRule rule{1, RetryRule::kForever, milliseconds(5), milliseconds(30)};
  EXPECT_EQ(Pauses(rule, 1), (std::vector<int64_t>{5, 10, 20, 30, 30, 30, 30, 30}));
  EXPECT_TRUE(rule.PauseAfter(1000, 1) == milliseconds(30));
}

TEST(EndpointErrors, ARefusalCountsBeforeADeadAddress) {
  EndpointErrors errors;
  errors.Note(0, {StatusCode::kUnavailable, "a is dead"});
  EXPECT_FALSE(errors.refused() || IsRefusedByTls(errors.Sum()));
  errors.Note(1, {StatusCode::kNotFound, "b refuses"});
  EXPECT_TRUE(errors.refused());
  errors.Note(2, {StatusCode::kUnavailable, Reason::kTlsMismatch, "c has no TLS"});
  errors.Note(1, {StatusCode::kUnavailable, "b is dead"});
  errors.Note(0, {StatusCode::kDeadlineExceeded, "a is silent"});
  EXPECT_EQ(errors.Text(), "b refuses; c has no TLS; a is silent");
  EXPECT_TRUE(IsOutage(errors.Sum()) && IsRefusedByTls(errors.Sum()));
}

TEST(EndpointErrors, EqualMessagesAreSaidOnce) {
  EndpointErrors errors;
  errors.Note(0, {StatusCode::kUnavailable, "no leader"});
  errors.Note(1, {StatusCode::kUnavailable, "no leader"});
  EXPECT_EQ(errors.Text(), "no leader");
}

}  // namespace
}  // namespace cairn::retry_test
