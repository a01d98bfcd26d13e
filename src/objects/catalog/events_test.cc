#include "src/objects/catalog/events.h"

#include "src/objects/catalog/catalog_harness.h"
#include "src/objects/catalog/keys.h"
#include "src/objects/catalog/records.h"

namespace cairn::objects::events_test {
namespace {

using catalogpb::Event;
using catalogpb::Write;

class Events : public testing::Test, public CatalogHarness {
 protected:
  catalogpb::WriteReply DoStrictly(const Write& write) {
    catalogpb::Batch batch;
    batch.set_strict_rights(true);
    *batch.add_writes() = write;
    catalogpb::BatchReply reply;
    EXPECT_TRUE(reply.ParseFromString(Apply(EncodeBatch(batch)).value()));
    return reply.replies(0);
  }
  static Write AsOperator() {
    Write write;
    write.mutable_caller()->set_is_operator(true);
    return write;
  }
  static Write SetHook(uint32_t limit, bool drops = false) {
    Write write = AsOperator();
    catalogpb::Webhook& webhook = *write.mutable_events()->mutable_set_webhook();
    webhook.set_name("h");
    webhook.set_limit(limit);
    webhook.set_drops(drops);
    return write;
  }
  // With two rules that overlap.
  void Subscribe(const Write& hook) {
    ASSERT_EQ(DoStrictly(hook).outcome(), catalogpb::OK);
    auto write = For<Write>("");
    for (const char* prefix : {"k", "k1"}) {
      auto& rule = *write.mutable_events()->mutable_set_rules()->add_rules();
      rule.set_webhook("h");
      rule.mutable_filter()->set_kinds(~0u);
      rule.mutable_filter()->set_prefix(prefix);
    }
    ASSERT_EQ(DoStrictly(write).outcome(), catalogpb::OK);
  }
  static Write Trim(const std::string& name, uint64_t queue, uint64_t to, uint64_t renewals = 0) {
    Write write = AsOperator();
    auto& trim = *write.mutable_events()->mutable_trim();
    trim.set_name(name);
    trim.mutable_to()->set_queue(queue);
    trim.mutable_to()->set_position(to);
    trim.set_renewals(renewals);
    return write;
  }
  catalogpb::EventCursor Listen() {
    auto write = For<Write>("");
    write.mutable_events()->set_listen("");
    return DoStrictly(write).cursor();
  }
  catalogpb::ReadReply Poll(const catalogpb::EventCursor& from, const std::string& key = "alice") {
    auto read = For<catalogpb::Read>("");
    read.mutable_caller()->set_access_key(key);
    *read.mutable_events()->mutable_poll()->mutable_from() = from;
    read.mutable_events()->mutable_poll()->mutable_filter()->set_kinds(~0u);
    return Ask(read);
  }
  // Of all queues.
  std::string Stored() {
    std::string text;
    const auto add = [&text](const mvcc::KeyValue& kv) {
      Event event;
      EXPECT_TRUE(ParseRecord(kv.value, &event));
      text += Event::Kind_Name(event.kind()) + " " + event.key() + ";";
    };
    EXPECT_TRUE(store().Range({.keys = {"E", "F"}}, add).ok());
    return text;
  }
};

TEST_F(Events, NeedTheSixthFormatAndTheOperator) {
  Write write = SetHook(1);
  EXPECT_EQ(Try(write), catalogpb::MALFORMED);
  *write.mutable_caller() = For<Write>("").caller();
  EXPECT_EQ(DoStrictly(write).outcome(), catalogpb::ACCESS_DENIED);
  EXPECT_TRUE(ReadWebhooks(store()).empty());
}

TEST_F(Events, OnlyWantedChangesAreQueuedOnce) {
  Do(Put("k0"));
  Subscribe(SetHook(10));
  Write refused = Put("k0");
  refused.mutable_put()->mutable_conditions()->add_if_none_match("*");
  DoAll({Put("k1"), Put("other"), refused, Delete("k2"), Delete("k1")});
  EXPECT_EQ(Stored(), "PUT k1;DELETE k1;");
}

TEST_F(Events, AFullQueueRefusesWhatItWants) {
  Subscribe(SetHook(1));
  const uint64_t upload = Do(CreateUpload("k3")).upload();
  Do(PutPart("k3", upload, 1, Slices(1, 10)));
  Do(Put("k1"));
  auto untag = For<Write>("k1");
  untag.mutable_set_tags();
  for (const Write& write : {Put("k2"), Delete("k1"), untag, Complete("k3", upload)})
    EXPECT_EQ(Try(write), catalogpb::EVENTS_FULL);
  EXPECT_EQ(Bucket().objects(), 1u);
  EXPECT_EQ(Try(Put("other")), catalogpb::OK);

  const Write trim = Trim("catalog/webhook/h", ReadWebhooks(store()).at(0).id(), 1);
  DoStrictly(trim);
  EXPECT_EQ(Try(Complete("k3", upload)), catalogpb::OK);
  DoStrictly(trim);
  EXPECT_EQ(Stored(), "COMPLETE k3;");
}

TEST_F(Events, AFullQueueMayDropTheOldest) {
  Subscribe(SetHook(2, /*drops=*/true));
  DoAll({Put("k1"), Put("k2"), Put("k3")});
  EXPECT_EQ(Stored(), "PUT k2;PUT k3;");
  EXPECT_EQ(ReadWebhooks(store()).at(0).dropped(), 1u);
}

TEST_F(Events, ARemovedWebhookLeavesNothingToItsNamesake) {
  Subscribe(SetHook(1000));
  DoAll(std::vector<Write>(300, Put("k1")));
  const Write late = Trim("catalog/webhook/h", ReadWebhooks(store()).at(0).id(), 300);
  Write removal = AsOperator();
  removal.mutable_events()->mutable_remove_webhook()->set_name("h");
  DoStrictly(removal);
  EXPECT_EQ(Try(Put("k2")), catalogpb::OK);
  DoStrictly(SetHook(1000));
  Do(Put("k3"));
  EXPECT_EQ(DoStrictly(late).outcome(), catalogpb::CHANGED);
  EXPECT_EQ(Sweep(), 2);
  EXPECT_EQ(Stored(), "PUT k3;");
}

TEST_F(Events, AStreamEndsWhereItWouldSkip) {
  const catalogpb::EventCursor first = Listen();
  DoAll({Put("k1"), Put("k2")});
  EXPECT_EQ(Poll(first).events_size(), 2);
  const catalogpb::EventCursor second = Listen();
  DoStrictly(Trim("catalog/stream/b", first.queue(), 1, /*renewals=*/1));
  EXPECT_EQ(Poll(first).outcome(), catalogpb::CHANGED);
  EXPECT_EQ(Poll(second).outcome(), catalogpb::OK);

  DoStrictly(Trim("catalog/stream/b", first.queue(), 1, /*renewals=*/2));
  Do(Put("k3"));
  Sweep();
  EXPECT_EQ(Stored(), "");
  Listen();
  EXPECT_EQ(Poll(first).outcome(), catalogpb::CHANGED);
}

TEST_F(Events, ThoseOfARemovedBucketGoOnlyToItsOwner) {
  const catalogpb::EventCursor cursor = Listen();
  auto removal = For<Write>("");
  removal.set_delete_bucket(true);
  DoAll({Put("k1"), Delete("k1"), removal, AddKey("bob", "other")});
  EXPECT_EQ(Poll(cursor).events_size(), 3);
  EXPECT_EQ(Poll(Poll(cursor).event_answer().next()).outcome(), catalogpb::NO_SUCH_BUCKET);

  Write namesake = CreateBucket("b");
  namesake.mutable_caller()->set_access_key("bob");
  Do(namesake);
  EXPECT_EQ(Poll(cursor).outcome(), catalogpb::ACCESS_DENIED);
  ASSERT_EQ(Poll(cursor, "bob").events_size(), 1);
  EXPECT_EQ(Poll(cursor, "bob").events(0).kind(), Event::BUCKET_CREATED);
}

}  // namespace
}  // namespace cairn::objects::events_test
