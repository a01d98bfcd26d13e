#include "src/services/primary/pair/gate.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "src/base/quoted.h"
#include "src/env/timer.h"
#include "src/net/http/client/client.h"
#include "src/services/frontend/etcd/errors.h"
#include "src/services/frontend/etcd/login_messages.h"
#include "src/services/primary/operations.h"
#include "src/services/primary/pair/records.h"

namespace cairn::primary {
namespace {

constexpr env::Duration kBetweenChecks = env::milliseconds(50);

size_t BytesOf(const Request& request) { return request.input.size() + request.key.size(); }

}  // namespace

// The checks for one login. It has no client::Client, which calls without a token once it has found
// the store open. If logins were then switched on, this copy's certificate would count for anybody.
class Gate::Caller final : private http::UnaryReceiver {
 public:
  Caller(Gate& gate, const std::string& login)
      : gate_(gate),
        store_(gate.store_),
        user_(login.substr(0, login.find(':'))),
        password_(login.substr(std::min(user_.size() + 1, login.size()))) {}

  bool idle() const { return checked_.empty(); }

  void Add(Request request, Admit admit) {
    next_.push_back({std::move(request), std::move(admit)});
    if (idle()) Begin();
  }

 private:
  struct Waiter {
    Request request;
    Admit admit;
  };

  void Begin() {
    checked_ = std::exchange(next_, {});
    obstacle_ = "the cluster does not answer";
    deadline_.After(gate_.options_.lease_time + gate_.options_.answer_timeout, [this] {
      End(Reply{Outcome::kUnavailable, "cannot check the login: " + obstacle_});
    });
    // Not at once, because a client must not be replaced within its own callback.
    retry_.Soon([this] { Ask(); });
  }

  void Ask() {
    if (token_.empty()) {
      login_ = store_.Call(std::string(etcd::kLoginPath), etcd::LoginRequest(user_, password_),
                           [this](const Result<std::string>& answer) { OnLogin(answer); });
      return;
    }
    if (client_ == nullptr || !client_->open() || endpoint_ != store_.endpoint()) Connect();
    pb::DeleteRangeRequest request;
    request.set_key(Keys(gate_.options_.name).requests());
    client_->Unary(delete_, request.SerializeAsString(), this, ++last_tag_,
                   gate_.options_.lease_time / 2);
  }

  void Connect() {
    client::Dialer& dialer = store_.dialer();
    endpoint_ = store_.endpoint();
    http::ClientOptions options;
    // The host may name a store.
    if (!endpoint_.port.empty())
      options.authority = endpoint_.text.substr(endpoint_.text.find("//") + 2);
    options.metadata.emplace_back("token", token_);
    if (!dialer.options().store.empty())
      options.metadata.emplace_back("cairn-store", dialer.options().store);
    client_ = std::make_unique<http::GrpcClient>(dialer.env(), dialer.DialGrpc(endpoint_),
                                                 std::move(options), nullptr);
    delete_ = client_->AddMethod("/etcdserverpb.KV/DeleteRange");
  }

  void OnLogin(const Result<std::string>& answer) {
    if (etcd::IsEtcdError(answer.status(), Reason::kAuthNotEnabled)) return End(std::nullopt);
    if (answer.ok()) token_ = etcd::TokenOfLogin(*answer);
    if (!token_.empty()) {
      client_.reset();
      return Ask();
    }
    End(Reply{Outcome::kNoLogin,
              user_.empty()
                  ? "the cluster has logins; send a user that may write the key " +
                        Keys(gate_.options_.name).requests() + ", as with `curl -u USER:PASSWORD`"
                  : "the cluster refuses this user or password"});
  }

  void OnReply(uint64_t tag, const Status& status, std::string_view) override {
    if (tag != last_tag_) return;
    if (status.ok()) return End(std::nullopt);
    if (status.code() == StatusCode::kPermissionDenied) {
      return End(Reply{Outcome::kForbidden, "the user " + Quoted(user_) +
                                                " may not write the key " +
                                                Keys(gate_.options_.name).requests() +
                                                "; grant that with `cairn user grant`"});
    }
    // The token may have ended, or the connection may be dead. Begin anew with both.
    obstacle_ = status.message();
    token_.clear();
    retry_.After(kBetweenChecks, [this] { Ask(); });
  }

  void End(const std::optional<Reply>& refusal) {
    ++last_tag_;
    login_ = nullptr;
    retry_.Cancel();
    deadline_.Cancel();
    // It is not idle meanwhile, because an answer may bring the connection's next request.
    for (Waiter& waiter : checked_) {
      --gate_.waiting_;
      gate_.waiting_bytes_ -= BytesOf(waiter.request);
      refusal ? waiter.request.done(*refusal) : waiter.admit(std::move(waiter.request));
    }
    checked_.clear();
    if (!next_.empty()) Begin();
  }

  Gate& gate_;
  Store& store_;
  const std::string user_, password_;
  std::vector<Waiter> checked_;  // by the check that is under way
  std::vector<Waiter> next_;
  std::string obstacle_;
  std::string token_;  // empty: log in first
  Pending login_;
  membership::Url endpoint_;
  std::unique_ptr<http::GrpcClient> client_;  // its calls carry the token
  http::ClientMethod delete_;
  uint64_t last_tag_ = 0;
  env::Timer deadline_{store_.executor()}, retry_{store_.executor()};
};

Gate::Gate(Store& store, const PairOptions& options) : store_(store), options_(options) {}

Gate::~Gate() = default;

void Gate::Check(Request request, Admit admit) {
  const bool known = callers_.contains(request.login);
  if (!known && callers_.size() >= options_.max_logins)
    std::erase_if(callers_, [](const auto& entry) { return entry.second->idle(); });
  if (waiting_ >= options_.max_open_requests || waiting_bytes_ >= options_.max_open_bytes ||
      (!known && callers_.size() >= options_.max_logins))
    return request.done({Outcome::kTooMany, "too many logins are being checked; try again later"});
  std::unique_ptr<Caller>& caller = callers_[request.login];
  if (!known) caller = std::make_unique<Caller>(*this, request.login);
  ++waiting_;
  waiting_bytes_ += BytesOf(request);
  request.came = store_.executor().Now();
  caller->Add(std::move(request), std::move(admit));
}

}  // namespace cairn::primary
