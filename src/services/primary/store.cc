#include "src/services/primary/store.h"

#include <algorithm>
#include <utility>

#include "src/base/rotation.h"
#include "src/base/text.h"
#include "src/env/timer.h"
#include "src/services/frontend/etcd/errors.h"
#include "src/services/primary/operations.h"

namespace cairn::primary {
namespace {

constexpr env::Duration kLongestTimeout = env::milliseconds(500);
// A call that takes longer than this is worth a line, but an election is not.
constexpr env::Duration kLateAfter = env::seconds(2);
constexpr env::Duration kBetweenComplaints = env::seconds(30);
// Keeps a watch that is always refused from making a busy loop.
constexpr env::Duration kAfterWatch = env::milliseconds(50);

// Other errors depend on the member or on the moment.
bool IsFinal(const Status& error) {
  return error.code() == StatusCode::kInvalidArgument || error.code() == StatusCode::kNotFound ||
         error.code() == StatusCode::kPermissionDenied || error.code() == StatusCode::kOutOfRange ||
         etcd::IsEtcdError(error, Reason::kAuthNotEnabled);
}

}  // namespace

class Store::Attempts : public std::enable_shared_from_this<Attempts> {
 public:
  Attempts(Store& store, std::string path, std::string request, Done<std::string> done)
      : store_(store),
        path_(std::move(path)),
        request_(std::move(request)),
        done_(std::move(done)),
        busy_(store.clients_.size()),
        rotation_(store.clients_, store.current_) {}

  void TryAndWait() {
    TryNext();
    timer_.After(store_.timeout_, [this] {
      waited_ += store_.timeout_;
      if (waited_ >= kLateAfter) store_.OnLate(errors_);
      rotation_.ResetFailures();
      TryAndWait();
    });
  }

 private:
  void TryNext() {
    for (size_t left = busy_.size(); left > 0; --left) {
      const size_t endpoint = rotation_.index();
      rotation_.Advance();
      if (busy_[endpoint]) continue;
      busy_[endpoint] = true;
      return store_.clients_[endpoint]->Call(
          path_, request_, [weak = weak_from_this(), endpoint](Result<std::string> answer) {
            if (const auto self = weak.lock()) self->OnAnswer(endpoint, std::move(answer));
          });
    }
  }

  void OnAnswer(size_t endpoint, Result<std::string> answer) {
    busy_[endpoint] = false;
    if (done_ == nullptr) return;
    if (!answer.ok() && !IsFinal(answer.status())) {
      errors_.Note(endpoint, answer.status());
      rotation_.CountFailure();
      if (rotation_.failed_rounds() == 0) TryNext();
      return;
    }
    timer_.Cancel();
    if (answer.ok()) store_.OnAnswered(endpoint, waited_ >= kLateAfter);
    std::exchange(done_, nullptr)(std::move(answer));
  }

  Store& store_;
  const std::string path_;
  const std::string request_;
  Done<std::string> done_;                              // null once it has run
  std::vector<bool> busy_;                              // by endpoint
  Rotation<std::unique_ptr<client::Client>> rotation_;  // failures since the timer last fired
  env::Duration waited_{0};
  EndpointErrors errors_;
  env::Timer timer_{store_.executor()};
};

// It has a connection of its own, because closing that is the only way to end a stream.
class Store::Watcher {
 public:
  Watcher(Store& store, absl::AnyInvocable<void(pb::WatchResponse&)> on_events, env::Task on_end)
      : store_(store),
        client_(std::make_unique<client::Client>(store.dialer_,
                                                 store.clients_[store.current_]->endpoint())),
        on_events_(std::move(on_events)),
        on_end_(std::move(on_end)) {
    store_.watchers_.push_back(this);
  }
  Watcher(const Watcher&) = delete;
  Watcher& operator=(const Watcher&) = delete;
  ~Watcher() {
    std::erase(store_.watchers_, this);
    store_.retired_.push_back(std::move(client_));
    store_.bury_.Request();
  }

  void Start(const std::weak_ptr<Watcher>& weak, std::string request) {
    client_->Stream(
        "/etcdserverpb.Watch/Watch", std::move(request), client::Client::Requests::kOpen,
        [weak](std::string_view message) {
          if (const auto self = weak.lock()) self->OnMessage(message);
        },
        [weak](const Status&) {
          if (const auto self = weak.lock()) self->End();
        });
  }

  void End() {
    if (std::exchange(ended_, true)) return;
    end_.After(kAfterWatch, std::move(on_end_));
  }

 private:
  void OnMessage(std::string_view message) {
    if (ended_) return;
    Result<pb::WatchResponse> response = Parsed<pb::WatchResponse>(message);
    if (!response.ok() || response->canceled()) return End();
    if (!response->events().empty()) on_events_(*response);
  }

  Store& store_;
  std::unique_ptr<client::Client> client_;
  absl::AnyInvocable<void(pb::WatchResponse&)> on_events_;
  env::Task on_end_;
  bool ended_ = false;
  env::Timer end_{store_.executor()};
};

Store::Store(client::Dialer& dialer, env::Duration lease_time, Tell tell)
    : dialer_(dialer),
      timeout_(std::min(lease_time / 10, kLongestTimeout)),
      tell_(std::move(tell)),
      bury_(executor(), [this] { retired_.clear(); }) {
  for (const membership::Url& endpoint : dialer.options().endpoints)
    clients_.push_back(std::make_unique<client::Client>(dialer, endpoint));
}

Store::~Store() = default;

Pending Store::Call(std::string path, std::string request, Done<std::string> done) {
  auto call =
      std::make_shared<Attempts>(*this, std::move(path), std::move(request), std::move(done));
  call->TryAndWait();
  return call;
}

Pending Store::Txn(const pb::TxnRequest& request, Done<pb::TxnResponse> done) {
  return Call(
      "/etcdserverpb.KV/Txn", request.SerializeAsString(),
      [done = std::move(done), on_success = request.success_size(),
       on_failure = request.failure_size()](const Result<std::string>& answer) mutable {
        if (!answer.ok()) return done(answer.status());
        Result<pb::TxnResponse> txn = Parsed<pb::TxnResponse>(*answer);
        // So callers need not count the responses.
        if (txn.ok() && txn->responses_size() != (txn->succeeded() ? on_success : on_failure))
          return done(MalformedResponse());
        done(std::move(txn));
      });
}

Pending Store::Watch(const pb::WatchCreateRequest& request,
                     absl::AnyInvocable<void(pb::WatchResponse&)> on_events, env::Task on_end) {
  pb::WatchRequest message;
  *message.mutable_create_request() = request;
  auto watcher = std::make_shared<Watcher>(*this, std::move(on_events), std::move(on_end));
  watcher->Start(watcher, message.SerializeAsString());
  return watcher;
}

void Store::OnAnswered(size_t endpoint, bool late) {
  if (late && std::exchange(troubled_, false)) tell_("the cluster answers again");
  if (std::exchange(current_, endpoint) == endpoint) return;
  for (Watcher* watcher : watchers_) watcher->End();
}

void Store::OnLate(const EndpointErrors& errors) {
  if (executor().Now() < quiet_until_) return;
  quiet_until_ = executor().Now() + kBetweenComplaints;
  troubled_ = true;
  tell_("waiting for the cluster at " +
        Join(membership::TextsOf(dialer_.options().endpoints), ",") + ": " +
        (errors.empty() ? "no answer" : errors.Text()));
}

}  // namespace cairn::primary
