// Wherever the power fails, a step of the writer is never durable without the steps before it.
#include "src/cluster/datadir/folder_writer.h"

#include <gtest/gtest.h>

#include <functional>
#include <memory>
#include <string>

#include "src/cluster/apply/skip.h"
#include "src/cluster/datadir/folder_members_harness.h"
#include "src/cluster/datadir/start_work.h"
#include "src/cluster/member/repair/lost_log.h"
#include "src/cluster/membership/lineage.h"
#include "src/replication/wal/recovery.h"

namespace cairn::datadir::folder_writer_test {
namespace {

constexpr GroupId kNamed(2);
constexpr ClusterId kNewCluster(777);
constexpr uint64_t kNewLineage = 42;
constexpr uint64_t kOldEntry = 5, kNewEntry = 10;

struct Found {
  bool has_identity = false, locks_out = false, has_catalog = false, asks_to_rejoin = false;
  Identity identity;
  membership::Lineage lineage;
  Status whose_log;
  uint64_t first_last = 0, named_last = 0;  // of the logs of the two groups
};

enum class Way { kNew, kReplace, kAppend };

// Both logs end at the entry `last`.
env::Routine<Status> WriteExample(env::Env env, OfflineFolder folder, Identity identity, Way way,
                                  uint64_t last) {
  FolderWriter writer(env, folder, identity);
  if (Status s = way == Way::kNew ? writer.BeginNew() : OkStatus(); !s.ok()) co_return s;
  if (Status s = way == Way::kReplace ? writer.RemoveLog() : OkStatus(); !s.ok()) co_return s;
  FolderPlan plan;
  for (const GroupId group : {kFirstGroup, kNamed}) {
    if (const auto files = writer.OpenStore(group); !files.ok()) co_return files.status();
    LogStart log = LogStart::After(group, {Term(1), LogIndex(last - 1)});
    if (way == Way::kAppend) log = {.group = group, .term = Term(2), .last = LogIndex(kOldEntry)};
    while (log.last.value < last) log.Add("a command");
    plan.logs.push_back(log);
  }
  if (last == kNewEntry) {
    plan.cluster = kNewCluster;
    plan.lineage = kNewLineage;
    plan.skips = true;
    plan.catalog.emplace();
    if (way == Way::kAppend) plan.alone_at.emplace().emplace_back("http://localhost:2380");
  }
  co_return co_await writer.Finish(plan);
}

class FolderWriterTest : public ::testing::Test, public FolderMembers {
 protected:
  FolderWriterTest() : FolderMembers(3) {}
  ~FolderWriterTest() override { End(); }

  void Use(const std::function<void(env::sim::Process&)>& use) {
    Offline(0, use, [this] { work_.reset(); });
  }
  // The power fails at the file operation `power_fails_at`, unless that is 0.
  Status Write(Way way, uint64_t last, uint64_t power_fails_at = 0) {
    const Identity identity = way == Way::kNew ? NewIdentity(0) : Look().identity;
    Status status(StatusCode::kAborted, "the power failed");
    Use([&](env::sim::Process& process) {
      if (power_fails_at > 0)
        process.CrashAtFileOperation(power_fails_at, env::sim::CrashKind::kPower);
      work_ = StartWork(process.env().executor,
                        WriteExample(process.env(), folder_, identity, way, last),
                        [&status](const Status& written) { status = written; });
    });
    return status;
  }
  Found Look() {
    Found found;
    Use([&](env::sim::Process& process) {
      env::FileSystem& files = process.env().files;
      const auto identity = ReadIdentity(files, "/data");
      found.has_identity = identity.ok();
      if (!identity.ok()) return;
      found.identity = identity->identity;
      const auto copy = env::ReadWholeFile(files, "/data/member/identity.copy");
      found.locks_out = copy.ok() && *copy != EncodeIdentity(*DecodeIdentity(*copy));
      found.whose_log = CheckWhoseLog(files, kWal, &found.identity);
      membership::LineageFile lineage(process.env(), "/data/member");
      EXPECT_EQ(lineage.Load(), OkStatus());
      found.lineage = lineage.get();
      found.has_catalog = member::ReadCatalog(files, GroupsFolder(folder_)).ok();
      found.asks_to_rejoin = member::FindRejoin(files, kWal)->has_value();
      const auto log = wal::Recover(files, kWal);
      if (!log.ok()) return;
      for (const auto& [group, kept] : log->groups)
        (group == kFirstGroup ? found.first_last : found.named_last) = kept.last().value;
    });
    return found;
  }
  void RemoveMember() {
    Use([](env::sim::Process& process) {
      EXPECT_EQ(env::RemoveTree(process.env().files, "/data"), OkStatus());
      EXPECT_EQ(process.env().files.SyncDirectory("/"), OkStatus());
      process.Crash(env::sim::CrashKind::kPower);  // the simulated disk forgets its past
    });
  }
  static void ExpectNewIds(const Found& found) {
    EXPECT_EQ(found.identity.cluster, kNewCluster);
    EXPECT_EQ(found.whose_log, OkStatus());
    EXPECT_EQ(found.lineage.identity, kNewLineage);
    EXPECT_EQ(found.lineage.format, apply::kSkips.value);
    EXPECT_TRUE(found.locks_out);
  }
  static void ExpectWhole(const Found& found) {
    ExpectNewIds(found);
    EXPECT_EQ(found.first_last, kNewEntry);
    EXPECT_EQ(found.named_last, kNewEntry);
    EXPECT_TRUE(found.has_catalog);
    EXPECT_TRUE(found.identity.complete);
  }
  // Each run meets an old member that asks to rejoin. `check` gets what the run has left.
  void InterruptEverywhere(Way way, const std::function<void(const Found&)>& check) {
    bool done = false;
    for (uint64_t operation = 1; !done; ++operation) {
      SCOPED_TRACE(operation);
      ASSERT_LT(operation, 1000u);
      RemoveMember();
      ASSERT_EQ(Write(Way::kNew, kOldEntry), OkStatus());
      Use([](env::sim::Process& process) {
        EXPECT_EQ(member::NoteRejoin(process.env().files, kWal, "a test"), OkStatus());
      });
      done = Write(way, kNewEntry, operation).ok();
      const Found left = Look();
      ASSERT_TRUE(left.has_identity);
      if (left.named_last > kOldEntry) ExpectNewIds(left);
      if (left.first_last > kOldEntry) {
        EXPECT_EQ(left.named_last, kNewEntry);
      }
      if (!left.asks_to_rejoin) ExpectWhole(left);
      check(left);
      ASSERT_EQ(done ? OkStatus() : Write(way, kNewEntry), OkStatus());
      const Found repeated = Look();
      ExpectWhole(repeated);
      EXPECT_FALSE(repeated.asks_to_rejoin);
    }
  }

  std::shared_ptr<void> work_;
};

TEST_F(FolderWriterTest, ANewFolderHasAnIdentityOnlyOnceItIsWhole) {
  bool done = false;
  for (uint64_t operation = 1; !done; ++operation) {
    SCOPED_TRACE(operation);
    ASSERT_LT(operation, 1000u);
    RemoveMember();
    done = Write(Way::kNew, kNewEntry, operation).ok();
    if (const Found left = Look(); left.has_identity || done) {
      ExpectWhole(left);
      continue;
    }
    ASSERT_EQ(Write(Way::kNew, kOldEntry), OkStatus());
    const Found other = Look();
    EXPECT_EQ(other.first_last, kOldEntry);
    EXPECT_EQ(other.lineage.identity, 0u) << "the next run inherits nothing";
    EXPECT_FALSE(other.has_catalog);
  }
}

TEST_F(FolderWriterTest, AReplacedLogNeverMeetsTheIdOfAnotherOne) {
  InterruptEverywhere(Way::kReplace,
                      [](const Found& left) { EXPECT_EQ(left.whose_log, OkStatus()); });
}

TEST_F(FolderWriterTest, AMemberIsAloneOnlyOnceItsLogSaysSo) {
  InterruptEverywhere(Way::kAppend, [](const Found& left) {
    EXPECT_GE(left.first_last, kOldEntry);
    if (left.identity.alone()) ExpectWhole(left);
  });
}

}  // namespace
}  // namespace cairn::datadir::folder_writer_test
