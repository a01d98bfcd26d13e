#include "bench/load/login.h"

#include <utility>

#include "src/base/proto.h"
#include "src/net/tls/network.h"

namespace cairn::load {
namespace {

constexpr env::Duration kTimeout = env::seconds(10);
constexpr env::Duration kTryAgainAfter = env::milliseconds(50);
constexpr env::Duration kLoginTimeout = env::seconds(30);

// Whether a later attempt may succeed: the member may have no leader, or too many logins.
bool IsPassing(const Status& status) {
  return status.code() == StatusCode::kUnavailable ||
         status.code() == StatusCode::kDeadlineExceeded ||
         status.code() == StatusCode::kResourceExhausted;
}

}  // namespace

std::unique_ptr<http::GrpcClient> Connect(const env::Env& env, const Options& options,
                                          size_t number, size_t attempt, const std::string& token,
                                          http::GrpcClient::ClosedHandler on_closed) {
  const env::Address address{options.endpoints[(number + attempt) % options.endpoints.size()]};
  http::ClientOptions client_options;
  const size_t host = address.text.starts_with(tls::kPrefix) ? tls::kPrefix.size() : 0;
  client_options.authority = address.text.substr(host);
  if (!token.empty()) client_options.metadata = {{"token", token}};
  if (!options.stores.empty()) {
    client_options.metadata.emplace_back("cairn-store",
                                         options.stores[number % options.stores.size()]);
  }
  return std::make_unique<http::GrpcClient>(env, env.network.Connect(address), client_options,
                                            std::move(on_closed));
}

Login::Login(const env::Env& env, const Options& options) : env_(env), options_(options) {
  ProtoWriter request(&request_);
  request.Bytes(1, options.user);
  request.Bytes(2, options.password);
}

Login::~Login() = default;

void Login::Start(Done done) {
  done_ = std::move(done);
  // A load of logins needs no token.
  if (options_.user.empty() || options_.workload == Workload::kLogin) return done_(OkStatus());
  Renew(number_);
}

void Login::Renew(uint64_t number) {
  if (busy_ || number != number_) return;
  busy_ = true;
  since_ = env_.executor.Now();
  Try();
}

void Login::Try() {
  client_ = Connect(env_, options_, 0, tries_++, "", [](const Status&) {});
  client_->Unary(client_->AddMethod(kAuthenticate), request_, this, 0, kTimeout);
}

void Login::OnReply(uint64_t, const Status& status, std::string_view message) {
  const env::Time now = env_.executor.Now();
  if (IsPassing(status) && now - since_ < kLoginTimeout) {
    env_.executor.Schedule(now + kTryAgainAfter, lifetime_.Guard([this] { Try(); }));
    return;
  }
  busy_ = false;
  if (status.ok()) {
    ProtoReader reader(message);
    while (reader.Next()) {
      if (reader.key() == ProtoKey(2, ProtoType::kBytes)) token_ = reader.bytes();
    }
    ++number_;
  }
  done_(status);
}

bool Login::IsStale(const Status& status) const {
  if (status.ok() || number_ == 0) return false;
  // The second one: a JSON web token is older than the last change of users or roles.
  return status.code() == StatusCode::kUnauthenticated ||
         status.message() == "etcdserver: revision of auth store is old";
}

}  // namespace cairn::load
