#include "src/services/etcd/state/guard.h"

#include <gtest/gtest.h>

#include "src/base/wire.h"

namespace cairn::etcd::guard_test {
namespace {

std::string Encoded(const Guard& guard, command::Kind kind = command::Kind::kPut) {
  std::string command = "something else";
  EncodeCommand(guard, kind, "body", &command);
  return command;
}

// A command of kind kGuarded without its kind.
std::string Body(std::string_view guard, std::string_view command) {
  std::string body;
  WireWriter writer(&body);
  writer.String(guard);
  writer.Bytes(command);
  return body;
}

TEST(GuardTest, ACommandWithoutConditionsHasNoGuard) {
  EXPECT_EQ(Encoded({}),
            "\x01"
            "body");
}

TEST(GuardTest, ComesBackWithItsCommand) {
  const std::string long_key(300, 'k');
  for (const Guard& guard : {Guard{"u", 0, {}, 0}, Guard{"user", 1u << 20, {}, 0},
                             Guard{{}, 0, "lock", 7}, Guard{"u", 3, long_key, INT64_MAX}}) {
    const std::string command = Encoded(guard);
    ASSERT_EQ(command[0], static_cast<char>(command::Kind::kGuarded));
    const auto back = DecodeGuarded(std::string_view(command).substr(1));
    ASSERT_TRUE(back.has_value());
    EXPECT_EQ(back->kind, command::Kind::kPut);
    EXPECT_EQ(back->body, "body");
    EXPECT_EQ(back->guard.user, guard.user);
    EXPECT_EQ(back->guard.user_since, guard.user_since);
    EXPECT_EQ(back->guard.fence_key, guard.fence_key);
    EXPECT_EQ(back->guard.fence_revision, guard.fence_revision);
  }
}

TEST(GuardTest, NonsenseIsRefused) {
  const std::string whole = Encoded({"user", 5, "lock", 7}).substr(1);
  const size_t guard_size = 1 + static_cast<size_t>(whole[0]);
  for (size_t n = 0; n <= guard_size; ++n) {
    EXPECT_FALSE(DecodeGuarded(whole.substr(0, n)).has_value()) << n;
  }
  EXPECT_TRUE(DecodeGuarded(whole.substr(0, guard_size + 1)).has_value());
  EXPECT_TRUE(DecodeGuarded(Body("\x0a\x01u", "\x01")).has_value());
  EXPECT_FALSE(DecodeGuarded(Body("", "\x01")).has_value()) << "no condition";
  EXPECT_FALSE(DecodeGuarded(Body("\x0a\x02u", "\x01")).has_value()) << "no message";
  EXPECT_FALSE(DecodeGuarded(Body("\x1a\x01k", "\x01")).has_value()) << "a fence of no revision";
  EXPECT_FALSE(DecodeGuarded(Body("\x0a\x01u\x20\x07", "\x01")).has_value()) << "a fence of no key";
  for (const int64_t revision : {int64_t{-1}, INT64_MIN}) {
    EXPECT_FALSE(DecodeGuarded(Encoded({{}, 0, "k", revision}).substr(1)).has_value());
  }
}

TEST(GuardTest, WhatCannotBeRefusedAnyMoreHasNone) {
  for (const command::Kind kind :
       {command::Kind::kGuarded, command::Kind::kMemberAdd, command::Kind::kMemberRemove,
        command::Kind::kMemberPromote, command::Kind::kMemberRestore}) {
    EXPECT_FALSE(DecodeGuarded(Encoded({"u", 1, {}, 0}, kind).substr(1)).has_value());
  }
}

}  // namespace
}  // namespace cairn::etcd::guard_test
