// The client against a scripted gateway: what it sends, and when. sim/mount checks its results.
#include "src/services/mount/client/client.h"

#include <gtest/gtest.h>
#include <malloc.h>

#include <cerrno>
#include <list>
#include <map>

#include "src/env/sim/process.h"
#include "src/services/mount/client/flags.h"
#include "src/services/mount/client/snapshot_inodes.h"
#include "src/services/mount/wire/channel.h"

namespace cairn::mount::client_test {

using env::milliseconds;
using env::seconds;

constexpr uint64_t kFirstFile = 100;

std::string NameOf(uint64_t file) { return "file-" + std::to_string(1'000'000 + file); }

// It grants all that is wanted. Its root has `files` files of 1 MiB, and never changes.
struct ScriptedGateway final : wire::Channel::Handler {
  void OnFrame(wire::Frame&& frame, SharedBytes /*data*/) override {
    ++frames[frame.index()];
    if (!silent) std::visit([this](const auto& held) { this->Answer(held); }, frame);
  }
  void OnEnd(const Status& /*why*/) override {}

  void Send(const wire::Frame& frame) { control->Send(frame); }
  void Answer(const auto& /*frame*/) {}
  void Answer(const wire::Hello& hello) {
    control = &channels.back();
    if (refusal) return Send(*refusal);
    if (hello.password != password) return Send(wire::Farewell{wire::Farewell::Cause::kDenied});
    if (hello.session == SessionId()) ++session.value, applied = 0;
    Send(wire::Welcome{{life, 1}, session, applied, 10'000, hello.read_only, "", root});
  }
  void Answer(const wire::KeepAlive& ask) {
    Send(wire::Alive{returning ? 0 : ask.call,
                     {.full = full, .upgraded = upgraded, .full_subtrees = full_subtrees}});
  }
  void Answer(const wire::Release& release) {
    for (const wire::Release::Lock& lock : release.locks) kept[lock.id.ino] = lock.keep;
    Send(wire::Released{release.call});
  }
  void Answer(const wire::Goodbye&) { Send(wire::Farewell{wire::Farewell::Cause::kSessionEnded}); }
  void Answer(const wire::Read& read) { channels.back().Send(wire::Data{read.call}); }
  void Answer(const wire::Change& change) {
    if (confirms) Send(wire::Confirmed{applied = change.number});
  }
  void Answer(const wire::LockRequest& request) {
    for (const wire::LockRequest::Lock& lock : request.locks) {
      Inode inode{.mode = 0100640, .uid = 1, .gid = 1, .links = 1};
      inode.stored = inode.size = file_bytes;
      if (lock.id.ino == kRootIno) inode = {.mode = 040777, .links = 2, .size = files};
      if (inodes.contains(lock.id.ino)) inode = inodes.at(lock.id.ino);
      Send(wire::Granted{lock.id, lock.mode, ++grant, inode.mode == 0, inode});
      if (extra_grant && lock.id.ino != kRootIno)
        Send(wire::Granted{{Ino(99)}, LockMode::kExclusive, ++grant, false, inode});
    }
  }
  void Answer(const wire::List& list) {
    wire::Listed listed{list.call};
    if (list.directory == wire::kSnapshotsIno) return Send(wire::Listed{list.call, snapshots});
    for (uint64_t i = 0; i < files && !listed.more; ++i) {
      if (NameOf(i) >= list.from)
        listed.entries.emplace_back(NameOf(i), Entry{Ino(kFirstFile + i)});
      listed.more = listed.entries.size() == list.limit;
    }
    Send(listed);
  }
  void Answer(const wire::Inspect& inspect) {
    Send(wire::Inspected{
        .call = inspect.call, .gone = snapshots.empty(), .inode = {.mode = 040755, .links = 2}});
  }
  template <class Frame>
  size_t Count() {
    return frames[wire::Frame(Frame()).index()];
  }

  uint64_t files = 0, file_bytes = 1 << 20;
  uint64_t life = 1;
  Ino root = kRootIno;
  std::map<Ino, Inode> inodes;  // that differ; with mode 0, it is gone
  bool silent = false, confirms = true, full = false, returning = false, extra_grant = false;
  bool upgraded = true;
  std::vector<std::pair<std::string, Entry>> snapshots;
  std::vector<Ino> full_subtrees;
  std::optional<wire::Farewell> refusal;
  std::string password;

  std::unique_ptr<env::Listener> listener;
  std::list<wire::Channel> channels;
  wire::Channel* control = nullptr;
  SessionId session;
  uint64_t applied = 0, grant = kBirthGrant;
  std::map<size_t, size_t> frames;
  std::map<Ino, LockMode> kept;  // at the last release
};

// It keeps the last reply.
struct NotingKernel final : Kernel {
  void Reply(Request, int code) override { error = code; }
  void ReplyAttributes(Request, const Attributes& given) override {
    only_for_caller = given.only_for_caller;
    error = 0;
  }
  bool ReplyNamed(Request r, const Named& to) override { return ReplyCreated(r, to, opened); }
  bool ReplyOpened(Request r, const Opened& to) override { return ReplyCreated(r, {}, to); }
  bool ReplyCreated(Request, const Named& given, const Opened& to) override {
    named = given;
    opened = to;
    error = 0;
    return true;
  }
  void ReplyBytes(Request, std::span<const std::string_view>) override { error = 0; }
  void ReplyWritten(Request, size_t) override { error = 0; }
  size_t ReplyEntries(Request, std::span<const DirectoryEntry> entries) override {
    names.clear();
    for (const DirectoryEntry& entry : entries) names.emplace_back(entry.name);
    if (!entries.empty()) next_offset = entries.back().next_offset;
    error = 0;
    return entries.size();
  }
  void ReplySize(Request, size_t) override { error = 0; }
  void ReplyFileLock(Request, const FileLock*) override { error = 0; }
  void ReplySpace(Request, const wire::Space&) override { error = 0; }
  void ReplyOffset(Request, uint64_t) override { error = 0; }
  Credentials CallerOf(Request) override { return caller; }
  bool CanPrune() const override { return can_prune; }
  void Prune(Ino ino) override { pruned = ino; }
  uint64_t PageBytes() const override { return 4096; }
  std::optional<bool> IsInGroup(Request, uint32_t) override { return in_group; }
  void DropAttributes(Ino, absl::AnyInvocable<void(bool)> done) override {
    loop->Post([then = std::move(done)]() mutable { then(true); });
  }
  void DropName(Ino, std::string, env::Task done) override { loop->Post(std::move(done)); }
  void DropPages(Ino, uint64_t, uint64_t, env::Task done) override {
    loop->Schedule(loop->Now() + drop_time, std::move(done));
  }
  void StoreByte(Ino, uint64_t, char, env::Task done) override { loop->Post(std::move(done)); }

  env::Executor* loop = nullptr;
  env::Duration drop_time{0};
  std::optional<bool> in_group = false;
  bool can_prune = false, only_for_caller = false;
  Credentials caller;
  Ino pruned;
  std::optional<int> error;
  Opened opened;
  Named named;
  std::vector<std::string> names;
  uint64_t next_offset = 0;
};

class Mount : public testing::Test {
 protected:
  static constexpr Request kRequest{1};
  static constexpr int kWaits = -1;

  ~Mount() override { world_.hosts()[0]->Kill(env::sim::CrashKind::kProcess); }

  Status Start() {
    std::optional<Status> started;
    process_ = &world_.AddHost("a").Start([&](env::sim::Process& process) {
      env::Network& network = process.env().network;
      gateway_->listener = *network.Listen({"a:1"}, [this](std::unique_ptr<env::Stream> stream) {
        gateway_->channels.emplace_back(*process_, std::move(stream), *gateway_);
      });
      kernel_.loop = &process;
      client_.emplace(process, network, kernel_, options_);
      client_->Start([&](const Status& s) { started = s; }, [this](const Status& s) { end_ = s; });
      process.OnDeath([this] {
        client_.reset();
        gateway_.reset();
      });
    });
    world_.RunUntil(env::Time::Never(), [&] { return started.has_value(); });
    return *started;
  }

  // These return the errno, or kWaits.
  int Await(env::Duration timeout) {
    world_.RunUntil(world_.now() + timeout, [this] { return kernel_.error.has_value(); });
    return kernel_.error.value_or(kWaits);
  }
  int Do(env::Task request, env::Duration timeout = seconds(1)) {
    kernel_.error.reset();
    process_->Post(std::move(request));
    return Await(timeout);
  }
  int Create(const std::string& name, int flags = kOpenReadWrite, uint32_t uid = 0) {
    kernel_.caller = {uid, uid};
    return Do([&] { client_->Create(kRequest, kRootIno, name, {0644}, flags); });
  }
  int Write(uint64_t offset, WriteFlags flags = {}) {
    return Do([&] { client_->Write(kRequest, handle(), offset, "0123456789", flags); });
  }
  int ReadFirstPage() {
    return Do([&] { client_->Read(kRequest, handle(), 0, 4096); });
  }
  // Its page has 10 bytes, and padding.
  void OpenShortFile(int flags) {
    gateway_->files = 1;
    gateway_->file_bytes = 10;
    ASSERT_TRUE(Start().ok());
    ASSERT_EQ(Create(NameOf(0)), 0);
    ASSERT_EQ(ReadFirstPage(), 0);
    ASSERT_EQ(Do([&] { client_->Open(kRequest, Ino(kFirstFile), flags); }), 0);
  }
  int Sync() {
    return Do([&] { client_->Sync(kRequest, handle()); });
  }
  int Close(HandleId file) {
    return Do([&] { client_->Flush(kRequest, file, 0); });
  }
  int Confirm(uint64_t number) {
    return Do([&] { gateway_->Send(wire::Confirmed{gateway_->applied = number}); });
  }
  std::vector<std::string> ListFrom(uint64_t offset, size_t most) {
    EXPECT_EQ(Do([&] { client_->ReadDirectory(kRequest, handle(), offset, most, false); }), 0);
    return kernel_.names;
  }
  int Lookup(Ino directory, std::string_view name) {
    return Do([&] { client_->Lookup(kRequest, directory, name); });
  }
  int OpenRoot() {
    return Do([&] { client_->OpenDirectory(kRequest, kRootIno); });
  }
  // Replaces the client with one that knows nothing.
  void Remount() {
    bool started = false;
    process_->Post([&] {
      client_.emplace(*process_, process_->env().network, kernel_, options_);
      client_->Start([&](const Status& s) { started = s.ok(); }, [](const Status&) {});
    });
    world_.RunUntil(env::Time::Never(), [&] { return started; });
  }
  void EndSession(wire::Farewell::Cause cause) {
    process_->Post([this, cause] { gateway_->Send(wire::Farewell{cause, "it is over"}); });
    world_.RunFor(seconds(1));
  }
  HandleId handle() const { return kernel_.opened.handle; }

  env::sim::World world_{1};
  env::sim::Process* process_ = nullptr;
  ClientOptions options_{.name = "home", .gateways = {{"a:2"}, {"a:1"}}};
  std::optional<ScriptedGateway> gateway_{std::in_place};
  NotingKernel kernel_;
  std::optional<Client> client_;
  std::optional<Status> end_;
};

TEST_F(Mount, SaysWhatToDoIfNoMemberAnswers) {
  options_.gateways = {{"a:2"}};
  const Status status = Start();
  EXPECT_NE(status.message().find("a:2"), std::string::npos) << status;
  EXPECT_NE(status.message().find("--listen-mount-urls"), std::string::npos) << status;
}

TEST_F(Mount, RefusesAFileSystemOfFormat4) {
  options_.gateways = {{"a:1"}};
  gateway_->upgraded = false;
  const Status status = Start();
  EXPECT_NE(status.message().find("upgrade all members"), std::string::npos) << status;
}

TEST_F(Mount, PassesARefusalOn) {
  gateway_->refusal = {wire::Farewell::Cause::kDenied, "wrong password"};
  EXPECT_EQ(Start(), Status(StatusCode::kPermissionDenied, "wrong password"));
}

TEST_F(Mount, MergesAdjacentWritesAndSyncsThem) {
  ASSERT_TRUE(Start().ok());
  ASSERT_EQ(Create("new"), 0);
  for (uint64_t i = 0; i < 20; ++i) ASSERT_EQ(Write(10 * i), 0);
  EXPECT_EQ(Sync(), 0);
  EXPECT_EQ(gateway_->applied, 2u);
  EXPECT_EQ(gateway_->Count<wire::LockRequest>(), 1u);
}

TEST_F(Mount, ReportsALossUntilTheHandleIsClosed) {
  ASSERT_TRUE(Start().ok());
  gateway_->files = 1;
  gateway_->confirms = false;
  ASSERT_EQ(Create(NameOf(0)), 0);
  ASSERT_EQ(Write(0), 0);
  EndSession(wire::Farewell::Cause::kSessionEnded);
  EXPECT_EQ(Write(0), EIO);
  ASSERT_EQ(Create(NameOf(0)), 0);
  EXPECT_EQ(Sync(), EIO) << "the inode has lost an item";
  EXPECT_EQ(Sync(), 0);
}

TEST_F(Mount, ALossFailsTheSyncOfOtherFilesAndTheStop) {
  gateway_->files = 1;
  ASSERT_TRUE(Start().ok());
  ASSERT_EQ(Create(NameOf(0)), 0);
  const HandleId bystander = handle();
  gateway_->confirms = false;
  ASSERT_EQ(Create("new"), 0);
  EndSession(wire::Farewell::Cause::kSessionEnded);
  ASSERT_EQ(Create(NameOf(0)), 0);
  EXPECT_EQ(Sync(), EIO) << "the first after the loss";
  EXPECT_EQ(Sync(), 0);
  EXPECT_EQ(Do([&] { client_->Sync(kRequest, bystander); }), EIO) << "it was open";
  ASSERT_EQ(Do([&] { client_->OpenDirectory(kRequest, kRootIno); }), 0);
  EXPECT_EQ(Sync(), EIO) << "it is above the loss";
  EXPECT_EQ(Sync(), 0);
  Do([&] { client_->Stop(seconds(1), [&](const Status& s) { end_ = s; }); }, seconds(2));
  EXPECT_EQ(end_.value().code(), StatusCode::kDataLoss);
}

TEST_F(Mount, CloseOfAChangedFileWaitsForAllChanges) {
  OpenShortFile(kOpenReadOnly);
  const HandleId read = handle();
  gateway_->confirms = false;
  ASSERT_EQ(Create("new"), 0);
  ASSERT_EQ(Write(0), 0);
  ASSERT_EQ(Do([&] { client_->Make(kRequest, kRootIno, "folder", {040755}); }), 0);
  EXPECT_EQ(Close(read), 0);
  EXPECT_EQ(Close(handle()), kWaits);
  EXPECT_EQ(Do([&] { client_->Interrupt(kRequest); }, seconds(5)), kWaits);
  EXPECT_EQ(Confirm(2), kWaits);
  EXPECT_EQ(Confirm(3), 0);

  // As for `fchmod`, the kernel names no handle.
  ASSERT_EQ(Do([&] { client_->Open(kRequest, Ino(kFirstFile), kOpenReadWrite); }), 0);
  ASSERT_EQ(Do([&] { client_->SetAttributes(kRequest, {Ino(kFirstFile), 0600}, {}); }), 0);
  EXPECT_EQ(Close(handle()), kWaits);
  EXPECT_EQ(Do([&] { client_->Interrupt(kRequest, /*fatal=*/true); }), EINTR);
}

TEST_F(Mount, CloseAndSyncfsReportAnEarlierLossButLeaveItToFsync) {
  ASSERT_TRUE(Start().ok());
  gateway_->confirms = false;
  ASSERT_EQ(Do([&] { client_->Make(kRequest, kRootIno, "folder", {040755}); }), 0);
  EXPECT_EQ(Do([&] { client_->SyncAll(kRequest); }), kWaits);
  EndSession(wire::Farewell::Cause::kSessionEnded);
  EXPECT_EQ(kernel_.error, EIO);
  gateway_->confirms = true;
  ASSERT_EQ(Create("first"), 0);
  EXPECT_EQ(Close(handle()), EIO);
  EXPECT_EQ(Close(handle()), EIO) << "a shell ignores the first";
  ASSERT_EQ(Create("second"), 0);
  EXPECT_EQ(Close(handle()), 0);
  EXPECT_EQ(Do([&] { client_->SyncAll(kRequest); }), EIO);
  EXPECT_EQ(Sync(), EIO);
  EXPECT_EQ(Do([&] { client_->SyncAll(kRequest); }), 0);
}

TEST_F(Mount, TheTimerOfAClosedFileDoesNotSplitTheNext) {
  options_.journal_delay = milliseconds(200);
  ASSERT_TRUE(Start().ok());
  ASSERT_EQ(Create("first"), 0);
  ASSERT_EQ(Close(handle()), 0);
  world_.RunFor(milliseconds(100));
  ASSERT_EQ(Create("second"), 0);
  world_.RunFor(milliseconds(150));
  EXPECT_EQ(gateway_->applied, 1u);
  world_.RunFor(milliseconds(150));
  EXPECT_EQ(gateway_->applied, 2u);
}

TEST_F(Mount, AReadOnlyMountGivesNoFileLockThatTheClusterCannotRecord) {
  options_.read_only = true;
  ASSERT_TRUE(Start().ok());
  ASSERT_EQ(Do([&] { client_->Open(kRequest, Ino(kFirstFile), kOpenReadOnly); }), 0);
  const auto lock = [&] { client_->SetFileLock(kRequest, handle(), {}, Client::Locking::kTry); };
  EXPECT_EQ(Do(lock), ENOLCK);
  gateway_->full_subtrees = {wire::kSeventhFormatMark};
  world_.RunFor(seconds(3));
  EXPECT_EQ(Do(lock), 0);
}

TEST_F(Mount, ChangesAndEvenAScratchCloseWaitOnceTheLinkIsDown) {
  options_.sync_close = false;
  ASSERT_TRUE(Start().ok());
  gateway_->confirms = false;
  ASSERT_EQ(Create("new"), 0);
  EXPECT_EQ(Close(handle()), 0);
  gateway_->refusal.emplace();
  EndSession(wire::Farewell::Cause::kElsewhere);
  EXPECT_EQ(Do([&] { client_->Lookup(kRequest, kRootIno, "new"); }), 0) << "the lease lasts";
  EXPECT_EQ(Write(0), kWaits);
  EXPECT_EQ(Do([&] { client_->Flush(Request(2), handle(), 0); }), kWaits);
  gateway_->refusal.reset();
  EXPECT_EQ(Await(seconds(1)), 0) << "the write";
  EXPECT_EQ(Do([] {}), kWaits);
  EndSession(wire::Farewell::Cause::kSessionEnded);
  EXPECT_EQ(kernel_.error, EIO) << "the close";
}

TEST_F(Mount, StaysWithAGatewayThatWithholdsTheLease) {
  ASSERT_TRUE(Start().ok());
  gateway_->silent = true;
  world_.RunFor(seconds(10));
  gateway_->silent = false;
  gateway_->returning = true;
  world_.RunFor(seconds(5));
  const uint64_t links = client_->stats().links;
  ASSERT_EQ(Create("new"), kWaits);
  EXPECT_EQ(Await(seconds(10)), kWaits);
  gateway_->returning = false;
  EXPECT_EQ(Await(seconds(1)), 0);
  EXPECT_EQ(client_->stats().links, links);
}

TEST_F(Mount, ARefusedUserGetsEaccesUntilThePasswordIsRight) {
  options_.new_password = [this] { return options_.password; };
  ASSERT_TRUE(Start().ok());
  gateway_->password = "new";
  EndSession(wire::Farewell::Cause::kElsewhere);
  ASSERT_EQ(Create("new"), kWaits);
  EXPECT_EQ(Await(2 * options_.denial_timeout), EACCES);
  EXPECT_EQ(Create("new"), EACCES);
  options_.password = "new";
  world_.RunFor(seconds(3));
  EXPECT_EQ(Create("new"), 0);
}

TEST_F(Mount, APauseIsConfirmedOnceAllIsSavedAndOutlastsItsLink) {
  ASSERT_TRUE(Start().ok());
  gateway_->confirms = false;
  ASSERT_EQ(Create("new"), 0);
  gateway_->full_subtrees = {Ino(wire::kPauseMarks + 1), wire::kSeventhFormatMark};
  world_.RunFor(seconds(3));
  EXPECT_EQ(Write(0), kWaits);
  EXPECT_EQ(gateway_->Count<wire::Paused>(), 0u);
  gateway_->confirms = true;
  for (const size_t links : {1u, 2u}) {
    EndSession(wire::Farewell::Cause::kElsewhere);
    EXPECT_EQ(Await(seconds(3)), kWaits);
    EXPECT_EQ(gateway_->Count<wire::Paused>(), links);
    EXPECT_EQ(gateway_->applied, 1u);
  }
  gateway_->full_subtrees = {wire::kSeventhFormatMark};
  EXPECT_EQ(Await(seconds(3)), 0);
}

TEST_F(Mount, CallsFailAndTheStopEndsOnceTheSiteNoLongerServes) {
  ASSERT_TRUE(Start().ok());
  gateway_->confirms = false;
  ASSERT_EQ(Create("new"), 0);
  gateway_->refusal = {wire::Farewell::Cause::kFenced, "another site has taken over"};
  EndSession(wire::Farewell::Cause::kElsewhere);
  ASSERT_EQ(Write(0), kWaits);
  EXPECT_EQ(Await(2 * options_.denial_timeout), EROFS);
  EXPECT_EQ(Sync(), EIO);
  Do([&] { client_->Stop(std::chrono::hours(24), [&](const Status& s) { end_ = s; }); },
     seconds(1));
  EXPECT_EQ(end_.value().code(), StatusCode::kDataLoss);
}

TEST_F(Mount, FailsOnceTheFileSystemIsGone) {
  ASSERT_TRUE(Start().ok());
  EndSession(wire::Farewell::Cause::kNotFound);
  EXPECT_EQ(end_, Status(StatusCode::kNotFound, "it is over"));
  EXPECT_EQ(Create("new"), EIO);
}

TEST_F(Mount, ASignalEndsOnlyALongWait) {
  ASSERT_TRUE(Start().ok());
  gateway_->silent = true;
  ASSERT_EQ(Create("new"), kWaits);
  EXPECT_EQ(Do([&] { client_->Interrupt(kRequest); }), kWaits);
  EXPECT_EQ(Await(options_.interrupt_after), EINTR);
  ASSERT_EQ(Create("new"), kWaits);
  EXPECT_EQ(Do([&] { client_->Interrupt(kRequest, true); }), EINTR);
}

TEST_F(Mount, StopCountsWhatIsUnconfirmed) {
  ASSERT_TRUE(Start().ok());
  gateway_->confirms = false;
  ASSERT_EQ(Create("new"), 0);
  ASSERT_EQ(Sync(), kWaits);
  EXPECT_EQ(Do([&] { client_->Stop(seconds(1), [&](const Status& s) { end_ = s; }); }), ENOTCONN);
  world_.RunFor(seconds(2));
  EXPECT_EQ(end_.value().code(), StatusCode::kDataLoss);
  EXPECT_EQ(gateway_->Count<wire::Goodbye>(), 0u);
}

TEST_F(Mount, AFullFileSystemStillDeletes) {
  gateway_->full = true;
  gateway_->files = 1;
  ASSERT_TRUE(Start().ok());
  EXPECT_EQ(Create("new"), ENOSPC);
  ASSERT_EQ(Create(NameOf(0), kOpenReadWrite | kOpenTruncate), 0);
  EXPECT_EQ(Write(0), ENOSPC);
  EXPECT_EQ(Do([&] { client_->Unlink(kRequest, kRootIno, NameOf(0)); }), 0);
}

TEST_F(Mount, CreateChecksTheModeOfAFileThatExistsByNow) {
  gateway_->files = 1;
  ASSERT_TRUE(Start().ok());
  EXPECT_EQ(Create(NameOf(0), kOpenReadWrite | kOpenExclusive), EEXIST);
  EXPECT_EQ(Create(NameOf(0), kOpenReadWrite, 1), 0);
  EXPECT_EQ(Create(NameOf(0), kOpenReadOnly, 2), EACCES);
  kernel_.in_group = true;
  EXPECT_EQ(Create(NameOf(0), kOpenReadOnly, 2), 0);
  EXPECT_EQ(Create(NameOf(0), kOpenReadOnly | kOpenTruncate, 2), EACCES);
  kernel_.in_group.reset();
  EXPECT_EQ(Create(NameOf(0), kOpenReadOnly, 2), ESTALE) << "the kernel knows the groups";
  EXPECT_EQ(Create(NameOf(0), kOpenReadWrite, 1), 0);
}

// The kernel sends these only if its cached names are stale.
TEST_F(Mount, RenamingAFileOntoItselfMakesTheKernelLookAgain) {
  gateway_->files = 1;
  ASSERT_TRUE(Start().ok());
  const auto rename = [&](item::Rename::How how) {
    const auto flags = static_cast<uint32_t>(how);
    return Do([&] { client_->Rename(kRequest, kRootIno, NameOf(0), kRootIno, NameOf(0), flags); });
  };
  EXPECT_EQ(rename(item::Rename::How::kReplace), ESTALE);
  EXPECT_EQ(rename(item::Rename::How::kExchange), ESTALE);
  EXPECT_EQ(rename(item::Rename::How::kNoReplace), EEXIST);
}

TEST_F(Mount, KeepsTheNameOfANewDirectoryAfterARevocation) {
  ASSERT_TRUE(Start().ok());
  EXPECT_EQ(Do([&] { client_->Lookup(kRequest, kRootIno, "new"); }), 0);
  process_->Post([this] { gateway_->Send(wire::Revoke{{kRootIno}, gateway_->grant}); });
  world_.RunFor(milliseconds(100));
  EXPECT_EQ(Do([&] { client_->Make(kRequest, kRootIno, "new", {040755}); }), 0);
  EXPECT_EQ(Do([&] { client_->GetAttributes(kRequest, kRootIno, false); }), 0);
  EXPECT_EQ(client_->stats().names_dropped, 0u);
}

TEST_F(Mount, KeepsAPinOnAFileThatIsOpenedWhileItsLockIsGivenUp) {
  gateway_->files = 1;
  options_.max_locks = 1;
  ASSERT_TRUE(Start().ok());
  // The second grant comes before the call runs again, and pushes the file's lock out.
  gateway_->extra_grant = true;
  ASSERT_EQ(Create(NameOf(0)), 0);
  world_.RunFor(milliseconds(100));
  EXPECT_EQ(gateway_->kept.at(Ino(kFirstFile)), LockMode::kPin);
}

TEST_F(Mount, KeepsAPinUntilTheKernelForgets) {
  gateway_->files = 2;
  ASSERT_TRUE(Start().ok());
  for (const uint64_t file : {0U, 1U}) {
    const Ino ino(kFirstFile + file);
    kernel_.can_prune = file == 1;
    ASSERT_EQ(Do([&] { client_->Lookup(kRequest, kRootIno, NameOf(file)); }), 0);
    Do([&] { gateway_->Send(wire::Revoke{{ino}, gateway_->grant}); }, 4 * options_.pin);
    EXPECT_EQ(gateway_->kept.at(ino), kernel_.can_prune ? LockMode::kPin : LockMode::kNone);
    EXPECT_EQ(kernel_.pruned == ino, kernel_.can_prune);
    Do([&] { client_->Forget(ino, 1); });
    EXPECT_EQ(gateway_->kept.at(ino), LockMode::kNone);
  }
}

TEST_F(Mount, AStaleNameInAnOldKernelKeepsNoDeletedFile) {
  gateway_->files = 2;
  ASSERT_TRUE(Start().ok());
  for (const uint64_t file : {0U, 1U}) {
    const Ino ino(kFirstFile + file);
    const bool renamed_elsewhere = file == 1;
    ASSERT_EQ(Do([&] { client_->Lookup(kRequest, kRootIno, NameOf(file)); }), 0);
    if (renamed_elsewhere) Do([&] { gateway_->Send(wire::Revoke{{ino}, gateway_->grant}); });
    ASSERT_EQ(Do([&] { client_->Unlink(kRequest, kRootIno, NameOf(file)); }), 0);
    world_.RunFor(4 * options_.pin);
    EXPECT_EQ(gateway_->kept.at(ino), renamed_elsewhere ? LockMode::kNone : LockMode::kPin);
  }
}

TEST_F(Mount, AWriteDropsPagesThatAnotherThreadMayHaveReadMeanwhile) {
  gateway_->files = 1;
  ASSERT_TRUE(Start().ok());
  ASSERT_EQ(Create(NameOf(0)), 0);
  const auto drops_after = [&](uint32_t reader, uint64_t offset) {
    kernel_.caller.thread = reader;
    EXPECT_EQ(Do([&] { client_->Read(kRequest, handle(), offset, 4096); }), 0);
    kernel_.caller.thread = 1;
    EXPECT_EQ(Write(0), 0);
    return client_->stats().pages_dropped;
  };
  EXPECT_EQ(drops_after(1, 0), 0u);
  EXPECT_EQ(drops_after(2, 4096), 0u);
  EXPECT_EQ(drops_after(2, 0), 1u);
}

TEST_F(Mount, AnAppendWaitsUntilThePaddedPageIsGone) {
  OpenShortFile(kOpenWriteOnly | kOpenAppend);
  kernel_.drop_time = seconds(2);
  ASSERT_EQ(Write(10, {.append = true}), kWaits);
  EXPECT_EQ(Await(seconds(2)), 0);
  EXPECT_EQ(Write(20, {.append = true}), 0) << "nobody has read the page again";
  ASSERT_EQ(Do([&] { client_->GetAttributes(kRequest, Ino(kFirstFile), true); }), 0);
  EXPECT_TRUE(kernel_.only_for_caller) << "the writer raises the size";
}

TEST_F(Mount, NoReplyTellsOfRemoteGrowthUntilThePaddedPageIsGone) {
  OpenShortFile(kOpenReadOnly);
  const Ino ino(kFirstFile);
  kernel_.drop_time = seconds(6);
  gateway_->file_bytes = 20;
  Do([&] { gateway_->Send(wire::Revoke{{ino}, gateway_->grant}); });
  EXPECT_EQ(Do([&] { client_->GetAttributes(Request(2), ino, false); }), kWaits);
  EXPECT_EQ(Do([&] { client_->Lookup(Request(3), kRootIno, NameOf(0)); }), kWaits);
  EXPECT_EQ(Do([&] { client_->Link(Request(4), ino, kRootIno, "link"); }), kWaits);
  EXPECT_EQ(Create(NameOf(0)), kWaits);
  EXPECT_EQ(Await(seconds(2)), 0);
}

TEST_F(Mount, ACachedWriteWaitsOnlyBrieflyForADropThatItMayBlock) {
  options_.drop_timeout = seconds(2);
  OpenShortFile(kOpenWriteOnly);
  kernel_.drop_time = seconds(60);
  ASSERT_EQ(Write(10), kWaits);
  EXPECT_EQ(Await(options_.drop_timeout), 0);
}

TEST_F(Mount, ACachedWriteKeepsTheLastPageUnlessThatWasFetchedAgain) {
  ASSERT_TRUE(Start().ok());
  ASSERT_EQ(Create("log"), 0);
  ASSERT_EQ(Write(0), 0);
  for (const uint64_t drops : {0U, 1U}) {
    ASSERT_EQ(ReadFirstPage(), 0);
    ASSERT_EQ(Write(10 + 10 * drops), 0);
    EXPECT_EQ(client_->stats().pages_dropped, drops);
  }
}

TEST_F(Mount, AQuotaRefusesOnlyNetGrowth) {
  gateway_->full = true;
  gateway_->full_subtrees = {wire::kWholeFileSystem};
  gateway_->files = 2;
  ASSERT_TRUE(Start().ok());
  ASSERT_EQ(Create(NameOf(0)), 0);
  const uint64_t size = gateway_->file_bytes;
  EXPECT_EQ(Write(size - 10), 0);
  EXPECT_EQ(Write(size - 9), ENOSPC);
  const item::SetAttributes cut{.ino = Ino(kFirstFile), .size = size - 10};
  ASSERT_EQ(Do([&] { client_->SetAttributes(kRequest, cut, {}); }), 0);
  EXPECT_EQ(Write(size - 10), 0);
  EXPECT_EQ(Write(size), ENOSPC);
  ASSERT_EQ(Do([&] { client_->Unlink(kRequest, kRootIno, NameOf(1)); }), 0);
  EXPECT_EQ(Write(size), 0);
  world_.RunFor(5 * options_.pin);
  EXPECT_EQ(Write(size + 10), ENOSPC) << "by now the gateway has counted the removal";
}

TEST_F(Mount, MappedPagesWithoutRoomAreSavedOrReported) {
  gateway_->full = true;
  options_.journal_bytes = 1000;
  OpenShortFile(kOpenReadWrite);
  for (int i = 0; i < 100; ++i) ASSERT_EQ(Write(0, {.mapped = true}), 0);
  EXPECT_EQ(Sync(), 0);
  EXPECT_EQ(Write(0, {.mapped = true}), ENOSPC);
  ASSERT_EQ(Do([&] { client_->OpenDirectory(kRequest, kRootIno); }), 0);
  EXPECT_EQ(Sync(), EIO);
  Do([&] { client_->Stop(seconds(1), [&](const Status& s) { end_ = s; }); }, seconds(2));
  EXPECT_EQ(end_.value().code(), StatusCode::kDataLoss);
}

TEST_F(Mount, AListingSeeksBothWays) {
  gateway_->files = 9;
  options_.list_page = 3;
  ASSERT_TRUE(Start().ok());
  ASSERT_EQ(Do([&] { client_->OpenDirectory(kRequest, kRootIno); }), 0);
  EXPECT_EQ(ListFrom(0, 3), (std::vector<std::string>{".", "..", NameOf(0)}));
  const uint64_t early = kernel_.next_offset;
  EXPECT_EQ(ListFrom(early, 6).back(), NameOf(6));
  const uint64_t late = kernel_.next_offset;
  EXPECT_EQ(ListFrom(early, 2), (std::vector{NameOf(1), NameOf(2)}));
  EXPECT_EQ(ListFrom(late, 2), (std::vector{NameOf(7), NameOf(8)}));
  EXPECT_TRUE(ListFrom(kernel_.next_offset, 1).empty());
  EXPECT_TRUE(ListFrom(500, 1).empty());
}

TEST_F(Mount, AListingGoesOnInAnyHandleAfterItsNeighboursAreDeleted) {
  gateway_->files = 9;
  ASSERT_TRUE(Start().ok());
  ASSERT_EQ(OpenRoot(), 0);
  ASSERT_EQ(ListFrom(0, 6).back(), NameOf(3));
  for (const uint64_t file : {1U, 3U, 4U})
    ASSERT_EQ(Do([&] { client_->Unlink(kRequest, kRootIno, NameOf(file)); }), 0);
  ASSERT_EQ(OpenRoot(), 0);
  EXPECT_EQ(ListFrom(kernel_.next_offset, 1), std::vector{NameOf(5)});
}

TEST_F(Mount, AnotherMountSearchesOnceForAnOffset) {
  gateway_->files = 6000;
  ASSERT_TRUE(Start().ok());
  ASSERT_EQ(OpenRoot(), 0);
  ASSERT_EQ(ListFrom(2, 5000).back(), NameOf(4999));
  Remount();
  const uint64_t waited = client_->stats().calls_that_waited;
  for (uint64_t file = 5000; file < gateway_->files; file += 100) {
    ASSERT_EQ(OpenRoot(), 0);
    ASSERT_EQ(ListFrom(kernel_.next_offset, 100).front(), NameOf(file));
  }
  // A search this long would wait each time. The others wait for the lock, and for the last names.
  EXPECT_LE(client_->stats().calls_that_waited - waited, 3u);
}

TEST_F(Mount, AHandleHoldsOnlyForItsFileSystemAndFolder) {
  const Ino file(kFirstFile), folder(7);
  gateway_->files = 1;
  gateway_->inodes[folder] = {.mode = 040755, .links = 2, .parent = kRootIno};
  ASSERT_TRUE(Start().ok());
  ASSERT_EQ(Lookup(kRootIno, NameOf(0)), 0);
  const uint32_t generation = kernel_.named.generation;
  const auto holds = [&] {
    Remount();
    EXPECT_EQ(Lookup(file, "."), 0);
    return kernel_.named.attributes.ino == file && kernel_.named.generation == generation;
  };
  EXPECT_TRUE(holds());
  ASSERT_EQ(Lookup(folder, ".."), 0);
  EXPECT_EQ(kernel_.named.attributes.ino, kRootIno);
  EXPECT_EQ(kernel_.named.generation, 0u);
  gateway_->life = 2;
  EXPECT_FALSE(holds());
  gateway_->life = 1;
  gateway_->root = folder;
  EXPECT_FALSE(holds());
}

TEST_F(Mount, HandlesOfDeletedOrForgedInodesAreStale) {
  const Ino folder(7), outside(8), gone(9), orphan(10);
  gateway_->root = folder;
  gateway_->inodes = {{folder, {.mode = 040755, .links = 2, .parent = kRootIno}},
                      {outside, {.mode = 040755, .links = 2, .parent = kRootIno}},
                      {gone, {}},
                      {orphan, {.mode = 0100644}}};
  ASSERT_TRUE(Start().ok());
  for (const Ino ino : {gone, orphan, kRootIno, Ino(wire::kSnapshotsIno.value + 1),
                        Ino(0xa000'0123'4567'89ab), Ino(UINT64_MAX)})
    EXPECT_EQ(Lookup(ino, "."), ESTALE) << ino.value;
  EXPECT_EQ(Lookup(outside, ".."), ESTALE);
  EXPECT_EQ(Lookup(Ino(kFirstFile), ".."), ENOTDIR);
  ASSERT_EQ(Lookup(folder, ".."), 0);
  EXPECT_EQ(kernel_.named.attributes.ino, folder);
}

TEST_F(Mount, OnlyTheKernelsSearchForAPathListsTheSnapshots) {
  ASSERT_TRUE(Start().ok());
  const auto is_listed_for = [&](uint32_t thread) {
    kernel_.caller.thread = thread;
    EXPECT_EQ(OpenRoot(), 0);
    return ListFrom(0, 9).back() == ".snapshots";
  };
  kernel_.caller.thread = 1;
  ASSERT_EQ(Lookup(wire::kSnapshotsIno, ".."), 0);
  EXPECT_FALSE(is_listed_for(2));
  EXPECT_TRUE(is_listed_for(1));
  EXPECT_FALSE(is_listed_for(1));
}

TEST_F(Mount, WithDirsyncEachChangeButAWriteAwaitsItsCommit) {
  options_.dirsync = true;
  gateway_->files = 1;
  ASSERT_TRUE(Start().ok());
  ASSERT_EQ(Create(NameOf(0)), 0);
  gateway_->confirms = false;
  const Ino file(kFirstFile);
  const std::function<void()> changes[] = {
      [&] { client_->Make(kRequest, kRootIno, "folder", {040755}); },
      [&] { client_->Link(kRequest, file, kRootIno, "link"); },
      [&] { client_->Rename(kRequest, kRootIno, "link", kRootIno, "moved", 0); },
      [&] { client_->Unlink(kRequest, kRootIno, "moved"); },
      [&] { client_->RemoveDirectory(kRequest, kRootIno, "folder"); },
      [&] {
        client_->SetAttributes(kRequest, {file, 0600}, {});
      },
      [&] { client_->SetXattr(kRequest, file, "user.a", "b", 0); },
      [&] { client_->RemoveXattr(kRequest, file, "user.a"); },
      [&] { client_->Open(kRequest, file, kOpenReadWrite | kOpenTruncate); },
      [&] { client_->Allocate(kRequest, handle(), 0, 0, 10); },
      [&] { client_->Create(kRequest, kRootIno, "new", {0644}, kOpenReadWrite); }};
  for (const auto& change : changes) {
    ASSERT_EQ(Do(change), kWaits) << gateway_->applied;
    EXPECT_EQ(Do([&] { client_->Interrupt(kRequest); }, 2 * options_.interrupt_after), kWaits);
    ASSERT_EQ(Do([&] { gateway_->Send(wire::Confirmed{++gateway_->applied}); }), 0);
    ASSERT_EQ(gateway_->Count<wire::Change>(), gateway_->applied);
  }
  EXPECT_EQ(Write(0), 0);
  ASSERT_EQ(Create("lost"), kWaits);
  EndSession(wire::Farewell::Cause::kSessionEnded);
  EXPECT_EQ(Await(seconds(2)), EIO);
}

TEST_F(Mount, WithDirsyncConcurrentChangesLeaveTogether) {
  options_.dirsync = true;
  gateway_->confirms = false;
  ASSERT_TRUE(Start().ok());
  ASSERT_EQ(Create("new"), kWaits);
  EXPECT_EQ(Do([&] { client_->Make(Request(2), kRootIno, "folder", {040755}); }), kWaits);
  EXPECT_EQ(gateway_->Count<wire::Change>(), 2u);
}

TEST_F(Mount, ASynchronousWriteReportsALossThroughAnotherHandle) {
  gateway_->files = 1;
  gateway_->confirms = false;
  ASSERT_TRUE(Start().ok());
  ASSERT_EQ(Create(NameOf(0)), 0);
  ASSERT_EQ(Write(0), 0);
  EndSession(wire::Farewell::Cause::kSessionEnded);
  gateway_->confirms = true;
  ASSERT_EQ(Create(NameOf(0)), 0);
  EXPECT_EQ(Write(10, {.sync = true}), EIO);
  EXPECT_EQ(Write(10, {.sync = true}), 0);
}

TEST_F(Mount, AnAppendAtAStaleEndCorrectsTheKernelsSize) {
  OpenShortFile(kOpenWriteOnly | kOpenAppend);
  ASSERT_EQ(Write(10, {.append = true}), 0);
  EXPECT_EQ(client_->stats().sizes_stored, 0u);
  gateway_->file_bytes = 50;
  Do(
      [&] {
        gateway_->Send(wire::Revoke{{Ino(kFirstFile)}, gateway_->grant});
      },
      env::milliseconds(100));  // before the mount refreshes the size by itself
  ASSERT_EQ(Write(20, {.append = true}), 0);
  EXPECT_EQ(client_->stats().sizes_stored, 1u);
}

TEST_F(Mount, TellsTheKernelUnaskedThatAnOpenFileHasGrown) {
  OpenShortFile(kOpenReadOnly);
  gateway_->file_bytes = 50;
  Do([&] { gateway_->Send(wire::Revoke{{Ino(kFirstFile)}, gateway_->grant}); }, seconds(3));
  EXPECT_EQ(client_->stats().sizes_stored, 1u);
  const uint64_t requests = client_->stats().lock_requests;
  world_.RunFor(seconds(30));
  EXPECT_EQ(client_->stats().lock_requests, requests) << "the file rests";
}

TEST_F(Mount, CachesTheNamesOfSnapshotsOnlyUnderTheirLock) {
  gateway_->snapshots = {{"monday", {Ino(1), FileType::kDirectory}}};
  ASSERT_TRUE(Start().ok());
  const auto lists_for = [&](const std::string& name) {
    const size_t before = gateway_->Count<wire::List>();
    EXPECT_EQ(Do([&] { client_->Lookup(kRequest, wire::kSnapshotsIno, name); }), 0);
    return gateway_->Count<wire::List>() - before;
  };
  EXPECT_EQ(lists_for("monday"), 1u);
  EXPECT_EQ(lists_for("monday"), 0u);
  EXPECT_EQ(lists_for("tuesday"), 1u);
  EXPECT_EQ(lists_for("tuesday"), 1u);

  process_->Post([&] { gateway_->Send(wire::Revoke{{wire::kSnapshotsIno}, gateway_->grant}); });
  world_.RunFor(seconds(1));
  EXPECT_EQ(gateway_->kept.erase(wire::kSnapshotsIno), 1u);
  EXPECT_EQ(lists_for("monday"), 1u);
  world_.RunFor(seconds(12));
  EXPECT_EQ(gateway_->kept.erase(wire::kSnapshotsIno), 1u);
}

TEST(SnapshotInodes, NumbersDoNotDependOnTheOrderOfUse) {
  SnapshotInodes one, other;
  const Ino usual = MakeIno(SessionId(9000), 5'000'000),
            huge = MakeIno(SessionId(1 << 26), 1ULL << 35);
  for (const uint64_t snapshot : {1, 2, 30'000}) {
    for (const Ino ino : {kRootIno, usual, huge}) {
      const Ino local = one.ToLocal(snapshot, ino);
      EXPECT_GT(local, wire::kSnapshotsIno);
      EXPECT_EQ(one.ToStored(local).snapshot, snapshot);
      EXPECT_EQ(one.ToStored(local).ino, ino);
      EXPECT_EQ(other.ToStored(local).ino, ino != huge ? ino : Ino());
    }
  }
  EXPECT_EQ(other.ToLocal(2, usual), one.ToLocal(2, usual));
}

TEST_F(Mount, AsksAheadInAListing) {
  gateway_->files = 400;
  ASSERT_TRUE(Start().ok());
  ASSERT_EQ(Do([&] { client_->OpenDirectory(kRequest, kRootIno); }), 0);
  ListFrom(0, 500);
  ASSERT_EQ(Do([&] { client_->Lookup(kRequest, kRootIno, NameOf(300)); }), 0);
  EXPECT_EQ(client_->stats().lock_requests, 2u) << "one file in the middle";
  for (uint64_t i = 0; i < gateway_->files; ++i)
    ASSERT_EQ(Do([&] { client_->Lookup(kRequest, kRootIno, NameOf(i)); }), 0);
  EXPECT_EQ(gateway_->Count<wire::LockRequest>(), 5u);
}

TEST_F(Mount, ReadsAheadOnlyInOrder) {
  gateway_->files = 1;
  options_.read_block_bytes = 128 << 10;
  ASSERT_TRUE(Start().ok());
  ASSERT_EQ(Create(NameOf(0)), 0);
  const auto read = [&](uint64_t block) {
    ASSERT_EQ(Do([&] { client_->Read(kRequest, handle(), block << 14, 1 << 14); }), 0);
  };
  for (const uint64_t block : {9u, 3u, 30u}) read(block);
  EXPECT_EQ(gateway_->Count<wire::Read>(), 3u);
  for (uint64_t block = 0; block < 64; ++block) read(block);
  EXPECT_EQ(gateway_->Count<wire::Read>(), 3u + 2 + 8);
}

// A sixty-fourth of a million files, with the limit on locks in proportion. The kernel forgets none.
TEST_F(Mount, AMillionFilesFitIn512MiB) {
  constexpr size_t kScale = 64;
  options_.max_locks /= kScale;
  ASSERT_TRUE(Start().ok());
  const auto heap = [] { return mallinfo2().uordblks + mallinfo2().hblkhd; };
  const size_t before = heap();
  for (uint64_t i = 0; i < 1'000'000 / kScale; i += 125) {
    Do([&] {
      for (uint64_t j = i; j < i + 125; ++j)
        client_->Make(kRequest, kRootIno, NameOf(j), {0100644});
    });
    world_.RunFor(milliseconds(100));
  }
  EXPECT_EQ(gateway_->applied, 1'000'000 / kScale);
  EXPECT_LT(heap() - before, (384u << 20) / kScale) << "the rest is for the journal and for reads";
}

}  // namespace cairn::mount::client_test
