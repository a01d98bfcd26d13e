// For tests: the services over a real store and the real front end, in a simulated world. The test
// controls the replica and acts as a client.
#pragma once

#include <gtest/gtest.h>

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "src/cluster/leader/lease_duties.h"
#include "src/env/sim/process.h"
#include "src/env/sim/world.h"
#include "src/net/http/client/client.h"
#include "src/services/etcd/etcd_api.h"
#include "src/services/etcd/json/json_gateway.h"
#include "src/services/etcd/state/machine.h"
#include "src/services/etcd/state/watch_event.h"
#include "src/store/mvcc/files/failing_files_harness.h"
#include "src/store/mvcc/tables/table_files.h"

namespace cairn::etcd {

inline constexpr ClusterId kCluster{0xc1};
inline constexpr NodeId kSelf{0x11};
inline constexpr NodeId kOther{0x22};

// A group of one member that commits immediately unless the test says otherwise.
class FakeReplica final : public replica::Replica {
 public:
  FakeReplica(env::Executor& executor, apply::Applier& machine)
      : executor_(executor), machine_(machine) {}

  // Set by the test.
  NodeId leader_now = kSelf;
  Status health_now;
  Status propose_error, read_error, ask_error, transfer_error, conf_error;
  raft::ConfState conf;
  env::Duration propose_delay{0}, read_delay{0};
  bool hold = false;                 // reads and writes are not answered
  size_t largest_answer = 64 << 20;  // the leader's limit; a larger answer does not arrive
  raft::NodeStatus node;
  QueryHandler query_handler;
  std::function<void()> after_read;  // runs once, right after the next read is answered
  // Read by the test.
  int proposals = 0, reads = 0;
  env::Duration last_timeout{0};  // from the call to its deadline
  std::string last_command;
  NodeId transferred_to;

  void Propose(std::string_view command, env::Time deadline, ProposeDone done) override {
    ++proposals;
    last_timeout = deadline - executor_.Now();
    last_command = command;
    if (hold) return;
    if (!propose_error.ok()) {
      return executor_.Post([done = std::move(done), s = propose_error]() mutable { done(s); });
    }
    auto commit = [this, text = std::string(command), done = std::move(done)]() mutable {
      apply::Applier::Reply reply =
          machine_.Apply({term(), machine_.applied().index.Next()}, text, true);
      while (!reply.has_value()) reply = machine_.Continue();
      done(*std::move(reply));
    };
    if (propose_delay == env::Duration(0)) return executor_.Post(std::move(commit));
    executor_.Schedule(executor_.Now() + propose_delay, std::move(commit));
  }
  void ReadIndex(env::Time deadline, ReadDone done) override {
    ++reads;
    last_timeout = deadline - executor_.Now();
    if (hold) return;
    auto answer = [this, done = std::move(done), s = read_error]() mutable {
      done(s);
      if (after_read) std::exchange(after_read, nullptr)();
    };
    if (read_delay == env::Duration(0)) return executor_.Post(std::move(answer));
    executor_.Schedule(executor_.Now() + read_delay, std::move(answer));
  }
  void AskLeader(std::string_view query, env::Time deadline, QueryDone done) override {
    last_timeout = deadline - executor_.Now();
    if (hold) return;
    executor_.Post([this, text = std::string(query), done = std::move(done)]() mutable {
      if (!ask_error.ok()) return done(ask_error);
      query_handler(term(), text,
                    [this, done = std::move(done)](Result<std::string> answer) mutable {
                      if (!answer.ok() || answer->size() <= largest_answer) done(std::move(answer));
                    });
    });
  }
  void SetQueryHandler(QueryHandler handler) override { query_handler = std::move(handler); }
  void SetDelayedQueryObserver(DelayedQueryObserver) override {}
  // Accepts every change unless conf_error is set.
  void ProposeConfChange(std::string_view command, env::Time, ProposeDone done) override {
    executor_.Post([this, text = std::string(command), done = std::move(done)]() mutable {
      if (!conf_error.ok()) return done(conf_error);
      const raft::EntryId id{term(), machine_.applied().index.Next()};
      done(machine_.ApplyConf(id, conf, text, true));
    });
  }
  void SetConfHandler(ConfHandler) override {}
  Status UndoConfChange(std::string_view) override { return OkStatus(); }
  std::vector<replica::UnappliedConf> UnappliedConfs() const override { return {}; }
  void SetConfObserver(Observer) override {}
  void Campaign() override {}
  void TransferLeadership(NodeId to, TransferDone done) override {
    transferred_to = to;
    executor_.Post([done = std::move(done), s = transfer_error]() mutable { done(s); });
  }
  void SetSnapshotHooks(replica::SnapshotHooks*) override {}
  void OfferSnapshot(NodeId, const raft::Snapshot&) override {}
  void SnapshotFailed(NodeId, LogIndex) override {}
  void HoldLog(std::optional<LogIndex>) override {}
  Status health() const override { return health_now; }
  void Stop(const Status& why) override { health_now = why; }
  raft::NodeStatus status() const override {
    raft::NodeStatus status = node;
    status.leader = leader_now;
    status.term = term();
    return status;
  }
  NodeId leader() const override { return leader_now; }
  Term term() const override { return Term(7); }
  replica::Stats stats() const override {
    return {.proposals_committed = 99, .proposals_applied = 99};
  }
  void SetObserver(Observer) override {}
  void OnFrame(NodeId, uint8_t, SharedBytes) override {}
  void OnPeerConnected(NodeId) override {}
  void OnPeerDisconnected(NodeId, const Status&) override {}

 private:
  env::Executor& executor_;
  apply::Applier& machine_;
};

// Files whose reads take time when the caller may wait for the disk.
class SlowFiles final : public mvcc::ForwardingFiles {
 public:
  SlowFiles(std::unique_ptr<SortedFiles> files, env::sim::Process& process,
            const env::Duration* read_time)
      : ForwardingFiles(std::move(files)), process_(process), read_time_(read_time) {}
  Result<bool> Get(mvcc::Family family, std::string_view key, std::string* value) override {
    process_.Spend(*read_time_);
    return ForwardingFiles::Get(family, key, value);
  }

 private:
  env::sim::Process& process_;
  const env::Duration* const read_time_;
};

// So small that the store cannot answer from memory and must read its files.
inline constexpr mvcc::StoreOptions kStoreOptions{.key_table_bytes = 4 << 10};

// The server's process.
struct ServerLife {
  Status files_error;                // every read of the store's files fails with it
  env::Duration read_time{0};        // for one key, when the caller may wait for the disk
  std::vector<Status> failed_reads;  // reported by the services
  int store_checks = 0;              // wanted by the services
  Damage damage;
  DurationHistogram syncs{ApiStats::kDiskBounds};
  std::unique_ptr<mvcc::Store> store;
  std::unique_ptr<mvcc::WatchHub> watch_hub;
  std::unique_ptr<membership::Cluster> cluster;
  std::unique_ptr<alarm::Alarms> alarms;
  std::unique_ptr<auth::Directory> directory;
  std::unique_ptr<lease::Lessor> lessor;
  std::unique_ptr<version::Versions> versions;
  std::unique_ptr<Machine> machine;
  std::unique_ptr<apply::Applier> applier;
  std::unique_ptr<FakeReplica> replica;
  std::unique_ptr<leader::LeaseDuties> leases;
  std::unique_ptr<auth::Login> login;
  std::unique_ptr<http::Server> http;
  std::unique_ptr<EtcdApi> api;
  std::unique_ptr<JsonGateway> gateway;

  static transport::PeerStats StatsOfOther() {
    transport::PeerStats peer;
    peer.peer = kOther;
    peer.connected = true;
    peer.bytes_sent = 5;
    peer.bytes_received = 6;
    peer.frames_dropped = 7;
    peer.round_trips.Observe(env::microseconds(150));
    return peer;
  }
  // `begins`: the replica has not caught up until read_error is Ok.
  void Start(env::sim::Process& process, const Limits& limits, bool learner, bool begins,
             const http::Options& http_options) {
    auto opened = mvcc::tables::Open(process.env().files, "/data/store");
    ASSERT_TRUE(opened.ok());
    auto slow = std::make_unique<SlowFiles>(std::move(*opened), process, &read_time);
    auto files = std::make_unique<mvcc::FailingFiles>(std::move(slow), &files_error);
    store = std::move(mvcc::Store::Open(process, std::move(files), kStoreOptions)).value();
    watch_hub = std::make_unique<mvcc::WatchHub>(process, *store, kWatchEvents);
    cluster = std::make_unique<membership::Cluster>(
        kCluster, *store,
        std::vector<membership::Member>{{kOther, "b", {"http://b:2380"}, {}, false},
                                        {kSelf, "a", {"http://a:2380"}, {}, learner}});
    alarms = std::make_unique<alarm::Alarms>(*store);
    directory = std::make_unique<auth::Directory>(*store);
    lessor = std::make_unique<lease::Lessor>(*store);
    ASSERT_TRUE(lessor->Load().ok());
    versions = std::make_unique<version::Versions>(*store, version::Range());
    login = std::move(auth::Login::Make(process.env(), *directory, {.bcrypt_cost = 4})).value();
    machine = std::make_unique<Machine>(*store, *cluster, *alarms, *directory, *lessor, *versions);
    applier = std::make_unique<apply::Applier>(*store, *cluster, *machine, kSelf);
    replica = std::make_unique<FakeReplica>(process, *applier);
    if (begins) replica->read_error = Status(StatusCode::kUnavailable, "no answer yet");
    leases = std::make_unique<leader::LeaseDuties>(process, *replica, *lessor, kSelf,
                                                   lease::KeeperOptions());
    replica->SetQueryHandler(
        [this](Term term, std::string_view query, replica::Replica::QueryDone answer) {
          leases->keeper().Handle(term, query, std::move(answer));
        });
    http::Options with_metadata = http_options;
    with_metadata.metadata.assign(kMetadataNames.begin(), kMetadataNames.end());
    http = http::Server::Create(process.env(), with_metadata);
    api = std::make_unique<EtcdApi>(
        Parts{
            .executor = process,
            .replica = *replica,
            .store = *store,
            .watch_hub = *watch_hub,
            .cluster = *cluster,
            .alarms = *alarms,
            .directory = *directory,
            .versions = *versions,
            .lessor = *lessor,
            .keeper = leases->keeper(),
            .machine = *machine,
            .applier = *applier,
            .login = *login,
            .server = *http,
            .self = kSelf,
            .backup = {.files = &process.env().files,
                       .folder = "/data/backup",
                       .open = [this](env::FileSystem& system, const std::string& folder)
                           -> Result<std::unique_ptr<mvcc::SortedFiles>> {
                         auto copy = mvcc::tables::Open(system, folder);
                         if (!copy.ok()) return copy.status();
                         return std::unique_ptr<mvcc::SortedFiles>(
                             std::make_unique<mvcc::FailingFiles>(std::move(*copy), &files_error));
                       },
                       .check_store = [this] { ++store_checks; }},
            .read_failed = [this](const Status& why) { failed_reads.push_back(why); },
        },
        ApiOptions{.limits = limits},
        Monitored{
            .speaks = {version::kFirst, version::Version(2)},
            .wal = [] { return wal::Stats{.bytes_written = 12345}; },
            .syncs = [this] { return syncs; },
            .peers = [] { return std::vector<transport::PeerStats>{StatsOfOther()}; },
            .damage = [this] { return damage; },
            .more =
                [&process](const std::function<void(const frontend::MetricsText&)>& done) {
                  process.Post([done] {
                    frontend::MetricsText more;
                    more.Gauge("from_another_loop", "It comes a turn later", 1);
                    done(more);
                  });
                },
        });
    gateway = std::make_unique<JsonGateway>(*http, api->slices());
    store->observers().removal.Add(api.get(), [this] { api->OnRemoval(); });
    store->observers().flush.Add(api.get(), [this](const Status& flushed) {
      if (flushed.ok()) api->OnFlush();
    });
    ASSERT_TRUE(http->Listen({"server:2379"}).ok());
  }
};

class ApiHarness : public http::UnaryReceiver {
 public:
  explicit ApiHarness(Limits limits = {}, uint64_t seed = 1, bool learner = false,
                      bool begins = false, const http::Options& http_options = {})
      : world_(seed) {
    server_host_.Start([this, limits, learner, begins, http_options](env::sim::Process& process) {
      process.OnDeath([this] { server_.reset(); });
      server_ = std::make_unique<ServerLife>();
      server_->Start(process, limits, learner, begins, http_options);
    });
    world_.RunFor(env::milliseconds(1));
    server_->replica->reads = 0;  // ignore the reads made while catching up
    client_host_.Start([this](env::sim::Process& process) {
      process.OnDeath([this] {
        clients_.clear();
        raw_.reset();
      });
    });
    world_.RunFor(env::milliseconds(1));
  }

  FakeReplica& replica() { return *server_->replica; }
  mvcc::Store& store() { return *server_->store; }
  lease::Lessor& lessor() { return *server_->lessor; }
  auth::Directory& directory() { return *server_->directory; }
  // Applies an entry that `change` makes, as if another member had proposed it.
  void Apply(const std::function<void(mvcc::WriteTxn&)>& change) {
    OnServer([&] {
      mvcc::WriteTxn& txn = store().Begin({Term(7), store().applied().index.Next()});
      change(txn);
      txn.Commit();
    });
  }
  EtcdApi& api() { return *server_->api; }
  apply::Applier& applier() { return *server_->applier; }
  // Makes reads of the store's files fail. failed_reads() shows what the services reported.
  Status& files_error() { return server_->files_error; }
  DurationHistogram& syncs() { return server_->syncs; }
  Damage& damage() { return server_->damage; }
  env::Duration& read_time() { return server_->read_time; }
  const std::vector<Status>& failed_reads() const { return server_->failed_reads; }
  int store_checks() const { return server_->store_checks; }
  env::sim::World& world() { return world_; }
  void OnServer(env::Task task) {
    server_host_.process()->Post(std::move(task));
    world_.RunFor(env::milliseconds(1));
  }

  env::sim::Disk& disk() { return server_host_.disk(); }
  void KillServer() { server_host_.Kill(env::sim::CrashKind::kProcess); }
  // Suspends the server's machine for `time`.
  void SuspendServer(env::Duration time) {
    server_host_.process()->Suspend();
    world_.RunFor(time);
    server_host_.process()->Resume();
  }

  // Makes a unary call with these exact bytes. A call with `metadata` uses a connection of its own.
  Result<std::string> CallBytes(
      const std::string& path, const std::string& message,
      const std::vector<std::pair<std::string, std::string>>& metadata = {},
      env::Duration timeout = env::Duration(0)) {
    const uint64_t tag = ++last_tag_;
    client_host_.process()->Post([&, this] {
      http::GrpcClient& client = Client(metadata);
      client.Unary(client.AddMethod(path), message, this, tag, timeout);
    });
    EXPECT_TRUE(
        world_.RunUntil(world_.now() + env::seconds(60), [&] { return answers_.count(tag) > 0; }))
        << "no answer to " << path;
    const auto answer = answers_.find(tag);
    if (answer == answers_.end()) return Status(StatusCode::kUnknown, "no answer");
    return answer->second;
  }
  // Starts a unary call whose answer may take long. Answer() returns null until it arrives.
  uint64_t Begin(const std::string& path, const std::string& message,
                 const std::vector<std::pair<std::string, std::string>>& metadata = {}) {
    const uint64_t tag = ++last_tag_;
    client_host_.process()->Post([=, this] {
      http::GrpcClient& client = Client(metadata);
      client.Unary(client.AddMethod(path), message, this, tag, env::Duration(0));
    });
    return tag;
  }
  const Result<std::string>* Answer(uint64_t tag) const {
    const auto answer = answers_.find(tag);
    return answer == answers_.end() ? nullptr : &answer->second;
  }
  template <class Response, class Request>
  Result<Response> Call(const std::string& path, const Request& request,
                        const std::vector<std::pair<std::string, std::string>>& metadata = {}) {
    const Result<std::string> bytes = CallBytes(path, request.SerializeAsString(), metadata);
    if (!bytes.ok()) return bytes.status();
    Response response;
    EXPECT_TRUE(response.ParseFromString(*bytes));
    return response;
  }

  // Sends an HTTP/1.1 request and returns the whole answer as text.
  std::string Http(const std::string& target, const std::string& method = "GET",
                   const std::string& body = "") {
    raw_.reset();
    client_host_.process()->Post([&, this] {
      raw_ = std::make_unique<RawStream>();
      raw_->stream = client_host_.process()->env().network.Connect({"server:2379"});
      raw_->waiting = method + " " + target + " HTTP/1.1\r\nHost: h\r\nConnection: close\r\n";
      if (!body.empty()) raw_->waiting += "Content-Length: " + std::to_string(body.size()) + "\r\n";
      raw_->waiting += "\r\n" + body;
      raw_->stream->Start(raw_.get());
    });
    EXPECT_TRUE(world_.RunUntil(world_.now() + env::seconds(60), [&] {
      return raw_ != nullptr && raw_->closed;
    })) << target;
    return raw_->received;
  }

  // Opens a connection, sends `bytes` and collects what arrives (see raw_received()).
  void OpenRaw(const std::string& bytes) {
    client_host_.process()->Post([=, this] {
      raw_ = std::make_unique<RawStream>();
      raw_->stream = client_host_.process()->env().network.Connect({"server:2379"});
      raw_->waiting = bytes;
      raw_->stream->Start(raw_.get());
    });
    world_.RunFor(env::milliseconds(10));
  }
  const std::string& raw_received() const { return raw_->received; }
  void CloseRaw() {
    OnClients([this] { raw_.reset(); });
  }

  // A streaming call on the first connection.
  struct Stream final : http::StreamReceiver {
    void OnMessage(std::string_view message) override { messages.emplace_back(message); }
    void OnDone(const Status& status) override { done = status; }
    std::vector<std::string> messages;
    std::optional<Status> done;
    http::GrpcClient* client = nullptr;
    http::ClientCallId call;
  };
  // Opens the stream and sends one message.
  void Open(const std::string& path, const std::string& message, Stream* stream,
            bool half_close = false,
            const std::vector<std::pair<std::string, std::string>>& metadata = {}) {
    client_host_.process()->Post([=, this] {
      stream->client = &Client(metadata);
      stream->call = stream->client->OpenStream(stream->client->AddMethod(path), stream);
      stream->client->Send(stream->call, message);
      if (half_close) stream->client->HalfClose(stream->call);
    });
  }
  // Runs `work` with the first connection.
  void OnClient(std::function<void(http::GrpcClient&)> work) {
    client_host_.process()->Post([this, work = std::move(work)] { work(Client({})); });
  }
  // Sends one more message.
  void Send(const std::string& message, Stream* stream) {
    client_host_.process()->Post([=] { stream->client->Send(stream->call, message); });
  }
  void OnClients(env::Task task) {
    client_host_.process()->Post(std::move(task));
    world_.RunFor(env::milliseconds(1));
  }
  // The clients stop reading until ResumeClients.
  void PauseClients() { client_host_.process()->Pause(); }
  void ResumeClients() { client_host_.process()->Resume(); }
  env::FileSystem& files() { return server_host_.process()->env().files; }
  http::ServerStats http_stats() { return server_->http->stats(); }
  mvcc::WatchHub& watch_hub() { return *server_->watch_hub; }

 private:
  struct RawStream final : env::StreamHandler {
    void OnConnected() override { OnWritable(); }
    void OnData(std::string_view bytes) override { received += bytes; }
    void OnWritable() override {
      const std::string_view piece = waiting;
      waiting.erase(0, stream->Write(std::span(&piece, 1)));
    }
    void OnClosed(const Status&) override {
      closed = true;
      stream.reset();
    }
    std::unique_ptr<env::Stream> stream;
    std::string waiting, received;
    bool closed = false;
  };

  http::GrpcClient& Client(const std::vector<std::pair<std::string, std::string>>& metadata) {
    std::unique_ptr<http::GrpcClient>& client = clients_[metadata];
    if (client == nullptr) {
      env::Env env = client_host_.process()->env();
      http::ClientOptions options;
      options.authority = "server";
      options.metadata = metadata;
      client = std::make_unique<http::GrpcClient>(env, env.network.Connect({"server:2379"}),
                                                  std::move(options), [](const Status&) {});
    }
    return *client;
  }
  void OnReply(uint64_t tag, const Status& status, std::string_view message) override {
    answers_.emplace(
        tag, status.ok() ? Result<std::string>(std::string(message)) : Result<std::string>(status));
  }

  // Declared before the world, whose processes release them when it is destroyed.
  std::unique_ptr<ServerLife> server_;
  std::map<std::vector<std::pair<std::string, std::string>>, std::unique_ptr<http::GrpcClient>>
      clients_;
  std::unique_ptr<RawStream> raw_;
  uint64_t last_tag_ = 0;
  std::map<uint64_t, Result<std::string>> answers_;
  env::sim::World world_;
  env::sim::Host& server_host_ = world_.AddHost("server");
  env::sim::Host& client_host_ = world_.AddHost("client");
};

}  // namespace cairn::etcd
