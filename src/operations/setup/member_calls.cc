#include "src/operations/setup/member_calls.h"

#include "proto/etcd/rpc.pb.h"
#include "src/base/invalid.h"
#include "src/services/frontend/auth_calls.h"
#include "src/services/frontend/config/address.h"
#include "src/services/frontend/etcd/errors.h"
#include "src/store/auth/rights.h"

namespace cairn::setup {
namespace {

std::optional<Status> LastingError(const Status& why) {
  // Another machine is just joining.
  const bool early = why.code() == StatusCode::kFailedPrecondition &&
                     (why.reason() == Reason::kConfChangeRefused ||
                      etcd::IsEtcdError(why, Reason::kNotEnoughStarted));
  return early ? std::nullopt : client::FinalUnlessOutage(why);
}

}  // namespace

client::Options OptionsFor(const std::vector<std::string>& hosts, const std::string& ca_file,
                           const pki::Folder* root) {
  client::Options options;
  for (const std::string& host : hosts) {
    if (const auto url = membership::ParseUrl(config::UrlOf(host, pki::kClientPort)); url.ok())
      options.endpoints.push_back(*url);
  }
  options.ca_file = ca_file;
  options.verify_server = !ca_file.empty();
  options.command_timeout = env::seconds(15);  // kCheckCall waits for silent ports
  if (root != nullptr) {
    options.cert_file = root->PathOf("root.pem");
    options.key_file = root->PathOf("root.key");
  }
  return options;
}

MemberCalls::MemberCalls(client::Options options, env::Duration timeout,
                         std::function<Status()> still_runs)
    : BlockingClient(std::move(options), {LastingError, {.timeout = timeout}},
                     std::move(still_runs)) {}

Status MemberCalls::CloseCluster() {
  etcdserverpb::AuthUserAddRequest user;
  user.set_name("root");
  user.mutable_options()->set_no_password(true);
  Result<std::string> done = Ask("/etcdserverpb.Auth/UserAdd", user.SerializeAsString());
  if (!done.ok() && !etcd::IsEtcdError(done.status(), Reason::kUserExists)) return done.status();
  etcdserverpb::AuthUserGrantRoleRequest grant;
  grant.set_user("root");
  grant.set_role("root");
  done = Ask("/etcdserverpb.Auth/UserGrantRole", grant.SerializeAsString());
  if (!done.ok()) return done.status();
  return Ask(frontend::kSetClosedCall, std::string(auth::kClosedMessage)).status();
}

Status MemberCalls::MoveMember(uint64_t id, const std::string& peer_url) {
  etcdserverpb::MemberUpdateRequest update;
  update.set_id(id);
  update.add_peerurls(peer_url);
  return Ask("/etcdserverpb.Cluster/MemberUpdate", update.SerializeAsString()).status();
}

Result<MemberCalls::Others> MemberCalls::AddMember(const std::string& name,
                                                   const std::string& peer_url) {
  etcdserverpb::MemberListRequest fresh;
  fresh.set_linearizable(true);
  const auto listed = Ask("/etcdserverpb.Cluster/MemberList", fresh.SerializeAsString());
  if (!listed.ok()) return listed.status();
  etcdserverpb::MemberListResponse list;
  if (!list.ParseFromString(*listed)) return Invalid("the list of members is malformed");
  Others others;
  bool added = false;  // by kRedeemCall, or by an earlier attempt
  for (const etcdserverpb::Member& member : list.members()) {
    const bool here = std::ranges::count(member.peerurls(), peer_url) > 0;
    added = added || here;
    if (member.name().empty()) continue;  // it has never run
    if (here || member.name() == name) {
      return Invalid("the member " + member.name() + " has this " + (here ? "address" : "name") +
                     ". To replace it, run `cairn member rm " + member.name() +
                     "` on another one, and repeat this command. Otherwise give " +
                     (here ? "--address" : "--name"));
    }
    for (const std::string& url : member.peerurls())
      others.entries.push_back(member.name() + "=" + url);
    if (!member.clienturls().empty()) others.client_urls.push_back(member.clienturls(0));
  }
  if (added) return others;
  etcdserverpb::MemberAddRequest add;
  add.add_peerurls(peer_url);
  const auto done = Ask("/etcdserverpb.Cluster/MemberAdd", add.SerializeAsString());
  if (done.ok() || etcd::IsEtcdError(done.status(), Reason::kPeerUrlsExist)) return others;
  return Invalid(
      "the cluster takes no member now: " + done.status().message() +
      ". Start or remove each member that `cairn status` misses, and repeat this command");
}

}  // namespace cairn::setup
