// Writers, readers and data nodes on simulated machines, with a ledger of the test's own.
#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "src/base/lifetime.h"
#include "src/base/log.h"
#include "src/env/sim/process.h"
#include "src/env/sim/world.h"
#include "src/net/tls/network.h"
#include "src/net/tls/self_signed.h"
#include "src/objects/chain/frames.h"
#include "src/objects/chain/new_extents.h"
#include "src/objects/chain/node_client.h"
#include "src/objects/chain/served_disk.h"
#include "src/objects/disk/blocks.h"
#include "src/objects/disk/disk.h"
#include "src/objects/stripe.h"

namespace cairn::objects::chain_test {

using env::milliseconds;
using env::seconds;
using env::sim::CrashKind;
using Slices = std::vector<Slice>;

constexpr size_t kKiB = 1024;
constexpr size_t kMiB = kKiB * kKiB;

// No two blocks are equal, so a misplaced one shows.
std::string Bytes(size_t size, uint64_t seed = 1) {
  std::string bytes(size, static_cast<char>('a' + seed % 26));
  Random random(seed);
  for (size_t at = 0; at < size; at += 257) bytes[at] = static_cast<char>(random.Next());
  return bytes;
}

struct Record {
  Chain chain;
  std::optional<uint32_t> sealed;
  bool released = false;
};

struct Records {
  std::vector<Place> disks;
  std::map<ExtentId, Record> extents;
  std::map<std::pair<ExtentId, DiskId>, BlockRange> damaged;  // with the blocks that were wanted
  Status create_error;
  size_t locates = 0;
};

class FakeLedger final : public LedgerClient {
 public:
  FakeLedger(env::Executor& executor, Records& records, size_t first)
      : executor_(executor), records_(records), first_(first) {}

  void Create(ExtentWish wish, Done<Chain> done) override {
    if (!records_.create_error.ok()) return Answer(std::move(done), records_.create_error);
    Chain chain{{records_.extents.size() + 1, executor_.random().Next()}, {}};
    for (size_t i = 0; i < records_.disks.size() && chain.places.size() < 3; ++i) {
      const Place& place = records_.disks[(first_ + i) % records_.disks.size()];
      if (std::ranges::count(wish.avoid, place.disk) == 0) chain.places.push_back(place);
    }
    if (chain.places.empty()) chain.places.push_back(records_.disks.front());
    records_.extents[chain.extent].chain = chain;
    Answer(std::move(done), chain);
  }
  void Seal(ExtentId extent, uint32_t blocks) override {
    EXPECT_FALSE(std::exchange(records_.extents.at(extent).sealed, blocks));
  }
  void Release(ExtentId extent) override {
    EXPECT_TRUE(records_.extents.at(extent).sealed);
    EXPECT_FALSE(std::exchange(records_.extents.at(extent).released, true));
  }
  void Locate(ExtentId extent, Done<Chain> done) override {
    ++records_.locates;
    const auto record = records_.extents.find(extent);
    if (record != records_.extents.end()) return Answer(std::move(done), record->second.chain);
    Answer(std::move(done), Status(StatusCode::kNotFound, "freed"));
  }
  void ReportDamage(CopyId copy, DiskId disk, BlockRange wanted) override {
    records_.damaged.emplace(std::pair(copy.extent, disk), wanted);
  }

 private:
  void Answer(Done<Chain> done, Result<Chain> chain) {
    executor_.Schedule(
        executor_.Now() + milliseconds(2),
        [done = std::move(done), chain = std::move(chain)]() mutable { done(std::move(chain)); });
  }

  env::Executor& executor_;
  Records& records_;
  size_t first_;
};

// Sends bytes as a gateway does: a part in each turn, while there is room.
struct Put {
  void Pump() {
    if (sent == stop_at) return;
    if (sent == bytes.size()) {
      return upload->Finish([this](Result<Slices> slices) { result = std::move(slices); });
    }
    if (!upload->HasRoom()) return upload->AwaitRoom([this] { Pump(); });
    const std::string_view part = bytes.substr(sent, std::min(part_bytes, stop_at - sent));
    upload->Write(part, copied);
    sent += part.size();
    executor->Post(lifetime.Guard([this] { Pump(); }));
  }

  env::Executor* executor = nullptr;
  std::string_view bytes;
  size_t part_bytes = 50'000;
  size_t stop_at = SIZE_MAX;
  size_t sent = 0;
  std::vector<SharedBytes>* copied = nullptr;
  std::unique_ptr<Upload> upload;
  std::optional<Result<Slices>> result;
  Lifetime lifetime;
};

struct Get {
  void Pump() {
    download->Next([this](const Result<std::vector<SharedBytes>>& pieces) {
      if (!pieces.ok() || pieces->empty()) {
        result = pieces.status();
        return;
      }
      for (const SharedBytes& piece : *pieces) bytes += piece.view();
      if (!idle) Pump();
    });
  }

  std::unique_ptr<Download> download;
  bool idle = false;  // it takes one answer only
  std::string bytes;
  std::optional<Status> result;
};

// With TLS for the addresses that ask for it.
std::unique_ptr<env::Network> NetworkOf(const env::Env& env) {
  static const tls::KeyPair pair = tls::MakeCertificate({.ends_in = seconds(3600)});
  tls::Settings settings;
  settings.cert_file = "/cert";
  settings.key_file = "/key";
  settings.self_signed = true;
  CHECK(env::ReplaceFile(env.files, settings.cert_file, pair.certificate).ok());
  CHECK(env::ReplaceFile(env.files, settings.key_file, pair.key).ok());
  return *tls::Wrap(env, settings);
}

struct Member {
  Member(env::Env env, Records& records, size_t index, const PortOptions& options, bool tls)
      : secure(tls ? NetworkOf(env) : nullptr),
        port{env.executor, tls ? *secure : env.network, options, {ClusterId(7), 9, "secret"}},
        ledger(env.executor, records, index) {}

  std::unique_ptr<env::Network> secure;
  Port port;
  FakeLedger ledger;
  std::unique_ptr<Disk> disk;
  std::unique_ptr<DataNode> node;
  std::unique_ptr<Extents> extents;
  std::unique_ptr<NodeClient> client;
  std::vector<std::unique_ptr<Put>> puts;
  std::vector<std::unique_ptr<Get>> gets;
};

// The first members have a disk each. The last is a gateway without one.
class ChainTest : public testing::Test {
 protected:
  ChainTest() {
    log::SetSink([](auto, auto, auto) {}, log::Level::kError);
  }
  ~ChainTest() override {
    world_.reset();
    log::SetSink(nullptr, log::Level::kWarn);
  }

  void Begin(size_t disks, uint64_t seed = 1) {
    world_.reset();
    world_ = std::make_unique<env::sim::World>(seed);
    records_ = {};
    records_.disks.resize(disks);
    members_.resize(disks + 1);
    gateway_ = disks;
    for (size_t i = 0; i <= disks; ++i) {
      world_->AddHost("m" + std::to_string(i));
      Start(i);
    }
  }

  void Start(size_t i) {
    env::sim::Process& process = Host(i).Start([](env::sim::Process&) {});
    process.OnDeath([this, i] { members_[i].reset(); });
    members_[i] = std::make_unique<Member>(process.env(), records_, i, options_, tls_);
    Member& m = *members_[i];
    if (i != gateway_) {
      DiskOptions options;
      options.path = "/disk";
      options.store_id = m.port.key.store;
      m.disk = NewDisk(process.env(), options);
      ASSERT_EQ(Call<Status>(i, [&](auto done) { m.disk->Open(done); }), OkStatus());
      m.node = std::make_unique<DataNode>(m.port);
      m.node->AddDisk(*m.disk);
      const env::Address address{(tls_ ? "tls:" : "") + Host(i).name() + ":1"};
      records_.disks[i] = {m.disk->id(), 1, *m.node->Listen(address)};
    }
    m.extents = NewExtents(m.port, m.ledger, m.node.get());
    m.client = NewNodeClient(m.port);
  }

  env::sim::Host& Host(size_t i) { return *world_->hosts()[i]; }
  env::sim::DiskFaults& Faults(size_t i) { return Host(i).disk().faults(); }
  PortCounters& Counters(size_t i) { return members_[i]->port.counters; }
  DiskId DiskOf(size_t i) const { return records_.disks[i].disk; }

  void Await(absl::FunctionRef<bool()> done) {
    CHECK(done() || world_->RunUntil(world_->now() + seconds(200), done), "it never happened");
  }
  void On(size_t i, absl::FunctionRef<void()> task) {
    bool done = false;
    Host(i).process()->Post([&] {
      task();
      done = true;
    });
    Await([&] { return done; });
  }
  template <class T, class Begin>
  T Call(size_t i, Begin begin) {
    std::optional<T> result;
    On(i, [&] { begin([&result](T value) { result.emplace(std::move(value)); }); });
    Await([&] { return result.has_value(); });
    return *std::move(result);
  }

  // It begins when the world runs next.
  Put& BeginPut(size_t i, std::string_view bytes, bool tell_size = true) {
    Member& m = *members_[i];
    Put& put = *m.puts.emplace_back(std::make_unique<Put>());
    put.executor = &m.port.executor;
    put.bytes = bytes;
    put.executor->Post([&m, &put, tell_size] {
      put.upload =
          m.extents->BeginUpload(tell_size ? std::optional(put.bytes.size()) : std::nullopt);
      put.Pump();
    });
    return put;
  }
  Result<Slices> End(Put& put) {
    Await([&] { return put.result.has_value(); });
    return *put.result;
  }
  Slices Write(size_t i, std::string_view bytes) { return *End(BeginPut(i, bytes)); }

  Get& BeginGet(size_t i, const Slices& slices) {
    Member& m = *members_[i];
    Get& get = *m.gets.emplace_back(std::make_unique<Get>());
    m.port.executor.Post([&m, &get, slices] {
      get.download = m.extents->BeginDownload(slices);
      get.Pump();
    });
    return get;
  }
  Status End(Get& get) {
    Await([&] { return get.result.has_value(); });
    return *get.result;
  }
  bool Reads(size_t i, const Slices& slices, std::string_view expected) {
    Get& get = BeginGet(i, slices);
    EXPECT_EQ(End(get), OkStatus());
    return get.bytes == expected;
  }

  // Empty if there is none. Of several generations, the last.
  std::string PathOf(size_t i, ExtentId extent) {
    std::string found;
    for (const std::string& path : Host(i).disk().Paths()) {
      if (path.find(log::Hex(extent.random)) != std::string::npos) found = path;
    }
    return found;
  }
  void Flip(size_t i, ExtentId extent, uint32_t block) {
    ASSERT_TRUE(Host(i).disk().FlipBit(PathOf(i, extent), BytesOf(block) + 9, 3));
  }
  // What Finish promises.
  void ExpectOnAllDisks(const Slices& slices) {
    for (const Slice& slice : slices) {
      const Record& record = records_.extents.at(slice.extent);
      const BlockRange blocks = BlocksOf(slice);
      EXPECT_LE(blocks.end, record.sealed.value_or(kExtentBlocks));
      for (size_t i = 0; i < gateway_; ++i) {
        if (std::ranges::count(record.chain.places, DiskOf(i), &Place::disk) == 0) continue;
        const std::string_view file = Host(i).disk().Peek(PathOf(i, slice.extent));
        ASSERT_GE(file.size(), BytesOf(blocks.end)) << "disk " << i;
        EXPECT_TRUE(VerifyBlocks(slice.extent, 0, file.substr(0, BytesOf(blocks.end))));
      }
    }
  }

  Status Pull(ExtentId extent, size_t to, std::vector<BlockRange> live, bool partial = false) {
    const Place place{DiskOf(to), 2, records_.disks[to].address};
    std::vector<Place>& places = records_.extents.at(extent).chain.places;
    Status status = Call<Status>(gateway_, [&](auto done) {
      members_[gateway_]->client->Pull(extent, place, places, live, {partial}, done);
    });
    if (status.ok()) places = {place};
    return status;
  }
  // As a client that writes without a pause.
  void KeepBusy(size_t i) {
    for (const env::Time end = world_->now() + seconds(1); world_->now() < end;)
      (void)Write(i, "a client");
  }
  Result<NodeReport> Report(size_t i) {
    return Call<Result<NodeReport>>(gateway_, [&](auto done) {
      members_[gateway_]->client->Report(records_.disks[i].address, done);
    });
  }
  std::vector<CopyId> List(size_t i, CopyId after = {}) {
    return *Call<Result<std::vector<CopyId>>>(gateway_, [&](auto done) {
      members_[gateway_]->client->List(records_.disks[i].address, DiskOf(i), after, done);
    });
  }

  PortOptions options_;
  bool tls_ = false;
  Records records_;
  std::vector<std::unique_ptr<Member>> members_;
  size_t gateway_ = 0;
  std::unique_ptr<env::sim::World> world_;
};

// ---- Writing ----

TEST_F(ChainTest, EverySizeComesBackOnEveryMember) {
  Begin(3);
  for (const size_t size : {0, 1, 4087, 4088, 4089, 100'000, 128 * 4088, 1'200'000}) {
    for (const bool tell_size : {true, false}) {
      const std::string bytes = Bytes(size, size);
      std::vector<SharedBytes> copied;
      Put& put = BeginPut(tell_size ? 0 : gateway_, bytes, tell_size);
      put.copied = &copied;
      const Slices slices = *End(put);
      EXPECT_EQ(slices.size(), std::min<size_t>(size, 1));
      ExpectOnAllDisks(slices);
      std::string hashed;
      for (const SharedBytes& piece : copied) hashed += piece.view();
      EXPECT_TRUE(hashed == bytes);
      EXPECT_TRUE(Reads(1, slices, bytes) && Reads(gateway_, slices, bytes)) << size;
    }
  }
  EXPECT_EQ(Counters(0).failed_chains + Counters(gateway_).failed_chains, 0u);
}

TEST_F(ChainTest, SmallUploadsOfATurnShareOneAppend) {
  Begin(3);
  const std::string bytes = Bytes(5000);
  std::vector<Put*> puts;
  puts.reserve(40);
  for (size_t i = 0; i < 40; ++i) puts.push_back(&BeginPut(0, std::string_view(bytes).substr(i)));
  for (size_t i = 0; i < 40; ++i) EXPECT_TRUE(Reads(2, *End(*puts[i]), bytes.substr(i)));
  EXPECT_EQ(Counters(0).appends, 1u);
  EXPECT_LE(Host(1).disk().FileBytes(PathOf(1, End(*puts[0])->front().extent)), BytesOf(49));
}

TEST_F(ChainTest, LargeUploadsHaveOneSliceEachUpToTheLimitOfExtents) {
  options_.max_own_extents = 2;
  Begin(1);
  const std::string bytes = Bytes(2 * kMiB);
  const std::array puts{&BeginPut(0, bytes), &BeginPut(0, bytes), &BeginPut(0, bytes),
                        &BeginPut(0, bytes)};
  for (Put* put : puts) EXPECT_TRUE(Reads(0, *End(*put), bytes));
  EXPECT_EQ(End(*puts[0])->size(), 1u);
  EXPECT_EQ(End(*puts[1])->size(), 1u);
  EXPECT_EQ(End(*puts[2])->at(0).extent, End(*puts[3])->at(0).extent);
}

TEST_F(ChainTest, AFullExtentIsSealedAndReleasedAfterItsUpload) {
  Begin(1);
  const std::string bytes = Bytes(65 * kMiB);
  Put& put = BeginPut(0, bytes);
  put.part_bytes = kMiB;
  const Slices slices = *End(put);
  ASSERT_EQ(slices.size(), 2u);
  const Record& full = records_.extents.at(slices[0].extent);
  EXPECT_GT(full.sealed, kExtentBlocks - kMaxFrameBlocks);
  EXPECT_FALSE(full.released);
  On(0, [&] { put.upload.reset(); });
  EXPECT_TRUE(full.released);
  EXPECT_FALSE(records_.extents.at(slices[1].extent).sealed);
  const Slices seam{{slices[0].extent, slices[0].length - 10, 10}, {slices[1].extent, 0, 10}};
  EXPECT_TRUE(Reads(0, seam, bytes.substr(slices[0].length - 10, 20)));
}

TEST_F(ChainTest, AgeAndRetireSealAndNothingIsLeft) {
  Begin(3);
  const Slices first = Write(0, Bytes(5000));
  On(0, [&] { members_[0]->extents->Retire(first[0].extent); });
  EXPECT_EQ(records_.extents.at(first[0].extent).sealed, 2u);
  EXPECT_NE(Write(0, Bytes(10))[0].extent, first[0].extent);
  // An upload that is dropped on its way.
  const std::string bytes = Bytes(2 * kMiB);
  Put& dropped = BeginPut(0, bytes);
  Await([&] { return dropped.sent > kMiB; });
  On(0, [&] { members_[0]->puts.clear(); });
  world_->RunFor(options_.seal_after + seconds(1));
  for (const auto& [extent, record] : records_.extents) EXPECT_TRUE(record.released);
  for (size_t i = 0; i < 3; ++i) EXPECT_EQ(Counters(i).buffered_bytes, 0u);
  EXPECT_EQ(Counters(0).failed_chains, 0u);
}

TEST_F(ChainTest, AnUploadSurvivesTheCrashOfAnyDiskOfItsChain) {
  const std::string bytes = Bytes(2 * kMiB);
  for (uint64_t seed = 0; seed < 12; ++seed) {
    SCOPED_TRACE(seed);
    options_.memory_bytes = 4 * kMiB;
    Begin(4, seed);
    const size_t victim = seed % 3;
    Put& put = BeginPut(gateway_, bytes);
    const uint64_t when = world_->random().Below(kMiB);
    Await([&] { return Counters(gateway_).uploaded_bytes >= when; });
    world_->RunFor(env::microseconds(world_->random().Below(500)));
    const env::Time crashed = world_->now();
    Host(victim).Kill(seed % 2 == 0 ? CrashKind::kPower : CrashKind::kProcess);
    const Slices slices = *End(put);
    EXPECT_LT(world_->now() - crashed, milliseconds(seed % 2 == 0 ? 1500 : 100));
    EXPECT_EQ(Counters(gateway_).failed_chains, 1u) << "it blamed the wrong disk";
    EXPECT_TRUE(Reads(gateway_, slices, bytes));
    for (size_t i = 0; i < 4; ++i) Host(i).Kill(CrashKind::kPower);
    world_->RunFor(milliseconds(1));
    ExpectOnAllDisks(slices);
  }
}

TEST_F(ChainTest, ADiskThatHangsIsLeftOutAndReported) {
  const std::string bytes = Bytes(600 * kKiB);
  for (size_t victim = 0; victim < 3; ++victim) {
    Begin(4);
    Faults(victim).hangs_until = world_->now() + seconds(100);
    const std::array puts{&BeginPut(0, bytes), &BeginPut(0, bytes), &BeginPut(0, "small")};
    for (Put* put : puts) {
      const Slices slices = *End(*put);
      ExpectOnAllDisks(slices);
      EXPECT_EQ(PathOf(victim, slices[0].extent), "");
    }
    EXPECT_LT(world_->now().since_start, milliseconds(1500));
    EXPECT_EQ(Counters(0).stalled_chains, 1u);
    world_->RunFor(seconds(3));
    for (size_t i = 0; i < 3; ++i) EXPECT_EQ(Report(i)->disks.at(0).stalled, i == victim);
  }
}

TEST_F(ChainTest, PatienceGrowsWhileAllDisksAreSlow) {
  Begin(1);
  (void)Write(0, "first");
  Faults(0).sync_slowdown = 5000;  // 0.4 to 2 s
  for (int i = 0; i < 20; ++i) (void)Write(0, "slow");
  EXPECT_GE(Counters(0).stalled_chains, 1u);
  EXPECT_LE(Counters(0).stalled_chains, 4u);
}

TEST_F(ChainTest, NeitherASlowNetworkNorAPausedWriterIsAStall) {
  Begin(3);
  world_->network().options().bytes_per_second = 200 * kKiB;
  world_->network().options().buffer_bytes = 8 * kKiB;
  const std::string bytes = Bytes(kMiB);
  Put& put = BeginPut(0, bytes);
  world_->RunFor(seconds(4));
  Host(0).process()->Pause();
  world_->RunFor(seconds(3));
  Host(0).process()->Resume();
  ExpectOnAllDisks(*End(put));
  EXPECT_EQ(Counters(0).failed_chains, 0u);
}

TEST_F(ChainTest, ChainsWorkOverTlsAndWaitForSlowHandshakes) {
  tls_ = true;
  options_.memory_bytes = kMiB;
  Begin(3);
  const std::string bytes = Bytes(600 * kKiB);
  Host(2).process()->StallFor(seconds(2));
  const std::array puts{&BeginPut(0, bytes), &BeginPut(gateway_, bytes), &BeginPut(0, bytes)};
  for (Put* put : puts) EXPECT_TRUE(Reads(gateway_, *End(*put), bytes));
  EXPECT_EQ(Counters(0).failed_chains + Counters(gateway_).failed_chains, 0u);
}

TEST_F(ChainTest, AFailedSyncMarksTheCopyUntilItIsDeleted) {
  Begin(4);
  const ExtentId extent = Write(0, "first")[0].extent;
  Faults(2).sync_error = 1;
  const Slices slices = Write(0, "second");
  EXPECT_NE(slices[0].extent, extent);
  EXPECT_EQ(records_.extents.at(extent).sealed, 1u);
  Faults(2).sync_error = 0;
  EXPECT_EQ(Report(2)->disks.at(0).damaged, (std::vector<CopyId>{{extent, 1}}));
  const auto order = [&](auto done) {
    members_[0]->client->Delete(extent, records_.disks[2], done);
  };
  EXPECT_EQ(Call<Status>(0, order), OkStatus());
  EXPECT_TRUE(Report(2)->disks.at(0).damaged.empty());
}

TEST_F(ChainTest, FullDisksRefuseUploadsAndServeReads) {
  Begin(3);
  const std::string bytes = Bytes(300 * kKiB);
  const Slices before = Write(0, bytes);
  Faults(1).capacity_bytes = Host(1).disk().used_bytes();
  ExpectOnAllDisks(Write(0, bytes));
  for (const size_t i : {0, 2}) Faults(i).capacity_bytes = Host(i).disk().used_bytes();
  EXPECT_EQ(End(BeginPut(0, bytes)).status().code(), StatusCode::kResourceExhausted);
  EXPECT_TRUE(Reads(1, before, bytes));
  for (size_t i = 0; i < 3; ++i) Faults(i).capacity_bytes = UINT64_MAX;
  world_->RunFor(seconds(2));
  ExpectOnAllDisks(Write(0, bytes));
}

TEST_F(ChainTest, UploadsFailIfTheLedgerGivesNoExtent) {
  Begin(1);
  const std::string bytes = Bytes(9 * kMiB);  // more than may be in flight
  records_.create_error = {StatusCode::kResourceExhausted, "full"};
  EXPECT_EQ(End(BeginPut(0, bytes)).status().code(), StatusCode::kResourceExhausted);
  world_->RunFor(seconds(2));
  records_.create_error = {StatusCode::kUnavailable, "no leader"};
  const Status late = End(BeginPut(0, bytes)).status();
  EXPECT_EQ(late, Status(StatusCode::kUnavailable, "no chain of disks takes the bytes: no leader"));
  EXPECT_EQ(Counters(0).buffered_bytes, 0u);
  Put& put = BeginPut(0, "patient");
  world_->RunFor(seconds(5));
  records_.create_error = OkStatus();
  EXPECT_TRUE(End(put).ok());
}

TEST_F(ChainTest, TheEndOfTheSessionFailsOnlyUploadsThatHaveWritten) {
  Begin(3);
  const std::string bytes = Bytes(kMiB);
  Put& written = BeginPut(0, bytes);
  written.stop_at = 600'000;
  Await([&] { return Counters(0).uploaded_bytes > 0; });
  const uint64_t appends = Counters(0).appends;
  Put& in_flight = BeginPut(0, "in flight");
  Await([&] { return Counters(0).appends > appends; });
  std::set<ExtentId> old;
  On(0, [&] {
    for (const auto& [extent, record] : records_.extents) old.insert(extent);
    members_[0]->extents->OnSessionEnded();
    written.stop_at = SIZE_MAX;
    written.Pump();
  });
  EXPECT_EQ(End(written).status().code(), StatusCode::kUnavailable);
  EXPECT_FALSE(old.contains(End(in_flight)->at(0).extent));
}

// ---- Memory ----

TEST_F(ChainTest, CrossingChainsGoOnInLittleMemory) {
  options_.memory_bytes = 2 * kMiB;
  Begin(3);
  constexpr size_t kEach = 8;
  const std::string bytes = Bytes(700 * kKiB);
  std::vector<Put*> puts;
  puts.reserve(4 * kEach);
  for (size_t i = 0; i < 4 * kEach; ++i) puts.push_back(&BeginPut(i % 4, bytes));
  uint64_t peak = 0;
  world_->SetObserver(
      [&](env::sim::Host& host) { peak = std::max(peak, Counters(host.index()).buffered_bytes); });
  std::vector<Get*> gets;
  gets.reserve(puts.size());
  for (size_t i = 0; i < puts.size(); ++i) gets.push_back(&BeginGet((i + 1) % 4, *End(*puts[i])));
  for (Get* get : gets) EXPECT_TRUE(End(*get).ok() && get->bytes == bytes);
  world_->SetObserver(nullptr);
  EXPECT_LE(peak, options_.memory_bytes + kEach * 100 * kKiB);
  for (size_t i = 0; i < 4; ++i) EXPECT_EQ(Counters(i).failed_chains, 0u);
}

TEST_F(ChainTest, IdleUploadsStarveNobody) {
  options_.memory_bytes = 4 * kMiB;
  Begin(1);
  const std::string bytes = Bytes(400 * kKiB);
  std::vector<Put*> idle;
  for (size_t i = 0; i < 30; ++i) {
    idle.push_back(&BeginPut(0, bytes));
    idle.back()->stop_at = 1000 * (i + 1);
  }
  EXPECT_TRUE(Reads(0, Write(0, bytes), bytes));
  EXPECT_LT(world_->now().since_start, seconds(2));
  for (Put* put : idle) {
    Await([&] { return put->sent == put->stop_at; });
    world_->RunFor(milliseconds(1));
    put->stop_at = SIZE_MAX;
    On(0, [&] { put->Pump(); });
    EXPECT_TRUE(Reads(0, *End(*put), bytes));
  }
}

TEST_F(ChainTest, IdleDownloadsStarveNobodyAndLoseWhatTheyReadAhead) {
  options_.memory_bytes = 8 * kMiB;
  Begin(1);
  const std::string bytes = Bytes(3 * kMiB);
  const Slices slices = Write(0, bytes);
  Get& first = BeginGet(0, slices);
  first.idle = true;
  Await([&] { return !first.bytes.empty(); });
  EXPECT_EQ(Counters(0).buffered_bytes, 2 * kMiB);
  EXPECT_TRUE(Reads(0, slices, bytes));
  world_->RunFor(seconds(2));
  EXPECT_TRUE(Reads(0, slices, bytes));
  EXPECT_EQ(Counters(0).buffered_bytes, 512 * kKiB);
  first.idle = false;
  On(0, [&] { first.Pump(); });
  EXPECT_TRUE(End(first).ok() && first.bytes == bytes);
}

TEST_F(ChainTest, TheHalfFramesOfADeadPeerStarveNobody) {
  options_.memory_bytes = 8 * kMiB;
  Begin(2);
  const auto fast = world_->network().options();
  world_->network().options().bytes_per_second = 200 * kKiB;
  world_->network().options().buffer_bytes = 8 * kKiB;
  const std::string bytes = Bytes(kMiB);
  for (size_t i = 0; i < 12; ++i) BeginPut(0, bytes);
  world_->RunFor(milliseconds(300));
  Host(0).Kill(CrashKind::kPower);
  world_->network().options() = fast;
  const env::Time crashed = world_->now();
  const Slices slices = Write(gateway_, bytes);
  EXPECT_LT(world_->now() - crashed, milliseconds(2000));
  EXPECT_TRUE(Reads(1, slices, bytes));
  world_->RunFor(seconds(10));
  EXPECT_EQ(Counters(1).buffered_bytes, 0u);
}

// The disk does not hang, but it is slower than those who give up on it.
TEST_F(ChainTest, WorkThatNobodyWaitsForDoesNotPileUpAtADisk) {
  options_.memory_bytes = 4 * kMiB;
  Begin(1);
  const std::string bytes = Bytes(kMiB);
  const Slices slices = Write(0, bytes);
  ServedDisk& disk = *members_[0]->node->disks().Find(DiskOf(0));
  size_t queued = 0;
  On(0, [&] {
    for (size_t i = 0; i < 20; ++i) {
      const auto drop = [](const Result<SharedBytes>&) {};
      if (disk.Read({slices[0].extent, 1}, {0, 128}, false, drop).ok()) queued += BytesOf(128);
    }
  });
  EXPECT_LT(queued, options_.memory_bytes / 2);
  // Together these take more than all memory, but they wait for their reads.
  world_->RunFor(milliseconds(10));
  const env::Time began = world_->now();
  std::vector<Get*> gets;
  gets.reserve(200);
  for (size_t i = 0; i < 200; ++i) gets.push_back(&BeginGet(0, {{slices[0].extent, 0, 30'000}}));
  for (Get* get : gets) EXPECT_EQ(End(*get), OkStatus());
  EXPECT_LT(world_->now() - began, milliseconds(100));
  EXPECT_EQ(records_.locates, 0u);
}

// ---- Reading ----

TEST_F(ChainTest, GoodBlocksComeFromWhicheverCopyHasThem) {
  Begin(3);
  const std::string bytes = Bytes(100 * kKiB);
  const Slices slices = Write(0, bytes);
  const ExtentId extent = slices[0].extent;
  Flip(1, extent, 5);
  EXPECT_TRUE(Reads(0, slices, bytes));
  EXPECT_TRUE(records_.damaged.empty()) << "it did not begin with its own disk";
  Flip(0, extent, 7);
  EXPECT_TRUE(Reads(0, slices, bytes));
  EXPECT_EQ(records_.damaged.at({extent, DiskOf(0)}), BlocksOf(slices[0]));
  Flip(0, extent, 5);
  ASSERT_TRUE(Host(2).disk().BreakBlock(PathOf(2, extent), BytesOf(9)));
  EXPECT_TRUE(Reads(gateway_, slices, bytes));
  EXPECT_EQ(records_.damaged.size(), 3u);
  Flip(2, extent, 5);
  EXPECT_EQ(End(BeginGet(0, slices)).code(), StatusCode::kDataLoss);
  Host(2).Kill(CrashKind::kProcess);
  EXPECT_EQ(End(BeginGet(0, slices)).code(), StatusCode::kUnavailable);
  EXPECT_EQ(End(BeginGet(0, {{{99, 99}, 0, 1}})).code(), StatusCode::kDataLoss);
}

TEST_F(ChainTest, ASilentCopyDelaysADownloadOnlyOnce) {
  const std::string bytes = Bytes(3 * kMiB);
  uint64_t second_reads = 0;
  for (size_t victim = 0; victim < 2; ++victim) {
    Begin(2);
    const Slices slices = Write(0, bytes);
    Host(victim).process()->Pause();
    const env::Time began = world_->now();
    EXPECT_TRUE(Reads(gateway_, slices, bytes));
    EXPECT_LT(world_->now() - began, milliseconds(100));
    second_reads += Counters(gateway_).second_reads;
  }
  EXPECT_GT(second_reads, 0u);
}

TEST_F(ChainTest, AReaderFollowsANodeToItsNewAddress) {
  Begin(1);
  const Slices slices = Write(gateway_, "moved");
  EXPECT_TRUE(Reads(gateway_, slices, "moved"));
  EXPECT_EQ(records_.locates, 0u);
  Host(0).Kill(CrashKind::kProcess);
  Get& get = BeginGet(gateway_, slices);
  world_->RunFor(seconds(2));
  Start(0);
  On(0, [&] {
    records_.extents.at(slices[0].extent).chain.places[0].address =
        *members_[0]->node->Listen({"m0:2"});
  });
  EXPECT_TRUE(End(get).ok() && get.bytes == "moved");
}

TEST_F(ChainTest, ManyTinySlicesAreReadTogether) {
  Begin(1);
  const std::string bytes = Bytes(kMiB);
  const Slice whole = Write(0, bytes)[0];
  for (const uint32_t stride : {50, 9000}) {
    Slices slices;
    std::string expected;
    for (uint32_t i = 0; i < 1000; ++i) {
      slices.push_back({whole.extent, i * stride % 1'000'000, 10 + i % 30});
      expected += bytes.substr(slices.back().offset, slices.back().length);
    }
    const env::Time began = world_->now();
    EXPECT_TRUE(Reads(gateway_, slices, expected));
    EXPECT_LT(world_->now() - began, milliseconds(stride == 50 ? 10 : 60));
  }
  EXPECT_EQ(records_.locates, 1u);
}

// ---- Orders ----

TEST_F(ChainTest, OrdersListPunchAndDeleteByGeneration) {
  Begin(1);
  const std::string bytes = Bytes(10 * kBlockDataBytes);
  const ExtentId extent = Write(0, bytes)[0].extent;
  const Place place = records_.disks[0];
  NodeClient& client = *members_[gateway_]->client;
  EXPECT_EQ(Report(0)->disks.at(0).disk, place.disk);
  EXPECT_EQ(List(0), (std::vector<CopyId>{{extent, 1}}));
  EXPECT_TRUE(List(0, {extent, 1}).empty());
  const auto punch = [&](auto done) { client.Punch(extent, place, {{2, 8}}, done); };
  EXPECT_EQ(Call<Status>(gateway_, punch), OkStatus());
  EXPECT_TRUE(Reads(0, {{extent, 0, 8000}, {extent, 33'000, 100}},
                    bytes.substr(0, 8000) + bytes.substr(33'000, 100)));
  EXPECT_TRUE(records_.damaged.empty());
  EXPECT_EQ(End(BeginGet(0, {{extent, 9000, 1}})).code(), StatusCode::kDataLoss);
  const auto erase = [&](const Place& at) {
    return Call<Status>(gateway_, [&](auto done) { client.Delete(extent, at, done); });
  };
  EXPECT_EQ(erase({place.disk, 2, place.address}), OkStatus());
  EXPECT_EQ(erase({DiskId(5), 1, place.address}).code(), StatusCode::kUnavailable);
  EXPECT_EQ(List(0).size(), 1u);
  EXPECT_EQ(erase(place), OkStatus());
  EXPECT_TRUE(List(0).empty());
  EXPECT_EQ(Call<Status>(gateway_, punch), OkStatus());
  Host(0).Kill(CrashKind::kPower);
  EXPECT_EQ(Report(0).status().code(), StatusCode::kUnavailable);
}

TEST_F(ChainTest, APullMakesAGoodCopyFromDamagedOnes) {
  Begin(2);
  const std::string bytes = Bytes(300 * kBlockDataBytes);
  const ExtentId extent = Write(0, bytes)[0].extent;
  EXPECT_TRUE(Reads(gateway_, {{extent, 0, 5}}, bytes.substr(0, 5)));
  Flip(0, extent, 3);
  Flip(1, extent, 4);
  for (const size_t i : {0, 1}) Flip(i, extent, 15);
  EXPECT_EQ(Pull(extent, 0, {{0, 300}}).code(), StatusCode::kDataLoss);
  EXPECT_EQ(Pull(extent, 0, {{5, 9}, {0, 1}}).code(), StatusCode::kInvalidArgument);
  EXPECT_EQ(List(0).size(), 1u);
  EXPECT_EQ(Pull(extent, 0, {{0, 10}, {20, 300}}), OkStatus());
  EXPECT_EQ(Pull(extent, 0, {{0, 10}, {20, 300}}), OkStatus());
  for (const size_t i : {0, 1}) Host(i).Kill(CrashKind::kPower);
  world_->RunFor(milliseconds(1));
  Start(0);
  // The gateway still has the old places.
  const uint32_t from = 20 * kBlockDataBytes;
  EXPECT_TRUE(Reads(gateway_, {{extent, 0, 40'000}, {extent, from, 14 * from}},
                    bytes.substr(0, 40'000) + bytes.substr(from)));
}

TEST_F(ChainTest, AStripeWaitsForNoDeadMachineAndGivesNoFiller) {
  Begin(3);
  const std::string bytes = Bytes(200 * kBlockDataBytes);
  const ExtentId extent = Write(0, bytes)[0].extent;
  std::vector<Place>& places = records_.extents.at(extent).chain.places;
  std::vector<Place> fragments = records_.disks;
  for (uint32_t i = 0; i < 3; ++i) {
    fragments[i].generation = Fragment{{2, 1}, i}.bits() + 2;
    const auto pull = [&](auto done) {
      members_[gateway_]->client->Pull(extent, fragments[i], places, {{1, 200}}, {}, done);
    };
    ASSERT_EQ(Call<Status>(gateway_, pull), OkStatus());
  }
  places = fragments;
  const Slices live{{extent, kBlockDataBytes, 199 * kBlockDataBytes}};
  EXPECT_TRUE(Reads(gateway_, live, bytes.substr(kBlockDataBytes)));
  EXPECT_EQ(End(BeginGet(gateway_, {{extent, 0, 5}})).code(), StatusCode::kDataLoss);
  EXPECT_TRUE(records_.damaged.empty());

  for (const size_t i : {0, 1}) Host(i).Kill(CrashKind::kPower);
  world_->RunFor(milliseconds(1));
  Start(1);
  const env::Time began = world_->now();
  EXPECT_TRUE(Reads(gateway_, live, bytes.substr(kBlockDataBytes)));
  EXPECT_LT(world_->now() - began, seconds(2));
}

TEST_F(ChainTest, APartialPullTakesAllThatIsLeft) {
  Begin(1);
  const std::string bytes = Bytes(300 * kBlockDataBytes);
  const ExtentId extent = Write(0, bytes)[0].extent;
  for (const uint32_t block : {0, 150, 151, 299}) Flip(0, extent, block);
  EXPECT_EQ(Pull(extent, 0, {{0, 300}}, /*partial=*/true), OkStatus());
  for (const BlockRange left : {BlockRange{1, 150}, BlockRange{152, 299}}) {
    const uint32_t from = left.begin * kBlockDataBytes, to = left.end * kBlockDataBytes;
    EXPECT_TRUE(Reads(gateway_, {{extent, from, to - from}}, bytes.substr(from, to - from)));
  }
}

TEST_F(ChainTest, APullLeavesTimeForClientsAndEndsWithItsCopy) {
  Begin(4);
  const std::string bytes = Bytes(4 * kMiB);
  const ExtentId extent = Write(0, bytes)[0].extent;
  const std::vector<Place> from = records_.extents.at(extent).chain.places;
  PullManner manner;
  const auto pull = [&](uint32_t generation, auto done) {
    members_[0]->client->Pull(extent, {DiskOf(3), generation, records_.disks[3].address}, from,
                              {{0, 1024}}, manner, done);
  };
  const auto time_of = [&](uint32_t generation) {
    const env::Time began = world_->now();
    EXPECT_EQ(Call<Status>(0, [&](auto done) { pull(generation, done); }), OkStatus());
    return world_->now() - began;
  };
  Host(3).disk().Spin({.seek_time = env::microseconds(100)});
  const env::Duration alone = time_of(2);
  for (int i = 0; i < 4; ++i) {
    world_->RunFor(milliseconds(500));
    (void)Write(3, "a rare client");
  }
  EXPECT_LT(time_of(3), alone * 3 / 2);
  KeepBusy(3);
  (void)time_of(1);  // the next step waits for what this one has cost
  EXPECT_GT(time_of(4), alone * 3 / 2);
  manner.urgent = true;
  EXPECT_LT(time_of(5), alone * 3 / 2);
  const auto pull_and_delete = [&](auto done) {
    pull(6, done);
    members_[0]->client->Delete(extent, {DiskOf(3), 6, records_.disks[3].address},
                                [](const Status&) {});
  };
  EXPECT_EQ(Call<Status>(0, pull_and_delete).code(), StatusCode::kAborted);
  EXPECT_EQ(Call<Status>(0, [&](auto done) { pull(6, done); }).code(), StatusCode::kAborted);
  EXPECT_EQ(List(3, {extent, 5}).size(), 1u) << "only the client's extent";
}

TEST_F(ChainTest, AVerificationNamesEachBadBlockAndLeavesTimeForClients) {
  Begin(1);
  const ExtentId extent = Write(0, Bytes(2000 * kBlockDataBytes))[0].extent;
  for (const uint32_t block : {3, 15, 255, 256}) Flip(0, extent, block);
  using Bad = Result<std::vector<BlockRange>>;
  const auto verify = [&](uint32_t generation, const std::vector<BlockRange>& live) {
    return *Call<Bad>(gateway_, [&](auto done) {
      members_[gateway_]->client->Verify(extent, {DiskOf(0), generation, records_.disks[0].address},
                                         live, done);
    });
  };
  EXPECT_EQ(verify(1, {{0, 10}, {20, 2005}}),
            (std::vector<BlockRange>{{3, 4}, {255, 257}, {2000, 2005}}));
  EXPECT_EQ(verify(2, {{7, 300}}), (std::vector<BlockRange>{{7, 300}}));
  const auto duration = [&] {
    const env::Time began = world_->now();
    for (int i = 0; i < 4; ++i) verify(1, {{300, 2000}});
    return world_->now() - began;
  };
  world_->RunFor(seconds(2));
  const env::Duration alone = duration();
  KeepBusy(0);
  EXPECT_GT(duration(), alone * 3 / 2);
}

TEST_F(ChainTest, TwoDisksPullFromEachOtherInLittleMemory) {
  options_.memory_bytes = 256 * kKiB;
  Begin(2);
  const ExtentId extent = Write(0, Bytes(kMiB))[0].extent;
  std::vector<Status> outcomes;
  On(gateway_, [&] {
    for (const size_t i : {0, 1}) {
      members_[gateway_]->client->Pull(extent, {DiskOf(i), 2, records_.disks[i].address},
                                       {records_.disks[1 - i]}, {{0, 256}}, {},
                                       [&](const Status& status) { outcomes.push_back(status); });
    }
  });
  Await([&] { return outcomes.size() == 2; });
  EXPECT_EQ(outcomes, std::vector<Status>(2));
}

TEST_F(ChainTest, ARemovedDiskBreaksItsChains) {
  Begin(4);
  const std::string bytes = Bytes(2 * kMiB);
  Put& put = BeginPut(0, bytes);
  Await([&] { return Counters(0).uploaded_bytes > 0; });
  On(1, [&] {
    members_[1]->node->RemoveDisk(*members_[1]->disk);
    members_[1]->disk.reset();
  });
  EXPECT_TRUE(Reads(1, *End(put), bytes));
  EXPECT_TRUE(Report(1)->disks.empty());
}

// ---- Strangers ----

TEST_F(ChainTest, OnlyTheSameSecretClusterAndStoreGetIn) {
  for (const PortKey& key : {PortKey{ClusterId(7), 9, "other"}, PortKey{ClusterId(8), 9, "secret"},
                             PortKey{ClusterId(7), 10, "secret"}}) {
    Begin(1);
    members_[gateway_]->port.key = key;
    EXPECT_EQ(Report(0).status().code(), StatusCode::kUnauthenticated);
    world_->RunFor(milliseconds(10));
    EXPECT_EQ(Counters(0).refused_connections, 1u);
    EXPECT_EQ(End(BeginPut(gateway_, "bytes")).status().code(), StatusCode::kUnavailable);
    members_[gateway_]->port.key = members_[0]->port.key;
    EXPECT_TRUE(List(0).empty());
    members_[0]->port.key.store = 11;
    EXPECT_FALSE(Report(0).ok()) << "an old connection outlived its key";
    for (const size_t i : {0, 1}) members_[i]->port.key = {};
    EXPECT_FALSE(Report(0).ok());
  }
}

struct RawClient final : env::StreamHandler {
  void OnConnected() override { OnWritable(); }
  void OnData(std::string_view bytes) override { received += bytes; }
  void OnWritable() override { unsent.erase(0, stream->Write({{unsent}})); }
  void OnClosed(const Status& /*why*/) override { closed = true; }

  std::unique_ptr<env::Stream> stream;
  std::string unsent;
  std::string received;
  bool closed = false;
};

TEST_F(ChainTest, AConnectionWithoutAProofGetsNothing) {
  options_.max_connections = 3;
  Begin(1);
  const auto frame = [](FrameType type, const std::string& fields, uint32_t blocks = 0) {
    std::string bytes;
    AppendFrame(type, 0, fields, blocks, &bytes);
    return bytes;
  };
  const auto connect = [&](RawClient& client, const std::string& bytes) {
    On(gateway_, [&] {
      client.unsent = bytes;
      client.stream = members_[gateway_]->port.network.Connect(records_.disks[0].address);
      client.stream->Start(&client);
    });
    world_->RunFor(milliseconds(10));
  };
  const std::string greeting =
      EncodeFields(kPortVersion, std::string(kNonceBytes, 'n') + EncodeFields(kMemberId));
  const std::string hello = frame(FrameType::kHello, greeting);
  const std::string report = frame(FrameType::kReport, "");
  std::string flipped = hello;
  flipped.back() ^= 1;
  for (const std::string& bytes :
       {report, hello + report, hello + frame(FrameType::kProof, EncodeFields(std::string())),
        flipped, frame(FrameType::kHello, greeting, 1), std::string("GET / HTTP/1.1\r\n\r\n"),
        frame(FrameType::kHello, std::string(200, 'x')).substr(0, kFrameHeadBytes)}) {
    RawClient client;
    connect(client, bytes);
    EXPECT_TRUE(client.closed);
  }
  // The server's own proof is of no use.
  std::array<RawClient, 5> clients;
  connect(clients[0], hello);
  On(gateway_, [&] {
    const std::string& challenge = clients[0].received;
    clients[0].unsent = frame(FrameType::kProof, challenge.substr(challenge.size() - 33));
    clients[0].OnWritable();
  });
  world_->RunFor(milliseconds(10));
  EXPECT_TRUE(clients[0].closed);
  // Silent ones make way for a member, and do not stay.
  for (size_t i = 1; i < clients.size(); ++i) connect(clients[i], "");
  EXPECT_TRUE(Report(0).ok());
  EXPECT_TRUE(clients[2].closed && !clients[3].closed);
  Await([&] { return clients[4].closed; });
  EXPECT_EQ(Counters(0).refused_connections, 12u);
}

}  // namespace cairn::objects::chain_test
