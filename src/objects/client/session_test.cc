#include "src/objects/client/session.h"

#include <gtest/gtest.h>

#include <optional>

#include "src/objects/client/client.h"
#include "src/objects/client/inspections.h"
#include "src/objects/client/keyring.h"
#include "src/objects/client/liveness.h"
#include "src/objects/ledger/key_table.h"
#include "src/objects/ledger/ledger_harness.h"
#include "src/store/lease/query.h"

namespace cairn::objects::session_test {

// Applies commands to a ledger, or holds them back and says that their outcome is unknown.
class DirectClient final : public Client {
 public:
  explicit DirectClient(LedgerHarness& ledger) : ledger_(ledger) {}

  void Propose(std::string command, Done<std::string> done) override {
    if (!cut_off) return Answer(ledger_.Apply(command), std::move(done));
    late.push_back(std::move(command));
    Answer(Status::OutcomeUnknown(StatusCode::kUnavailable, "cut off"), std::move(done));
  }
  void AskLeader(std::string query, Done<std::string> done) override {
    const auto lease = ledger_.lessor().Find(lease::DecodeQuery(query)->id);
    Answer(lease::EncodeKeepAliveAnswer(lease ? lease->ttl : 0), std::move(done));
  }
  void ReadStore(StoreReadFunction reader, Done<std::string> done) override {
    if (!read_error.ok()) return Answer(read_error, std::move(done));
    Answer(reader(ledger_.store()), std::move(done));
  }
  void SetSession(Session*) override {}
  void Attach(replica::Replica&, mvcc::Store&, mvcc::SortedFiles*,
              const membership::MajorityClock&) override {}
  void SetServes(bool) override {}
  void Detach() override {}
  bool serves() const override { return true; }
  void Read(catalogpb::Read, Done<catalogpb::ReadReply>) override {}
  void Write(catalogpb::Write, Done<catalogpb::WriteReply>) override {}

  bool cut_off = false;
  Status read_error;
  std::vector<std::string> late;

 private:
  void Answer(Result<std::string> answer, Done<std::string> done) {
    ledger_.executor().Post(
        [answer = std::move(answer), done = std::move(done)]() mutable { done(answer); });
  }

  LedgerHarness& ledger_;
};

class Writer final : public Extents {
 public:
  std::unique_ptr<Upload> BeginUpload(std::optional<uint64_t>) override { return nullptr; }
  std::unique_ptr<Download> BeginDownload(std::vector<Slice>) override { return nullptr; }
  void Retire(ExtentId extent) override { retired.insert(extent); }
  void OnSessionEnded() override { ++ended; }

  std::set<ExtentId> retired;
  int ended = 0;
};

class SessionTest : public testing::Test {
 protected:
  SessionTest() { session_->SetExtents(&writer_); }

  void Run(int seconds) { ledger_.world().RunFor(env::seconds(seconds)); }
  template <class T, class Call>
  Result<T> Await(Call call) {
    std::optional<Result<T>> result;
    call([&](Result<T> r) { result.emplace(std::move(r)); });
    EXPECT_TRUE(ledger_.world().RunUntil(ledger_.world().now() + env::seconds(5),
                                         [&] { return result.has_value(); }));
    return *std::move(result);
  }
  Result<Chain> Create() {
    return Await<Chain>([&](Done<Chain> done) { session_->Create({}, std::move(done)); });
  }
  Result<Chain> Locate(ExtentId extent) {
    return Await<Chain>([&](Done<Chain> done) { session_->Locate(extent, std::move(done)); });
  }

  LedgerHarness ledger_;
  DirectClient client_{ledger_};
  Writer writer_;
  const std::unique_ptr<Session> session_ =
      Session::Make(ledger_.executor(), client_, {.node = "n2"});
};

TEST_F(SessionTest, SealsAndReleasesAreRepeated) {
  const Chain chain = *Create();
  EXPECT_EQ(chain.places.front(), (Place{DiskId(2), 1, {"a2"}}));
  EXPECT_EQ(Locate(chain.extent)->places, chain.places);
  client_.cut_off = true;
  session_->Seal(chain.extent, 5);
  session_->Release(chain.extent);
  Run(1);
  client_.cut_off = false;
  Run(1);
  EXPECT_EQ(ledger_.Extent(chain.extent).blocks(), 5u);
  EXPECT_EQ(Locate(chain.extent).status().code(), StatusCode::kNotFound);
}

TEST_F(SessionTest, AnUnknownOutcomeLeavesNothingHeld) {
  Run(1);
  for (const bool before_the_release : {true, false}) {
    client_.cut_off = true;
    EXPECT_EQ(Create().status().code(), StatusCode::kUnavailable);
    client_.cut_off = false;
    if (!before_the_release) Run(1);
    EXPECT_EQ(ledger_.Apply(client_.late.back()).ok(), before_the_release);
    Run(1);
    EXPECT_TRUE(ledger_.Table('h').empty());
  }
}

TEST_F(SessionTest, AnotherOpensWhenItHasEnded) {
  EXPECT_TRUE(Create().ok());
  const SessionId first = session_->id();
  ledger_.Expire(first);
  Run(3);
  EXPECT_EQ(writer_.ended, 1);
  EXPECT_GT(session_->id(), first);
  EXPECT_EQ(ledger_.Extent(Create()->extent).session(), session_->id().value);
}

TEST_F(SessionTest, AnOpenExtentWithDamageIsRetired) {
  const Chain sound = *Create(), damaged = *Create();
  const LogIndex before = ledger_.store().applied().index;
  for (int i = 0; i < 10; ++i) session_->ReportDamage({damaged.extent, 1}, DiskId(2), {0, 1});
  Run(30);
  EXPECT_EQ(ledger_.store().applied().index, before.Next());
  EXPECT_EQ(writer_.retired, std::set{damaged.extent});
  EXPECT_EQ(Locate(damaged.extent)->places.back().disk, DiskId(2));
}

// A released extent. Block 0 has more references than one step of a search reads. Block 1 is dead, and
// the last reference names the blocks 2 and 3.
class DamageReportTest : public SessionTest {
 protected:
  DamageReportTest() {
    for (int i = 0; i < 5; ++i) Name(std::vector(500, Slice{extent_, 0, 1}));
    Name({{extent_, 2 * kBlockDataBytes, kBlockDataBytes + 1}});
    session_->Seal(extent_, 4);
    session_->Release(extent_);
    Run(1);
  }
  void Name(const std::vector<Slice>& slices) {
    EXPECT_TRUE(ledger_.Name(session_->id(), slices).ok());
  }
  void Report(uint64_t disk, BlockRange wanted) {
    session_->ReportDamage({extent_, 1}, DiskId(disk), wanted);
  }
  // The disks whose copies count as damaged a second later.
  std::set<uint64_t> Damaged() {
    Run(1);
    std::set<uint64_t> disks;
    const pb::ExtentRecord record = ledger_.Extent(extent_);
    for (const pb::Copy& copy : record.copies()) {
      if (copy.state() != pb::Copy::GOOD) disks.insert(copy.disk());
    }
    return disks;
  }

  const ExtentId extent_ = Create()->extent;
};

TEST_F(DamageReportTest, AReadOfDeadBlocksDoesNotCount) {
  Report(1, {1, 2});
  Report(2, {0, 4});
  Report(3, {2, 4});
  EXPECT_EQ(Damaged(), std::set<uint64_t>{3});
  Report(1, {0, 1});
  EXPECT_EQ(Damaged(), (std::set<uint64_t>{1, 3}));
}

TEST_F(DamageReportTest, ItWaitsForTheStore) {
  client_.read_error = {StatusCode::kUnavailable, "no leader"};
  Report(1, {0, 1});
  Report(2, {1, 2});
  EXPECT_TRUE(Damaged().empty());
  client_.read_error = {StatusCode::kDataLoss, Reason::kCorrupt, "the alarm is raised"};
  EXPECT_TRUE(Damaged().empty());
  client_.read_error = OkStatus();
  EXPECT_EQ(Damaged(), std::set<uint64_t>{1});
}

TEST_F(DamageReportTest, AnOldMemberGetsItUnchecked) {
  client_.read_error = {StatusCode::kPermissionDenied, "a gateway may not make the call 8"};
  Report(1, {1, 2});
  EXPECT_EQ(Damaged(), std::set<uint64_t>{1});
}

TEST_F(DamageReportTest, OddQuestionsGetAnAnswerOrARefusal) {
  const auto ask = [&](const std::string& text) { return AnswerInspection(ledger_.store(), text); };
  EXPECT_EQ(*ask(EncodeLivenessQuestion(extent_.number + 1, {0, 1})), kSomeBlocksDead);
  const std::string whole = EncodeLivenessQuestion(extent_.number, {0, 1});
  for (const std::string& bad : {whole.substr(0, 1), whole.substr(0, whole.size() - 1), whole + "x",
                                 EncodeLivenessQuestion(extent_.number, {2, 1}),
                                 EncodeLivenessQuestion(extent_.number, {0, kExtentBlocks + 1})}) {
    EXPECT_EQ(ask(bad).status().code(), StatusCode::kInvalidArgument);
  }
}

TEST_F(SessionTest, APinLastsAsLongAsItsHandle) {
  const ExtentId extent = Create()->extent;
  const pb::SliceList list = *ledger_.Name(session_->id(), {{extent, 0, 1}});
  std::unique_ptr<Held> pin = *Await<std::unique_ptr<Held>>(
      [&](Done<std::unique_ptr<Held>> done) { session_->Pin(list, std::move(done)); });
  Run(1);
  EXPECT_EQ(ledger_.Table('n').size(), 1u);
  pin.reset();
  Run(1);
  EXPECT_TRUE(ledger_.Table('n').empty());
}

TEST_F(SessionTest, ALoopNeedNotHaveSeenTheKeyOfARotationInTheFile) {
  env::FileSystem& files = ledger_.stores().host().process()->env().files;
  const auto write_keys = [&](const std::string& digits) {
    std::string text;
    for (const char digit : digits) text += std::string(64, digit) + "\n";
    EXPECT_TRUE(env::ReplaceFile(files, "/master.key", text).ok());
  };
  const auto rotate = [&] {
    pb::LedgerCommand command;
    *command.mutable_add_key() = *AddDataKey(
        ReadWrappedKeys(ledger_.store()), ReadMasterKeys(files, "/master.key"), ledger_.executor());
    ledger_.Must(command);
    return command.add_key().keys().rbegin()->id();
  };
  write_keys("a");
  rotate();
  LastMasters last_masters;
  SessionOptions options{.node = "n2",
                         .master_key_file = "/master.key",
                         .files = &files,
                         .last_masters = &last_masters};
  const auto early = Session::Make(ledger_.executor(), client_, options);
  options.keep_alive = env::seconds(5);
  const auto late = Session::Make(ledger_.executor(), client_, options);
  Run(1);
  write_keys("ab");
  Run(2);  // only `early` reads the file
  const uint64_t newest = rotate();
  write_keys("c");
  Run(3);
  EXPECT_EQ(early->keyring()->keys().newest(), newest);
  EXPECT_EQ(late->keyring()->keys().newest(), newest);
}

}  // namespace cairn::objects::session_test
