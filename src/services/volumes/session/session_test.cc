// The session against members that follow a script. The simulator runs it against real ones.
#include "src/services/volumes/session/session.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <functional>

#include "src/env/sim/process.h"
#include "src/env/sim/world.h"
#include "src/net/http/server.h"

namespace cairn::volumes::session_test {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

constexpr uint64_t kBlocks = 4000;
constexpr Snapshot kFirst{{5, 55}, kBlocks* kBlockBytes};
const std::string kOld(kBlockBytes, 'o');

struct Changed final : DirtyBlocks {
  std::optional<uint64_t> Next(uint64_t from) const override {
    return from < count ? std::optional(from) : std::nullopt;
  }
  Result<const char*> Bytes(uint64_t) override { return bytes.data(); }

  uint64_t count = 1;
  std::string bytes = "n" + kOld.substr(1);
};

class Sessions : public ::testing::Test {
 protected:
  struct Member final : http::StreamHandler {
    Member(Sessions& owner, char letter, http::StreamCall stream)
        : test(owner), name(letter), call(stream) {}
    void OnMessage(std::string_view message) override {
      Request request;
      ASSERT_TRUE(Decode(message, &request));
      if (const std::optional<Reply> reply = test.Answer(name, request)) {
        std::string encoded;
        Encode(*reply, &encoded);
        call.Send(std::move(encoded));
      }
    }
    void OnHalfClose() override {}
    void OnCancelled() override {}

    Sessions& test;
    const char name;
    http::StreamCall call;
  };

  void SetUp() override {
    host_.Start([this](env::sim::Process& process) {
      process.OnDeath([this] {
        session_.reset();
        servers_.clear();
      });
      for (const char name : {'a', 'b'}) {
        http::Server& server = *servers_.emplace_back(http::Server::Create(process.env(), {}));
        server.HandleStream(std::string(kSessionPath),
                            [this, name](const http::CallInfo&, http::StreamCall call) {
                              return std::make_unique<Member>(*this, name, call);
                            });
        ASSERT_TRUE(server.Listen({name == 'a' ? "host:1" : "host:2"}).ok());
      }
      SessionOptions options;
      options.endpoints = {{"host:1"}, {"host:2"}};
      options.part_bytes = kBlockBytes;
      session_.emplace(process.env(), options);
    });
    ASSERT_TRUE(Begin().ok());
    heard_.clear();
  }

  // Writes and Aborts get the next of `outcomes_`. After those the members are silent.
  std::optional<Reply> Answer(char member, const Request& request) {
    heard_.push_back({member, "BRWAEL"[request.what.index()]});
    Reply reply{.tag = request.tag, .snapshot = kFirst};
    if (const auto* read = std::get_if<Read>(&request.what)) {
      for (uint32_t i = read->first; i < read->first + read->count; ++i) {
        reply.blocks.push_back({i, Block::Form::kWhole, BlockChecksum(i, kOld) ^ damage_, kOld});
      }
    } else if (!std::holds_alternative<volumes::Begin>(request.what)) {
      if (std::holds_alternative<End>(request.what) || outcomes_.empty()) return std::nullopt;
      reply.outcome = outcomes_.front();
      outcomes_.erase(outcomes_.begin());
      const auto* write = std::get_if<Write>(&request.what);
      reply.snapshot.commit = {6, session_->attempt_id()};
      if (write != nullptr && !write->last) reply.snapshot = {};
    }
    return reply;
  }

  Status Run(const std::function<void(Session::Done)>& start) {
    std::optional<Status> outcome;
    host_.process()->Post([&] { start([&](const Status& status) { outcome = status; }); });
    EXPECT_TRUE(
        world_.RunUntil(world_.now() + env::seconds(60), [&] { return outcome.has_value(); }));
    return outcome.value_or(Status(StatusCode::kUnknown, "it has not ended"));
  }
  Status Begin() {
    return Run([&](Session::Done done) { session_->Begin(std::move(done)); });
  }
  Status Fetch(uint64_t block) {
    return Run([&](Session::Done done) { session_->Read(block, std::move(done)); });
  }
  Status Commit(std::vector<Outcome> outcomes) {
    outcomes_ = std::move(outcomes);
    return Run(
        [&](Session::Done done) { session_->Commit(changed_, kFirst.size, std::move(done)); });
  }

  std::vector<std::unique_ptr<http::Server>> servers_;
  std::optional<Session> session_;
  Changed changed_;
  std::vector<Outcome> outcomes_;
  std::vector<std::string> heard_;  // the member, and the first letter of the request
  uint64_t damage_ = 0;
  env::sim::World world_{1};
  env::sim::Host& host_ = world_.AddHost("host");
};

TEST_F(Sessions, AWaitingRequestGoesOnAtNewEndpoints) {
  const Status begun = Run([&](Session::Done done) {
    session_->SetEndpoints({{"host:3"}});
    session_->Begin(std::move(done));
    session_->SetEndpoints({{"host:2"}});
  });
  EXPECT_TRUE(begun.ok());
  EXPECT_THAT(heard_, ElementsAre("bB"));
}

TEST_F(Sessions, SendsOnlyWhatDiffers) {
  ASSERT_TRUE(Fetch(0).ok());
  const uint64_t before = session_->stats().bytes_sent;
  ASSERT_TRUE(Commit({Outcome::kOk}).ok());
  EXPECT_LT(session_->stats().bytes_sent - before, 100u);
  EXPECT_EQ(session_->Cached(0)[0], 'n');
  ASSERT_TRUE(Commit({}).ok());
  EXPECT_THAT(heard_, ElementsAre("aR", "aW"));
}

TEST_F(Sessions, RepeatsAWriteOnAnotherMember) {
  EXPECT_TRUE(Commit({Outcome::kUnavailable, Outcome::kOk}).ok());
  EXPECT_THAT(heard_, ElementsAre("aW", "bW"));
  EXPECT_EQ(session_->revision(), 6);
}

TEST_F(Sessions, ARefusedCommitLeavesNothingInTheCache) {
  const Status refused = Commit({Outcome::kNoSpace});
  EXPECT_EQ(refused.code(), StatusCode::kResourceExhausted);
  EXPECT_FALSE(refused.outcome_unknown());
  EXPECT_EQ(session_->Cached(0), nullptr);
}

TEST_F(Sessions, AsksWhatBecameOfARepeatedWriteThatIsRefused) {
  EXPECT_TRUE(Commit({Outcome::kUnavailable, Outcome::kNoSpace, Outcome::kOk}).ok());
  EXPECT_THAT(heard_, ElementsAre("aW", "bW", "bA"));
  changed_.bytes[1] = 'n';
  const Status refused = Commit({Outcome::kUnavailable, Outcome::kNoSpace, Outcome::kConflict});
  EXPECT_EQ(refused.code(), StatusCode::kResourceExhausted);
  EXPECT_FALSE(refused.outcome_unknown());
}

TEST_F(Sessions, SettlesAnUnknownOutcomeBeforeItLooksAgain) {
  const Status lost = Commit({});
  EXPECT_TRUE(lost.outcome_unknown());
  EXPECT_THAT(lost.message(), HasSubstr("silent"));
  EXPECT_EQ(heard_[1], "bW");
  EXPECT_EQ(Begin().code(), StatusCode::kUnavailable);
  EXPECT_EQ(heard_.back()[1], 'A');
  outcomes_ = {Outcome::kConflict};
  EXPECT_TRUE(Begin().ok());
  EXPECT_FALSE(session_->unsettled());
}

TEST_F(Sessions, ACommitWhoseLastPartWasNotSentIsRefusedForCertain) {
  changed_.count = 20;
  const Status refused = Commit({Outcome::kOk, Outcome::kOk});
  EXPECT_EQ(refused.code(), StatusCode::kUnavailable);
  EXPECT_FALSE(refused.outcome_unknown());
  EXPECT_TRUE(Commit(std::vector(20, Outcome::kOk)).ok());
}

TEST_F(Sessions, AHolderOfTheLockReplacesABrokenStreamUnasked) {
  ASSERT_TRUE(Run([&](Session::Done done) { session_->Lock(std::move(done)); }).ok());
  host_.process()->Post([this] { servers_.front()->Shutdown(env::Duration(0), [] {}); });
  world_.RunFor(env::seconds(1));
  EXPECT_THAT(heard_, ElementsAre("aB", "bL"));
}

TEST_F(Sessions, ReadsAheadOnlyInAScan) {
  for (uint64_t block = 3999; block > 3000; block -= 100) ASSERT_TRUE(Fetch(block).ok());
  EXPECT_LT(session_->stats().bytes_received, 11 * kBlockBytes);
  for (uint64_t block = 0; block < kBlocks; ++block) {
    if (session_->Cached(block) != nullptr) continue;
    ASSERT_TRUE(Fetch(block).ok());
  }
  EXPECT_LT(heard_.size(), 40u);
  EXPECT_LT(session_->stats().bytes_received, (kBlocks + 40) * kBlockBytes);
}

TEST_F(Sessions, ScatteredMissesGetWholeRegions) {
  for (uint64_t i = 0; i < kBlocks; ++i) ASSERT_TRUE(Fetch(i * 1237 % kBlocks).ok());
  EXPECT_LT(heard_.size(), 80u);
  EXPECT_LT(session_->stats().bytes_received, kBlocks * kBlockBytes * 11 / 10);
}

TEST_F(Sessions, DoesNotShowADamagedBlock) {
  damage_ = 1;
  EXPECT_EQ(Fetch(7).code(), StatusCode::kDataLoss);
  EXPECT_EQ(session_->Cached(7), nullptr);
}

TEST(ReadAhead, FetchesNoRegionsThatTheCacheWouldLose) {
  ReadAhead ahead(256);
  uint64_t fetched = 0;
  for (uint64_t i = 0; i < 10'000; ++i)
    fetched += ahead.Around(i * 7919 % 100'000, 100'000, 8192).count;
  EXPECT_LT(fetched, 11'000u);
}

TEST(BlockCache, DropsWhatWasUsedLongestAgo) {
  BlockCache cache(2);
  cache.FindOrAdd(1)[0] = '1';
  cache.FindOrAdd(2);
  cache.Find(1);
  cache.FindOrAdd(3);
  EXPECT_EQ(cache.Find(2), nullptr);
  cache.DropFrom(2);
  EXPECT_EQ(cache.Find(3), nullptr);
  EXPECT_EQ(cache.Find(1)->front(), '1');
}

}  // namespace
}  // namespace cairn::volumes::session_test
