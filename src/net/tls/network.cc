#include "src/net/tls/network.h"

#include <map>
#include <utility>

#include "src/base/audit.h"
#include "src/base/lifetime.h"
#include "src/base/log.h"
#include "src/env/log_limit.h"
#include "src/env/timer.h"
#include "src/net/tls/admitted.h"
#include "src/net/tls/connection.h"
#include "src/net/tls/credentials.h"
#include "src/net/tls/expiry.h"
#include "src/net/tls/host_names.h"
#include "src/net/tls/shared_port.h"
#include "src/net/tls/source_check.h"

namespace cairn::tls {
namespace {

env::Address Inner(const env::Address& address) { return {address.text.substr(kPrefix.size())}; }

class SecureStream final : public env::Stream {
 public:
  SecureStream(Shared& shared, std::unique_ptr<Connection> connection)
      : shared_(shared), connection_(std::move(connection)) {}
  SecureStream(const SecureStream&) = delete;
  SecureStream& operator=(const SecureStream&) = delete;
  ~SecureStream() override {
    connection_->Close();
    shared_.Bury(std::move(connection_));
  }

  void Start(env::StreamHandler* handler) override { connection_->Start(handler); }
  size_t Write(std::span<const std::string_view> pieces) override {
    return connection_->Write(pieces);
  }
  void SetReading(bool on) override { connection_->SetReading(on); }
  std::string PeerName() const override { return connection_->PeerName(); }
  std::string PeerCommonName() const override { return connection_->PeerCommonName(); }
  std::string PeerSubject() const override { return connection_->PeerSubject(); }
  bool IsEncrypted() const override { return true; }
  bool PeerHasClosed() const override { return connection_->PeerHasClosed(); }
  const X509* PeerCertificate() const { return connection_->PeerCertificate(); }

 private:
  Shared& shared_;
  std::unique_ptr<Connection> connection_;
};

class SecureListener final : public env::Listener {
 public:
  SecureListener(Shared& shared, Credentials& credentials, SourceCheck& sources,
                 const Limits& limits, env::Network::AcceptHandler accept)
      : shared_(shared),
        credentials_(credentials),
        sources_(sources),
        limits_(limits),
        accept_(std::make_shared<env::Network::AcceptHandler>(std::move(accept))) {}
  SecureListener(const SecureListener&) = delete;
  SecureListener& operator=(const SecureListener&) = delete;
  ~SecureListener() override {
    while (!handshakes_.empty()) Drop(Take(handshakes_.begin()->first));
  }

  Status Listen(env::Network& network, const env::Address& address) {
    const auto greet = [this](std::unique_ptr<env::Stream> stream) { Greet(std::move(stream)); };
    const auto plain = [to = accept_](std::unique_ptr<env::Stream> s) { (*to)(std::move(s)); };
    auto inner = address.text.starts_with(kSharedPortPrefix)
                     ? ListenOnSharedPort(shared_.executor, network,
                                          {address.text.substr(kSharedPortPrefix.size())}, limits_,
                                          {greet, plain})
                     : network.Listen(Inner(address), greet);
    if (!inner.ok()) return inner.status();
    inner_ = *std::move(inner);
    return OkStatus();
  }
  env::Address BoundTo() const override { return {std::string(kPrefix) + inner_->BoundTo().text}; }

 private:
  struct Handshake {
    explicit Handshake(env::Executor& executor) : timeout(executor) {}

    std::unique_ptr<Connection> connection;
    env::Timer timeout;
    bool looking_up = false;  // TLS itself is done
  };

  void Greet(std::unique_ptr<env::Stream> stream) {
    if (handshakes_.size() >= limits_.handshakes) {
      Fail(handshakes_.begin()->first,
           Status(StatusCode::kResourceExhausted, "too many TLS handshakes at a time"));
    }
    const uint64_t id = ++last_id_;
    Handshake& handshake = handshakes_.try_emplace(id, shared_.executor).first->second;
    handshake.connection =
        std::make_unique<Connection>(shared_, credentials_.For(Role::kAccepts, shared_.executor),
                                     std::move(stream), Role::kAccepts);
    handshake.timeout.After(limits_.handshake_timeout, [this, id] {
      Fail(id, Status(StatusCode::kDeadlineExceeded,
                      handshakes_.at(id).looking_up ? "the name server did not tell in time "
                                                      "whether its certificate is for its address"
                                                    : "no TLS handshake in time"));
    });
    handshake.connection->Accept([this, id](const Status& result) {
      if (!result.ok()) return Fail(id, result);
      CheckSource(id);
    });
  }

  void CheckSource(uint64_t id) {
    const Connection& connection = *handshakes_.at(id).connection;
    const X509* certificate = connection.PeerCertificate();
    const std::string from = connection.PeerName();
    const Settings& settings = credentials_.settings();
    if (settings.wrong_source == WrongSource::kAccept || certificate == nullptr ||
        from.starts_with("unix:")) {
      return HandOver(id);
    }
    if (IsMereClient(settings, certificate)) {
      Warn(from, {SubjectOf(certificate), kMereClient, kSourceFlag});
      return Drop(Take(id));
    }
    const std::string address = HostOf({from});
    Refusal refusal{SubjectOf(certificate),
                    "it is shown from " + address + ", but " + WhomItIsFor(certificate) +
                        "; add that address to it, or set the flag to true",
                    kSourceFlag};
    handshakes_.at(id).looking_up = true;
    sources_.Check(certificate, address,
                   lifetime_.Guard([this, id, from, why = std::move(refusal)](bool fits) {
                     if (!fits) Warn(from, why);
                     if (!handshakes_.contains(id)) return;
                     fits ? HandOver(id) : Drop(Take(id));
                   }));
  }

  void HandOver(uint64_t id) {
    const auto accept = accept_;  // the handler may destroy the listener
    (*accept)(std::make_unique<SecureStream>(shared_, Take(id)));
  }

  std::unique_ptr<Connection> Take(uint64_t id) {
    return std::move(handshakes_.extract(id).mapped().connection);
  }

  void Drop(std::unique_ptr<Connection> connection) {
    connection->Close();
    shared_.Bury(std::move(connection));
  }

  void Fail(uint64_t id, const Status& why) {
    std::unique_ptr<Connection> connection = Take(id);
    if (why.code() == StatusCode::kCancelled) return Drop(std::move(connection));
    if (why.code() == StatusCode::kUnauthenticated) {
      Warn(connection->PeerName(), connection->refusal());
    } else if (const auto left_out = other_limit_.Allow(shared_.executor.Now())) {
      log::Warn("refused a connection", {{"remote-addr", connection->PeerName()},
                                         {"listener", inner_->BoundTo().text},
                                         {"error", why},
                                         {"left-out", *left_out}});
    }
    Drop(std::move(connection));
  }

  void Warn(const std::string& from, const Refusal& refusal) {
    audit::Write(audit::Kind::kRefusal, {.service = "tls",
                                         .call = "Handshake",
                                         .certificate = refusal.subject,
                                         .peer = from,
                                         .target = inner_->BoundTo().text,
                                         .error = refusal.reason});
    if (const auto left_out = certificate_limit_.Allow(shared_.executor.Now())) {
      log::Warn("refused a certificate", {{"remote-addr", from},
                                          {"listener", inner_->BoundTo().text},
                                          {"subject", refusal.subject},
                                          {"reason", refusal.reason},
                                          {"flag", refusal.flag},
                                          {"left-out", *left_out}});
    }
  }

  Shared& shared_;
  Credentials& credentials_;
  SourceCheck& sources_;
  const Limits limits_;
  const std::shared_ptr<env::Network::AcceptHandler> accept_;
  std::unique_ptr<env::Listener> inner_;
  std::map<uint64_t, Handshake> handshakes_;  // the oldest first
  uint64_t last_id_ = 0;
  env::LogLimit certificate_limit_;
  env::LogLimit other_limit_;
  Lifetime lifetime_;
};

class SecureNetwork final : public env::Network, public CredentialsUser {
 public:
  SecureNetwork(const env::Env& env, std::shared_ptr<Credentials> credentials, const Limits& limits,
                const Resolver& resolver)
      : inner_(env.network),
        limits_(limits),
        resolver_(resolver),
        credentials_(std::move(credentials)),
        shared_(env.executor, *credentials_, limits.bytes_per_key),
        sources_(env.executor, resolver) {
    if (credentials_->settings().peers) shared_.review.Begin();
  }

  Result<std::unique_ptr<env::Listener>> Listen(const env::Address& address,
                                                AcceptHandler accept) override {
    if (!address.text.starts_with(kPrefix)) return inner_.Listen(address, std::move(accept));
    const Settings& settings = credentials_->settings();
    if (!settings.CanListen()) {
      return Status(StatusCode::kInvalidArgument, "cannot listen on " + address.text + " without " +
                                                      settings.Flag("cert-file") + " and " +
                                                      settings.Flag("key-file"));
    }
    auto listener = std::make_unique<SecureListener>(shared_, *credentials_, sources_, limits_,
                                                     std::move(accept));
    if (Status s = listener->Listen(inner_, address); !s.ok()) return s;
    shared_.review.Begin();
    return std::unique_ptr<env::Listener>(std::move(listener));
  }

  std::unique_ptr<env::Stream> Connect(const env::Address& address) override {
    if (!address.text.starts_with(kPrefix)) return inner_.Connect(address);
    const env::Address inner = Inner(address);
    return std::make_unique<SecureStream>(
        shared_,
        std::make_unique<Connection>(shared_, credentials_->For(Role::kDials, shared_.executor),
                                     inner_.Connect(inner), Role::kDials, HostOf(inner)));
  }

  const Settings& settings() const override { return credentials_->settings(); }
  FileContents FilesInUse() override { return credentials_->InUse(shared_.executor); }

  std::unique_ptr<env::Network> ForLoop(const env::Env& env, const Limits& limits) const {
    return std::make_unique<SecureNetwork>(env, credentials_, limits, resolver_);
  }

 private:
  env::Network& inner_;
  const Limits limits_;
  const Resolver resolver_;
  const std::shared_ptr<Credentials> credentials_;
  Shared shared_;
  SourceCheck sources_;
};

}  // namespace

Result<std::unique_ptr<env::Network>> Wrap(const env::Env& env, const Settings& settings,
                                           const Limits& limits, const Resolver& resolver) {
  CHECK(settings.wrong_source == WrongSource::kAccept || resolver.addresses_of != nullptr);
  auto credentials = Credentials::Load(env, settings);
  if (!credentials.ok()) return credentials.status();
  return std::unique_ptr<env::Network>(
      std::make_unique<SecureNetwork>(env, *std::move(credentials), limits, resolver));
}

std::string PeerHolderId(const env::Stream& stream) {
  const auto* const secure = dynamic_cast<const SecureStream*>(&stream);
  const X509* const certificate = secure != nullptr ? secure->PeerCertificate() : nullptr;
  return certificate != nullptr ? HolderIdOf(certificate) : "";
}

std::unique_ptr<env::Network> WrapLike(const env::Network& first, const env::Env& env,
                                       const Limits& limits) {
  return dynamic_cast<const SecureNetwork&>(first).ForLoop(env, limits);
}

}  // namespace cairn::tls
