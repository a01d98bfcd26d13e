// The fixture for tests of the client: a scripted gateway, and a kernel that only takes notes.
#pragma once

#include <gtest/gtest.h>

#include <algorithm>
#include <list>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "src/env/sim/process.h"
#include "src/services/mount/client/client.h"
#include "src/services/mount/client/flags.h"
#include "src/services/mount/wire/channel.h"

namespace cairn::mount::client_test {

using env::milliseconds;
using env::seconds;

inline constexpr uint64_t kFirstFile = 100;

inline std::string NameOf(uint64_t file) { return "file-" + std::to_string(1'000'000 + file); }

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
    if (notes_releases) releases.push_back(release);
    Send(wire::Released{release.call});
  }
  void Answer(const wire::Goodbye&) { Send(wire::Farewell{wire::Farewell::Cause::kSessionEnded}); }
  void Answer(const wire::Read& read) { channels.back().Send(wire::Data{read.call}); }
  void Answer(const wire::Change& change) {
    if (confirms) Send(wire::Confirmed{applied = change.number});
  }
  void Answer(const wire::LockRequest& request) {
    last_request = request;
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
  bool upgraded = true, notes_releases = false;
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
  std::vector<wire::Release> releases;
  wire::LockRequest last_request;
};

// It keeps the last reply.
struct NotingKernel final : Kernel {
  void Reply(Request, int code) override { error = code; }
  void ReplyAttributes(Request, const Attributes& given) override {
    only_for_caller = given.only_for_caller;
    size = given.inode->size;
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
    with_attributes = std::ranges::count_if(entries, [](const DirectoryEntry& entry) {
      return entry.named.attributes.inode != nullptr;
    });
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
    ++attribute_drops;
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
  uint64_t next_offset = 0, size = 0, attribute_drops = 0, with_attributes = 0;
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

}  // namespace cairn::mount::client_test
