#include "src/services/pki/member_calls.h"

#include "proto/etcd/rpc.pb.h"
#include "src/base/invalid.h"
#include "src/base/log.h"
#include "src/base/text.h"
#include "src/services/etcd/api/errors.h"
#include "src/services/etcd/client/endpoint_list.h"
#include "src/store/auth/rights.h"

namespace cairn::pki {
namespace {

std::optional<Status> LastingError(const Status& why) {
  // A new member has not agreed on its version yet, or another machine is just joining.
  const bool early = why.code() == StatusCode::kFailedPrecondition &&
                     (why.message().starts_with("not all members") ||
                      why.message().find("cannot change now") != std::string::npos ||
                      etcd::IsEtcdError(why, Reason::kNotEnoughStarted));
  if (early || why.code() == StatusCode::kUnavailable ||
      why.code() == StatusCode::kDeadlineExceeded)
    return std::nullopt;
  return why;
}

bool IsDoneAlready(const Result<std::string>& answer) {
  return answer.ok() || answer.status().message().ends_with("already exists");
}

}  // namespace

Result<std::string> MemberCalls::Call(const std::string& path, const std::string& request) const {
  const Result<membership::Url> url = membership::ParseUrl(UrlOf(host, kClientPort));
  if (!url.ok()) return url.status();
  client::Options options;
  options.endpoints = {*url};
  options.ca_file = ca_file;
  options.verify_server = !ca_file.empty();
  if (root != nullptr) {
    options.cert_file = root->PathOf("root.pem");
    options.key_file = root->PathOf("root.key");
  }
  env::posix::RealEnv real;
  const auto dialer = client::Dialer::Create(real.env(), options);
  if (!dialer.ok()) return dialer.status();
  std::optional<Result<std::string>> answer;
  etcd::EndpointList member(**dialer);
  member.Ask(path, request, {LastingError, /*rounds=*/1, patience},
             [&](Result<std::string> message) { answer = std::move(message); });
  while (!answer) {
    if (Status s = still_runs(); !s.ok()) return s;
    real.loop().RunTurn(env::milliseconds(100));
  }
  return *std::move(answer);
}

Status MemberCalls::CloseCluster() const {
  etcdserverpb::AuthUserAddRequest user;
  user.set_name("root");
  user.mutable_options()->set_no_password(true);
  Result<std::string> done = Call("/etcdserverpb.Auth/UserAdd", user.SerializeAsString());
  if (!IsDoneAlready(done)) return done.status();
  etcdserverpb::AuthUserGrantRoleRequest grant;
  grant.set_user("root");
  grant.set_role("root");
  done = Call("/etcdserverpb.Auth/UserGrantRole", grant.SerializeAsString());
  if (done.ok()) done = Call("/cairnpb.Users/SetClosed", std::string(auth::kClosedMessage));
  return done.status();
}

Status MemberCalls::MoveMember(uint64_t id, const std::string& peer_url) const {
  etcdserverpb::MemberUpdateRequest update;
  update.set_id(id);
  update.add_peerurls(peer_url);
  return Call("/etcdserverpb.Cluster/MemberUpdate", update.SerializeAsString()).status();
}

Result<std::string> MemberCalls::AddMember(const std::string& name,
                                           const std::string& peer_url) const {
  etcdserverpb::MemberListRequest fresh;
  fresh.set_linearizable(true);
  const auto listed = Call("/etcdserverpb.Cluster/MemberList", fresh.SerializeAsString());
  if (!listed.ok()) return listed;
  etcdserverpb::MemberListResponse list;
  if (!list.ParseFromString(*listed)) return Invalid("the list of members is malformed");
  std::vector<std::string> others;
  bool added = false;  // by an earlier attempt
  for (const etcdserverpb::Member& member : list.members()) {
    const bool here = std::ranges::count(member.peerurls(), peer_url) > 0;
    added = added || here;
    if (member.name().empty()) continue;  // it has never run
    if (here || member.name() == name) {
      return Invalid("the member " + member.name() + " has this " + (here ? "address" : "name") +
                     ". To replace it, run `etcdctl member remove " + log::Hex(member.id()) +
                     "` on another one, and repeat this command. Otherwise give " +
                     (here ? "--address" : "--name"));
    }
    for (const std::string& url : member.peerurls()) others.push_back(member.name() + "=" + url);
  }
  const std::string cluster = Join(others, ",");
  if (added) return cluster;
  etcdserverpb::MemberAddRequest add;
  add.add_peerurls(peer_url);
  const auto done = Call("/etcdserverpb.Cluster/MemberAdd", add.SerializeAsString());
  if (IsDoneAlready(done)) return cluster;
  return Invalid(
      "the cluster takes no member now: " + done.status().message() +
      ". Start or remove each member that `cairn status` misses, and repeat this command");
}

}  // namespace cairn::pki
