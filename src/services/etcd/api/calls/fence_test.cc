#include "src/services/etcd/api/calls/fence.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace cairn::etcd::fence_test {
namespace {

TEST(Fence, KeyAndRevision) {
  const std::pair<const char*, Fence> cases[] = {{"", {"", 0}},
                                                 {"job/7b@42", {"job/7b", 42}},
                                                 {"a@b@1", {"a@b", 1}},
                                                 {"100%25%0a%FF@9", {"100%\n\xff", 9}}};
  for (const auto& [text, expected] : cases) {
    const Result<Fence> fence = ParseFence(text);
    ASSERT_TRUE(fence.ok()) << fence.status();
    EXPECT_EQ(fence->key, expected.key);
    EXPECT_EQ(fence->revision, expected.revision);
  }
}

TEST(Fence, WhatIsExpectedIsSaid) {
  for (const char* text : {"job", "@1", "job@", "job@x", "job@0", "job@-1", "job@1 ", "job@+1",
                           "job@99999999999999999999", "%@1", "%2@1", "%zz@1", "%-1@1"}) {
    const Status status = ParseFence(text).status();
    EXPECT_EQ(status.code(), StatusCode::kInvalidArgument) << text;
    EXPECT_THAT(status.message(), ::testing::HasSubstr("must be KEY@REVISION")) << text;
  }
}

TEST(Fence, TheAnswerNamesTheKey) {
  EXPECT_EQ(LockIsLost({"job/7b", 42}),
            Status(StatusCode::kFailedPrecondition,
                   "cairn: the lock is lost: there is no key \"job/7b\" that has existed since "
                   "revision 42"));
}

}  // namespace
}  // namespace cairn::etcd::fence_test
