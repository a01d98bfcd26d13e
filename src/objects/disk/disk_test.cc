#include "src/objects/disk/disk.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <string>

#include "src/env/sim/process.h"
#include "src/objects/disk/blocks.h"
#include "src/objects/stripe.h"

namespace cairn::objects::disk_test {
namespace {

using env::seconds;
using env::sim::CrashKind;

constexpr CopyId kCopy{{1, 0xabc}, 1};
constexpr CopyId kOther{{2, 0xdef}, 1};
constexpr const char* kFile = "/mnt/d/extents/0000000000000001-0000000000000abc-00000001";

SharedBytes Blocks(CopyId copy, uint32_t first, uint32_t count) {
  const BlockBuffer buffer = AllocateBlocks(count);
  std::fill(buffer.memory.begin(), buffer.memory.end(), 'b');
  StampBlocks(copy.extent, first, buffer.memory);
  return buffer.bytes;
}

// A machine with one disk. Calls run until their answer comes, or until the process has died.
class Rig {
 public:
  struct Writer {
    std::unique_ptr<CopyWriter> handle;
    std::vector<uint32_t> progress;
    StatusCode error = StatusCode::kOk;
  };

  explicit Rig(uint64_t seed = 1) : world(seed), host(world.AddHost("a")) {}
  ~Rig() { Kill(CrashKind::kProcess); }

  void Start() {
    Kill(CrashKind::kProcess);
    env::sim::Process& process = host.Start([](env::sim::Process&) {});
    disk = NewDisk(process.env(), options);
    process.OnDeath([this] {
      for (Writer& writer : writers) writer.handle.reset();
      disk.reset();
    });
  }
  void Kill(CrashKind kind) {
    host.Kill(kind);
    world.RunFor(env::microseconds(1));
  }
  void Settle() { world.RunFor(env::milliseconds(20)); }

  template <class T, class Call>
  T Await(Call call) {
    std::optional<T> answer;
    if (disk != nullptr) call([&](T result) { answer = std::move(result); });
    EXPECT_FALSE(answer.has_value());
    world.RunUntil(world.now() + seconds(10), [&] { return answer || disk == nullptr; });
    return answer.value_or(Status(StatusCode::kCancelled, "no answer"));
  }
  StatusCode Open() {
    return Await<Status>([&](auto done) { disk->Open(done); }).code();
  }
  StatusCode Restart() {
    Start();
    return Open();
  }
  Result<SharedBytes> Read(CopyId copy, BlockRange range) {
    return Await<Result<SharedBytes>>([&](auto done) { disk->Read(copy, range, done); });
  }
  bool Has(CopyId copy, BlockRange range) {
    const Result<SharedBytes> read = Read(copy, range);
    return read.ok() && *read == Blocks(copy, range.begin, range.end - range.begin);
  }
  StatusCode Punch(CopyId copy, const std::vector<BlockRange>& dead) {
    return Await<Status>([&](auto done) { disk->Punch(copy, dead, done); }).code();
  }
  StatusCode Delete(CopyId copy) {
    return Await<Status>([&](auto done) { disk->Delete(copy, done); }).code();
  }
  std::vector<CopyId> List() {
    return *Await<Result<std::vector<CopyId>>>([&](auto done) { disk->List({}, 1000, done); });
  }

  Writer& Begin(CopyId copy, bool repair = false) {
    Writer& writer = writers.emplace_back();
    const auto note = [&writer](const Result<uint32_t>& end) {
      EXPECT_EQ(writer.error, StatusCode::kOk);
      if (end.ok()) writer.progress.push_back(*end);
      writer.error = end.status().code();
    };
    writer.handle = repair ? disk->Receive(copy, note) : disk->Create(copy, note);
    return writer;
  }
  Writer& Write(CopyId copy, uint32_t count) {
    Writer& writer = Begin(copy);
    writer.handle->Append(0, Blocks(copy, 0, count));
    Settle();
    return writer;
  }

  env::sim::World world;
  env::sim::Host& host;
  DiskOptions options{"/mnt/d", 5, "/node/mounts", "", 2};
  std::unique_ptr<Disk> disk;
  std::deque<Writer> writers;
};

class DiskTest : public testing::Test, public Rig {
 protected:
  void SetUp() override {
    host.disk().mount_points().insert("/mnt");
    ASSERT_EQ(Restart(), StatusCode::kOk);
  }
};

TEST_F(DiskTest, LaterPagesOfAListDoNotReadTheFolderButHaveAllOwnChanges) {
  const auto copy = [](uint64_t number) { return CopyId{{number, 1}, 1}; };
  const auto page = [&](uint64_t after) {
    std::vector<uint64_t> numbers;
    const auto list = [&](auto done) { disk->List(copy(after), 2, done); };
    const auto copies = Await<Result<std::vector<CopyId>>>(list);
    for (const CopyId each : *copies) numbers.push_back(each.extent.number);
    return numbers;
  };
  using Numbers = std::vector<uint64_t>;
  for (const uint64_t number : {1, 2, 4, 5, 7, 8, 9}) Write(copy(number), 1).handle.reset();
  Settle();
  EXPECT_EQ(page(0), (Numbers{1, 2}));
  Write(copy(3), 1).handle.reset();
  Write(copy(6), 1);
  Begin(copy(10), /*repair=*/true);
  for (const uint64_t number : {4, 5}) EXPECT_EQ(Delete(copy(number)), StatusCode::kOk);
  ASSERT_TRUE(host.disk().Lose("/mnt/d/extents/0000000000000008-0000000000000001-00000001"));
  EXPECT_EQ(page(2), (Numbers{3, 6}));
  EXPECT_EQ(page(6), (Numbers{7, 8}));
  EXPECT_EQ(page(8), Numbers{9});
  page(0);
  EXPECT_EQ(page(6), (Numbers{7, 9})) << "the next list sees what others have done";
}

// Runs `story` with a crash at each file operation in turn, and `check` after a restart. A power
// loss may also follow a kill and a restart. `check` must then still hold.
void AtEachCrashPoint(const std::function<void(Rig&)>& story,
                      const std::function<void(Rig&)>& check) {
  bool crashed = true;
  for (uint64_t point = 1; crashed; ++point) {
    for (uint64_t seed = 0; seed < 12; ++seed) {
      SCOPED_TRACE("point " + std::to_string(point) + ", seed " + std::to_string(seed));
      Rig rig(seed);
      rig.Start();
      const CrashKind kind = seed % 3 == 0 ? CrashKind::kProcess : CrashKind::kPower;
      rig.host.process()->CrashAtFileOperation(point, kind);
      if (rig.Open() == StatusCode::kOk) story(rig);
      crashed = rig.disk == nullptr;
      rig.Kill(kind);
      ASSERT_EQ(rig.Restart(), StatusCode::kOk);
      check(rig);
      const DiskId id = rig.disk->id();
      const std::vector<CopyId> listed = rig.List();
      rig.Kill(CrashKind::kPower);
      ASSERT_EQ(rig.Restart(), StatusCode::kOk);
      check(rig);
      EXPECT_EQ(rig.disk->id(), id);
      EXPECT_EQ(rig.List(), listed);
    }
  }
}

TEST(DiskCrashes, AcknowledgedBlocksSurvive) {
  AtEachCrashPoint(
      [](Rig& rig) {
        const Rig::Writer& writer = rig.Write(kCopy, 2);
        if (writer.handle) writer.handle->Append(2, Blocks(kCopy, 2, 3));
        rig.Settle();
      },
      [](Rig& rig) {
        if (rig.writers.empty() || rig.writers[0].progress.empty()) return;
        EXPECT_TRUE(rig.Has(kCopy, {0, rig.writers[0].progress.back()}));
      });
}

TEST(DiskCrashes, ARepairedCopyIsWholeOrAbsent) {
  AtEachCrashPoint(
      [](Rig& rig) {
        const Rig::Writer& writer = rig.Begin(kCopy, /*repair=*/true);
        writer.handle->Append(1, Blocks(kCopy, 1, 2));
        writer.handle->Append(6, Blocks(kCopy, 6, 1));
        writer.handle->Publish();
        rig.Settle();
      },
      [](Rig& rig) {
        for (const std::string& path : rig.host.disk().Paths()) {
          EXPECT_FALSE(path.ends_with(".part"));
        }
        if (rig.List().empty()) {
          EXPECT_TRUE(rig.writers.empty() || rig.writers[0].progress.empty());
        } else {
          EXPECT_TRUE(rig.Has(kCopy, {1, 3}) && rig.Has(kCopy, {6, 7}));
        }
      });
}

TEST(DiskCrashes, ConfirmedOrdersLastAndSpareTheLiveBlocks) {
  int confirmed = 0;
  AtEachCrashPoint(
      [&](Rig& rig) {
        confirmed = 0;
        if (rig.Write(kCopy, 4).progress.empty() || rig.Write(kOther, 1).progress.empty()) return;
        confirmed = 1;
        confirmed += rig.Punch(kCopy, {{0, 1}, {2, kExtentBlocks}}) == StatusCode::kOk;
        confirmed += rig.Delete(kOther) == StatusCode::kOk;
      },
      [&](Rig& rig) {
        EXPECT_TRUE(confirmed < 1 || rig.Has(kCopy, {1, 2}));
        EXPECT_TRUE(confirmed < 2 || rig.Read(kCopy, {2, 4})->view() == std::string(8192, '\0'));
        EXPECT_TRUE(confirmed < 3 || rig.List().size() == 1);
      });
}

TEST_F(DiskTest, AppendsDuringASyncShareTheNextOne) {
  Writer& writer = Write(kCopy, 1);
  host.disk().faults().hangs_until = world.now() + seconds(1);
  for (uint32_t block = 1; block < 6; ++block) {
    writer.handle->Append(block, Blocks(kCopy, block, 1));
    Settle();
  }
  EXPECT_TRUE(Has(kCopy, {0, 1}));
  EXPECT_EQ(writer.progress, std::vector<uint32_t>{1}) << "the read waited for the sync";
  world.RunFor(seconds(1));
  EXPECT_EQ(writer.progress, (std::vector<uint32_t>{1, 2, 6}));
  EXPECT_EQ(host.disk().FileBytes(kFile), 6 * kBlockBytes);
}

TEST_F(DiskTest, WrongAppendsEndTheWriterAndWriteNothing) {
  uint32_t generation = 0;
  const auto append = [&](uint32_t first, const SharedBytes& blocks) {
    const CopyId copy{kCopy.extent, ++generation};
    const Writer& writer = Write(copy, 1);
    writer.handle->Append(first, blocks);
    writer.handle->Append(1, Blocks(copy, 1, 1));
    Settle();
    EXPECT_EQ(Read(copy, {1, 2}).status().code(), StatusCode::kDataLoss);
    return writer.error;
  };
  EXPECT_EQ(append(0, Blocks(kCopy, 0, 1)), StatusCode::kInvalidArgument);
  EXPECT_EQ(append(2, Blocks(kCopy, 2, 1)), StatusCode::kInvalidArgument);
  EXPECT_EQ(append(1, Blocks(kCopy, 1, 1).Slice(0, 512)), StatusCode::kInvalidArgument);
  const Writer& writer = Begin(kOther);
  writer.handle->Append(0, Blocks(kCopy, 0, 1));
  Settle();
  EXPECT_EQ(writer.error, StatusCode::kDataLoss);
}

TEST_F(DiskTest, ACopyHasOnlyOneWriterEver) {
  Write(kCopy, 1);
  EXPECT_EQ(Write(kCopy, 2).error, StatusCode::kAlreadyExists);
  ASSERT_EQ(Restart(), StatusCode::kOk);
  EXPECT_EQ(Write(kCopy, 2).error, StatusCode::kAlreadyExists);
  const Writer& repair = Begin(kCopy, /*repair=*/true);
  Settle();
  EXPECT_EQ(repair.error, StatusCode::kAlreadyExists);
  EXPECT_EQ(host.disk().FileBytes(kFile), kBlockBytes);
}

TEST_F(DiskTest, AFailedSyncDamagesTheCopyUntilARepairReplacesIt) {
  const Writer& writer = Write(kCopy, 1);
  host.disk().faults().sync_error = 1;
  writer.handle->Append(1, Blocks(kCopy, 1, 1));
  Settle();
  host.disk().faults().sync_error = 0;
  EXPECT_EQ(writer.error, StatusCode::kInternal);
  EXPECT_EQ(disk->damaged(), std::set{kCopy});
  EXPECT_TRUE(Has(kCopy, {0, 1}));

  const Writer& repair = Begin(kCopy, /*repair=*/true);
  repair.handle->Append(4, Blocks(kCopy, 4, 1));
  repair.handle->Publish();
  Settle();
  EXPECT_EQ(List(), std::vector{kCopy});
  EXPECT_TRUE(disk->damaged().empty());
  EXPECT_TRUE(Has(kCopy, {4, 5}));
}

TEST_F(DiskTest, ARepairIsUnseenUntilItIsPublishedAndVanishesWithItsWriter) {
  const uint64_t used = host.disk().used_bytes();
  Writer& dropped = Begin(kCopy, /*repair=*/true);
  dropped.handle->Append(9, Blocks(kCopy, 9, 1));
  Settle();
  EXPECT_EQ(host.disk().used_bytes(), used + kBlockBytes);
  EXPECT_TRUE(List().empty());
  EXPECT_EQ(Read(kCopy, {9, 10}).status().code(), StatusCode::kNotFound);
  dropped.handle.reset();
  Settle();
  EXPECT_EQ(host.disk().used_bytes(), used);
}

TEST_F(DiskTest, AnOrderEndsAWriterThatHasOutlivedItsSession) {
  const uint64_t used = host.disk().used_bytes();
  const Writer& writer = Write(kCopy, 2);
  writer.handle->Append(2, Blocks(kCopy, 2, 2));
  world.Step();
  EXPECT_EQ(Punch(kCopy, {{1, UINT32_MAX}}), StatusCode::kOk);
  writer.handle->Append(4, Blocks(kCopy, 4, 2));
  Settle();
  EXPECT_EQ(writer.error, StatusCode::kAborted);
  EXPECT_EQ(host.disk().used_bytes(), used + kBlockBytes);
}

TEST_F(DiskTest, ADeletionHitsOnlyItsGeneration) {
  const CopyId newer{kCopy.extent, 2};
  Write(kCopy, 1);
  Write(newer, 1);
  EXPECT_TRUE(Has(kCopy, {0, 1}));
  EXPECT_EQ(Delete(kCopy), StatusCode::kOk);
  EXPECT_EQ(Delete(kCopy), StatusCode::kOk);
  EXPECT_EQ(Read(kCopy, {0, 1}).status().code(), StatusCode::kNotFound);
  EXPECT_EQ(Punch(kCopy, {{0, 1}}), StatusCode::kNotFound);
  EXPECT_TRUE(Has(newer, {0, 1}));
}

TEST_F(DiskTest, FewFilesStayOpenAndABadSectorIsDataLoss) {
  const int before = host.process()->objects;
  for (uint32_t generation = 1; generation < 7; ++generation) {
    Write({kCopy.extent, generation}, 1).handle.reset();
    for (int again = 0; again < 3; ++again) EXPECT_TRUE(Has({kCopy.extent, generation}, {0, 1}));
  }
  Settle();
  EXPECT_EQ(host.process()->objects, before + 2);
  ASSERT_TRUE(host.disk().BreakBlock(kFile, 0));
  EXPECT_EQ(Read(kCopy, {0, 1}).status().code(), StatusCode::kDataLoss);
}

TEST_F(DiskTest, NeighbouringUnitsOfAFragmentAreOneReadAlsoFromTheCache) {
  const CopyId file{kCopy.extent, Fragment{{4, 2}, 0}.bits() | 1};
  const BlockBuffer written = AllocateBlocks(5 * kUnitBlocks);
  std::fill(written.memory.begin(), written.memory.end(), 'b');
  for (uint32_t unit = 0; unit < 5; ++unit) {
    StampBlocks(file.extent, 4 * unit * kUnitBlocks,
                written.memory.subspan(size_t{unit} * kUnitBlocks * kBlockBytes,
                                       size_t{kUnitBlocks} * kBlockBytes));
  }
  Begin(file).handle->Append(0, written.bytes);
  Settle();
  // The simulated cache has every other read.
  for (int round = 0; round < 20; ++round) {
    std::map<uint32_t, SharedBytes> units;
    host.process()->Post([&] {
      for (uint32_t unit = 1; unit < 5; ++unit) {
        disk->Read(file, {unit * kUnitBlocks, (unit + 1) * kUnitBlocks},
                   [&units, unit](const Result<SharedBytes>& read) { units[unit] = *read; });
      }
    });
    ASSERT_TRUE(world.RunUntil(world.now() + seconds(10), [&] { return units.size() == 4; }));
    for (uint32_t unit = 2; unit < 5; ++unit) ASSERT_TRUE(units[1].TryExtend(units[unit]));
    EXPECT_TRUE(units[1].view() == written.bytes.view().substr(size_t{kUnitBlocks} * kBlockBytes));
  }
}

TEST_F(DiskTest, AFullDiskRefusesWritesUntilSpaceIsFreed) {
  host.disk().faults().capacity_bytes = 100 * kBlockBytes;
  world.RunFor(seconds(2));
  EXPECT_EQ(Write(kCopy, 94).error, StatusCode::kOk);
  EXPECT_EQ(Write(kOther, 1).error, StatusCode::kResourceExhausted);
  EXPECT_TRUE(Has(kCopy, {0, 94}));
  EXPECT_EQ(Punch(kCopy, {{0, 10}}), StatusCode::kOk);
  world.RunFor(seconds(2));
  EXPECT_EQ(Write(kOther, 10).error, StatusCode::kOk);
}

TEST_F(DiskTest, ARepairMayUseTheReserveButNotThatOfTheLog) {
  const auto repair = [&](uint32_t generation) {
    const CopyId copy{kOther.extent, generation};
    Writer& writer = Begin(copy, /*repair=*/true);
    writer.handle->Append(0, Blocks(copy, 0, 3));
    Settle();
    return writer.error;
  };
  host.disk().faults().capacity_bytes = (1 << 30) + 5 * kBlockBytes;
  options.log_path = "/mnt/wal";
  ASSERT_EQ(Restart(), StatusCode::kOk);
  EXPECT_EQ(Write(kCopy, 1).error, StatusCode::kResourceExhausted);
  EXPECT_EQ(repair(2), StatusCode::kOk);
  EXPECT_EQ(repair(3), StatusCode::kResourceExhausted);
}

TEST_F(DiskTest, TheReserveDependsOnTheSizeAndOnTheLog) {
  const auto reserve_mib = [&](uint64_t total_gib, const char* log_path) {
    host.disk().faults().capacity_bytes = total_gib << 30;
    options.log_path = log_path;
    EXPECT_EQ(Restart(), StatusCode::kOk);
    return (disk->room().free_bytes - disk->room().room_bytes) >> 20;
  };
  EXPECT_EQ(reserve_mib(10, "/node/wal"), 512u);
  EXPECT_EQ(reserve_mib(10, "/mnt/wal"), 1024u + 256);
  EXPECT_EQ(reserve_mib(2, "/node/wal"), 256u);
  EXPECT_EQ(reserve_mib(1000, "/mnt/wal"), 10240u);
}

TEST_F(DiskTest, ItOpensOnlyOnceAtATime) {
  const std::unique_ptr<Disk> second = NewDisk(host.process()->env(), options);
  EXPECT_EQ(Await<Status>([&](auto done) { second->Open(done); }).code(), StatusCode::kUnavailable);
}

TEST_F(DiskTest, ItRefusesAnotherStoreAndAFolderWithOtherFiles) {
  options.store_id = 6;
  EXPECT_EQ(Restart(), StatusCode::kFailedPrecondition);
  options.path = "/node";
  EXPECT_EQ(Restart(), StatusCode::kFailedPrecondition);
}

TEST_F(DiskTest, OneGoodIdentityFileIsEnough) {
  const DiskId id = disk->id();
  for (const char* path : {"/mnt/d/identity", "/mnt/d/identity.copy"}) {
    ASSERT_TRUE(host.disk().FlipBit(path, 13, 0));
    ASSERT_EQ(Restart(), StatusCode::kOk);
    EXPECT_EQ(disk->id(), id);
  }
  host.disk().Lose("/mnt/d/identity");
  host.disk().FlipBit("/mnt/d/identity.copy", 13, 0);
  EXPECT_EQ(Restart(), StatusCode::kDataLoss);
}

TEST_F(DiskTest, AnUnmountedDiskIsMissingAndAnEmptiedOneIsNew) {
  const DiskId id = disk->id();
  const Writer& writer = Write(kCopy, 1);
  host.disk().Lose("/mnt");
  host.disk().mount_points().clear();
  world.RunFor(seconds(2));
  EXPECT_FALSE(disk->health().ok());
  EXPECT_NE(writer.error, StatusCode::kOk);

  const std::vector<std::string> paths = host.disk().Paths();
  EXPECT_EQ(Restart(), StatusCode::kNotFound);
  EXPECT_EQ(host.disk().Paths(), paths);
  host.disk().mount_points().insert("/mnt");
  EXPECT_EQ(Open(), StatusCode::kOk);
  EXPECT_NE(disk->id(), id);
}

// `rm -r` leaves the folder of the copies if a writer has made a file there meanwhile.
TEST_F(DiskTest, ADiskThatLosesItsIdentityFailsAtOnce) {
  host.disk().faults().read_error = 1;
  host.disk().Lose("/mnt/d/identity");
  world.RunFor(seconds(2));
  EXPECT_TRUE(disk->health().ok());
  host.disk().Lose("/mnt/d/identity.copy");
  world.RunFor(seconds(2));
  EXPECT_EQ(Write(kCopy, 1).error, StatusCode::kNotFound);
}

TEST_F(DiskTest, AnotherDiskAtItsPathIsNotTakenForIt) {
  host.disk().Lose("/mnt/d");
  const std::unique_ptr<Disk> other = NewDisk(host.process()->env(), options);
  host.disk().ReleaseLocks();
  ASSERT_EQ(Await<Status>([&](auto done) { other->Open(done); }), OkStatus());
  world.RunFor(seconds(2));
  EXPECT_FALSE(disk->health().ok());
  EXPECT_TRUE(other->health().ok());
}

TEST(Disk, VerifyFindsASingleBadSectorAndBlamesNoDiskThatIsGone) {
  Rig rig;
  ASSERT_EQ(rig.Restart(), StatusCode::kOk);
  rig.Write(kCopy, 9);
  const auto verify = [&] {
    return rig.Await<Result<std::vector<BlockRange>>>([&](auto done) {
      rig.disk->Verify(kCopy, {{0, 9}}, done);
    });
  };
  ASSERT_TRUE(rig.host.disk().BreakBlock(kFile, 5 * kBlockBytes));
  EXPECT_EQ(*verify(), (std::vector<BlockRange>{{5, 6}}));
  ASSERT_TRUE(rig.host.disk().Lose("/mnt/d"));
  EXPECT_EQ(verify().status().code(), StatusCode::kUnavailable);
  EXPECT_EQ(rig.Read(kCopy, {0, 1}).status().code(), StatusCode::kUnavailable);
  EXPECT_EQ(rig.Punch(kCopy, {{0, 1}}), StatusCode::kUnavailable);
}

TEST(Disk, OneThatFailsAllReadsForSecondsHasFailed) {
  Rig rig;
  ASSERT_EQ(rig.Restart(), StatusCode::kOk);
  rig.host.disk().faults().read_error = 1;
  rig.world.RunFor(env::milliseconds(2500));
  EXPECT_EQ(rig.disk->health(), OkStatus());
  rig.world.RunFor(seconds(1));
  EXPECT_EQ(rig.disk->health().code(), StatusCode::kInternal);
}

TEST(Disk, BesideTheLogOnlyAFewLargeWritesRunAtOnce) {
  Rig rig;
  rig.options.log_path = "/node/log";
  ASSERT_EQ(rig.Restart(), StatusCode::kOk);
  for (uint64_t i = 0; i < 5; ++i) rig.Begin({{i + 1, 1}, 1});
  rig.Settle();
  const uint64_t before = rig.host.disk().used_bytes();
  rig.host.disk().faults().hangs_until = rig.world.now() + seconds(1);
  for (uint64_t i = 0; i < 5; ++i) {
    rig.writers[i].handle->Append(0, Blocks({{i + 1, 1}, 1}, 0, i < 4 ? 1024 : 1));
  }
  rig.Settle();
  EXPECT_EQ(rig.host.disk().used_bytes() - before, 2049 * kBlockBytes) << "a small one may pass";
  EXPECT_NE(rig.disk->busy_since(), env::Time::Never());
  rig.world.RunFor(seconds(2));
  for (const Rig::Writer& writer : rig.writers) EXPECT_EQ(writer.progress.size(), 1u);
}

}  // namespace
}  // namespace cairn::objects::disk_test
