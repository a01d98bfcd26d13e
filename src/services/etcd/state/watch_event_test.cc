#include "src/services/etcd/state/watch_event.h"

#include <gtest/gtest.h>

#include "proto/etcd/kv.pb.h"

namespace cairn::etcd::watch_event_test {
namespace {

TEST(WatchEvent, IsTheMessageThatClientsParse) {
  std::string bytes;
  mvcc::Change change;
  change.kv = {.key = "k",
               .value = "new",
               .create_revision = 5,
               .mod_revision = 7,
               .version = 2,
               .lease = 9};
  AppendEvent(change, &bytes);
  mvccpb::Event event;
  ASSERT_TRUE(event.ParseFromString(bytes));
  EXPECT_EQ(event.SerializeAsString(), bytes);
  EXPECT_EQ(event.type(), mvccpb::Event::PUT);
  EXPECT_EQ(event.kv().value(), "new");
  EXPECT_EQ(event.kv().lease(), 9);
  EXPECT_FALSE(event.has_prev_kv());

  mvcc::KeyValue before;
  before.key = "k";
  before.value = "old";
  before.mod_revision = 5;
  AppendPrevious(before, &bytes);
  ASSERT_TRUE(event.ParseFromString(bytes));
  EXPECT_EQ(event.SerializeAsString(), bytes);
  EXPECT_EQ(event.prev_kv().value(), "old");

  bytes.clear();
  change = {};
  change.kv.key = "k";
  change.deleted = true;
  AppendEvent(change, &bytes);
  ASSERT_TRUE(event.ParseFromString(bytes));
  EXPECT_EQ(event.SerializeAsString(), bytes);
  EXPECT_EQ(event.type(), mvccpb::Event::DELETE);
}

}  // namespace
}  // namespace cairn::etcd::watch_event_test
