#include "src/operations/trust/invitations.h"

#include "proto/cairn/ledger.pb.h"
#include "src/base/audit.h"
#include "src/base/invalid.h"
#include "src/base/json.h"
#include "src/base/log.h"
#include "src/cluster/membership/commands.h"
#include "src/net/tls/keys.h"
#include "src/net/tls/openssl.h"
#include "src/objects/remote/token.h"
#include "src/operations/disks/calls.h"
#include "src/operations/trust/node_certificates.h"
#include "src/operations/trust/recorded_keys.h"
#include "src/services/frontend/etcd/errors.h"

namespace cairn::pki {
namespace {

// Each makes the token longer.
constexpr size_t kMostOtherHosts = 4;

Status NotAdmitted(const std::string& why) { return {StatusCode::kPermissionDenied, why}; }

std::string HostIn(const std::string& url) {
  const auto parsed = membership::ParseUrl(url);
  return parsed.ok() ? parsed->host : "";
}

bool IsSameIp(const std::string& a, const std::string& b) {
  return tls::IsIpAddress(a) && tls::IpAddressBytes(a) == tls::IpAddressBytes(b);
}

Terms TermsOf(const trust::Invitation& invitation) {
  return codec::Parse<Terms>(invitation.terms).value_or(Terms());
}

// Every member has a certificate of root, and a call tells only its name. So the address must say whose
// it is. If it does not, it may be that of any member.
std::vector<NodeId> OriginsOf(const frontend::OpenCall& call, const membership::Cluster& cluster) {
  if (call.caller.name != auth::kRoot || call.caller.since != 0) return {};
  const std::string source = HostIn("https://" + call.peer);
  const auto is_source = [&](const std::string& url) { return IsSameIp(HostIn(url), source); };
  std::vector<NodeId> all, there;
  for (const membership::Member& member : cluster.Members()) {
    all.push_back(member.id);
    if (std::ranges::any_of(member.peer_urls, is_source)) there.push_back(member.id);
  }
  return there.empty() ? all : there;
}

std::vector<std::string> OtherHosts(Parts& parts) {
  std::vector<std::string> hosts;
  for (const membership::Member& member : parts.cluster().Members()) {
    if (member.id == parts.host.self() || member.client_urls.empty()) continue;
    const std::string host = HostIn(member.client_urls.front());
    if (IsHost(host) && hosts.size() < kMostOtherHosts) hosts.push_back(host);
  }
  return hosts;
}

// One call of Redeem.
class Admitter {
 public:
  Admitter(Parts& parts, Application applicant, std::string peer)
      : parts_(parts), applicant_(std::move(applicant)), peer_(std::move(peer)) {}

  Reply<Admission> Run() {
    const Result<trust::Record> before = co_await parts_.Read();
    if (!before.ok()) co_return before.status();
    const std::string claimant = Fingerprint(Fingerprint(applicant_.claim) + applicant_.public_key);
    const trust::Claim claim{hash_, claimant, applicant_.name, parts_.Now()};
    if (Status s = trust::MayClaim(*before, claim); !s.ok()) co_return s;
    // A machine that cannot be admitted must not use the token up.
    if (Status s = CheckApplicant(before->invitations.at(hash_), *before); !s.ok()) co_return s;
    const Result<trust::Record> claimed = co_await parts_.Submit(claim);
    if (!claimed.ok()) co_return claimed.status();
    const Result<trust::Invitation> invitation = Own(*claimed);
    if (!invitation.ok()) co_return invitation.status();
    const Role role = TermsOf(*invitation).role;
    const Reply<Admission> admit = role == Role::kMember ? AdmitMember() : AdmitNode(*invitation);
    Result<Admission> answer = co_await admit;
    if (answer.ok()) Announce(NameOf(role));
    co_return answer;
  }

 private:
  std::string PeerUrl() const { return UrlOf(applicant_.address, kPeerPort); }

  Result<trust::Invitation> Own(const trust::Record& record) const {
    const auto found = record.invitations.find(hash_);
    if (found != record.invitations.end()) return found->second;
    return NotAdmitted("the token has just ended; `cairn invite` makes another");
  }

  Status CheckApplicant(const trust::Invitation& invitation, const trust::Record& record) const {
    const Terms terms = TermsOf(invitation);
    const std::string& address = applicant_.address;
    // Otherwise a node could get a certificate for the address of another machine.
    const bool calls_from_it = IsSameIp(address, HostIn("https://" + peer_));
    if (terms.address.empty() ? terms.role != Role::kMember && !calls_from_it
                              : terms.address != address) {
      return NotAdmitted("the token is not for the address " + address +
                         "; make one with `cairn invite " + NameOf(terms.role) +
                         " --address=" + address + "`");
    }
    if (terms.role != Role::kMember) return OkStatus();
    if (invitation.member != kNobody && invitation.member != PlaceOfApplicant()) {
      return NotAdmitted(
          "the token has admitted a member that was removed since, or has another address; `cairn "
          "invite` makes another");
    }
    for (const membership::Member& member : parts_.cluster().Members()) {
      const bool here = member.id == PlaceOfApplicant(),
                 waits = member.name.empty() || member.joining;
      if (member.id == invitation.member || (here && waits)) continue;
      const trust::Member* const known = record.Find(member.id);
      const std::string name = known != nullptr ? known->name : trust::NameOf(member);
      if (!here && name != applicant_.name) continue;
      return NotAdmitted("the member " + name + " has this " + (here ? "address" : "name") +
                         ". To replace it, run `cairn member rm " + log::Hex(member.id.value) +
                         "` on another one, and repeat this command. Otherwise give " +
                         (here ? "--address" : "--name"));
    }
    return OkStatus();
  }

  // The member that has its peer URL, or nobody.
  NodeId PlaceOfApplicant() const {
    for (const membership::Member& member : parts_.cluster().Members()) {
      if (std::ranges::count(member.peer_urls, PeerUrl()) > 0) return member.id;
    }
    return kNobody;
  }

  env::Routine<Result<NodeId>> AddToCluster() {
    if (const NodeId place = PlaceOfApplicant(); place != kNobody) co_return place;
    const std::vector<std::string> urls(1, PeerUrl());
    const NodeId id = membership::MemberId(urls, "", parts_.Now());
    const std::string command = membership::AddCommand(id, urls, /*learner=*/false);
    const Status added = co_await parts_.ChangeMembers(command);
    if (added.ok()) co_return id;
    // The machine repeats the call, because another one may be just joining.
    co_return Status(
        StatusCode::kUnavailable,
        "the cluster takes no member now: " + etcd::ToEtcdError(added).message() +
            ". Start or remove each member that `cairn status` misses, and repeat this "
            "command");
  }

  Reply<Admission> AdmitMember() {
    if (applicant_.root_key.empty())
      co_return NotAdmitted("this `cairn join` is older than 0.5.0; upgrade it");
    Result<Admission> admission = co_await parts_.InFolder(&Folder::Authorities);
    const FolderState state = co_await parts_.InFolder(&Folder::State);
    if (!admission.ok()) co_return admission.status();
    const Result<trust::Record> record = co_await parts_.Read();
    if (!record.ok()) co_return record.status();
    if (record->replacement && state.edition < record->replacement->since)
      co_return Status(StatusCode::kUnavailable, "this member does not have the new CAs yet");
    const Result<NodeId> id = co_await AddToCluster();
    if (!id.ok()) co_return id.status();
    const trust::MemberKeys keys{tls::KeyId(applicant_.public_key),
                                 tls::KeyId(applicant_.member_key), tls::KeyId(applicant_.root_key),
                                 applicant_.public_key};
    const trust::AdmitMember admit{
        hash_, {*id, applicant_.name, keys, KeysIn(admission->files.authorities)}};
    const Result<trust::Record> admitted = co_await parts_.Submit(admit);
    if (!admitted.ok()) co_return admitted.status();
    admission->lifetime_seconds = parts_.own.lifetime;
    admission->bulletin = trust::BulletinOf(*admitted);
    admission->admitted = AdmittedBy(*admitted);
    co_await AwaitAdmitted(parts_, *admitted);
    co_return admission;
  }

  env::Routine<Result<trust::Invitation>> MakeNodeToken(Role role) {
    using objects::pb::TokenRecord;
    objects::pb::TokenChange change;
    change.mutable_add()->set_name(applicant_.name);
    change.mutable_add()->set_use(role == Role::kWorker ? TokenRecord::WORKER
                                                        : TokenRecord::DATA_NODE);
    const Result<std::string> made = co_await parts_.Ask(objects::calls::kChangeTokens, change);
    // A new cluster needs a moment for its stores.
    if (!made.ok()) co_return Status(StatusCode::kUnavailable, made.status().message());
    const Result<objects::Token> token = objects::ParseToken(*made);
    if (!token.ok()) co_return token.status();
    const Result<std::string> encrypted = co_await parts_.InFolder(&Folder::Encrypt, *made);
    if (!encrypted.ok()) co_return encrypted.status();
    const trust::Node node{NodeIdentity(token->key.cluster.value, token->key.token),
                           applicant_.name, tls::KeyId(applicant_.public_key), applicant_.address};
    const trust::AdmitNode admit{hash_, *encrypted, node};
    const Result<trust::Record> admitted = co_await parts_.Submit(admit);
    if (!admitted.ok()) co_return admitted.status();
    co_await AwaitAdmitted(parts_, *admitted);
    co_return Own(*admitted);
  }

  Reply<Admission> AdmitNode(Result<trust::Invitation> invitation) {
    const Role role = TermsOf(*invitation).role;
    if (invitation->node_token.empty()) invitation = co_await MakeNodeToken(role);
    if (!invitation.ok()) co_return invitation.status();
    const Result<std::string> text =
        co_await parts_.InFolder(&Folder::Decrypt, invitation->node_token);
    const Result<objects::Token> token = text.ok() ? objects::ParseToken(*text) : text.status();
    if (!token.ok()) co_return token.status();
    const tls::Signed node{NodeIdentity(token->key.cluster.value, token->key.token),
                           std::vector(1, applicant_.address), applicant_.public_key,
                           parts_.own.lifetime};
    const Result<NodeFiles> files = co_await parts_.InFolder(&Folder::SignNode, node);
    if (!files.ok()) co_return files.status();
    Admission admission{*files, *text};
    co_return admission;
  }

  void Announce(const std::string& role) const {
    log::Info("a machine joins", {{"name", applicant_.name}, {"as", role}, {"remote-addr", peer_}});
    JsonObject request;
    request.Text("role", role).Text("name", applicant_.name).Text("id", InvitationId(hash_));
    audit::Write(
        audit::Kind::kChange,
        {.service = "process", .call = "Join/Redeem", .peer = peer_, .request = request.End()});
  }

  Parts& parts_;
  const Application applicant_;
  const std::string peer_;
  const std::string hash_ = Fingerprint(applicant_.secret);
};

}  // namespace

Reply<std::string> Invite(Parts& parts, const Incoming<kInviteCall>& call) {
  const Terms& terms = call.request;
  if (!terms.address.empty() && !IsHost(terms.address)) co_return MalformedCall();
  const Result<trust::Record> record = co_await parts.Read();
  if (!record.ok()) co_return record.status();
  JoinToken token{terms, record->cluster.value, parts.own.hosts.front(), "", std::string(16, 0)};
  token.others = OtherHosts(parts);
  parts.env.executor.FillSecret(token.secret);
  const trust::Invite invite{
      Fingerprint(token.secret),
      {"", OriginsOf(call, parts.cluster()), codec::Encode(terms), parts.Now(), terms.seconds}};
  const Result<std::string> authorities = co_await parts.ReadFile("ca.pem");
  if (!authorities.ok()) co_return authorities;
  token.fingerprint = Fingerprint(*authorities);
  const Result<trust::Record> kept = co_await parts.Submit(invite, call.caller);
  if (!kept.ok()) co_return kept.status();
  co_return FormatJoinToken(token);
}

Reply<std::vector<OpenInvitation>> ListInvitations(Parts& parts,
                                                   const frontend::OpenCall& /*call*/) {
  const Result<trust::Record> record = co_await parts.Read();
  if (!record.ok()) co_return record.status();
  std::vector<OpenInvitation> open;
  for (const auto& [hash, each] : record->invitations) {
    open.push_back(
        {InvitationId(hash), each.maker, TermsOf(each), each.made + each.seconds, each.used_by});
  }
  std::erase_if(open, [now = parts.Now()](const OpenInvitation& one) { return one.until <= now; });
  std::ranges::stable_sort(open, {}, &OpenInvitation::until);
  co_return open;
}

Reply<frontend::Empty> EndInvitation(Parts& parts, const Incoming<kEndInvitationCall>& call) {
  const Result<trust::Record> record = co_await parts.Read();
  if (!record.ok()) co_return record.status();
  const auto found = std::ranges::find_if(record->invitations, [&](const auto& entry) {
    return InvitationId(entry.first) == call.request;
  });
  if (found == record->invitations.end()) {
    co_return Status(StatusCode::kNotFound,
                     "there is no such join token, so it admits nobody; see `cairn invite ls`");
  }
  const trust::EndInvitation end{found->first};
  const Result<trust::Record> ended = co_await parts.Submit(end, call.caller);
  if (!ended.ok()) co_return ended.status();
  co_return frontend::Empty();
}

env::Routine<Result<Terms>> UnusedToken(Parts& parts, std::string secret) {
  const Result<trust::Record> record = co_await parts.Read();
  if (!record.ok()) co_return record.status();
  const std::string hash = Fingerprint(secret);
  if (Status s = trust::MayClaim(*record, {hash, "", "", parts.Now()}); !s.ok()) co_return s;
  co_return TermsOf(record->invitations.at(hash));
}

Reply<Admission> Redeem(Parts& parts, const Incoming<kRedeemCall>& call) {
  const Application& applicant = call.request;
  if (!IsHost(applicant.address) || !objects::CheckNodeName(applicant.name).ok())
    co_return MalformedCall();
  // The keys of later CAs will be encrypted for this one.
  if (!tls::EncryptFor(applicant.public_key, "").ok()) co_return MalformedCall();
  Admitter admitter(parts, applicant, call.peer);
  co_return co_await admitter.Run();
}

}  // namespace cairn::pki
