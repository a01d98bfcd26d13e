#include "src/services/objects/node_renewal.h"

#include <algorithm>
#include <utility>

#include "src/base/invalid.h"
#include "src/base/log.h"
#include "src/base/retry.h"
#include "src/base/rotation.h"
#include "src/env/worker.h"
#include "src/net/tls/admitted.h"
#include "src/net/tls/host_names.h"
#include "src/net/tls/network.h"
#include "src/net/tls/pem.h"
#include "src/net/tls/self_signed.h"
#include "src/services/frontend/pki.h"

namespace cairn::objects {
namespace {

constexpr env::Duration kBetweenPolls = env::seconds(2);
// After this time, each handshake uses changed files.
constexpr env::Duration kUntilFilesAreUsed = env::milliseconds(1100);

// The certificate comes last, so that a crash never leaves it without its CA.
Status SaveUpdate(env::FileSystem& files, const std::string& folder,
                  const pki::NodeUpdate& update) {
  for (const auto& [name, list] :
       {std::pair("/ca.pem", &update.revoked), std::pair("/peer-ca.pem", &update.peer_revoked)}) {
    const std::string path = folder + name + ".revoked";
    if (update.edition == 0 || (list->empty() && !files.Exists(path))) continue;
    if (Status s = env::ReplaceFile(files, path, *list); !s.ok()) return s;
  }
  const std::string admitted = tls::AdmittedPath(folder + "/peer-ca.pem");
  if (!update.peer_admitted.empty()) {
    if (Status s = env::ReplaceFile(files, admitted, update.peer_admitted); !s.ok()) return s;
  } else if (files.Exists(admitted)) {  // the cluster was restored from a time without the list
    if (Status s = files.Remove(admitted); !s.ok()) return s;
  }
  return pki::Save(files, folder, update.files);
}

}  // namespace

NodeRenewal::NodeRenewal(const env::Env& env, std::string folder, std::string host,
                         const std::vector<env::Address>& members)
    : env_(env),
      folder_(std::move(folder)),
      host_(std::move(host)),
      members_(members),
      writer_(env.executor.NewWorker("renewal", env::Priority::kOrdinary)) {}

void NodeRenewal::Start(std::function<void(const Status&)> certified) {
  if (Fits()) {
    certified(OkStatus());
  } else {
    log::Info("its certificate is not for its address, so it asks for another", {{"host", host_}});
    certified_ = std::move(certified);
  }
  running_.Start();
}

// It stays with a member that answers, unless that leaves the cluster.
env::Routine<> NodeRenewal::Run() {
  Status refusal;
  EndpointErrors errors;  // since the last success
  Rotation<env::Address> rotation(members_, env_.executor.random().Below(members_.size()) + 1);
  for (;;) {
    const env::Address member = rotation.current();
    Status outcome = Connect(member);
    while (outcome.ok() && std::ranges::count(members_, member) > 0) {
      outcome = co_await Poll();
      if (!outcome.ok()) break;
      settled_ = true;
      errors = {};
      if (certified_) std::exchange(certified_, nullptr)(OkStatus());
      co_await env::Sleep(env_.executor, kBetweenPolls);
    }
    const bool refused = outcome.code() == StatusCode::kPermissionDenied;
    if (refused) refusal = outcome;
    if (!outcome.ok()) errors.Note(rotation.index(), outcome);
    rotation.FailOver();
    settled_ = settled_ || rotation.failed_rounds() > 0;
    // Each member may see it at another address, so one refusal does not decide.
    if (certified_ && settled_ && !refusal.ok()) {
      std::exchange(certified_, nullptr)(Invalid(
          "the certificate in " + folder_ + " is not for " + host_ + ", and " + refusal.message() +
          ". Run `cairn join` again, with a token from `cairn invite ROLE --address=" + host_ +
          "`"));
    }
    // A poll fails whenever a member restarts, which is no reason for a warning.
    const bool due = pki::IsRenewalDue(renewed_, UnixSeconds(), lifetime_);
    if (!outcome.ok() && (due || outcome.code() != StatusCode::kUnavailable) &&
        warnings_.Allow(env_.executor.Now())) {
      log::Warn("cannot renew its certificate", {{"error", errors.Text()}});
    }
    const env::Duration pause = env::seconds(refused && settled_ ? 60 : 1);
    co_await env::Sleep(env_.executor, pause);
  }
}

Status NodeRenewal::Connect(const env::Address& member) {
  client_.reset();
  if (!member.text.starts_with(tls::kPrefix))
    return Invalid("the member " + member.text + " has no TLS");
  tls::Settings settings;
  settings.ca_file = folder_ + "/ca.pem";
  settings.protocols = {"h2"};
  auto network = tls::Wrap(env_, settings);
  if (!network.ok()) return network.status();
  network_ = *std::move(network);
  const std::string address = member.text.substr(0, member.text.rfind(':') + 1) + pki::kClientPort;
  http::ClientOptions options;
  options.authority = address.substr(tls::kPrefix.size());
  client_ =
      std::make_unique<http::GrpcClient>(env_, network_->Connect({address}), options, nullptr);
  poll_ = client_->AddMethod(pki::kEditionCall.path);
  check_in_ = client_->AddMethod(pki::kCheckInCall.path);
  return OkStatus();
}

env::Routine<Status> NodeRenewal::Poll() {
  const Result<std::string> nothing = std::string();
  const Result<std::string> told = co_await Call(poll_, nothing);
  if (!told.ok()) co_return told.status();
  const auto current = codec::Parse<pki::CurrentEdition>(*told);
  if ((current && current->number > edition_) ||
      pki::IsRenewalDue(renewed_, UnixSeconds(), lifetime_)) {
    const Status renewed = co_await Renew();
    if (!renewed.ok()) co_return renewed;
  }
  if (confirmed_ == edition_) co_return OkStatus();
  const Result<std::string> noted = co_await CheckIn(edition_);
  if (noted.ok()) confirmed_ = edition_;
  co_return noted.status();
}

env::Routine<Status> NodeRenewal::Renew() {
  const Result<std::string> answer = co_await CheckIn(0);
  if (!answer.ok()) co_return answer.status();
  const pki::NodeUpdate update = codec::Parse<pki::NodeUpdate>(*answer).value_or(pki::NodeUpdate());
  const std::optional<tls::Signed> made =
      tls::ReadSigned(update.files.certificate, update.files.peer_authorities);
  if (!made) co_return Invalid("the member's answer is malformed");
  if (update.edition < edition_)
    co_return Status(StatusCode::kUnavailable, "the member is behind the cluster");
  const auto save = [this, update] { return SaveUpdate(env_.files, folder_, update); };
  const env::Future<Status> written = env::OnWorker(*writer_, save);
  const Status saved = co_await written;
  if (!saved.ok()) co_return saved;
  log::Info("renewed its certificate");
  renewed_ = UnixSeconds();
  lifetime_ = made->lifetime_seconds;
  co_await env::Sleep(env_.executor, kUntilFilesAreUsed);
  edition_ = update.edition;
  co_return OkStatus();
}

NodeRenewal::Reply NodeRenewal::CheckIn(uint64_t uses) {
  const Result<std::string> certificate = Read("peer.pem"), key = Read("peer.key");
  if (!certificate.ok() || !key.ok()) return Call(check_in_, key.ok() ? certificate : key);
  const auto report = pki::Sign(pki::kCheckInCall, {*certificate, host_, uses}, *key);
  if (!report.ok()) return Call(check_in_, report.status());
  return Call(check_in_, codec::Encode(*report));
}

// An error in place of the request is also the reply.
NodeRenewal::Reply NodeRenewal::Call(http::ClientMethod method,
                                     const Result<std::string>& request) {
  Reply reply;
  on_reply_ = reply.Setter();
  if (request.ok()) {
    client_->Unary(method, *request, this, 0, env::seconds(5));
  } else {
    OnReply(0, request.status(), "");
  }
  return reply;
}

void NodeRenewal::OnReply(uint64_t /*tag*/, const Status& status, std::string_view message) {
  const auto done = std::exchange(on_reply_, nullptr);
  status.ok() ? done(std::string(message)) : done(status);
}

Result<std::string> NodeRenewal::Read(const char* name) const {
  return env::ReadWholeFile(env_.files, folder_ + "/" + name);
}

bool NodeRenewal::Fits() const {
  const Result<std::string> text = Read("peer.pem");
  const auto certificate = text.ok() ? tls::NextCertificate(tls::ReadFrom(*text)) : nullptr;
  return host_.empty() || certificate == nullptr || tls::IsFor(certificate.get(), host_);
}

}  // namespace cairn::objects
