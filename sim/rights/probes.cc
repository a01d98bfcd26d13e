#include "sim/rights/probes.h"

#include <optional>

#include "sim/objects/caller.h"
#include "sim/rights/operator.h"
#include "src/services/mount/client/client.h"
#include "src/services/volumes/session/session.h"
#include "src/services/zookeeper/client/client.h"

namespace cairn::sim::rights {
namespace {

using env::sim::Process;

class Probe {
 public:
  Probe(Process& process, Judge& judge) : process_(process), judge_(judge) { Pause(); }
  virtual ~Probe() = default;

 protected:
  virtual void Next() = 0;
  void Pause() {
    process_.Schedule(process_.Now() + env::sim::Upto(process_.random(), env::milliseconds(200)),
                      [this] { Next(); });
  }
  // The next call follows the verdict.
  Judge::Verdict Begin(std::string_view what, bool stranger = false) {
    return [this, verdict = judge_.Begin(what, stranger)](bool succeeded) {
      verdict(succeeded);
      Pause();
    };
  }
  bool Writes() { return process_.random().Chance(0.5); }
  size_t AnyMember() { return process_.random().Below(judge_.options.members); }
  std::vector<env::Address> All(env::Address (*port)(size_t)) {
    std::vector<env::Address> all;
    for (size_t i = AnyMember(); all.size() < judge_.options.members; ++i)
      all.push_back(port(i % judge_.options.members));
    return all;
  }

  Process& process_;
  Judge& judge_;
};

class StoreProbe final : public Probe {
 public:
  // Without a store, it is a stranger who waits for the newest one.
  StoreProbe(Process& process, Judge& judge, std::string store, std::string_view what)
      : Probe(process, judge), store_(std::move(store)), what_(what) {}

 private:
  // It keeps its old token while it gets no new one.
  void Next() override {
    const bool stranger = store_.empty();
    const bool logs_in = !stranger && (token_.empty() || process_.random().Chance(0.05));
    connection_.emplace(
        process_, AnyMember(), token_,
        Connection::Metadata{{"cairn-store", stranger ? judge_.newest_store : store_}});
    const std::string_view key = Writes() ? "a" : "z";
    connection_->Call(logs_in    ? "Auth/Authenticate"
                      : Writes() ? "KV/Put"
                                 : "KV/Range",
                      logs_in ? MessageOf({kUser, kPassword}) : MessageOf({key}), env::seconds(2),
                      [this, logs_in, verdict = Begin(what_, stranger)](const Status& status,
                                                                        std::string_view answer) {
                        if (logs_in && status.ok()) token_ = TokenIn(answer);
                        verdict(status.ok());
                      });
  }

  const std::string store_;
  const std::string_view what_;
  std::string token_;
  std::optional<Connection> connection_;
};

class VolumeProbe final : public Probe {
 public:
  using Probe::Probe;

 private:
  volumes::SessionOptions Options() {
    volumes::SessionOptions options;
    options.volume = "db";
    options.endpoints = All([](size_t i) { return env::Address{Connection::ClientAddress(i)}; });
    options.user = kUser;
    options.password = kPassword;
    options.timeout = env::seconds(3);
    return options;
  }
  void Next() override {
    session_.End();
    const auto done = [verdict = Begin("transactions")](const Status& s) { verdict(s.ok()); };
    Writes() ? session_.BeginWriting([] {}, done) : session_.Begin(done);
  }

  volumes::Session session_{process_.env(), Options()};
};

class TreeProbe final : public Probe {
 public:
  using Probe::Probe;

 private:
  void Next() override {
    client_.Send(
        Writes() ? zookeeper::call::SetData("/", "x") : zookeeper::call::GetData("/"),
        [verdict = Begin("calls of ZooKeeper")](const auto& reply) { verdict(reply.ok()); });
  }

  zookeeper::Client client_{process_.env(),
                            {.servers = All(TreePortOf),
                             .session_timeout = env::seconds(6),
                             .digests = {std::string(kUser) + ":" + kPassword}}};
};

class BucketProbe final : public Probe {
 public:
  using Probe::Probe;

 private:
  void Next() override {
    caller_.Call({Writes() ? "PUT" : "GET", "/" + std::string(bucket::kBucket) + "/k"}, "",
                 {AnyMember(), env::seconds(2)},
                 [verdict = Begin("calls of S3")](const s3::ClientAnswer& answer) {
                   verdict(answer.status == 200);
                 });
  }

  bucket::Caller caller_{process_, kUsersKey};
};

// Opens the top folder, sets an xattr, and syncs. Its kernel caches nothing.
class MountProbe final : public Probe, private mount::Kernel {
 public:
  using Probe::Probe;

 private:
  using Request = mount::Request;
  static constexpr Request kOpen{1}, kChange{2}, kSync{3}, kRelease{4};

  void Next() override {
    verdict_ = Begin("syncs");
    if (started_ && !client_->read_only()) return client_->OpenDirectory(kOpen, mount::kRootIno);
    client_.emplace(process_, process_.env().network, static_cast<Kernel&>(*this),
                    mount::ClientOptions{.name = "home",
                                         .gateways = All(MountPortOf),
                                         .user = kUser,
                                         .password = kPassword,
                                         .denial_timeout = env::Duration(0)});
    client_->Start(
        [this](const Status& status) {
          started_ = status.ok();
          verdict_(started_);
        },
        [](const Status&) {});
  }
  bool ReplyOpened(Request, const mount::Opened& opened) override {
    handle_ = opened.handle;
    process_.Post([this] {
      client_->SetXattr(kChange, mount::kRootIno, "user.n", std::to_string(++changes_), 0);
    });
    return true;
  }
  void Reply(Request request, int error) override {
    if (request == kRelease) return;
    process_.Post([this, request, error] {
      if (request == kChange && error == 0) return client_->Sync(kSync, handle_);
      if (request != kOpen) client_->Release(kRelease, handle_);
      verdict_(error == 0);
    });
  }

  void ReplyAttributes(Request, const mount::Attributes&) override {}
  bool ReplyNamed(Request, const mount::Named&) override { return false; }
  bool ReplyCreated(Request, const mount::Named&, const mount::Opened&) override { return false; }
  void ReplyBytes(Request, std::span<const std::string_view>) override {}
  void ReplyWritten(Request, size_t) override {}
  size_t ReplyEntries(Request, std::span<const mount::DirectoryEntry>) override { return 0; }
  void ReplyOffset(Request, uint64_t) override {}
  mount::Credentials CallerOf(Request) override { return {}; }
  bool CanPrune() const override { return false; }
  void Prune(mount::Ino) override {}
  void ReplySize(Request, size_t) override {}
  void ReplyFileLock(Request, const mount::FileLock*) override {}
  void ReplySpace(Request, const mount::wire::Space&) override {}
  uint64_t PageBytes() const override { return 4096; }
  std::optional<bool> IsInGroup(Request, uint32_t) override { return false; }
  void DropAttributes(mount::Ino, absl::AnyInvocable<void(bool)> done) override {
    process_.Post([then = std::move(done)]() mutable { then(true); });
  }
  void DropName(mount::Ino, std::string, absl::AnyInvocable<void()> done) override {
    process_.Post(std::move(done));
  }
  void DropPages(mount::Ino, uint64_t, uint64_t, absl::AnyInvocable<void()> done) override {
    process_.Post(std::move(done));
  }
  void StoreByte(mount::Ino, uint64_t, char, absl::AnyInvocable<void()> done) override {
    process_.Post(std::move(done));
  }

  std::optional<mount::Client> client_;
  bool started_ = false;
  Judge::Verdict verdict_;
  mount::HandleId handle_;
  uint64_t changes_ = 0;
};

}  // namespace

std::vector<std::shared_ptr<void>> StartProbes(Process& process, Judge& judge) {
  return {std::make_shared<StoreProbe>(process, judge, "shop", "calls of a store"),
          std::make_shared<StoreProbe>(process, judge, "big", "calls of shards"),
          std::make_shared<StoreProbe>(process, judge, "", "calls of a stranger"),
          std::make_shared<VolumeProbe>(process, judge),
          std::make_shared<TreeProbe>(process, judge),
          std::make_shared<BucketProbe>(process, judge),
          std::make_shared<MountProbe>(process, judge)};
}

}  // namespace cairn::sim::rights
