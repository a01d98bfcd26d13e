// For tests: three simulated members with ZooKeeper's front end, and clients that send raw frames.
#pragma once

#include <array>
#include <deque>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "src/cluster/member/trio_harness.h"
#include "src/services/zookeeper/machine/machine.h"
#include "src/services/zookeeper/wiring/hosted_front_end.h"

namespace cairn::zookeeper::harness {

using Strings = std::vector<std::string>;
using Acl = std::vector<AclEntry>;

inline void Write(JuteWriter& w, int32_t v) { w.Int(v); }
inline void Write(JuteWriter& w, int64_t v) { w.Long(v); }
inline void Write(JuteWriter& w, bool v) { w.Bool(v); }
inline void Write(JuteWriter& w, const char* v) { w.String(v); }
inline void Write(JuteWriter& w, const std::string& v) { w.String(v); }
template <class T>
void Write(JuteWriter& w, const std::vector<T>& items) {
  w.Count(items.size());
  for (const T& item : items) Write(w, item);
}
template <class... Fields>
std::string Jute(const Fields&... fields) {
  std::string bytes;
  JuteWriter w(&bytes);
  (Write(w, fields), ...);
  return bytes;
}

struct Call {
  Op op;
  std::string body{};
};

inline Acl Open() { return {{kMayAll, "world", "anyone"}}; }
inline Call Create(const std::string& path, const std::string& data = "",
                   CreateMode mode = CreateMode::kPersistent, const Acl& acl = Open()) {
  return {Op::kCreate, Jute(path, data, acl, static_cast<int32_t>(mode))};
}
inline Call Set(const std::string& path, const std::string& data, int32_t version = kAnyVersion) {
  return {Op::kSetData, Jute(path, data, version)};
}
inline Call Delete(const std::string& path) { return {Op::kDelete, Jute(path, kAnyVersion)}; }
inline Call Get(const std::string& path, bool watch = false) {
  return {Op::kGetData, Jute(path, watch)};
}
inline Call Exists(const std::string& path, bool watch = false) {
  return {Op::kExists, Jute(path, watch)};
}
inline Call Children(const std::string& path, bool watch = false) {
  return {Op::kGetChildren, Jute(path, watch)};
}
inline Call Digest(const std::string& secret) { return {Op::kAuth, Jute(0, "digest", secret)}; }
inline Call Multi(const std::vector<Call>& calls, Op op = Op::kMulti) {
  Call multi{op};
  for (const Call& call : calls) multi.body += Jute(MultiHeader{call.op}) + call.body;
  multi.body += Jute(kMultiEnd);
  return multi;
}

struct Reply : ReplyHeader {
  std::string body{};
  std::string text() const { return std::string(JuteReader(body).String()); }
};

// It never pings or reconnects by itself.
class RawClient final : private env::StreamHandler {
 public:
  RawClient(env::sim::World& world, std::unique_ptr<env::Stream> stream)
      : world_(world), stream_(std::move(stream)) {
    stream_->Start(this);
  }

  void SendBytes(std::string_view bytes) {
    unsent_ += bytes;
    OnWritable();
  }
  void Send(const std::vector<Call>& calls) {
    std::string frames;
    for (const Call& call : calls) {
      frames += Jute(Jute(++xid_, static_cast<int32_t>(call.op)) + call.body);
    }
    SendBytes(frames);
  }
  bool Handshake(const ConnectRequest& request) {
    SendBytes(Jute(Jute(request)));
    const std::string frame = NextFrame();
    JuteReader r(frame);
    const ConnectResponse response = ReadConnectResponse(r);
    session = response.session;
    password = response.password;
    timeout_ms = response.timeout_ms;
    return r.ok();
  }
  // Waits for the next reply, and notes the events before it.
  Reply Next() {
    while (true) {
      const std::string frame = NextFrame();
      if (frame.empty()) return {{.error = Error::kConnectionLoss}};
      JuteReader r(frame);
      const ReplyHeader header = ReadReplyHeader(r);
      if (header.xid != kEventXid) return {header, std::string(r.rest())};
      const std::string type = Strings{"", "created", "deleted", "data", "children"}.at(r.Int());
      r.Int();
      events_.push_back(type + " " + std::string(r.String()));
    }
  }
  Reply Ask(const Call& call) {
    Send({call});
    return Next();
  }
  Error Try(const Call& call) { return Ask(call).error; }
  // Sends all at once. Each must succeed.
  void Do(const std::vector<Call>& calls) {
    Send(calls);
    for (size_t i = 0; i < calls.size(); ++i) EXPECT_EQ(Next().error, Error::kOk) << "call " << i;
  }
  Stat StatOf(const std::string& path) {
    const Reply reply = Ask(Exists(path));
    JuteReader r(reply.body);
    return ReadStat(r);
  }
  Strings TakeEvents() { return std::exchange(events_, {}); }
  void SetReading(bool on) { stream_->SetReading(on); }
  void Leave() {
    // The network cuts some writes short, although it has room.
    for (int tries = 0; tries < 100 && !unsent_.empty(); ++tries) OnWritable();
    stream_.reset();
  }

  int64_t session = 0;
  std::string password;
  int32_t timeout_ms = 0;
  bool closed = false;
  env::Time heard;

 private:
  std::string NextFrame() {
    const auto first = [this] { return JuteReader(received_).String(); };
    world_.RunUntil(world_.now() + env::seconds(30), [&] { return closed || !first().empty(); });
    std::string frame(first());
    if (!frame.empty()) received_.erase(0, sizeof(int32_t) + frame.size());
    return frame;
  }
  void OnConnected() override { OnWritable(); }
  void OnData(std::string_view bytes) override {
    received_ += bytes;
    heard = world_.now();
  }
  void OnWritable() override {
    const std::string_view all = unsent_;
    unsent_.erase(0, stream_->Write({&all, 1}));
  }
  void OnClosed(const Status&) override { closed = true; }

  env::sim::World& world_;
  std::unique_ptr<env::Stream> stream_;
  std::string unsent_, received_;
  int32_t xid_ = 0;
  Strings events_;
};

class EnsembleTest : public ::testing::Test, protected member::TrioBase {
 protected:
  EnsembleTest() : TrioBase(17), outside_(world_.AddHost("10.1.2.3").Start([](auto&) {})) {}
  ~EnsembleTest() override {
    clients_.clear();
    End();
  }
  // The members have cut their entries into different slices, and must agree all the same.
  void TearDown() override {
    const auto level = [&](size_t i) { return store(i).applied() == store(0).applied(); };
    world_.network().HealAll();
    ASSERT_TRUE(Until([&] { return AllServe() && level(1) && level(2); }));
    for (size_t i = 1; i < kMembers; ++i) EXPECT_EQ(*store(i).Hash(), *store(0).Hash());
  }

  // Starts all members with settings_, and returns a client of the first one.
  RawClient& Begin() {
    for (size_t i = 0; i < kMembers; ++i) StartMember(i);
    CHECK(Until([&] { return AllServe(); }));
    world_.RunFor(env::milliseconds(200));  // until all have announced themselves
    return Connect(0);
  }
  bool AllServe() {
    return std::ranges::all_of(fronts_, [](auto& f) { return f && f->facts().Server().serving; });
  }
  RawClient& Dial(size_t i) {
    return clients_.emplace_back(world_, outside_.env().network.Connect(AddressOf(i)));
  }
  RawClient& Connect(size_t i, int32_t timeout_ms = 40'000) {
    RawClient& client = Dial(i);
    EXPECT_TRUE(client.Handshake({.timeout_ms = timeout_ms}));
    return client;
  }
  RawClient& Resume(size_t i, const RawClient& old) {
    RawClient& client = Dial(i);
    EXPECT_TRUE(client.Handshake({.session = old.session, .password = old.password}));
    return client;
  }
  member::GroupMember& group(size_t i) {
    return *processes_[i]->Find(processes_[i]->stores().Find(kStoreName)->group);
  }
  mvcc::Store& store(size_t i) { return group(i).store(); }
  ServerFacts FactsOf(size_t i) { return fronts_[i]->facts().Server(); }
  size_t Leader() {
    return static_cast<size_t>(
        std::ranges::find(first_, group(0).replica().leader(), &membership::Member::id) -
        first_.begin());
  }
  size_t Follower() { return (Leader() + 1) % kMembers; }

  MemoryPool pool_{8 << 20};
  HostedFrontEndOptions settings_;

 private:
  static env::Address AddressOf(size_t i) { return {"m" + std::to_string(i) + ":2181"}; }
  void StartMember(size_t i) {
    Start(i, [this, i](member::MemberOptions& options, env::sim::Process& process) {
      AddStoreKind(options);
      options.speaks.highest = version::kSeventh;
      options.replica.ticks_per_heartbeat = 2;
      options.auto_compaction.period = env::seconds(8 * 3600);  // for etcd's stores only
      options.wal.segment_bytes = 1 << 20;
      options.apply_slice_keys = size_t{1} << (4 * i);
      process.OnDeath([this, i] {
        fronts_[i].reset();
        processes_[i].reset();
      });
      process.Post([this, i, &process] {
        settings_.self = first_[i].id;
        settings_.listen = {AddressOf(i)};
        settings_.options.server_id = static_cast<int64_t>(i + 1);
        fronts_[i] = *HostedFrontEnd::Make(process.env(), *processes_[i], settings_);
      });
    });
  }

  env::sim::Process& outside_;
  std::array<std::unique_ptr<HostedFrontEnd>, kMembers> fronts_;
  std::deque<RawClient> clients_;
};

}  // namespace cairn::zookeeper::harness
