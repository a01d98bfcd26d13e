// A fault hits each file operation of batches, merges, a checkpoint and a conversion. Afterwards the
// files hold what the last batch that succeeded has left, or what the failed one would have.
#include <optional>

#include "src/convert/conversion.h"
#include "src/store/mvcc/tables/tables_harness.h"

namespace cairn::mvcc::tables::faults_test {
namespace {

using env::sim::CrashKind;

enum class Fault : uint8_t { kPowerCut, kKill, kError, kFullDisk };
constexpr char kCopy[] = "/data/copy", kOld[] = "/data/old", kOldFile[] = "/data/store/db/7.sst";

class Trial {
 public:
  // In a conversion, other tables stand in for RocksDB, and a file in the set for its files.
  Trial(uint64_t seed, bool converts) : machine_(seed), converts_(converts) {
    if (!converts) return;
    env::FileSystem& system = machine_.system();
    Random random(4);
    const auto old = tables::Open(system, kOld).value();
    for (int i = 0; i < 3; ++i) EXPECT_TRUE(CommitRandomBatch(*old, random, &durable_).ok());
    tried_ = durable_;
    EXPECT_TRUE(system.CreateDirectories(DataFolder(kTestSet)).ok());
    EXPECT_TRUE(env::SyncFoldersAbove(system, DataFolder(kTestSet)).ok());
    EXPECT_TRUE(env::ReplaceFile(system, kOldFile, "data").ok());
  }

  // False: the work has ended before the fault came.
  bool Run(Fault fault, uint64_t at) {
    env::sim::Process& process = machine_.process();
    if (fault == Fault::kPowerCut) process.CrashAtFileOperation(at, CrashKind::kPower);
    if (fault == Fault::kKill) process.CrashAtFileOperation(at, CrashKind::kProcess);
    if (fault == Fault::kError) process.FailFileOperation(at);
    if (fault == Fault::kFullDisk) machine_.disk().faults().capacity_bytes = 100 * at;
    Work();
    const bool hit = fault == Fault::kFullDisk ? !all_well_ : !process.awaits_file_fault();
    machine_.disk().faults() = {};
    machine_.Restart(at % 2 == 0 ? CrashKind::kPower : CrashKind::kProcess);
    EXPECT_TRUE(!converts_ || converted() || machine_.system().Exists(kOldFile));
    const Contents found = Read(Open());
    EXPECT_FALSE(machine_.system().Exists(kOldFile));
    EXPECT_TRUE(found == durable_ || found == tried_);
    machine_.Restart(CrashKind::kPower);
    EXPECT_TRUE(Read(Open()) == found) << "the log may be cut by what a start has found";
    if (copied_) {
      EXPECT_TRUE(Read(OpenToRead(machine_.system(), kCopy)) == *copied_);
    }
    return hit;
  }
  bool converted() { return IsIn(machine_.system(), kTestSet); }

 private:
  Result<std::unique_ptr<SortedFiles>> Open() {
    const Options options = SmallOptions(4096);
    if (!converts_ || converted()) return tables::Open(machine_.system(), kTestSet, options);
    auto old = OpenToRead(machine_.system(), kOld);
    if (!old.ok()) return old;
    return cairn::convert::Convert(*std::move(old), machine_.system(), kTestSet, options);
  }

  static Contents Read(const Result<std::unique_ptr<SortedFiles>>& files) {
    EXPECT_TRUE(files.ok()) << files.status();
    if (!files.ok()) return {};
    EXPECT_TRUE((*files)->Verify().ok());
    return ReadContents(**files).value();
  }

  // As in a store, only a failed batch ends it.
  void Work() {
    const auto files = Open();
    if (!Note(files.status())) return;
    Random random(5);
    for (int batch = 0; batch < 5; ++batch) {
      if (!Note(CommitRandomBatch(**files, random, &tried_))) return;
      durable_ = tried_;
      if (batch == 3 && Note((*files)->Checkpoint(kCopy)) &&
          Note(machine_.system().SyncDirectory("/data"))) {
        copied_ = durable_;
      }
      if (batch == 4) Note((*files)->RemoveHidden(/*thorough=*/true));
      for (int step = 0; step < 4; ++step) Note((*files)->MergeSome().status());
      EXPECT_TRUE(!machine_.process().alive() || ReadContents(**files).value() == durable_);
    }
    Note(FinishMerges(**files));
  }
  bool Note(const Status& status) {
    all_well_ = all_well_ && status.ok();
    return status.ok();
  }

  Machine machine_;
  const bool converts_;
  bool all_well_ = true;
  Contents durable_, tried_;
  std::optional<Contents> copied_;
};

class FaultsTest : public ::testing::TestWithParam<std::tuple<Fault, bool>> {};

TEST_P(FaultsTest, TheOldStateOrTheNewOneIsLeft) {
  const auto [fault, converts] = GetParam();
  for (uint64_t at = 1; !HasFailure(); ++at) {
    SCOPED_TRACE(at);
    Trial trial(at, converts);
    if (trial.Run(fault, at)) continue;
    EXPECT_TRUE(trial.converted());
    EXPECT_GT(at, 100u);
    return;
  }
}

INSTANTIATE_TEST_SUITE_P(Each, FaultsTest,
                         ::testing::Combine(::testing::Values(Fault::kPowerCut, Fault::kKill,
                                                              Fault::kError, Fault::kFullDisk),
                                            ::testing::Bool()));

}  // namespace
}  // namespace cairn::mvcc::tables::faults_test
