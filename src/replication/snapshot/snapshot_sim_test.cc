// Two members in the simulator. One offers a snapshot, the other fetches it over a link that loses,
// duplicates and delays messages. Either process may be killed or lose its power. The result must
// be what was offered. Pieces that arrived before the fetching process died are not requested
// again.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "src/env/forwarding_file_system.h"
#include "src/env/sim/process.h"
#include "src/env/sim/world.h"
#include "src/replication/snapshot/fetch.h"
#include "src/replication/snapshot/piece_server.h"

namespace cairn::snapshot::snapshot_sim_test {
namespace {

using env::sim::CrashKind;
using env::sim::Host;
using env::sim::Process;
using env::sim::World;

const raft::EntryId kId{Term(3), LogIndex(70)};
const NodeId kSource(1), kTarget(2);
constexpr char kOffered[] = "/data/snapshot";
constexpr char kIncoming[] = "/data/incoming";

// Opens nothing while there is no free descriptor.
class StarvedFiles final : public env::ForwardingFileSystem {
 public:
  using ForwardingFileSystem::ForwardingFileSystem;
  bool starved = false;

  Result<std::unique_ptr<env::File>> Open(const std::string& path, env::OpenMode mode) override {
    if (starved) return Status(StatusCode::kResourceExhausted, "too many open files");
    return inner().Open(path, mode);
  }
};

class Transfer : public Link {
 public:
  explicit Transfer(uint64_t seed)
      : random_(seed), world_(seed), source_(world_.AddHost("s")), target_(world_.AddHost("t")) {
    fetch_target.directory = kIncoming;
    fetch_options.piece_bytes = 1000;
    fetch_options.window_bytes = 5000;
    fetch_options.piece_timeout = env::milliseconds(50);
  }

  // The offered files. Their sizes are around that of a piece, and some are empty.
  void DrawFiles() {
    const uint64_t count = random_.Below(8);
    for (uint64_t i = 0; i < count; ++i) {
      static constexpr uint64_t kSizes[] = {0, 1, 999, 1000, 1001, 5000, 20'000};
      std::string bytes(kSizes[random_.Below(7)], '\0');
      for (char& c : bytes) c = static_cast<char>(random_.Below(256));
      files_["f" + std::to_string(i)] = std::move(bytes);
    }
  }

  void StartSource() {
    source_.Start([this](Process& p) {
      source_process_ = &p;
      p.OnDeath([this] { server_.reset(), source_process_ = nullptr; });
      source_files_.emplace(p.env().files);
      server_.emplace(env::Env{p.env().executor, *source_files_, p.env().network}, kFirstGroup,
                      *this, [] {});
      Manifest manifest{kId, {}};
      ASSERT_TRUE(p.env().files.CreateDirectories(kOffered).ok());
      for (const auto& [name, bytes] : files_) {
        auto file = p.env().files.Open(std::string(kOffered) + "/" + name, env::OpenMode::kCreate);
        ASSERT_TRUE(file.ok()) << file.status();
        ASSERT_TRUE((*file)->WriteAt(0, bytes).ok());
        manifest.files.push_back({name, bytes.size()});
      }
      server_->Offer(manifest, kOffered);
    });
  }

  void StartTarget() {
    target_.Start([this](Process& p) {
      target_process_ = &p;
      p.OnDeath([this] { fetch_.reset(), target_process_ = nullptr; });
      result_.reset();
      // The owner creates the parent folder.
      ASSERT_TRUE(p.env().files.CreateDirectories("/data").ok());
      ASSERT_TRUE(p.env().files.SyncDirectory("/").ok());
      fetch_.emplace(p.env(), kFirstGroup, *this, kSource, kId, fetch_target, fetch_options,
                     [this](Result<Manifest> result) { result_ = std::move(result); });
    });
  }

  void Send(NodeId to, const Request& request) override {
    ASSERT_EQ(to, kSource);
    if (request.file != kManifestFile) asked_bytes_ += request.length;
    Deliver([this, payload = EncodeRequest(request)] {
      if (source_process_ == nullptr) return;
      source_process_->Post([this, payload] {
        if (server_) server_->OnRequest(kTarget, *DecodeRequest(payload));
      });
    });
  }
  void Send(NodeId to, Piece piece) override {
    ASSERT_EQ(to, kTarget);
    const auto arrive = [this, payload = EncodePieceHead(piece) + std::string(piece.bytes.view())] {
      if (target_process_ == nullptr) return;
      target_process_->Post([this, payload] {
        if (fetch_) fetch_->OnPiece(kSource, *DecodePiece(SharedBytes::Copy(payload)));
      });
    };
    if (link_bytes_per_second == 0) return Deliver(arrive);
    // The link sends one piece after another.
    link_free_at = std::max(link_free_at, world_.now()) +
                   env::Duration(env::seconds(piece.bytes.size())) / link_bytes_per_second;
    world_.After(link_free_at - world_.now(), arrive);
  }

  void Kill(Host& host, CrashKind kind = CrashKind::kProcess) {
    host.Kill(kind);
    world_.RunFor(env::milliseconds(5));
  }
  // Runs until more than this number of bytes has arrived.
  void RunUntilFetched(uint64_t bytes) {
    EXPECT_TRUE(world_.RunUntil(world_.now() + env::seconds(5),
                                [&] { return fetch_ && fetch_->progress().bytes_done > bytes; }));
  }
  // True: the fetch has ended within the time.
  bool Run(env::Duration time) {
    const env::Time end = world_.now() + time;
    world_.RunUntil(end, [this] { return result_.has_value(); });
    return result_.has_value();
  }

  void ExpectWhole() {
    ASSERT_TRUE(result_.has_value());
    ASSERT_TRUE(result_->ok()) << result_->status();
    ASSERT_EQ((*result_)->files.size(), files_.size());
    env::FileSystem& files = target_process_->env().files;
    target_process_->SetInspecting(true);
    for (const auto& [name, bytes] : files_) {
      const auto there = env::ReadWholeFile(files, std::string(kIncoming) + "/" + name);
      ASSERT_TRUE(there.ok()) << there.status();
      ASSERT_EQ(*there, bytes) << name;
    }
    target_process_->SetInspecting(false);
  }

  void Deliver(const std::function<void()>& what) {
    for (int copies = random_.Chance(loss)   ? 0
                      : random_.Chance(loss) ? 2
                                             : 1;
         copies > 0; --copies) {
      const auto late = env::microseconds(random_.Chance(loss) ? random_.Below(40'000) : 200);
      world_.After(late, what);
    }
  }

  FetchTarget fetch_target;
  FetchOptions fetch_options;
  double loss = 0;
  int64_t link_bytes_per_second = 0;  // of pieces; 0: no limit, but losses
  env::Time link_free_at;
  Random random_;
  World world_;
  Host& source_;
  Host& target_;
  std::map<std::string, std::string> files_;
  Process* source_process_ = nullptr;
  Process* target_process_ = nullptr;
  std::optional<StarvedFiles> source_files_;
  std::optional<PieceServer> server_;
  std::optional<Fetch> fetch_;
  std::optional<Result<Manifest>> result_;
  uint64_t asked_bytes_ = 0;
};

TEST(SnapshotSimTest, OfferedFilesArriveWhole) {
  for (uint64_t seed = 1; seed <= 40; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    Transfer transfer(seed);
    transfer.loss = seed % 2 == 0 ? 0.2 : 0;
    transfer.DrawFiles();
    transfer.StartSource();
    transfer.StartTarget();
    ASSERT_TRUE(transfer.Run(env::seconds(30)));
    transfer.ExpectWhole();
    if (::testing::Test::HasFailure()) return;
  }
}

TEST(SnapshotSimTest, AFetchGoesOnAfterCrashesOfEitherSide) {
  for (uint64_t seed = 1; seed <= 60; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    Transfer transfer(seed);
    transfer.DrawFiles();
    transfer.files_["large"] = std::string(50'000, 'x');
    transfer.StartSource();
    transfer.StartTarget();
    for (int crash = 0; crash < 3 && !transfer.Run(env::milliseconds(3)); ++crash) {
      if (transfer.random_.Chance(0.7)) {
        transfer.Kill(transfer.target_);
        transfer.StartTarget();
      } else {
        transfer.Kill(transfer.source_);
        transfer.StartSource();
      }
    }
    ASSERT_TRUE(transfer.Run(env::seconds(30)));
    transfer.ExpectWhole();
    if (::testing::Test::HasFailure()) return;
  }
}

TEST(SnapshotSimTest, ExistingPartsAreNotRequestedAgain) {
  Transfer transfer(7);
  transfer.files_["a"] = std::string(100'000, 'a');
  transfer.files_["b"] = std::string(100'000, 'b');
  transfer.StartSource();
  transfer.StartTarget();
  transfer.RunUntilFetched(120'000);
  transfer.Kill(transfer.target_);
  transfer.StartTarget();
  ASSERT_TRUE(transfer.Run(env::seconds(30)));
  transfer.ExpectWhole();
  EXPECT_LT(transfer.asked_bytes_, 200'000u + 2 * transfer.fetch_options.window_bytes);
}

TEST(SnapshotSimTest, ACompleteSnapshotSurvivesAPowerLoss) {
  for (uint64_t seed = 1; seed <= 20; ++seed) {
    Transfer transfer(seed);
    transfer.DrawFiles();
    transfer.StartSource();
    transfer.StartTarget();
    ASSERT_TRUE(transfer.Run(env::seconds(30)));
    transfer.Kill(transfer.target_, CrashKind::kPower);
    transfer.target_.Start([&](Process& p) {
      transfer.target_process_ = &p;
      p.OnDeath([] {});
    });
    transfer.world_.RunFor(env::milliseconds(5));
    transfer.ExpectWhole();
    if (::testing::Test::HasFailure()) return;
  }
}

TEST(SnapshotSimTest, ASnapshotThatIsGoneEndsTheFetch) {
  Transfer transfer(3);
  transfer.files_["a"] = std::string(100'000, 'a');
  transfer.StartSource();
  transfer.StartTarget();
  transfer.RunUntilFetched(20'000);
  bool free = false;
  transfer.source_process_->Post([&] { transfer.server_->Withdraw([&] { free = true; }); });
  ASSERT_TRUE(transfer.Run(env::seconds(5)));
  EXPECT_EQ(transfer.result_->status().code(), StatusCode::kNotFound);
  EXPECT_TRUE(free);
}

TEST(SnapshotSimTest, ALackOfDescriptorsDoesNotEndTheOffer) {
  Transfer transfer(3);
  transfer.files_["a"] = std::string(20'000, 'a');
  transfer.StartSource();
  transfer.world_.RunFor(env::milliseconds(1));
  transfer.source_files_->starved = true;
  transfer.StartTarget();
  ASSERT_FALSE(transfer.Run(env::seconds(1)));
  transfer.source_files_->starved = false;
  ASSERT_TRUE(transfer.Run(env::seconds(30)));
  transfer.ExpectWhole();
}

// Members' files differ even if they hold the same entries.
TEST(SnapshotSimTest, AFetchNeverMixesFilesOfTwoMembers) {
  Transfer transfer(3);
  transfer.files_["a"] = std::string(50'000, 'a');
  transfer.files_["b"] = std::string(100'000, 'b');
  transfer.StartSource();
  transfer.StartTarget();
  transfer.RunUntilFetched(120'000);
  transfer.Kill(transfer.target_);
  transfer.Kill(transfer.source_);
  transfer.files_.clear();
  transfer.files_["a"] = std::string(60'000, 'x');
  transfer.StartSource();
  transfer.StartTarget();
  ASSERT_TRUE(transfer.Run(env::seconds(5)));
  transfer.ExpectWhole();
}

TEST(SnapshotSimTest, AnotherSetOfferedMeanwhileEndsTheFetch) {
  Transfer transfer(3);
  transfer.files_["a"] = std::string(100'000, 'a');
  transfer.StartSource();
  transfer.StartTarget();
  transfer.RunUntilFetched(20'000);
  transfer.source_process_->Post([&] { transfer.server_->Offer({kId, {{"b", 5}}}, kOffered); });
  ASSERT_TRUE(transfer.Run(env::seconds(5)));
  EXPECT_EQ(transfer.result_->status().code(), StatusCode::kNotFound);
}

// Each member gets the smallest increment that includes everything it lacks.
TEST(SnapshotSimTest, AMemberWithMostOfTheStateGetsAnIncrement) {
  for (const auto& [have, wanted] : {std::pair<uint64_t, uint64_t>{9, 0}, {10, 10}, {25, 20}}) {
    SCOPED_TRACE(have);
    Transfer transfer(3);
    transfer.files_["a"] = std::string(30'000, 'a');
    transfer.StartSource();
    transfer.world_.RunFor(env::milliseconds(1));
    transfer.source_process_->Post([&] {
      for (const uint64_t since : {20, 10}) {
        transfer.server_->Offer({kId, {{"a", since}}, since}, kOffered);
      }
    });
    transfer.fetch_target.have = have;
    transfer.fetch_target.increment_directory = "/data/increment";
    transfer.StartTarget();
    ASSERT_TRUE(transfer.Run(env::seconds(5)));
    ASSERT_TRUE(transfer.result_->ok()) << transfer.result_->status();
    EXPECT_EQ((*transfer.result_)->since, wanted);
    EXPECT_EQ((*transfer.result_)->TotalBytes(), wanted == 0 ? 30'000 : wanted);
    transfer.target_process_->SetInspecting(true);
    EXPECT_EQ(transfer.target_process_->env().files.Exists("/data/increment/a"), wanted > 0);
    transfer.target_process_->SetInspecting(false);
  }
}

TEST(SnapshotSimTest, RemainsOfAnotherSnapshotAreRemoved) {
  Transfer transfer(3);
  transfer.files_["a"] = std::string(3'000, 'a');
  transfer.StartSource();
  transfer.target_.Start([&](Process& p) {
    env::FileSystem& files = p.env().files;
    ASSERT_TRUE(files.CreateDirectories(kIncoming).ok());
    const Manifest other{{Term(1), LogIndex(5)}, {{"a", 3000}}};
    ASSERT_TRUE(
        env::ReplaceFile(files, std::string(kIncoming) + "/manifest", EncodeManifest(other)).ok());
    ASSERT_TRUE(
        env::ReplaceFile(files, std::string(kIncoming) + "/a", std::string(3000, 'z')).ok());
    ASSERT_TRUE(env::ReplaceFile(files, std::string(kIncoming) + "/stray", "z").ok());
    p.OnDeath([] {});
  });
  transfer.world_.RunFor(env::milliseconds(50));
  transfer.Kill(transfer.target_);
  transfer.StartTarget();
  ASSERT_TRUE(transfer.Run(env::seconds(5)));
  transfer.ExpectWhole();
  transfer.target_process_->SetInspecting(true);
  EXPECT_FALSE(transfer.target_process_->env().files.Exists(std::string(kIncoming) + "/stray"));
  transfer.target_process_->SetInspecting(false);
}

TEST(SnapshotSimTest, AFullDiskEndsTheFetchWithItsReason) {
  Transfer transfer(3);
  transfer.files_["a"] = std::string(100'000, 'a');
  transfer.StartSource();
  transfer.StartTarget();
  transfer.RunUntilFetched(20'000);
  transfer.target_.disk().faults().capacity_bytes = 50'000;
  ASSERT_TRUE(transfer.Run(env::seconds(5)));
  EXPECT_EQ(transfer.result_->status().code(), StatusCode::kResourceExhausted)
      << transfer.result_->status();
}

// A tenth of the disk is reserved for the member itself. And an increment needs its space twice,
// because it is copied when it is added to the rest.
TEST(SnapshotSimTest, ASnapshotThatDoesNotFitOnTheDiskIsNotStarted) {
  struct Case {
    uint64_t have, capacity;
    bool fits;
  };
  for (const Case c : {Case{0, 110'000, false}, Case{0, 113'000, true}, Case{10, 220'000, false},
                       Case{10, 225'000, true}}) {
    SCOPED_TRACE(c.capacity);
    Transfer transfer(3);
    transfer.files_["a"] = std::string(100'000, 'a');
    transfer.StartSource();
    transfer.world_.RunFor(env::milliseconds(1));
    transfer.source_process_->Post([&] {
      transfer.server_->Offer({kId, {{"a", 100'000}}, 10}, kOffered);
    });
    transfer.fetch_target.have = c.have;
    transfer.fetch_target.increment_directory = "/data/increment";
    transfer.target_.disk().faults().capacity_bytes = c.capacity;
    transfer.StartTarget();
    ASSERT_TRUE(transfer.Run(env::seconds(5)));
    EXPECT_EQ(transfer.result_->ok(), c.fits) << transfer.result_->status();
    if (c.fits) continue;
    EXPECT_EQ(transfer.result_->status().code(), StatusCode::kResourceExhausted);
    EXPECT_EQ(transfer.asked_bytes_, 0u);
  }
}

// When a slow link pauses, the requested pieces are late, not lost. Requesting them repeatedly
// would leave no bandwidth for anything new.
TEST(SnapshotSimTest, APauseOfASlowLinkBringsNoFloodOfCopies) {
  Transfer transfer(3);
  transfer.files_["a"] = std::string(200'000, 'a');
  transfer.link_bytes_per_second = 50'000;
  transfer.StartSource();
  transfer.StartTarget();
  ASSERT_FALSE(transfer.Run(env::seconds(1)));
  transfer.link_free_at = transfer.link_free_at + env::milliseconds(80);
  ASSERT_TRUE(transfer.Run(env::milliseconds(3500)));
  transfer.ExpectWhole();
  EXPECT_LE(transfer.asked_bytes_, 200'000u + 2 * transfer.fetch_options.window_bytes);
}

TEST(SnapshotSimTest, TheTimeoutGrowsWithWhatAPieceTakes) {
  Transfer transfer(3);
  transfer.files_["a"] = std::string(40'000, 'a');
  transfer.link_bytes_per_second = 5000;  // 200 ms a piece, with a timeout of 50 ms
  transfer.StartSource();
  transfer.StartTarget();
  ASSERT_TRUE(transfer.Run(env::seconds(12)));
  transfer.ExpectWhole();
  EXPECT_LE(transfer.asked_bytes_, 40'000u + 3 * transfer.fetch_options.window_bytes);
}

// A member that has fetched everything takes long to check it. Afterwards it needs the log from
// there on.
TEST(SnapshotSimTest, WhatIsFetchedStaysInUseUntilItIsLetGo) {
  Transfer transfer(3);
  transfer.files_["a"] = std::string(10'000, 'a');
  transfer.StartSource();
  transfer.StartTarget();
  ASSERT_TRUE(transfer.Run(env::seconds(5)));
  const auto unused = [&] {
    return transfer.source_process_->Now() - transfer.server_->last_used();
  };
  for (int i = 0; i < 100; ++i) {
    transfer.world_.RunFor(env::milliseconds(100));
    ASSERT_LE(unused(), transfer.fetch_options.longest_silence() + env::milliseconds(1));
  }
  transfer.target_process_->Post([&] { transfer.fetch_.reset(); });
  transfer.world_.RunFor(env::seconds(10));
  EXPECT_GT(unused(), env::seconds(9));
}

TEST(SnapshotSimTest, ThePaceIsKept) {
  Transfer transfer(3);
  transfer.files_["a"] = std::string(100'000, 'a');
  transfer.fetch_options.bytes_per_second = 50'000;
  transfer.StartSource();
  transfer.StartTarget();
  const env::Time began = transfer.world_.now();
  ASSERT_TRUE(transfer.Run(env::seconds(30)));
  EXPECT_GT(transfer.world_.now() - began, env::milliseconds(1800));
  EXPECT_LT(transfer.world_.now() - began, env::milliseconds(2500));
}

}  // namespace
}  // namespace cairn::snapshot::snapshot_sim_test
