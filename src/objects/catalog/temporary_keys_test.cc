#include "src/objects/catalog/temporary_keys.h"

#include <gtest/gtest.h>

#include "src/objects/catalog/catalog_harness.h"

namespace cairn::objects::temporary_keys_test {
namespace {

class TemporaryKeys : public ::testing::Test {
 protected:
  void SetUp() override {
    auto read = CatalogHarness::For<catalogpb::Read>("");
    read.mutable_assume_role()->set_until(until_);
    const catalogpb::ReadReply issued = h_.Ask(read);
    ASSERT_EQ(issued.outcome(), catalogpb::OK);
    caller_.set_access_key(issued.access_keys(0).id());
    caller_.set_session_token(issued.session_token());
  }

  catalogpb::Outcome PutAt(int64_t time, bool sixth_format = true) {
    catalogpb::Batch batch;
    batch.set_time(time);
    batch.set_session(h_.session.value);
    batch.set_strict_rights(sixth_format);
    *batch.add_writes() = CatalogHarness::Put("k");
    *batch.mutable_writes(0)->mutable_caller() = caller_;
    catalogpb::BatchReply reply;
    EXPECT_TRUE(reply.ParseFromString(h_.Apply(EncodeBatch(batch)).value()));
    return reply.replies(0).outcome();
  }

  catalogpb::Outcome GetAt(int64_t time) {
    catalogpb::Read read = CatalogHarness::Get("k");
    *read.mutable_caller() = caller_;
    catalogpb::ReadReply reply;
    EXPECT_TRUE(BeginRead(h_.store(), read, /*waits=*/true, &reply, nullptr, time).ok());
    return reply.outcome();
  }

  CatalogHarness h_;
  const int64_t until_ = h_.now + 1000;
  catalogpb::Caller caller_;
};

TEST_F(TemporaryKeys, EndByTheTimeOfTheEntryOrTheRead) {
  EXPECT_EQ(PutAt(until_ - 1), catalogpb::OK);
  EXPECT_EQ(GetAt(until_ - 1), catalogpb::OK);
  EXPECT_EQ(PutAt(until_), catalogpb::NO_SUCH_ACCESS_KEY);
  EXPECT_EQ(GetAt(until_), catalogpb::NO_SUCH_ACCESS_KEY);
}

TEST_F(TemporaryKeys, AreNoKeysForOlderPrograms) {
  EXPECT_EQ(PutAt(h_.now, /*sixth_format=*/false), catalogpb::NO_SUCH_ACCESS_KEY);
  caller_.clear_session_token();
  EXPECT_EQ(PutAt(h_.now), catalogpb::NO_SUCH_ACCESS_KEY);
}

TEST_F(TemporaryKeys, CannotBeLengthened) {
  catalogpb::SessionToken later;
  later.set_until(until_ + 1000);
  later.AppendToString(caller_.mutable_session_token());
  EXPECT_EQ(PutAt(h_.now), catalogpb::NO_SUCH_ACCESS_KEY);
}

TEST_F(TemporaryKeys, DoNotComeBackWithTheirParent) {
  catalogpb::Write removal;
  removal.mutable_caller()->set_is_operator(true);
  removal.set_remove_access_key("alice");
  ASSERT_EQ(h_.Try(removal), catalogpb::OK);
  EXPECT_EQ(PutAt(++h_.now), catalogpb::NO_SUCH_ACCESS_KEY);
  ASSERT_EQ(h_.Try(CatalogHarness::AddKey("alice", "a")), catalogpb::OK);
  EXPECT_EQ(PutAt(h_.now), catalogpb::NO_SUCH_ACCESS_KEY);
}

}  // namespace
}  // namespace cairn::objects::temporary_keys_test
