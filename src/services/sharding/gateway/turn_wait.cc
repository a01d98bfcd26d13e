#include "src/services/sharding/gateway/turn_wait.h"

#include <memory>
#include <string>
#include <utility>

#include "proto/etcd/rpc.pb.h"
#include "src/env/timer.h"
#include "src/services/etcd/api/locks/inner_call.h"

namespace cairn::sharding {
namespace {

constexpr env::Duration kTurnPollInterval = env::milliseconds(100);

class TurnWait final : private http::LocalReceiver {
 public:
  TurnWait(env::Executor& executor, http::Routes& server, const etcd::CallOrigin& origin,
           std::string prefix, std::string key, int64_t revision, etcd::ClaimQueues::Done done)
      : executor_(executor),
        server_(server),
        origin_(origin),
        prefix_(std::move(prefix)),
        key_(std::move(key)),
        revision_(revision),
        done_(std::move(done)),
        inner_(executor, server) {
    Poll();
  }

 private:
  using Turn = etcd::ClaimQueues::Turn;

  void Poll() {
    watch_.reset();
    etcdserverpb::TxnRequest txn;
    auto& own = *txn.add_compare();
    own.set_target(etcdserverpb::Compare::CREATE);
    own.set_key(key_);
    own.set_create_revision(revision_);
    auto& older = *txn.add_success()->mutable_request_range();
    older.set_key(prefix_);
    older.set_range_end(prefix_.substr(0, prefix_.size() - 1) + '0');  // the character after '/'
    older.set_max_create_revision(revision_ - 1);
    older.set_sort_target(etcdserverpb::RangeRequest::CREATE);
    older.set_sort_order(etcdserverpb::RangeRequest::DESCEND);
    older.set_limit(1);
    older.set_keys_only(true);
    inner_.Start(origin_, "/etcdserverpb.KV/Txn", txn.SerializeAsString(),
                 [this](const Result<std::string>& answer) { OnPolled(answer); });
  }
  void OnPolled(const Result<std::string>& answer) {
    // Like a plain store's, the wait outlasts a time without a leader.
    if (answer.status().code() == StatusCode::kUnavailable) return PollAfter(kTurnPollInterval);
    if (!answer.ok()) return Tell(answer.status(), 0);
    const auto found = etcd::ParsedAnswer<etcdserverpb::TxnResponse>(*answer);
    const int64_t at = found.header().revision();
    if (!found.succeeded()) return Tell(Turn::kKeyGone, at);
    const auto& older = found.responses(0).response_range();
    // The read is linearizable and shows the contender's own key, so it needs no further check.
    if (older.kvs_size() == 0) return Tell(Turn::kAtOnce, at);
    auto started = server_.StartLocal(origin_.InfoFor("/etcdserverpb.Watch/Watch"), this);
    if (!started.ok()) return Tell(started.status(), 0);
    watch_ = *std::move(started);
    for (const std::string* key : {&older.kvs(0).key(), &key_}) {
      etcdserverpb::WatchRequest request;
      auto& create = *request.mutable_create_request();
      create.set_key(*key);
      create.set_start_revision(at + 1);
      create.add_filters(etcdserverpb::WatchCreateRequest::NOPUT);
      watch_->Send(request.SerializeAsString());
    }
  }
  void PollAfter(env::Duration pause) {
    if (!timer_.waiting()) timer_.After(pause, [this] { Poll(); });
  }
  // Destroys this object.
  void Tell(const Result<Turn>& turn, int64_t at) { std::exchange(done_, nullptr)(turn, at); }

  size_t OnMessage(std::string message) override {
    const auto response = etcd::ParsedAnswer<etcdserverpb::WatchResponse>(message);
    if (response.events_size() > 0) PollAfter({});
    if (response.canceled()) PollAfter(kTurnPollInterval);
    return 0;
  }
  void OnBegin(uint64_t) override {}
  size_t OnPiece(std::string) override { return 0; }
  size_t unsent_bytes() const override { return 0; }
  void OnDone(const Status&) override { PollAfter(kTurnPollInterval); }

  env::Executor& executor_;
  http::Routes& server_;
  const etcd::CallOrigin& origin_;
  const std::string prefix_, key_;
  const int64_t revision_;  // at which key_ was created
  etcd::ClaimQueues::Done done_;
  env::Timer timer_{executor_};
  etcd::InnerCall inner_;
  std::unique_ptr<http::LocalCall> watch_;
};

}  // namespace

etcd::LockClaims::AwaitTurn AwaitTurnThrough(env::Executor& executor, http::Routes& server) {
  return
      [&executor, &server](const etcd::CallOrigin& origin, const std::string& prefix,
                           const std::string& key, int64_t revision, etcd::ClaimQueues::Done done) {
        return std::make_shared<TurnWait>(executor, server, origin, prefix, key, revision,
                                          std::move(done));
      };
}

}  // namespace cairn::sharding
