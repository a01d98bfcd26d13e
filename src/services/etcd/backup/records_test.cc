#include "src/services/etcd/backup/records.h"

#include <gtest/gtest.h>

#include <string>
#include <string_view>

namespace cairn::etcd::backup::records_test {
namespace {

using namespace std::string_literals;

TEST(BackupRecordsTest, AChangeIsWrittenAsEtcdWritesIt) {
  const mvcc::Change put{
      {.key = "foo", .value = "bar", .create_revision = 2, .mod_revision = 300, .version = 2},
      false,
      {300, 1}};
  Record record;
  EncodeChange(put, &record);
  EXPECT_EQ(record.key, "\0\0\0\0\0\0\1\x2c_\0\0\0\0\0\0\0\1"s);
  EXPECT_EQ(record.value, "\x0a\3foo\x10\2\x18\xac\2\x20\2\x2a\3bar"s);
  EXPECT_EQ(EncodedValueBytes(put), record.value.size());
  const auto read = DecodeChange(record.key, record.value);
  ASSERT_TRUE(read);
  EXPECT_FALSE(read->deleted);
  EXPECT_EQ(read->revision, put.revision);
  EXPECT_EQ(read->kv.key, "foo");
  EXPECT_EQ(read->kv.value, "bar");
  EXPECT_EQ(read->kv.create_revision, 2);
  EXPECT_EQ(read->kv.mod_revision, 300);
  EXPECT_EQ(read->kv.version, 2);
  EXPECT_EQ(read->kv.lease, 0);
}

TEST(BackupRecordsTest, ADeletionHasOnlyItsKey) {
  mvcc::Change deletion{{}, true, {4, 0}};
  deletion.kv.key = "foo";
  deletion.kv.mod_revision = 4;
  Record record;
  EncodeChange(deletion, &record);
  EXPECT_EQ(record.key, "\0\0\0\0\0\0\0\4_\0\0\0\0\0\0\0\0t"s);
  EXPECT_EQ(record.value, "\x0a\3foo"s);
  EXPECT_EQ(EncodedValueBytes(deletion), record.value.size());
  const auto read = DecodeChange(record.key, record.value);
  ASSERT_TRUE(read);
  EXPECT_TRUE(read->deleted);
  EXPECT_EQ(read->kv.key, "foo");
  EXPECT_EQ(read->kv.mod_revision, 4);
}

TEST(BackupRecordsTest, WhatEtcdDoesNotWriteIsRefused) {
  const std::string at = EncodeRevision({4, 0});
  EXPECT_TRUE(DecodeChange(at, "\x0a\1k\x10\2\x18\4\x20\1"));
  EXPECT_FALSE(DecodeChange(at, "")) << "no key";
  EXPECT_FALSE(DecodeChange(at, "\x0a\1k")) << "no version";
  EXPECT_FALSE(DecodeChange(at, "\x0a\x09k")) << "malformed";
  EXPECT_FALSE(DecodeChange(at + "x", "\x0a\1k"));
  EXPECT_FALSE(DecodeChange("", "\x0a\1k"));
  EXPECT_FALSE(DecodeRevision(EncodeRevision({-1, 0})));
  EXPECT_FALSE(DecodeNumber("1234567"));
  EXPECT_FALSE(DecodeFlag(""));
  EXPECT_FALSE(DecodeLease(EncodeNumber(7), "\x08\6")) << "another lease's record";
  EXPECT_FALSE(DecodeUser("ann", "\x0a\3bob"));
  EXPECT_FALSE(DecodeRole("r", "\x0a"));
  EXPECT_FALSE(DecodeAlarm("\x0a"));
}

TEST(BackupRecordsTest, OtherRecordsAreReadAsTheyWereWritten) {
  EXPECT_EQ(DecodeNumber(EncodeNumber(UINT64_MAX - 1)), UINT64_MAX - 1);
  EXPECT_EQ(DecodeFlag(EncodeFlag(true)), true);
  EXPECT_EQ(DecodeFlag(EncodeFlag(false)), false);
  EXPECT_EQ(DecodeRevision(EncodeRevision({1 << 20, 3}, /*deletion=*/true)),
            (mvcc::Revision{1 << 20, 3}));

  const Lease lease{-5, 60, 12};
  const Record lease_record = Encode(lease);
  EXPECT_EQ(lease_record.key, "\xff\xff\xff\xff\xff\xff\xff\xfb");
  EXPECT_EQ(DecodeLease(lease_record.key, lease_record.value), lease);

  const alarm::Alarm alarm{alarm::Type::kCorrupt, NodeId(0x1234)};
  EXPECT_EQ(DecodeAlarm(Encode(alarm).key), alarm);

  const User user{"ann", "$2a$10$hash", false, {"a", "b"}};
  const Record user_record = Encode(user);
  EXPECT_EQ(user_record.value, "\x0a\3ann\x12\x0b$2a$10$hash\x1a\1a\x1a\1b\x22\0"s)
      << "etcd writes the options even if they are empty";
  EXPECT_EQ(DecodeUser(user_record.key, user_record.value), user);

  const Role role{"r", {{auth::Access::kReadWrite, "a", "b"}, {auth::Access::kRead, "c", ""}}};
  const Record role_record = Encode(role);
  EXPECT_EQ(DecodeRole(role_record.key, role_record.value), role);
}

}  // namespace
}  // namespace cairn::etcd::backup::records_test
