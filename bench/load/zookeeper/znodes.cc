#include "bench/load/zookeeper/znodes.h"

#include <utility>

namespace cairn::load {
namespace {

namespace call = zookeeper::call;
using zookeeper::Op;
using Reply = zookeeper::Client::Reply;

constexpr uint64_t kNodesPerParent = 5000;
constexpr size_t kMultiBytes = 16 << 10;
constexpr size_t kNoiseBytes = 4 << 20;
constexpr env::Duration kSessionTimeout = env::seconds(40);

std::string ParentPath(uint64_t node) { return "/load-" + std::to_string(node / kNodesPerParent); }
std::string NodePath(uint64_t node) { return ParentPath(node) + "/n" + std::to_string(node); }

Status FailureOf(const Reply& reply) {
  return {reply.lost() ? StatusCode::kUnavailable : StatusCode::kUnknown,
          "ZooKeeper's error " + std::to_string(static_cast<int32_t>(reply.error))};
}

template <Op kOp>
std::unique_ptr<Load> Make(const env::Env& env, const Options& options) {
  return std::make_unique<Znodes>(env, options, kOp);
}

const bool kAdded = AddServiceLoads({
    {"zk-create", "ZooKeeper's create of a new node", Make<Op::kCreate>},
    {"zk-set", "ZooKeeper's setData of a node from --preload", Make<Op::kSetData>},
    {"zk-get", "ZooKeeper's getData of a node from --preload", Make<Op::kGetData>},
});

}  // namespace

Znodes::Znodes(const env::Env& env, const Options& options, Op op)
    : env_(env),
      options_(options),
      op_(op),
      keys_(options),
      random_(env.executor.random().Fork()),
      noise_(kNoiseBytes + options.value_size, '\0'),
      sessions_(options.connections) {
  random_.Fill(noise_);
}

void Znodes::Start(env::Task done) {
  done_ = std::move(done);
  if (options_.rate > 0) return Finish({StatusCode::kUnimplemented, "this load has no --rate"});
  for (size_t i = 0; i < sessions_.size(); ++i) {
    zookeeper::Client::Options client;
    client.servers = {{options_.endpoints[i % options_.endpoints.size()]}};
    client.session_timeout = kSessionTimeout;
    if (!options_.user.empty()) client.digests = {options_.user + ":" + options_.password};
    client.on_state = [this](zookeeper::Client::State state) {
      if (state == zookeeper::Client::State::kDisconnected) meter_.Reconnect();
    };
    Session& session = sessions_[i];
    session.client = std::make_unique<zookeeper::Client>(env_, std::move(client));
    session.parent = "/new-" + std::to_string(env_.executor.random().Next() >> 24);
    if (op_ == Op::kCreate) SetUp(session, call::Create(session.parent, ""));
    SetUp(session, call::Sync());
  }
}

void Znodes::SetUp(Session& session, const zookeeper::Call& call) {
  ++setting_up_;
  After(kSessionTimeout, [this, &session] {
    Finish({StatusCode::kUnavailable, "the setup got no answer. " + session.client->trouble()});
  });
  session.client->Send(call, [this, &session, op = call.op](const Reply& reply) {
    if (done_ == nullptr) return;
    if (!reply.ok() && reply.error != zookeeper::Error::kNodeExists)
      return Finish(FailureOf(reply));
    if (op == Op::kSync) PreloadNextParent(session);
    if (--setting_up_ == 0) BeginLoad();
  });
}

void Znodes::PreloadNextParent(Session& session) {
  if (preloaded_ == options_.preload) return;
  SetUp(session, call::Create(ParentPath(preloaded_), ""));
  const uint64_t end = std::min(options_.preload, preloaded_ + kNodesPerParent);
  while (preloaded_ < end) {
    std::vector<zookeeper::Call> creates;
    for (size_t bytes = 0; bytes < kMultiBytes && preloaded_ < end; ++preloaded_) {
      bytes += creates.emplace_back(call::Create(NodePath(preloaded_), NextValue())).body.size();
    }
    SetUp(session, call::Multi(creates));
  }
  SetUp(session, call::Sync());
}

void Znodes::BeginLoad() {
  meter_.Begin(env_.executor.Now(), env::Time::Never());
  After(Seconds(options_.warmup_seconds), [this] {
    if (options_.total > 0) return;
    meter_.Begin(env_.executor.Now(), env::Time::Never());
    After(Seconds(options_.seconds), [this] { Finish(OkStatus()); });
  });
  for (Session& session : sessions_) {
    for (uint32_t i = 0; i < options_.streams; ++i) Issue(session);
  }
}

void Znodes::Issue(Session& session) {
  if (++issued_ > options_.total && options_.total > 0) return;
  session.client->Send(NextCall(session),
                       [this, &session, since = env_.executor.Now()](const Reply& reply) {
                         if (done_ == nullptr) return;
                         if (reply.ok()) {
                           meter_.Success(since, env_.executor.Now(), reply.body.size());
                         } else {
                           meter_.Failure(since, env_.executor.Now(), FailureOf(reply));
                         }
                         ++answered_ == options_.total ? Finish(OkStatus()) : Issue(session);
                       });
}

zookeeper::Call Znodes::NextCall(const Session& session) {
  if (op_ == Op::kCreate) {
    return call::Create(session.parent + "/n" + std::to_string(issued_), NextValue());
  }
  const std::string path = NodePath(keys_.Next(random_));
  return op_ == Op::kGetData ? call::GetData(path) : call::SetData(path, NextValue());
}

std::string_view Znodes::NextValue() {
  return std::string_view(noise_).substr(random_.Below(kNoiseBytes), options_.value_size);
}

void Znodes::After(env::Duration delay, env::Task task) {
  env_.executor.Cancel(timer_);
  timer_ = env_.executor.Schedule(env_.executor.Now() + delay, std::move(task));
}

void Znodes::Finish(const Status& failed) {
  meter_.End(env_.executor.Now());
  meter_.outcome().failed = failed;
  After(env::Duration(0), std::exchange(done_, nullptr));
}

}  // namespace cairn::load
