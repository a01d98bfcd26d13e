// Three members as shipped, in simulated time. The files of a member's state open without an error,
// but cannot be read later.
#include <gtest/gtest.h>

#include <array>
#include <memory>
#include <string>
#include <utility>

#include "src/cluster/member/trio_harness.h"
#include "src/store/mvcc/files/failing_files_harness.h"

namespace cairn::member::read_damage_sim_test {
namespace {

using env::seconds;

constexpr char kMark[] = "/data/store/damaged";

class ReadDamageSimTest : public ::testing::Test, public TrioBase {
 protected:
  ReadDamageSimTest() : TrioBase(1) {
    on_closing_ = [this](size_t i) {
      errors_[i] = write_errors_[i] = OkStatus();
      marked_at_closing_ = Marked();
    };
  }
  ~ReadDamageSimTest() override { End(); }

  void Begin(size_t i) {
    TrioBase::Start(i, [this, i](MemberOptions& o, env::sim::Process&) {
      o.files.open = [this, i](
                         env::FileSystem& files,
                         const std::string& folder) -> Result<std::unique_ptr<mvcc::SortedFiles>> {
        auto opened = SimFilesKind().open(files, folder);
        if (!opened.ok()) return opened.status();
        return std::unique_ptr<mvcc::SortedFiles>(std::make_unique<mvcc::FailingFiles>(
            std::move(*opened), &errors_[i], &write_errors_[i]));
      };
      o.replica.flush_entries = 20;
      o.store.key_table_bytes = 4 * 96;
      o.restart = [] { ADD_FAILURE() << "only the group should close"; };
    });
    world_.RunFor(env::Duration(0));
    ASSERT_TRUE(opened_[i].ok()) << opened_[i];
  }
  bool Put(size_t i, const std::string& key) {
    return ProposeAndWait(i, command::Kind::kPut, PutOf(key)).ok();
  }
  bool Equal() {
    return Until([&] {
      for (const auto& member : members_) {
        if (member == nullptr || member->store().revision() != members_[0]->store().revision()) {
          return false;
        }
      }
      return true;
    });
  }
  // Writes keys that member 2 has in its files only, not in memory.
  void FillAndForget() {
    for (size_t i = 0; i < kMembers; ++i) ASSERT_NO_FATAL_FAILURE(Begin(i));
    for (int n = 0; n < 60; ++n) ASSERT_TRUE(Put(0, "k" + std::to_string(n)));
    ASSERT_TRUE(Until([&] { return members_[2]->store().durable().index > LogIndex(50); }));
    Kill(2);
    ASSERT_NO_FATAL_FAILURE(Begin(2));
    ASSERT_TRUE(Equal());
  }
  bool Marked() const {
    for (const std::string& path : hosts_[2]->disk().Paths()) {
      if (path == kMark) return true;
    }
    return false;
  }
  // After its group has opened again, it is like the others.
  void ExpectWholeAgain() {
    ASSERT_TRUE(Until([&] { return closings(2) == 1; })) << "it does not begin anew";
    EXPECT_TRUE(members_[2]->damage().ok()) << "its log holds everything: it needs nobody";
    EXPECT_TRUE(Equal());
  }

  std::array<Status, kMembers> errors_, write_errors_;
  bool marked_at_closing_ = false;
};

TEST_F(ReadDamageSimTest, DamageThatAnEntryMeetsIsRepaired) {
  ASSERT_NO_FATAL_FAILURE(FillAndForget());
  errors_[2] = Status(StatusCode::kDataLoss, "a block is damaged");
  ASSERT_TRUE(Put(0, "k5"));
  ASSERT_NO_FATAL_FAILURE(ExpectWholeAgain());
  EXPECT_EQ(members_[2]->store().stats().keys, 60);
  EXPECT_TRUE(Put(2, "after"));
}

TEST_F(ReadDamageSimTest, DamageIsNotedForTheNextLife) {
  ASSERT_NO_FATAL_FAILURE(FillAndForget());
  errors_[2] = Status(StatusCode::kDataLoss, "a block is damaged");
  EXPECT_FALSE(Marked());
  ASSERT_TRUE(Put(0, "k5"));
  ASSERT_TRUE(Until([&] { return closings(2) == 1; }));
  EXPECT_TRUE(marked_at_closing_);
}

TEST_F(ReadDamageSimTest, WhatPassesIsTriedAgainInANewLife) {
  ASSERT_NO_FATAL_FAILURE(FillAndForget());
  errors_[2] = Status(StatusCode::kResourceExhausted, "Too many open files");
  ASSERT_TRUE(Put(0, "k5"));
  ASSERT_TRUE(Until([&] { return !members_[2]->replica().stopped().ok(); }));
  world_.RunFor(seconds(1));
  EXPECT_EQ(closings(2), 0) << "it takes its time";
  members_[2]->applier().BetweenEntries([] { ADD_FAILURE() << "an entry is half applied"; });
  ASSERT_NO_FATAL_FAILURE(ExpectWholeAgain());
  EXPECT_FALSE(marked_at_closing_);
  EXPECT_TRUE(Put(2, "after"));
}

// The disk has space, so the shortage is temporary.
TEST_F(ReadDamageSimTest, AFlushThatLacksDescriptorsIsTriedAgainInANewLife) {
  ASSERT_NO_FATAL_FAILURE(FillAndForget());
  write_errors_[2] = Status(StatusCode::kResourceExhausted, "Too many open files");
  for (int n = 0; n < 40; ++n) ASSERT_TRUE(Put(0, "k" + std::to_string(n)));
  ASSERT_NO_FATAL_FAILURE(ExpectWholeAgain());
  EXPECT_TRUE(Put(2, "after"));
}

TEST_F(ReadDamageSimTest, DamageThatAClientMeetsIsRepaired) {
  ASSERT_NO_FATAL_FAILURE(FillAndForget());
  const auto tell = [&](StatusCode code) {
    hosts_[2]->process()->Post([this, code] {
      members_[2]->failures().OnReadFailed(Status(code, "this could not be read"));
    });
    world_.RunFor(seconds(10));
  };
  tell(StatusCode::kOutOfRange);
  tell(StatusCode::kResourceExhausted);
  ASSERT_TRUE(members_[2] != nullptr && members_[2]->replica().stopped().ok());
  tell(StatusCode::kDataLoss);
  EXPECT_TRUE(marked_at_closing_);
  ASSERT_NO_FATAL_FAILURE(ExpectWholeAgain());
}

}  // namespace
}  // namespace cairn::member::read_damage_sim_test
