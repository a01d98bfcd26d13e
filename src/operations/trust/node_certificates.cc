#include "src/operations/trust/node_certificates.h"

#include <absl/strings/match.h>

#include "proto/cairn/ledger.pb.h"
#include "src/base/audit.h"
#include "src/base/invalid.h"
#include "src/base/json.h"
#include "src/base/log.h"
#include "src/cluster/membership/url.h"
#include "src/net/tls/admitted.h"
#include "src/net/tls/key_lists.h"
#include "src/net/tls/keys.h"

namespace cairn::pki {
namespace {

Status UnknownNode() {
  return {StatusCode::kPermissionDenied,
          "the cluster does not know this node; join again with a new token"};
}

bool IsSameHost(const std::string& a, const std::string& b) {
  return tls::IsIpAddress(a) ? tls::IpAddressBytes(a) == tls::IpAddressBytes(b)
                             : absl::EqualsIgnoreCase(a, b);
}

// The rule is that of a join token without --address. So a node gets no host name this way, and the
// address of another node or of a member only if it runs on that machine.
Status MayMove(const std::string& address, const std::string& peer) {
  const Result<membership::Url> from = membership::ParseUrl("https://" + peer);
  if (from.ok() && tls::IsIpAddress(address) && IsSameHost(address, from->host)) return OkStatus();
  return {StatusCode::kPermissionDenied,
          "a node gets a new certificate only for the IP address that it calls from, which is " +
              (from.ok() ? from->host : peer)};
}

void AnnounceMove(const NodeCertificates::Node& node, const std::string& peer) {
  log::Info("a node has a new address", {{"name", node.name}, {"address", node.address}});
  audit::Write(
      audit::Kind::kChange,
      {.service = "process",
       .call = "Join/CheckIn",
       .peer = peer,
       .request = JsonObject().Text("name", node.name).Text("address", node.address).End()});
}

}  // namespace

std::string NodeIdentity(uint64_t cluster, uint64_t token) {
  return "cairn:node:" + log::Hex(cluster) + ":" + std::to_string(token);
}

std::string TokenIdIn(const std::string& identity) {
  return identity.substr(identity.rfind(':') + 1);
}

Result<CurrentEdition> NodeCertificates::TellEdition() const {
  const std::optional<uint64_t> edition = member_.Edition();
  if (!edition) return Status(StatusCode::kUnavailable, "this member has no leader");
  return CurrentEdition{*edition};
}

env::Routine<Result<NodeFiles>> NodeCertificates::Renew(const std::string& certificate) {
  const Result<Node> node = co_await Recognize(certificate);
  if (!node.ok()) co_return node.status();
  co_return co_await NoteAndSign(*node, certificate);
}

env::Routine<Result<NodeUpdate>> NodeCertificates::CheckIn(const SignedReport& request,
                                                           const std::string& peer) {
  const Result<NodeReport> report = Verify(kCheckInCall, request);
  if (!report.ok()) co_return report.status();
  Result<Node> node = co_await Recognize(report->certificate);
  if (!node.ok()) co_return node.status();
  // Before the files are read, which may then only be newer.
  const std::optional<uint64_t> edition = member_.Edition();
  if (!edition || *edition < report->uses)
    co_return Status(StatusCode::kUnavailable, "this member is behind the cluster");
  if (report->uses != 0) {
    if (report->uses <= node->edition) co_return NodeUpdate();
    node->edition = report->uses;
    const Status noted = co_await member_.Note(*node);
    if (!noted.ok()) co_return noted;
    co_return NodeUpdate();
  }
  const bool moves = !report->address.empty() && !IsSameHost(report->address, node->address);
  if (moves) {
    if (Status s = MayMove(report->address, peer); !s.ok()) co_return s;
    node->address = report->address;
  }
  const Result<NodeFiles> files = co_await NoteAndSign(*node, report->certificate);
  if (!files.ok()) co_return files.status();
  if (moves) AnnounceMove(*node, peer);
  const Result<std::string> revoked = co_await ReadList(tls::RevokedKeysPath("ca.pem"));
  const Result<std::string> peer_revoked = co_await ReadList(tls::RevokedKeysPath("peer-ca.pem"));
  const Result<std::string> admitted = co_await ReadList(tls::AdmittedPath("peer-ca.pem"));
  if (!revoked.ok() || !peer_revoked.ok())
    co_return (revoked.ok() ? peer_revoked : revoked).status();
  if (!admitted.ok()) co_return admitted.status();
  NodeUpdate update{*edition, *files, *revoked, *peer_revoked, *admitted};
  co_return update;
}

env::Routine<Status> NodeCertificates::EndRemovedNodes() {
  // These first, or a node that joins meanwhile would seem to have no token.
  const std::vector<Node> nodes = member_.Nodes();
  if (nodes.empty()) co_return OkStatus();
  const Result<Names> valid = co_await ListTokens();
  if (!valid.ok()) co_return valid.status();
  for (const Node& node : nodes) {
    if (valid->contains(node.identity)) continue;
    const Status ended = co_await member_.End(node);
    if (!ended.ok()) co_return ended;
  }
  co_return OkStatus();
}

env::Routine<Result<NodeCertificates::Names>> NodeCertificates::ListTokens() {
  const Result<objects::pb::Tokens> all = co_await member_.Tokens();
  if (!all.ok()) co_return all.status();
  Names names;
  for (const objects::pb::TokenRecord& token : all->tokens())
    names[NodeIdentity(token.cluster(), token.id())] = token.name();
  co_return names;
}

std::optional<NodeCertificates::Node> NodeCertificates::Recorded(
    const std::string& identity) const {
  for (const Node& node : member_.Nodes()) {
    if (node.identity == identity) return node;
  }
  return std::nullopt;
}

env::Routine<Result<NodeCertificates::Node>> NodeCertificates::Recognize(
    const std::string& certificate) {
  const std::optional<tls::Signed> shown = tls::ReadUnchecked(certificate);
  if (!shown) co_return UnknownNode();
  const std::string key = tls::KeyId(certificate);
  std::optional<Node> node = Recorded(shown->common_name);
  if (!node) {
    const std::string name = "peer-ca.pem";
    const Result<std::string> trusted = co_await member_.Read(name);
    const Result<std::string> revoked = co_await ReadList(tls::RevokedKeysPath(name));
    const Result<std::string> admitted = co_await ReadList(tls::AdmittedPath(name));
    if (!trusted.ok() || !revoked.ok())
      co_return trusted.ok() ? revoked.status() : trusted.status();
    if (!admitted.ok()) co_return admitted.status();
    if (!tls::ReadSigned(certificate, *trusted) || shown->hosts.empty() ||
        absl::StrContains(*revoked, key)) {
      co_return UnknownNode();
    }
    if (!admitted->empty() &&
        !absl::StrContains(*admitted, tls::HolderId(key, shown->common_name))) {
      co_return Status(
          StatusCode::kPermissionDenied,
          "the cluster has not recorded this node's key; join again with a new token, or "
          "run `cairn cert record FILE` with its certificate");
    }
    node = Node{shown->common_name, "", key, shown->hosts.front()};
  }
  if (node->key != key) co_return UnknownNode();
  const Result<Names> valid = co_await ListTokens();
  if (!valid.ok()) co_return valid.status();
  const auto token = valid->find(node->identity);
  if (token == valid->end()) co_return UnknownNode();
  node->name = token->second;
  co_return *node;
}

env::Routine<Result<NodeFiles>> NodeCertificates::NoteAndSign(const Node& node,
                                                              const std::string& certificate) {
  if (Recorded(node.identity) != node) {
    const Status noted = co_await member_.Note(node);
    if (!noted.ok()) co_return noted;
  }
  tls::Signed wanted = tls::ReadUnchecked(certificate).value_or(tls::Signed());
  wanted.hosts.assign(1, node.address);
  co_return co_await member_.Sign(wanted);
}

env::Routine<Result<std::string>> NodeCertificates::ReadList(std::string name) {
  const Result<std::string> list = co_await member_.Read(name);
  if (list.status().code() == StatusCode::kNotFound) co_return std::string();
  co_return list;
}

}  // namespace cairn::pki
