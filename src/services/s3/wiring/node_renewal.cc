#include "src/services/s3/wiring/node_renewal.h"

#include "src/base/invalid.h"
#include "src/base/log.h"
#include "src/net/tls/network.h"
#include "src/net/tls/self_signed.h"
#include "src/services/common/pki.h"

namespace cairn::s3 {

void NodeRenewal::Look(const std::vector<env::Address>& members) {
  if (env_.executor.Now() < next_attempt_) return;
  client_.reset();
  if (!pki::IsRenewalDue(renewed_, env_.executor.UnixNanos() / 1'000'000'000, lifetime_)) return;
  next_attempt_ = env::Time::Never();
  if (Status s = Ask(members[attempts_++ % members.size()].text); !s.ok()) Finish(s);
}

Status NodeRenewal::Ask(const std::string& member) {
  const Result<std::string> certificate = env::ReadWholeFile(env_.files, folder_ + "/peer.pem");
  if (!certificate.ok()) return certificate.status();
  if (!member.starts_with(tls::kPrefix)) return Invalid("the member " + member + " has no TLS");
  tls::Settings settings;
  settings.ca_file = folder_ + "/ca.pem";
  settings.protocols = {"h2"};
  auto network = tls::Wrap(env_, settings);
  if (!network.ok()) return network.status();
  network_ = *std::move(network);
  const std::string address = member.substr(0, member.rfind(':') + 1) + pki::kClientPort;
  http::ClientOptions options;
  options.authority = address.substr(tls::kPrefix.size());
  client_ =
      std::make_unique<http::GrpcClient>(env_, network_->Connect({address}), options, nullptr);
  client_->Unary(client_->AddMethod(pki::kRenewCall), *certificate, this, 0, env::seconds(5));
  return OkStatus();
}

void NodeRenewal::OnReply(uint64_t /*tag*/, const Status& status, std::string_view message) {
  if (!status.ok()) return Finish(status);
  const auto node = codec::Parse<pki::NodeFiles>(message).value_or(pki::NodeFiles());
  const std::optional<tls::Signed> made = tls::ReadSigned(node.certificate, node.peer_authorities);
  if (!made) return Finish(Invalid("the member's answer is malformed"));
  lifetime_ = made->lifetime_seconds;
  const auto saved = std::make_shared<Status>();
  writer_->Run([this, node, saved] { *saved = pki::Save(env_.files, folder_, node); },
               [this, saved] { Finish(*saved); });
}

void NodeRenewal::Finish(const Status& outcome) {
  const bool refused = outcome.code() == StatusCode::kPermissionDenied;
  next_attempt_ = env_.executor.Now() + env::seconds(refused ? 60 : 1);
  if (outcome.ok()) {
    renewed_ = env_.executor.UnixNanos() / 1'000'000'000;
    --attempts_;  // it stays with a member that answers
    log::Info("renewed its certificate");
  } else if (warnings_.Allow(env_.executor.Now())) {
    log::Warn("cannot renew its certificate", {{"error", outcome.message()}});
  }
}

}  // namespace cairn::s3
