#include "src/objects/remote/remote.h"

#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "src/objects/chain/caller.h"
#include "src/objects/chain/data_node.h"
#include "src/objects/client/inspections.h"
#include "src/objects/ledger/slices.h"
#include "src/objects/node/node_harness.h"
#include "src/objects/remote/store_calls.h"

namespace cairn::objects::remote_test {
namespace {

// The external client is on the host "w". Its token names only m0.
class RemoteTest : public testing::Test, public NodesBase {
 protected:
  RemoteTest() : NodesBase(1) {}
  ~RemoteTest() override {
    outside_.Kill(env::sim::CrashKind::kProcess);
    End();
  }

  Token NewToken() {
    const pb::LedgerState state = ReadLedgerState(StoreOf(0)->store());
    return {"w",
            {cluster_, state.store_id(), state.secret()},
            {{ReadNodes(StoreOf(0)->store()).at(0).address()}}};
  }
  void StartExternalClient(Token token) {
    outside_.Start([this, token = std::move(token)](env::sim::Process& process) {
      process.OnDeath([this] {
        kept_.clear();
        remote_.reset();
      });
      remote_ = Remote::Make(process.env(), {.token = token});
    });
    world_.RunFor(env::seconds(1));
  }
  void StartAll() {
    ASSERT_TRUE(StartNodes());
    world_.RunFor(env::seconds(1));
    StartExternalClient(NewToken());
    ASSERT_EQ(remote_->status(), OkStatus());
  }

  template <class T, class Call>
  Result<T> Outside(Call call) {
    std::optional<Result<T>> result;
    outside_.process()->Post(
        [&] { call(remote_->writer(), Done<T>([&](Result<T> r) { result = std::move(r); })); });
    CHECK(Until([&] { return result.has_value(); }));
    return *std::move(result);
  }
  Result<std::string> ProposeOutside(const std::string& command) {
    return Outside<std::string>(
        [&](const Writer& writer, auto done) { writer.client.Propose(command, std::move(done)); });
  }
  Status ReadOutside() {
    catalogpb::Read read;
    read.mutable_caller()->set_is_operator(true);
    read.set_list_buckets(true);
    return Outside<catalogpb::ReadReply>(
               [&](const Writer& writer, auto done) { writer.client.Read(read, std::move(done)); })
        .status();
  }
  void WriteOutside(catalogpb::Write write) {
    write.set_bucket("bucket");
    write.mutable_caller()->set_is_operator(write.has_add_access_key());
    write.mutable_caller()->set_access_key("id");
    const auto reply = Outside<catalogpb::WriteReply>(
        [&](const Writer& writer, auto done) { writer.client.Write(write, std::move(done)); });
    ASSERT_TRUE(reply.ok()) << reply.status();
    ASSERT_EQ(reply->outcome(), catalogpb::OK);
  }

  env::sim::Host& outside_ = world_.AddHost("w");
  std::unique_ptr<Remote> remote_;
  std::vector<std::shared_ptr<void>> kept_;  // until the external client dies
};

TEST_F(RemoteTest, OneExternalClientWritesAnObjectAndAnotherReadsItsBytes) {
  StartAll();
  catalogpb::Write write;
  catalogpb::AccessKey& key = *write.mutable_add_access_key();
  key.set_id("id");
  key.set_secret("secret");
  key.set_name("name");
  key.set_account("account");
  WriteOutside(write);
  write.set_create_bucket(true);
  WriteOutside(write);
  const std::string bytes(3000, 'x');
  const auto slices = Outside<std::vector<Slice>>([&](const Writer& writer, auto done) {
    const std::shared_ptr<Upload> upload = writer.extents.BeginUpload(bytes.size());
    kept_.push_back(upload);
    upload->Write(bytes, nullptr);
    upload->Finish(std::move(done));
  });
  ASSERT_TRUE(slices.ok()) << slices.status();
  write.set_key("key");
  SetSlice(slices->at(0), write.mutable_put()->mutable_body()->add_slices());
  WriteOutside(write);

  outside_.Kill(env::sim::CrashKind::kProcess);
  world_.RunFor(env::seconds(30));
  Token token = NewToken();
  token.name = "m2";
  StartExternalClient(token);
  EXPECT_EQ(remote_->contact().near, "m2");
  const auto read = Outside<std::vector<SharedBytes>>([&](const Writer& writer, auto done) {
    const std::shared_ptr<Download> download = writer.extents.BeginDownload(*slices);
    kept_.push_back(download);
    download->Next(std::move(done));
  });
  ASSERT_TRUE(read.ok()) << read.status();
  EXPECT_EQ(read->at(0).view(), bytes);
}

TEST_F(RemoteTest, ReadsOutlastAMemberThatIsDeadSilentOrCutOff) {
  StartAll();
  EXPECT_EQ(remote_->contact().own_host, "w");
  EXPECT_EQ(remote_->contact().near, "");
  EXPECT_EQ(remote_->contact().members.size(), kMembers);
  // Whichever member it uses, that one's turn comes.
  for (size_t turn = 0; turn < 3 * kMembers; ++turn) {
    const size_t i = turn % kMembers, fault = turn / kMembers;
    if (fault == 0) Kill(i);
    if (fault == 1) hosts_[i]->process()->Pause();
    if (fault == 2) Cut(i);
    EXPECT_EQ(ReadOutside(), OkStatus()) << turn;
    if (fault == 0) StartNode(i);
    if (fault == 1) hosts_[i]->process()->Resume();
    world_.network().HealAll();
    world_.RunFor(env::seconds(3));
  }
}

// Each command opens a session, whose time to live says which command it was.
TEST_F(RemoteTest, ACommandIsAppliedAtMostOnceAndItsOutcomeIsTrue) {
  constexpr uint32_t kFirstTtl = 100'000, kCommands = 120;
  StartAll();
  std::vector<Status> outcomes;
  for (uint32_t i = 0; i < kCommands; ++i) {
    world_.After(env::sim::Upto(world_.random(), env::microseconds(i % 2 == 0 ? 500 : 5000)), [&] {
      for (env::sim::Host* host : hosts_) world_.network().ResetBetween(outside_, *host);
    });
    pb::LedgerCommand command;
    command.mutable_open_session()->set_ttl_seconds(kFirstTtl + i);
    outcomes.push_back(ProposeOutside(EncodeCommand(command)).status());
  }
  world_.RunFor(env::seconds(2));
  std::map<int64_t, int> applied;
  for (uint64_t id = ReadLedgerState(StoreOf(0)->store()).last_id(); id > 0; --id) {
    if (const auto lease = StoreOf(0)->lessor().Find(static_cast<int64_t>(id)))
      ++applied[lease->ttl];
  }
  int known = 0, unknown_but_applied = 0;
  for (uint32_t i = 0; i < kCommands; ++i) {
    const int times = applied[kFirstTtl + i];
    if (outcomes[i].outcome_unknown()) {
      EXPECT_LE(times, 1) << i;
      unknown_but_applied += times;
    } else {
      EXPECT_EQ(times, outcomes[i].ok() ? 1 : 0) << i;
      ++known;
    }
  }
  EXPECT_GT(known, 0);
  EXPECT_GT(unknown_but_applied, 0);
}

TEST_F(RemoteTest, ATokenOutlastsARestartOfAllMembersOnAnyFreePort) {
  adjust_node_ = [](size_t i, NodeOptions& options) {
    options.listen = {{"m" + std::to_string(i) + ":0"}};
    options.mounts_folder = "/data/disks";
    options.writes = false;
  };
  StartAll();
  for (size_t i = 0; i < kMembers; ++i) Kill(i);
  world_.RunFor(env::milliseconds(10));
  const Status refused = ProposeOutside(ResumeCommand(cluster_)).status();
  EXPECT_EQ(refused.code(), StatusCode::kUnavailable);
  EXPECT_FALSE(refused.outcome_unknown()) << "it has reached nobody";
  ASSERT_TRUE(StartNodes());
  EXPECT_TRUE(ProposeOutside(ResumeCommand(cluster_)).ok());
}

TEST_F(RemoteTest, AnotherSecretOpensNothing) {
  ASSERT_TRUE(StartNodes());
  Token token = NewToken();
  token.key.secret[0] ^= 1;
  StartExternalClient(token);
  EXPECT_EQ(remote_->status().code(), StatusCode::kUnauthenticated);
  EXPECT_EQ(ReadOutside().code(), StatusCode::kUnavailable);
}

TEST_F(RemoteTest, BadRequestsAreRefusedAndTheLinkStays) {
  StartAll();
  const std::string alarm = alarm::RaiseCommand({alarm::Type::kCorrupt, NodeId(1)});
  EXPECT_EQ(ProposeOutside(alarm).status(), command::Unknown());
  EXPECT_EQ(ProposeOutside("").status(), command::Unknown());
  EXPECT_EQ(ProposeOutside(std::string(kMaxMessageBytes + 1, 'h')).status().reason(),
            Reason::kRequestTooLarge);
  for (const std::string& question : {std::string(), EncodeInspection(Inspection::kLocate),
                                      EncodeInspection(Inspection::kReview) + "short"}) {
    const auto answer = Outside<std::string>(
        [&](const Writer& writer, auto done) { writer.client.Inspect(question, std::move(done)); });
    EXPECT_EQ(answer.status(), command::Malformed());
  }
  EXPECT_EQ(ReadOutside(), OkStatus());
}

TEST_F(RemoteTest, AnExternalClientServesItsOwnCallsAlsoLongOnes) {
  constexpr FrameType kEcho{48}, kOther{49};
  StartAll();
  std::string sent(2 * kMaxFieldBytes + 5, '\0');
  world_.random().Fill(sent);
  const auto call = [&](FrameType type) {
    return Outside<Caller::Reply>([&](const Writer&, auto done) {
      const auto server = std::make_shared<DataNode>(remote_->port());
      const auto caller = std::make_shared<Caller>(remote_->port());
      kept_ = {server, caller};
      server->Serve(kEcho, [](const Peer&, std::string_view fields, Respond respond) {
        respond({.fields = std::string(fields)});
      });
      caller->Call(*server->Listen({"w:0"}), {}, type, sent, std::move(done));
    });
  };
  EXPECT_TRUE(call(kEcho)->fields == sent);
  EXPECT_EQ(call(kOther).status().code(), StatusCode::kUnimplemented);
}

TEST(Outcome, KeepsWhatCallersDecideBy) {
  for (const Status& status :
       {Status::OutcomeUnknown({StatusCode::kUnavailable, Reason::kTimedOut, "late"}),
        Status(StatusCode::kResourceExhausted, Reason::kNoSpace, "full")}) {
    EXPECT_EQ(DecodeOutcome(EncodeOutcome(status)).status(), status);
  }
  EXPECT_TRUE(DecodeOutcome("").status().outcome_unknown());
}

TEST(TokenFile, SurvivesAnEditorButNotTheLossOfItsEnd) {
  const Token token{"w-1",
                    {ClusterId(0xab), 7, std::string(kPortSecretBytes, '\xf0')},
                    {{"tls:[::1]:1"}, {"b:2"}}};
  const std::string text = FormatToken(token);
  std::string edited = "\xEF\xBB\xBF";
  for (const char c : text) edited += c == '\n' ? " \r\n\r\n" : std::string(1, c);
  const Result<Token> read = ParseToken(edited + "later: field");
  ASSERT_TRUE(read.ok()) << read.status();
  EXPECT_EQ(FormatToken(*read), text);
  EXPECT_EQ(read->key.secret, token.key.secret);
  for (size_t size = 0; size + 1 < text.size(); ++size)
    EXPECT_FALSE(ParseToken(text.substr(0, size)).ok()) << size;
  EXPECT_FALSE(ParseToken(text + text).ok());
}

}  // namespace
}  // namespace cairn::objects::remote_test
