#include "src/objects/remote/remote.h"

#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "src/objects/catalog/commands.h"
#include "src/objects/chain/access.h"
#include "src/objects/chain/caller.h"
#include "src/objects/chain/chain_link.h"
#include "src/objects/chain/data_node.h"
#include "src/objects/chain/input_reads.h"
#include "src/objects/chain/roster.h"
#include "src/objects/client/inspections.h"
#include "src/objects/client/liveness.h"
#include "src/objects/ledger/placement.h"
#include "src/objects/ledger/slices.h"
#include "src/objects/node/node_harness.h"
#include "src/objects/remote/ownership.h"
#include "src/objects/remote/store_calls.h"
#include "src/store/lease/query.h"

namespace cairn::objects::remote_test {
namespace {

constexpr StatusCode kDenied = StatusCode::kPermissionDenied;

// The external client is on the host "w". Its token names only m0.
class RemoteTest : public testing::Test, public NodesBase {
 protected:
  RemoteTest() : NodesBase(1) {}
  ~RemoteTest() override {
    outside_.Kill(env::sim::CrashKind::kProcess);
    End();
  }

  pb::LedgerReply Change(const pb::TokenChange& change) {
    pb::LedgerCommand command;
    (*command.mutable_tokens() = change).set_members_secret("of the members");
    std::optional<Result<std::string>> reply;
    env::sim::Process& process = *hosts_[0]->process();
    process.Post([&] {
      StoreOf(0)->replica().Propose(EncodeCommand(command), process.Now() + env::seconds(5),
                                    [&](const Result<std::string>& given) { reply = given; });
    });
    CHECK(Until([&] { return reply.has_value(); }));
    return DecodeLedgerReply(*reply).value();
  }
  Token NewToken(pb::TokenRecord::Use use = pb::TokenRecord::GATEWAY) {
    pb::TokenChange change;
    change.mutable_add()->set_name("w");
    change.mutable_add()->set_use(use);
    change.mutable_add()->set_cluster(cluster_.value);
    return TokenWith(Change(change).token());
  }
  Token TokenWith(uint64_t id) {
    const mvcc::Store& store = StoreOf(0)->store();
    return {"w", KeyOfToken(store, cluster_, id), {{ReadNodes(store)[0].address()}}};
  }
  void StartExternalClient(Token token, PeerKind use = PeerKind::kGateway) {
    if (remote_ != nullptr) outside_.Kill(env::sim::CrashKind::kProcess);
    world_.RunFor(env::milliseconds(100));
    outside_.Start([this, use, token = std::move(token)](env::sim::Process& process) {
      process.OnDeath([this] {
        kept_.clear();
        caller_.reset();
        remote_.reset();
      });
      remote_ = Remote::Make(process.env(), {.token = token, .use = use});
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
    write.mutable_caller()->set_access_key("id");
    const auto reply = Outside<catalogpb::WriteReply>(
        [&](const Writer& writer, auto done) { writer.client.Write(write, std::move(done)); });
    ASSERT_TRUE(reply.ok()) << reply.status();
    ASSERT_EQ(reply->outcome(), catalogpb::OK);
  }
  Slice UploadOutside(const std::string& bytes) {
    const auto slices = Outside<std::vector<Slice>>([&](const Writer& writer, auto done) {
      const std::shared_ptr<Upload> upload = writer.extents.BeginUpload(bytes.size());
      kept_.push_back(upload);
      upload->Write(bytes, nullptr);
      upload->Finish(std::move(done));
    });
    return slices.value().at(0);
  }
  // Returns the object's list.
  pb::SliceList PutOutside(const std::string& name, const Slice& slice) {
    catalogpb::Write write;
    catalogpb::AccessKey& key = *write.mutable_add_access_key();
    key.set_id("id");
    key.set_secret("secret");
    key.set_name("name");
    key.set_account("account");
    CHECK(Write(0, write).ok());
    write.set_create_bucket(true);
    WriteOutside(write);
    write.set_key(name);
    SetSlice(slice, write.mutable_put()->mutable_body()->add_slices());
    WriteOutside(write);
    catalogpb::Read read;
    read.mutable_caller()->set_access_key("id");
    read.set_bucket("bucket");
    read.set_key(name);
    read.mutable_get();
    const auto found = Outside<catalogpb::ReadReply>(
        [&](const Writer& writer, auto done) { writer.client.Read(read, std::move(done)); });
    return found->range().list();
  }
  // Each member's connection stays open from call to call.
  Result<Caller::Reply> CallMember(size_t i, FrameType type, const std::string& fields) {
    std::optional<Result<Caller::Reply>> reply;
    outside_.process()->Post([&] {
      if (!caller_) caller_.emplace(remote_->port());
      caller_->Call({"m" + std::to_string(i) + ":2390"}, {}, type, fields,
                    [&](Result<Caller::Reply> given) { reply = std::move(given); });
    });
    CHECK(Until([&] { return reply.has_value(); }));
    return *std::move(reply);
  }
  StatusCode CodeOf(FrameType type, const std::string& fields, size_t member = 0) {
    const Result<Caller::Reply> reply = CallMember(member, type, fields);
    const bool of_store = reply.ok() && type >= FrameType::kVisit && type <= FrameType::kPermit;
    return of_store ? DecodeOutcome(reply->fields).status().code() : reply.status().code();
  }
  StatusCode CodeOf(const pb::LedgerCommand& command) {
    return CodeOf(FrameType::kPropose, EncodeCommand(command));
  }
  // Why m0 breaks a chain of its own disk.
  StatusCode CodeOfOpen(ExtentId extent) {
    struct Events final : ChainLink::Events {
      void OnDurable(uint32_t) override {}
      void OnBroken(DiskId, const Status& why) override { code = why.code(); }
      StatusCode code = StatusCode::kOk;
    };
    const auto events = std::make_shared<Events>();
    kept_.push_back(events);
    const Place place = PlaceOnFirst(extent);
    outside_.process()->Post(
        [&] { kept_.emplace_back(OpenChain(remote_->port(), nullptr, extent, {place}, *events)); });
    world_.RunFor(env::milliseconds(500));
    return events->code;
  }
  Place PlaceOnFirst(ExtentId extent) {
    pb::ExtentRecord record;
    CHECK(ReadRecord(StoreOf(0)->store(), LedgerKey::Extent(extent.number), &record).value());
    const NodeRecords nodes = ReadNodes(StoreOf(0)->store());
    return PlaceOf(*std::ranges::find(record.copies(), nodes[0].disks(0).id(), &pb::Copy::disk),
                   nodes);
  }
  std::string FirstBlockOf(ExtentId extent) {
    const Place place = PlaceOnFirst(extent);
    return EncodeFields(place.disk, CopyId{extent, place.generation}, BlockRange{0, 1}, false);
  }

  env::sim::Host& outside_ = world_.AddHost("w");
  std::unique_ptr<Remote> remote_;
  // Until the external client dies.
  std::optional<Caller> caller_;
  std::vector<std::shared_ptr<void>> kept_;
};

TEST_F(RemoteTest, OneExternalClientWritesAnObjectAndAnotherReadsItsBytes) {
  StartAll();
  const std::string bytes(3000, 'x');
  const Slice slice = UploadOutside(bytes);
  PutOutside("key", slice);

  outside_.Kill(env::sim::CrashKind::kProcess);
  world_.RunFor(env::seconds(30));
  Token token = NewToken();
  token.name = "m2";
  StartExternalClient(token);
  EXPECT_EQ(remote_->contact().near, "m2");
  const auto read = Outside<std::vector<SharedBytes>>([&](const Writer& writer, auto done) {
    const std::shared_ptr<Download> download = writer.extents.BeginDownload({slice});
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
  const Status refused = ProposeOutside(EncodeCommand(DamageCommand({}, {}))).status();
  EXPECT_EQ(refused.code(), StatusCode::kUnavailable);
  EXPECT_FALSE(refused.outcome_unknown()) << "it has reached nobody";
  ASSERT_TRUE(StartNodes());
  EXPECT_TRUE(ProposeOutside(EncodeCommand(DamageCommand({}, {}))).ok());
}

TEST_F(RemoteTest, AnotherSecretOpensNothing) {
  ASSERT_TRUE(StartNodes());
  Token token = NewToken();
  token.key.secret[0] ^= 1;
  StartExternalClient(token);
  EXPECT_EQ(remote_->status().code(), StatusCode::kUnauthenticated);
  EXPECT_EQ(ReadOutside().code(), StatusCode::kUnavailable);
}

TEST_F(RemoteTest, AGatewayMayAskWhetherBlocksAreLive) {
  StartAll();
  const auto answer = Outside<std::string>([&](const Writer& writer, auto done) {
    writer.client.Inspect(EncodeLivenessQuestion(1 << 20, {0, 1}), std::move(done));
  });
  ASSERT_EQ(answer.status(), OkStatus());
  EXPECT_EQ(*answer, kSomeBlocksDead);
}

TEST_F(RemoteTest, BadRequestsAreRefusedAndTheLinkStays) {
  StartAll();
  const std::string alarm = alarm::RaiseCommand({alarm::Type::kCorrupt, NodeId(1)});
  EXPECT_EQ(ProposeOutside(alarm).status().code(), kDenied);
  EXPECT_EQ(ProposeOutside("").status().code(), kDenied);
  EXPECT_EQ(ProposeOutside(std::string(kMaxMessageBytes + 1, 'h')).status().reason(),
            Reason::kRequestTooLarge);
  for (const std::string& question :
       {EncodeInspection(Inspection::kLocate), EncodeInspection(Inspection::kReview) + "short"}) {
    const auto answer = Outside<std::string>(
        [&](const Writer& writer, auto done) { writer.client.Inspect(question, std::move(done)); });
    EXPECT_EQ(answer.status(), command::Malformed());
  }
  EXPECT_EQ(ReadOutside(), OkStatus());
}

TEST_F(RemoteTest, AnExternalClientServesItsOwnCallsAlsoLongOnes) {
  constexpr FrameType kEcho{48}, kOther{49};
  ASSERT_TRUE(StartNodes());
  StartExternalClient(NewToken(pb::TokenRecord::WORKER), PeerKind::kWorker);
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
  EXPECT_EQ(call(kOther).status().code(), kDenied);
  EXPECT_EQ(CodeOf(kEcho, ""), StatusCode::kUnimplemented);
}

// All numbers are tried, so this also covers those without a row.
TEST_F(RemoteTest, EachKindIsRefusedAllThatTheTableDenies) {
  ASSERT_TRUE(StartNodes());
  for (const PeerKind kind : {PeerKind::kDataNode, PeerKind::kWorker, PeerKind::kGateway}) {
    StartExternalClient(NewToken(static_cast<pb::TokenRecord::Use>(kind)), kind);
    const auto expect = [&](Deed deed, FrameType type, const std::string& fields) {
      if (AccessOf({.kind = kind}, deed) != Access::kNo) return;
      EXPECT_EQ(CodeOf(type, fields), kDenied)
          << NameOfKind(kind) << " " << int{deed.layer} << " " << deed.number;
    };
    for (uint8_t n = 0; n < 128; ++n) {
      const FrameType type{n};
      if (type >= FrameType::kPing && type != FrameType::kMore) expect({Deed::kFrame, n}, type, "");
      expect({Deed::kCommand, n}, FrameType::kPropose, EncodeFields(n));
      expect({Deed::kQuery, n}, FrameType::kAskLeader, EncodeFields(n));
      expect({Deed::kInspection, n}, FrameType::kInspect, EncodeFields(n));
      expect({Deed::kPermit, n}, FrameType::kPermit, EncodeFields(uint64_t{1}, n, ExtentId()));
      // The field with that number, as an empty message and as a 0.
      for (const uint32_t wire_type : {2, 0}) {
        if (n > 0)
          expect({Deed::kLedger, n}, FrameType::kPropose,
                 codec::Encode(kLedgerCommand, n * 8U + wire_type, 0U));
      }
    }
    catalogpb::Read read;
    read.mutable_caller()->set_is_operator(true);
    read.set_list_access_keys(true);
    EXPECT_EQ(CodeOf(FrameType::kCatalogRead, read.SerializeAsString()), kDenied);
    catalogpb::Batch batch;
    *batch.add_writes()->mutable_caller() = read.caller();
    EXPECT_EQ(CodeOf(FrameType::kPropose, EncodeBatch(batch)), kDenied);
    read.clear_caller();
    read.set_get_access_key(true);
    expect({Deed::kCatalog, Deed::kForClient}, FrameType::kCatalogRead, read.SerializeAsString());
    EXPECT_EQ(remote_->status(), OkStatus());
  }
}

TEST_F(RemoteTest, ARevokedTokenLosesItsOpenConnections) {
  StartAll();
  const std::string block = FirstBlockOf(UploadOutside("bytes").extent);
  const std::string ports = EncodeInspection(Inspection::kPorts);
  EXPECT_EQ(CodeOf(FrameType::kRead, block), StatusCode::kOk);
  EXPECT_EQ(CodeOf(FrameType::kInspect, ports, 2), StatusCode::kOk);
  const Token next = NewToken();
  pb::TokenChange change;
  change.set_revoke("w");
  change.set_revoke_id(remote_->port().key.token);
  Change(change);
  EXPECT_NE(CodeOf(FrameType::kInspect, ports, 2), StatusCode::kOk);
  world_.RunFor(env::seconds(2));
  EXPECT_NE(CodeOf(FrameType::kRead, block), StatusCode::kOk);
  EXPECT_EQ(remote_->status().code(), StatusCode::kUnauthenticated);

  Token edited = next;
  edited.key.secret = remote_->port().key.secret;
  Token shared = next;  // with the secret that the tokens of 0.3.0 had
  shared.key.token = 0;
  shared.key.secret = ReadLedgerState(StoreOf(0)->store()).secret();
  for (const Token& token : {edited, shared, next}) {
    StartExternalClient(token);
    EXPECT_EQ(remote_->status().ok(), token.key.secret == next.key.secret);
  }
}

TEST_F(RemoteTest, ADataNodeReachesNothingOfOtherDisks) {
  StartAll();
  const ExtentId extent = UploadOutside("bytes").extent;
  const Token token = NewToken(pb::TokenRecord::UNUSED);
  StartExternalClient(token, PeerKind::kDataNode);
  EXPECT_EQ(CodeOf(FrameType::kRead, FirstBlockOf(extent)), kDenied);
  EXPECT_EQ(CodeOfOpen(extent), kDenied);
  const Place place = PlaceOnFirst(extent);
  EXPECT_EQ(CodeOf(DamageCommand({extent, place.generation}, place.disk)), kDenied);
  pb::LedgerCommand command;
  pb::NodeRecord& node = *command.mutable_register_node() = ReadNodes(StoreOf(0)->store())[0];
  EXPECT_EQ(CodeOf(command), kDenied);
  node.set_standalone(true);
  EXPECT_EQ(CodeOf(command), StatusCode::kAlreadyExists);
  node.set_name("w");
  EXPECT_EQ(CodeOf(command), StatusCode::kFailedPrecondition);
  for (const PeerKind other : {PeerKind::kWorker, PeerKind::kGateway}) {
    StartExternalClient(token, other);
    EXPECT_EQ(remote_->status().code(), StatusCode::kUnauthenticated);
  }
}

TEST_F(RemoteTest, AWorkerGetsOnlyItsInputOfASharedBlock) {
  StartAll();
  const ExtentId extent = UploadOutside("inputother").extent;
  const pb::SliceList input = PutOutside("input", {extent, 0, 5});
  const pb::SliceList other = PutOutside("other", {extent, 5, 5});
  const auto lists = std::make_shared<std::vector<uint64_t>>(1, input.id());
  for (size_t i = 0; i < kMembers; ++i) {
    StoreOf(i)->SetQueryHandler(kWorkerQuery, [lists](Term, std::string_view, auto answer) {
      answer(codec::Encode(*lists));
    });
  }
  StartExternalClient(NewToken(pb::TokenRecord::WORKER), PeerKind::kWorker);
  const auto read = [&](DataRange wanted) {
    const auto reply =
        CallMember(0, FrameType::kReadInput, EncodeFields(InputRead{extent, {0, 1}, {wanted}}));
    if (reply.ok()) return std::string(reply->blocks.view().substr(0, 10));
    return reply.status().code() == kDenied ? "denied" : reply.status().message();
  };
  EXPECT_EQ(read({0, 5}), "input" + std::string(5, '\0'));
  EXPECT_EQ(read({0, 6}), "denied");
  EXPECT_EQ(CodeOf(FrameType::kRead, FirstBlockOf(extent)), kDenied);
  catalogpb::Read slices;
  *slices.mutable_get_slices()->mutable_list() = other;
  EXPECT_EQ(CodeOf(FrameType::kCatalogRead, slices.SerializeAsString()), kDenied);
  lists->push_back(other.id());
  EXPECT_EQ(read({0, 10}), "inputother") << "a new task need not wait for the old permit's end";
  lists->clear();
  world_.RunFor(env::seconds(5));
  EXPECT_EQ(read({0, 5}), "denied");
  EXPECT_EQ(CodeOf(FrameType::kInspect, EncodeInspection(Inspection::kLocate, {&extent, 1})),
            StatusCode::kUnavailable);
}

TEST_F(RemoteTest, AWorkerWritesOnlyInItsOwnSession) {
  StartAll();
  const ExtentId extent = UploadOutside("bytes").extent;
  const uint64_t session = remote_->writer().session.id().value;
  StartExternalClient(NewToken(pb::TokenRecord::WORKER), PeerKind::kWorker);
  EXPECT_NE(UploadOutside("its own").extent, extent);
  EXPECT_EQ(CodeOfOpen(extent), kDenied);
  pb::LedgerCommand command;
  command.mutable_create_extent()->set_session(session);
  EXPECT_EQ(CodeOf(command), kDenied);
  command.mutable_seal()->set_session(session);
  EXPECT_EQ(CodeOf(command), kDenied);
  command.mutable_release()->set_session(session);
  EXPECT_EQ(CodeOf(command), kDenied);
  EXPECT_EQ(CodeOf(DamageCommand({extent, 1}, PlaceOnFirst(extent).disk)), kDenied);
  const lease::Query query{command::QueryKind::kKeepAlive, static_cast<int64_t>(session)};
  EXPECT_EQ(CodeOf(FrameType::kAskLeader, lease::Encode(query)), kDenied);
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
                    {ClusterId(0xab), 7, std::string(kPortSecretBytes, '\xf0'), 12},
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
  const std::string old = std::string(text).erase(text.find("id: 12\n"), 7);
  EXPECT_EQ(ParseToken(old).status().message(), "it is a token of 0.3.0, and those work no more");
}

}  // namespace
}  // namespace cairn::objects::remote_test
