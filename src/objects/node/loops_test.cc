// What only several data loops can get wrong. The simulators run all else with one to four.
#include <gtest/gtest.h>

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "src/objects/ledger/slices.h"
#include "src/objects/manager/figures.h"
#include "src/objects/node/loop_group.h"
#include "src/objects/node/node_harness.h"

namespace cairn::objects::loops_test {
namespace {

using Counts = std::vector<size_t>;

// How many of 12 connections each loop gets. The first loop and those in `joining` listen.
Counts Deal(size_t loops, const std::vector<size_t>& joining, std::optional<size_t> leaving = {}) {
  env::sim::World world(1);
  env::sim::Process& process = world.AddHost("m").Start([](env::sim::Process&) {});
  env::sim::SimLoops source(process);
  LoopGroup group(process.env(), source, loops);
  Counts counts(loops);
  std::vector<std::unique_ptr<env::Listener>> listeners(loops);
  const auto listen = [&](size_t loop, const env::Address& address) {
    listeners[loop] =
        *group.env(loop).network.Listen(address, [&counts, loop](auto) { ++counts[loop]; });
  };
  listen(0, {"m:1"});
  for (const size_t loop : joining) listen(loop, listeners[0]->BoundTo());
  if (leaving) listeners[*leaving].reset();
  group.Start();
  world.RunFor(env::seconds(1));
  std::vector<std::unique_ptr<env::Stream>> clients(12);
  for (auto& client : clients) client = process.env().network.Connect({"m:1"});
  world.RunFor(env::seconds(1));
  return counts;
}

TEST(LoopGroupTest, ConnectionsGoEvenlyToTheLoopsThatListen) {
  EXPECT_EQ(Deal(1, {}), Counts{12});
  EXPECT_EQ(Deal(3, {1, 2}), (Counts{4, 4, 4}));
  EXPECT_EQ(Deal(3, {1, 2}, /*leaving=*/1), (Counts{6, 0, 6}));
}

TEST(LoopGroupTest, AmongFourLoopsTheFirstIsSparedUnlessOnlyItListens) {
  EXPECT_EQ(Deal(4, {1, 2, 3}), (Counts{0, 4, 4, 4}));
  EXPECT_EQ(Deal(4, {}), (Counts{12, 0, 0, 0}));
}

constexpr size_t kLoops = 4;

class LoopsTest : public testing::Test, public NodesBase {
 protected:
  LoopsTest() : NodesBase(1) {
    adjust_node_ = [](size_t, NodeOptions& options) {
      options.loops = kLoops;
      options.port.seal_after = env::seconds(1);
    };
  }
  ~LoopsTest() override {
    for (const auto& node : nodes_) {
      if (node != nullptr) node->Stop();
    }
    uploads_.clear();
    downloads_.clear();
    End();
  }

  void SetUp() override {
    ASSERT_TRUE(StartNodes());
    catalogpb::Write write;
    catalogpb::AccessKey& key = *write.mutable_add_access_key();
    key.set_id("id");
    key.set_secret("secret");
    key.set_name("name");
    key.set_account("account");
    ASSERT_EQ(Write(0, write)->outcome(), catalogpb::OK);
    write.set_create_bucket(true);
    Commit(0, write);
  }

  Writer WriterOf(size_t member, size_t loop) { return nodes_[member]->writers()[loop]; }
  const PortCounters& CountersOf(size_t member, size_t loop) {
    return WriterOf(member, loop).port->counters;
  }
  Figures FiguresNow() { return ReadFigures(StoreOf(2)->store(), cluster_); }
  env::sim::Process& HomeLoopOf(size_t member) {
    const auto& loops = hosts_[member]->process()->loops();
    return *loops[loops.size() - kLoops];
  }

  template <class T>
  Result<T> On(const Writer& writer, auto call) {
    const auto result = std::make_shared<std::optional<Result<T>>>();
    writer.env.executor.Post([result, call]() mutable {
      call(Done<T>([result](Result<T> given) { *result = std::move(given); }));
    });
    if (!Until([&] { return result->has_value(); }))
      return Status(StatusCode::kUnknown, "no answer");
    return std::move(**result);
  }

  void Commit(size_t loop, catalogpb::Write write) {
    write.set_bucket("bucket");
    write.mutable_caller()->set_access_key("id");
    const Writer writer = WriterOf(0, loop);
    const auto reply = On<catalogpb::WriteReply>(
        writer, [&](auto done) { writer.client.Write(write, std::move(done)); });
    ASSERT_TRUE(reply.ok()) << reply.status();
    ASSERT_EQ(reply->outcome(), catalogpb::OK);
  }

  // At the first member. `meanwhile` runs once the bytes are on their way.
  std::vector<Slice> Put(size_t loop, const std::string& bytes,
                         std::function<void()> meanwhile = {}) {
    const Writer writer = WriterOf(0, loop);
    const auto slices = On<std::vector<Slice>>(writer, [&](auto done) {
      Upload& upload = *uploads_.emplace_back(writer.extents.BeginUpload(bytes.size()));
      upload.Write(bytes, nullptr);
      upload.Finish(std::move(done));
      if (meanwhile) world_.After({}, meanwhile);
    });
    CHECK(slices.ok(), slices.status().message());
    catalogpb::Write write;
    write.set_key(std::to_string(++objects_));
    for (const Slice& slice : *slices)
      SetSlice(slice, write.mutable_put()->mutable_body()->add_slices());
    Commit(loop, write);
    EXPECT_TRUE(On<bool>(writer, [&](auto done) {
                  uploads_.clear();
                  done(true);
                }).ok());
    return *slices;
  }

  std::string Get(size_t member, size_t loop, const std::vector<Slice>& slices) {
    const Writer writer = WriterOf(member, loop);
    for (std::string bytes;;) {
      const auto pieces = On<std::vector<SharedBytes>>(writer, [&](auto done) {
        if (downloads_.empty()) downloads_.push_back(writer.extents.BeginDownload(slices));
        downloads_.back()->Next(std::move(done));
      });
      CHECK(pieces.ok(), pieces.status().message());
      for (const SharedBytes& piece : *pieces) bytes += piece.view();
      if (!pieces->empty()) continue;
      downloads_.clear();
      return bytes;
    }
  }

  static std::string Body(size_t number) {
    return std::string(300'000, static_cast<char>('a' + number));
  }

  std::vector<std::unique_ptr<Upload>> uploads_;
  std::vector<std::unique_ptr<Download>> downloads_;
  size_t objects_ = 0;
};

TEST_F(LoopsTest, EachLoopReadsWhatAnyHasWrittenAndTheNodeAddsUpTheirCounters) {
  for (size_t loop = 0; loop < kLoops; ++loop) {
    const std::vector<Slice> slices = Put(loop, Body(loop));
    for (size_t reader = 0; reader < kLoops; ++reader)
      EXPECT_TRUE(Get(1, reader, slices) == Body(loop));
  }
  world_.RunFor(env::seconds(3));
  EXPECT_EQ(nodes_[0]->counters().uploaded_bytes, kLoops * Body(0).size());
  EXPECT_EQ(nodes_[0]->counters().failed_chains, 0u);
  EXPECT_EQ(nodes_[1]->counters().downloaded_bytes, kLoops * kLoops * Body(0).size());
  EXPECT_EQ(nodes_[1]->counters().second_reads, 0u);
  for (const auto& node : nodes_) EXPECT_EQ(node->counters().buffered_bytes, 0u);
}

TEST_F(LoopsTest, TheRepairOfOneDiskUsesAllBusyLoops) {
  std::vector<std::vector<Slice>> objects;
  for (size_t i = 0; i < 16; ++i) {
    objects.push_back(Put(i % kLoops, Body(i)));
    world_.RunFor(env::milliseconds(400));
  }
  hosts_[1]->disk().Lose("/disk");
  ASSERT_TRUE(Until([&] { return nodes_[1]->counters().pulled_bytes >= 16 * Body(0).size(); }));
  ASSERT_TRUE(Until([&] { return FiguresNow().missing_copies == 0; }));
  EXPECT_EQ(CountersOf(1, 0).pulled_bytes, 0u);
  for (size_t loop = 1; loop < kLoops; ++loop) EXPECT_GT(CountersOf(1, loop).pulled_bytes, 0u);
  for (size_t i = 0; i < objects.size(); ++i) EXPECT_TRUE(Get(1, 2, objects[i]) == Body(i));
  EXPECT_EQ(CountersOf(1, 2).second_reads, 0u);  // the new disk has them all
}

TEST_F(LoopsTest, OtherLoopsGoAroundAHomeLoopThatStalls) {
  const std::vector<Slice> before = Put(2, Body(0));
  HomeLoopOf(0).StallFor(env::seconds(20));
  const env::Time began = world_.now();
  EXPECT_TRUE(Get(0, 1, before) == Body(0));
  const std::vector<Slice> during = Put(2, Body(1));
  EXPECT_LT(world_.now() - began, env::seconds(15));
  EXPECT_GT(CountersOf(0, 2).stalled_chains, 0u);
  world_.RunFor(env::seconds(30));
  EXPECT_TRUE(Get(0, 3, during) == Body(1));
  EXPECT_TRUE(Until([&] { return nodes_[0]->counters().buffered_bytes == 0; }));
}

TEST_F(LoopsTest, AnUploadOutlivesTheDiskOfAnotherLoop) {
  Put(3, Body(0));
  const auto slices = Put(3, Body(1), [this] { hosts_[0]->disk().Lose("/disk"); });
  ASSERT_TRUE(Until([&] { return nodes_[0]->counters().pulled_bytes >= Body(0).size(); }));
  ASSERT_TRUE(Until([&] { return FiguresNow().missing_copies == 0; }));
  EXPECT_TRUE(Get(0, 1, slices) == Body(1));
  EXPECT_TRUE(Get(0, 3, Put(3, Body(2))) == Body(2));
}

}  // namespace
}  // namespace cairn::objects::loops_test
