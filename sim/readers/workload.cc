// `./x sim --readers`: some clients ask for lists and watches, and stop reading. They want more than
// the members' memory. Another client's bursts must be answered whole all the same.
#include "sim/workload.h"

#include <fmt/format.h>

#include <deque>
#include <memory>
#include <optional>
#include <string>

#include "proto/etcd/rpc.pb.h"
#include "sim/connection.h"
#include "sim/simulation.h"
#include "src/net/http/frames/frames.h"
#include "src/net/http/frames/hpack.h"
#include "src/net/http/grpc.h"

namespace cairn::sim::readers {
namespace {

namespace h2 = http::h2;

// A list of them all is sent in pieces, and one event exceeds a stream's first window.
constexpr int kKeys = 4;
constexpr size_t kValueBytes = 80'000;
constexpr const char* kRange = "/etcdserverpb.KV/Range";
constexpr const char* kWatch = "/etcdserverpb.Watch/Watch";

std::string ValueOf(int key) { return std::string(kValueBytes, static_cast<char>('a' + key)); }

std::string ListRequest() {
  etcdserverpb::RangeRequest request;
  request.set_key("k");
  request.set_range_end("l");
  request.set_serializable(true);
  return request.SerializeAsString();
}

std::string WatchRequest() {
  etcdserverpb::WatchRequest request;
  request.mutable_create_request()->set_key("k");
  request.mutable_create_request()->set_range_end("l");
  request.mutable_create_request()->set_start_revision(1);
  return request.SerializeAsString();
}

// Makes its calls, and then opens no window. A frozen one does not even read its socket.
class PausedClient final : private env::StreamHandler {
 public:
  PausedClient(const env::Env& env, size_t member, Random& random, Counts& counts)
      : stream_(env.network.Connect({Connection::ClientAddress(member)})), counts_(counts) {
    const bool frozen = random.Chance(0.3);
    ++counts[frozen ? "frozen clients" : "clients that open no window"];
    const uint32_t window = frozen ? 16 << 20 : 1000;
    h2::AppendSettings({{h2::Setting::kInitialWindowSize, window}}, out_);
    h2::AppendWindowUpdate(0, 1 << 30, out_);
    for (uint32_t id = 1; id < 8; id += 2) {
      if (random.Chance(0.7)) {
        AppendCall(id, kWatch, WatchRequest());
      } else {
        AppendCall(id, random.Chance(0.5) ? kRange : "/etcdserverpb.KV/RangeStream", ListRequest());
      }
    }
    stream_->Start(this);
    stream_->SetReading(!frozen);
  }

 private:
  void AppendCall(uint32_t id, const char* path, const std::string& message) {
    const size_t begin = h2::BeginHeaders(out_);
    h2::AppendLiteral({":method", "POST"}, out_);
    h2::AppendLiteral({":scheme", "http"}, out_);
    h2::AppendLiteral({":authority", "member"}, out_);
    h2::AppendLiteral({":path", path}, out_);
    h2::AppendLiteral({"content-type", "application/grpc"}, out_);
    h2::EndHeaders(begin, id, /*end_stream=*/false, out_);
    std::string prefix(http::kGrpcPrefixBytes, '\0');
    http::WriteGrpcPrefix(prefix.data(), static_cast<uint32_t>(message.size()));
    h2::AppendFrame(h2::Type::kData, h2::kEndStream, id, prefix + message, out_);
    h2::AppendReset(id, h2::Error::kInternal, resets_.emplace_back());
  }
  void OnConnected() override { OnWritable(); }
  void OnWritable() override {
    const std::string_view rest = out_;
    out_.erase(0, stream_->Write({&rest, 1}));
  }
  void OnData(std::string_view bytes) override {
    for (const std::string& reset : resets_) {
      if (bytes.find(reset) != std::string_view::npos) ++counts_["stalled calls that were ended"];
    }
  }
  void OnClosed(const Status&) override {}

  const std::unique_ptr<env::Stream> stream_;
  Counts& counts_;
  std::string out_{h2::kPreface};
  std::deque<std::string> resets_;  // the frames with which the member may end its calls
};

// Asks for many lists, and for a watch that has to catch up, all at once. It reads everything.
class Burst final : private http::UnaryReceiver, private http::StreamReceiver {
 public:
  Burst(const env::Env& env, size_t member, size_t lists, Violations& violations)
      : violations_(violations),
        lists_(lists),
        client_(env, env.network.Connect({Connection::ClientAddress(member)}), {},
                [](const Status&) {}) {
    const http::ClientMethod range = client_.AddMethod(kRange);
    for (size_t i = 0; i < lists; ++i) client_.Unary(range, ListRequest(), this, 0);
    client_.Send(client_.OpenStream(client_.AddMethod(kWatch), this), WatchRequest());
  }

  bool over() const { return !failure_.ok() || (lists_ == 0 && watched_last_key_); }
  const Status& failure() const { return failure_; }

 private:
  void OnReply(uint64_t, const Status& status, std::string_view message) override {
    --lists_;
    if (!status.ok()) return OnDone(status);
    etcdserverpb::RangeResponse list;
    bool right = list.ParseFromString(std::string(message)) && list.kvs_size() == list.count();
    for (int i = 0; right && i < list.kvs_size(); ++i) right = list.kvs(i).value() == ValueOf(i);
    if (!right) violations_.Report("readers", "a list is not whole");
  }
  void OnMessage(std::string_view message) override {
    etcdserverpb::WatchResponse response;
    CHECK(response.ParseFromString(std::string(message)));
    for (const auto& event : response.events()) {
      if (event.kv().mod_revision() != ++revision_)
        violations_.Report("readers", "a watch has skipped or repeated a revision");
      if (event.kv().value() == ValueOf(kKeys - 1)) watched_last_key_ = true;
    }
  }
  void OnDone(const Status& status) override { failure_ = status; }

  Violations& violations_;
  size_t lists_;  // that are not answered yet
  int64_t revision_ = 1;
  bool watched_last_key_ = false;
  Status failure_;
  http::GrpcClient client_;
};

class ReadersRun final : public Simulation {
 public:
  explicit ReadersRun(const RunOptions& options)
      : Simulation(options, {.patience = UsualTimeout(options) + env::seconds(60),
                             .counted = {"frozen clients", "clients that open no window",
                                         "stalled calls that were ended"}}) {}
  ~ReadersRun() override { EndClients(); }

 private:
  struct Clients {
    std::optional<Connection> caller;
    std::deque<PausedClient> paused;
    std::unique_ptr<Burst> burst;
  };

  void SetUp() override {
    StartClient(host_, clients_,
                [this](env::sim::Process&) { clients_ = std::make_unique<Clients>(); });
    if (!Must("the clients did not start", [this] { return clients_ != nullptr; })) return;
    for (int key = 0; key < kKeys; ++key) {
      etcdserverpb::PutRequest put;
      put.set_key(fmt::format("k{}", key));
      put.set_value(ValueOf(key));
      const env::Time deadline = world_.now() + patience();
      while (!Call(0, "KV/Put", put.SerializeAsString(), env::seconds(10))) {
        if (world_.now() < deadline && Wait(env::milliseconds(200))) continue;
        Stalls("liveness", "the keys could not be written");
        return;
      }
    }
  }

  // Calls may fail now, but what arrives must be right.
  void UnderFaults() override {
    const env::Time end = world_.now() + options_.safety_phase;
    while (world_.now() < end && violations_.empty()) {
      const size_t member = random_.Below(options_.members);
      Pause(member, 2);
      StartBurst(member, 4);
      Wait(env::seconds(2));
    }
  }

  void AfterFaults() override {
    if (!Must("a member did not catch up", [this] { return cluster_.CaughtUp(); })) return;
    const size_t member = random_.Below(options_.members);
    Pause(member, random_.Between(4, 16));
    if (!Wait(env::seconds(1))) return;
    const Burst* const burst = StartBurst(member, random_.Between(15, 30));
    if (burst == nullptr) return;
    // This is too short for any stalled call to be ended first.
    if (!Call(member, "Maintenance/Status", {}, env::seconds(2)))
      Stalls("readers", "a small call waits for clients that do not read");
    if (!Must("clients that do not read starve another one", [burst] { return burst->over(); }))
      return;
    if (!burst->failure().ok())
      violations_.Report("readers",
                         "a client that reads has failed: " + burst->failure().ToString());
  }

  // Runs `step` in the clients' process, and waits for that.
  template <class Step>
  void OnClients(const Step& step) {
    const auto done = std::make_shared<bool>(false);
    host_.process()->Post([this, step, done] {
      step(*host_.process());
      *done = true;
    });
    RunUntil(patience(), [&] { return *done; });
  }
  bool Call(size_t member, const std::string& method, const std::string& message,
            env::Duration timeout) {
    const auto outcome = std::make_shared<std::optional<bool>>();
    OnClients([=, this](env::sim::Process& process) {
      clients_->caller.emplace(process, member, "")
          .Call(method, message, timeout,
                [outcome](const Status& status, std::string_view) { *outcome = status.ok(); });
    });
    RunUntil(patience(), [&] { return outcome->has_value(); });
    return outcome->value_or(false);
  }
  void Pause(size_t member, size_t clients) {
    OnClients([=, this](env::sim::Process& process) {
      for (size_t i = 0; i < clients; ++i)
        clients_->paused.emplace_back(process.env(), member, random_, counts_);
    });
  }
  // The burst before leaves, wherever its calls are waiting.
  const Burst* StartBurst(size_t member, size_t lists) {
    OnClients([=, this](env::sim::Process& process) {
      clients_->burst = std::make_unique<Burst>(process.env(), member, lists, violations_);
    });
    return clients_->burst.get();
  }

  env::sim::Host& host_ = world_.AddHost("readers");
  std::unique_ptr<Clients> clients_;
};

void Adapt(RunOptions* o) {
  Random random(o->seed ^ 0x72656164);
  AdaptToSessions(o, random);
  o->with_users = true;  // whole servers; authentication stays off
  o->members = 3;
  o->connection_loops = random.Below(3);
  o->client_memory_bytes = random.Between(3, 6) << 20;
  o->safety_phase = env::seconds(6);
  o->segment_bytes = 256 << 10;
  o->snapshot_piece_bytes = 64 << 10;
  o->scrub_bytes_per_second = 0;
  o->max_uncommitted_bytes = 1 << 20;
  o->world.network.buffer_bytes = 128 << 10;
  for (bool& on : o->fault_on) on = false;
  for (const Fault fault : {Fault::kKill, Fault::kPause, Fault::kIsolate})
    o->fault_on[static_cast<int>(fault)] = true;
}

std::string Describe(const RunOptions& options) {
  return fmt::format("{} MiB for clients", options.client_memory_bytes >> 20);
}

RunResult RunSeed(const RunOptions& options, bool log) { return ReadersRun(options).Go(log); }

constexpr Workload kWorkload{.name = "readers",
                             .help = "clients that stop reading, beside one that must be served",
                             .adapt = Adapt,
                             .describe = Describe,
                             .run = RunSeed,
                             .runs_for_coverage = 4,
                             .mutations = {}};
const bool kAdded = AddWorkload(kWorkload);

}  // namespace
}  // namespace cairn::sim::readers
