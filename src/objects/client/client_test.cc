#include "src/objects/client/client.h"

#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "src/cluster/membership/majority_clock.h"
#include "src/env/sim/loops.h"
#include "src/objects/catalog/catalog_harness.h"
#include "src/objects/client/session.h"
#include "src/replication/replica/replica_harness.h"
#include "src/store/auth/directory.h"

namespace cairn::objects::client_test {
namespace {

using catalogpb::ReadReply;
using catalogpb::WriteReply;

// A group of one, whose rounds take a millisecond.
class OneReplica final : public replica::IdleReplica {
 public:
  OneReplica(env::Executor& executor, CatalogHarness& catalog)
      : executor_(executor), catalog_(catalog) {
    leader_now = NodeId(1);
  }
  void Propose(std::string_view command, env::Time, ProposeDone done) override {
    ++commands;
    Soon([this, command = std::string(command), done = std::move(done)]() mutable {
      Result<std::string> reply = catalog_.Apply(command);
      if (loses_replies) reply = Status::OutcomeUnknown(StatusCode::kUnavailable, "timed out");
      done(std::move(reply));
    });
  }
  void ReadIndex(env::Time, ReadDone done) override {
    ++read_indexes;
    Soon([this, done = std::move(done)]() mutable { done(read_status); });
  }
  bool DisksAreFull() const override { return full; }

  bool full = false;
  int commands = 0;
  int read_indexes = 0;
  bool loses_replies = false;
  Status read_status;

 private:
  void Soon(env::Task task) {
    executor_.Schedule(executor_.Now() + env::milliseconds(1), std::move(task));
  }

  env::Executor& executor_;
  CatalogHarness& catalog_;
};

// The harness's session. It releases a draft at once.
class FixedSession final : public Session {
 public:
  explicit FixedSession(CatalogHarness& catalog) : catalog_(catalog) {}
  SessionId id() const override { return catalog_.session; }
  std::unique_ptr<Held> Hold() override {
    return std::make_unique<Draft>(catalog_, catalog_.NewHandle(id()));
  }
  void SetExtents(Extents*) override {}
  void SetPlacement(std::string, bool) override {}
  void Pin(const pb::SliceList&, Done<std::unique_ptr<Held>>) override {}
  void Create(ExtentWish, Done<Chain>) override {}
  void Seal(ExtentId, uint32_t) override {}
  void Release(ExtentId) override {}
  void Locate(ExtentId, Done<Chain>) override {}
  void ReportDamage(CopyId, DiskId, BlockRange) override {}

 private:
  class Draft final : public Held {
   public:
    Draft(CatalogHarness& catalog, Handle handle) : catalog_(catalog), handle_(handle) {}
    ~Draft() override { catalog_.Release(handle_); }
    Handle handle() const override { return handle_; }

   private:
    CatalogHarness& catalog_;
    const Handle handle_;
  };

  CatalogHarness& catalog_;
};

// All that is not in the store's memory would have to wait for the disk.
class ColdFiles final : public mvcc::ForwardingFiles {
 public:
  using ForwardingFiles::ForwardingFiles;
  Result<std::optional<bool>> GetNow(mvcc::Family, std::string_view, std::string*) override {
    return std::optional<bool>();
  }
};

struct FilesOfStore {
  mvcc::SortedFiles* files = nullptr;
};

class ClientTest : public ::testing::Test, public FilesOfStore, public CatalogHarness {
 protected:
  template <class Reply>
  using Answer = std::shared_ptr<std::optional<Result<Reply>>>;

  ClientTest()
      : CatalogHarness({}, [this](std::unique_ptr<mvcc::SortedFiles> simulated) {
          auto cold = std::make_unique<ColdFiles>(std::move(simulated));
          files = cold.get();
          return cold;
        }) {}
  ~ClientTest() override {
    if (loop_) loop_->Stop();
  }

  void Start(ClientOptions options = {}) {
    env::sim::Process& main = *stores().host().process();
    now = main.UnixNanos() / 1'000'000;
    replica_.emplace(main, *this);
    loop_ = env::sim::SimLoops(main).NewLoop("data");
    client_ = Client::Create(loop_->env().executor, main, options);
    client_->SetSession(&session_);
    client_->Attach(*replica_, store(), files, clock_);
    client_->SetServes(true);
    loop_->Start();
  }

  // Requests that are made before the next Await share a turn of the data loop.
  Answer<WriteReply> Send(catalogpb::Write write) {
    return Later<WriteReply>([this, write = std::move(write)](Done<WriteReply> done) {
      client_->Write(write, std::move(done));
    });
  }
  Answer<ReadReply> Send(catalogpb::Read read) {
    return Later<ReadReply>([this, read = std::move(read)](Done<ReadReply> done) {
      client_->Read(read, std::move(done));
    });
  }
  template <class Reply, class Call>
  Answer<Reply> Later(Call call) {
    auto answer = std::make_shared<std::optional<Result<Reply>>>();
    turn_.emplace_back([answer, call = std::move(call)] {
      call([answer](Result<Reply> reply) { *answer = std::move(reply); });
      EXPECT_FALSE(answer->has_value());
    });
    return answer;
  }
  template <class Condition>
  void RunUntil(Condition condition) {
    loop_->env().executor.Post([turn = std::exchange(turn_, {})]() mutable {
      for (env::Task& task : turn) task();
    });
    CHECK(world().RunUntil(world().now() + env::seconds(30), condition));
  }
  template <class Reply>
  Result<Reply> Await(const Answer<Reply>& answer) {
    RunUntil([&] { return answer->has_value(); });
    return **answer;
  }

  FixedSession session_{*this};
  membership::MajorityClock clock_{*stores().host().process()};
  std::optional<OneReplica> replica_;
  std::unique_ptr<env::SideLoop> loop_;
  std::unique_ptr<Client> client_;
  std::vector<env::Task> turn_;
};

TEST_F(ClientTest, ATurnCostsOneCommandAndOneReadIndex) {
  Start();
  std::vector<Answer<WriteReply>> writes(300);
  std::vector<Answer<ReadReply>> reads(300);
  for (size_t i = 0; i < 300; ++i) writes[i] = Send(Put(std::to_string(i), std::to_string(i)));
  for (size_t i = 0; i < 300; ++i) EXPECT_EQ(Await(writes[i])->object().etag(), std::to_string(i));
  for (size_t i = 0; i < 300; ++i) reads[i] = Send(Get(std::to_string(i)));
  const auto store_read = Later<std::string>([this](Done<std::string> done) {
    client_->ReadStore(
        [](mvcc::Store& seen) -> Result<std::string> { return ReadLedgerState(seen).secret(); },
        std::move(done));
  });
  for (size_t i = 0; i < 300; ++i) EXPECT_EQ(Await(reads[i])->data(), std::to_string(i));
  EXPECT_EQ(*Await(store_read), "secret");
  EXPECT_EQ(replica_->commands, 1);
  EXPECT_EQ(replica_->read_indexes, 1);
  EXPECT_TRUE(client_->serves());
}

TEST_F(ClientTest, FullDisksRefuseOnlyWhatAddsData) {
  Do(Put("old", "v"));
  Start();
  replica_->full = true;
  const auto put = Send(Put("new", "v"));
  const auto deletion = Send(Delete("old"));
  EXPECT_EQ(Await(put)->outcome(), catalogpb::NO_SPACE);
  EXPECT_EQ(Await(deletion)->outcome(), catalogpb::OK);
  for (const char* key : {"old", "new"}) {
    EXPECT_EQ(Await(Send(Get(key)))->outcome(), catalogpb::NO_SUCH_OBJECT);
  }
  const auto job = Later<std::string>(
      [this](Done<std::string> done) { client_->ProposeNewData("any", std::move(done)); });
  EXPECT_EQ(Await(job).status().reason(), Reason::kNoSpace);
  EXPECT_EQ(replica_->commands, 1);
}

TEST_F(ClientTest, WritesAreJudgedStrictlyButReplayedAsTheyWereApplied) {
  Start();
  catalogpb::Write policy = CreateBucket("b"), tagged = Put("k", "v");
  tagged.mutable_put()->add_tags()->set_name("scanned");
  catalogpb::Policy::Statement& statement = *policy.mutable_set_policy()->add_statements();
  statement.set_deny(true);
  statement.set_everybody(true);
  statement.add_actions("putobjecttagging");
  statement.add_resources("*");
  EXPECT_EQ(Await(Send(policy))->outcome(), catalogpb::OK);
  EXPECT_EQ(Await(Send(tagged))->outcome(), catalogpb::ACCESS_DENIED);
  EXPECT_EQ(Try(tagged), catalogpb::OK) << "an earlier entry is replayed as it was applied";
}

TEST_F(ClientTest, AHeavyTurnTakesSeveralCommands) {
  Start();
  std::vector<Answer<WriteReply>> writes(5);
  for (auto& write : writes) write = Send(PutBody("k", Slices(500, 1)));
  for (const auto& write : writes) EXPECT_EQ(Await(write)->outcome(), catalogpb::OK);
  EXPECT_EQ(replica_->commands, 2);
}

TEST_F(ClientTest, AWriteWithAnUnknownOutcomeIsNotSentAgain) {
  Start();
  replica_->loses_replies = true;
  EXPECT_TRUE(Await(Send(Put("k"))).status().outcome_unknown());
  const Status staged = Await(Send(PutBody("long", Slices(600, 1)))).status();
  EXPECT_EQ(staged.code(), StatusCode::kUnavailable);
  EXPECT_FALSE(staged.outcome_unknown());
  world().RunFor(env::seconds(20));
  EXPECT_EQ(replica_->commands, 2);
  EXPECT_EQ(Purge(), 0u);
}

TEST_F(ClientTest, NoReadIsAnsweredWithoutItsReadIndex) {
  Start();
  replica_->read_status = Status(StatusCode::kUnavailable, "no leader");
  EXPECT_EQ(Await(Send(Get("k"))).status(), replica_->read_status);
}

TEST_F(ClientTest, NoReadIsAnsweredWhileTheStatesOfTheMembersDiffer) {
  Do(Put("k", "v"));
  Start();
  SetAlarm(alarm::Type::kCorrupt, true);
  EXPECT_EQ(Await(Send(Get("k"))).status().reason(), Reason::kCorrupt);
  EXPECT_FALSE(client_->serves());
  SetAlarm(alarm::Type::kCorrupt, false);
  EXPECT_EQ(Await(Send(Get("k")))->data(), "v");
  EXPECT_TRUE(client_->serves());
}

TEST_F(ClientTest, RequestsFailWithTheirGroupAndWaitForTheNext) {
  Start();
  const auto write = Send(Put("k", "v"));
  const auto read = Send(Get("k"));
  RunUntil([&] { return replica_->commands == 1; });
  client_->Detach();
  EXPECT_TRUE(Await(write).status().outcome_unknown());
  EXPECT_EQ(Await(read).status().code(), StatusCode::kUnavailable);
  EXPECT_FALSE(client_->serves());

  const Status late = Await(Send(Put("k", "late"))).status();
  EXPECT_EQ(late.code(), StatusCode::kUnavailable);
  EXPECT_FALSE(late.outcome_unknown());
  const auto waiting = Send(Get("k"));
  client_->Attach(*replica_, store(), files, clock_);
  const env::Time then = world().now() + env::seconds(1);
  RunUntil([&] { return world().now() >= then; });
  EXPECT_FALSE(waiting->has_value());
  client_->SetServes(true);
  EXPECT_EQ(Await(waiting)->data(), "v");
}

TEST_F(ClientTest, TooManyRequestsAreRefusedButTheSessionsAreNot) {
  Start({.max_open_requests = 2});
  for (int round = 0; round < 2; ++round) {
    const auto write = Send(Put("k"));
    const auto read = Send(Get("k"));
    const auto refused_write = Send(Put("refused"));
    const auto refused_read = Send(Get("k"));
    const auto command = Later<std::string>(
        [this](Done<std::string> done) { client_->Propose(EncodeSweep(0), std::move(done)); });
    EXPECT_EQ(Await(refused_write).status().code(), StatusCode::kResourceExhausted);
    EXPECT_EQ(Await(refused_read).status().code(), StatusCode::kResourceExhausted);
    EXPECT_TRUE(Await(write).ok() && Await(read).ok() && Await(command).ok());
  }
}

TEST_F(ClientTest, ALongPutAndItsCopyAppearOnlyWithTheirLastCommand) {
  Start();
  catalogpb::Body body = Slices(1100, 3);
  body.set_data("head");
  Bytes bytes;
  AddBytes(body.slices(), &bytes);
  const auto put = Send(PutBody("k", body));
  RunUntil([&] { return replica_->commands == 4; });
  EXPECT_EQ(Ask(Get("k")).outcome(), catalogpb::NO_SUCH_OBJECT);
  EXPECT_EQ(Await(put)->object().size(), 3304u);
  EXPECT_EQ(BytesOf(Get("k")), bytes);

  catalogpb::Read source = Get("k");
  source.mutable_get()->set_first(5);
  catalogpb::Write copy = PutBody("copy", Slices(2, 1));
  *copy.mutable_put()->mutable_body()->add_shared() = Ask(source).range();
  Bytes copied;
  AddBytes(copy.put().body().slices(), &copied);
  copied.insert(copied.end(), bytes.begin() + 1, bytes.end());
  copy.mutable_put()->mutable_conditions()->add_if_none_match("*");
  EXPECT_EQ(Await(Send(copy))->outcome(), catalogpb::OK);
  EXPECT_EQ(BytesOf(Get("copy")), copied);
  EXPECT_EQ(Await(Send(copy))->outcome(), catalogpb::PRECONDITION_FAILED);
  EXPECT_EQ(Purge(), bytes.size() + copied.size());
}

TEST_F(ClientTest, ALargeUploadIsCompletedAndItsPartsAreSwept) {
  const uint64_t upload = Do(CreateUpload("k")).upload();
  Bytes bytes;
  std::vector<catalogpb::Write> parts;
  for (uint32_t number = 1; number <= 400; ++number) {
    parts.push_back(PutPart("k", upload, number, Slices(3, 2)));
    AddBytes(parts.back().put_part().body().slices(), &bytes);
  }
  DoAll(parts);
  Start();
  EXPECT_EQ(Await(Send(Complete("k", upload)))->object().parts(), 400u);
  RunUntil([&] { return !HasDeferredWork(store(), now); });
  EXPECT_EQ(ReadLedgerState(store()).dropped_bytes(), 0u);
  EXPECT_EQ(Purge(), bytes.size());
  EXPECT_EQ(BytesOf(Get("k")), bytes);
}

TEST_F(ClientTest, ColdReadsAndMoreListsThanMayBeOpenAreAnswered) {
  std::vector<catalogpb::Write> puts(600);
  for (size_t i = 0; i < 600; ++i)
    puts[i] = Put(std::to_string(i / 2) + "/" + std::to_string(i), "v");
  DoAll(puts);
  Restart();
  catalogpb::ReadReply reply;
  EXPECT_NE(BeginRead(store(), Get("0/0"), /*waits=*/false, &reply)->cold_key, "");
  Start({.max_listings = 2});
  auto list = For<catalogpb::Read>("");
  list.mutable_list_objects()->set_limit(1000);
  std::vector<Answer<ReadReply>> lists(4);
  for (auto& answer : lists) answer = Send(list);
  list.mutable_list_objects()->set_delimiter("/");
  const auto folders = Send(list);
  EXPECT_EQ(Await(Send(Get("0/0")))->data(), "v");
  EXPECT_EQ(Await(Send(Get("none")))->outcome(), catalogpb::NO_SUCH_OBJECT);
  for (const auto& answer : lists) EXPECT_EQ(Await(answer)->objects_size(), 600);
  EXPECT_EQ(Await(folders)->prefixes_size(), 300);
}

}  // namespace
}  // namespace cairn::objects::client_test
