#include "src/services/frontend/etcd/errors.h"

#include <gtest/gtest.h>

namespace cairn::etcd::errors_test {
namespace {

TEST(EtcdErrors, AReasonGetsTheCodeAndTextOfEtcd) {
  const Status here(StatusCode::kAborted, Reason::kLeaseNotFound, "no lease of that id");
  const Status told = ToEtcdError(here);
  EXPECT_EQ(told, Status(StatusCode::kNotFound, "etcdserver: requested lease not found"));
  EXPECT_EQ(told, EtcdError(Reason::kLeaseNotFound));
  EXPECT_EQ(ToEtcdError(told), told) << "it may have come from another member";
}

TEST(EtcdErrors, WhatEtcdDoesNotKnowIsToldInOurWords) {
  EXPECT_EQ(ToEtcdError({StatusCode::kResourceExhausted, Reason::kOther, "no room to sort"}),
            Status(StatusCode::kResourceExhausted, "etcdserver: no room to sort"));
  EXPECT_EQ(ToEtcdError({StatusCode::kFailedPrecondition, Reason::kConfChangeRefused, "not now"}),
            Status(StatusCode::kFailedPrecondition, "etcdserver: not now"));
}

TEST(EtcdErrors, ALeadersRefusalGetsNoSecondPrefix) {
  const StatusCode code = StatusCode::kFailedPrecondition;
  EXPECT_EQ(ToEtcdError({code, Reason::kConfChangeRefused, "etcdserver: not now"}),
            Status(code, "etcdserver: not now"));
}

TEST(EtcdErrors, AFailureStaysAsItIs) {
  const Status disk(StatusCode::kDataLoss, "a block is damaged");
  EXPECT_EQ(ToEtcdError(disk), disk);
  EXPECT_EQ(ToEtcdError(OkStatus()), OkStatus());
}

TEST(EtcdErrors, AnOutcomeStaysUnknown) {
  const Status late(StatusCode::kUnavailable, Reason::kTimedOut, "late");
  EXPECT_FALSE(ToEtcdError(late).outcome_unknown());
  EXPECT_TRUE(ToEtcdError(Status::OutcomeUnknown(late)).outcome_unknown());
}

}  // namespace
}  // namespace cairn::etcd::errors_test
