#include "src/operations/trust/check_service.h"

#include <algorithm>

#include "proto/cairn/monitor.pb.h"
#include "src/cluster/member/host_view.h"
#include "src/cluster/membership/ip_address.h"
#include "src/net/tls/network.h"
#include "src/objects/ledger/ledger.h"
#include "src/objects/node/node.h"
#include "src/objects/remote/token.h"
#include "src/operations/trust/check_protocol.h"
#include "src/operations/trust/invitations.h"
#include "src/services/frontend/config/address.h"
#include "src/services/objects/calls.h"

namespace cairn::pki {
namespace {

using ReportedDisk = cairnpb::Objects::Disk;

Status Taken(std::string why) { return {StatusCode::kAlreadyExists, std::move(why)}; }

// A member without a name has never run, and the new machine may take its place.
Status CheckAmongMembers(const CheckRequest& request,
                         const std::vector<membership::Member>& members) {
  const std::string peer_url = config::UrlOf(request.address, "2380");
  for (const membership::Member& member : members) {
    const bool here = membership::SamePlaces(member.peer_urls, {peer_url}, nullptr);
    if (member.name.empty() || (!here && member.name != request.name)) continue;
    return Taken("the member " + member.name + " has this " + (here ? "address" : "name") +
                 ". To replace it, run `cairn member rm " + member.name +
                 "` on another one, and repeat this command. Otherwise give " +
                 (here ? "--address" : "--name"));
  }
  return OkStatus();
}

// The ledger would refuse a data node, or let a member take the name from one.
Status CheckAmongNodes(const CheckRequest& request, Role role, const cairnpb::Objects& figures) {
  const auto node = std::ranges::find(figures.nodes(), request.name, &cairnpb::Objects::Node::name);
  if (node == figures.nodes().end() || role == Role::kWorker || request.returns) return OkStatus();
  const bool answers = std::ranges::any_of(figures.disks(), [&](const ReportedDisk& disk) {
    return disk.member() == request.name && disk.state() != ReportedDisk::AWAY &&
           disk.state() != ReportedDisk::LOST && disk.state() != ReportedDisk::REMOVED;
  });
  if (node->member() ? role == Role::kMember : !answers) return OkStatus();
  return Taken(std::string(node->member() ? "the member " : "the data node ") + request.name +
               " has this name; give --name. If that machine has left, run `cairn node rm " +
               request.name + "` on a member");
}

void AddFirstOf(const std::vector<std::string>& urls, MemberPorts* to) {
  for (const std::string& text : urls) {
    const auto url = membership::ParseUrl(text);
    if (url.ok() && !url->port.empty())
      return to->addresses.push_back(HostAndPort(url->host, url->port));
  }
}

MemberPorts PortsFor(Role role, const membership::Member& member, const cairnpb::Objects& figures) {
  MemberPorts ports{member.name};
  if (!member.is_witness) AddFirstOf(member.client_urls, &ports);
  if (role == Role::kMember) AddFirstOf(member.peer_urls, &ports);
  for (const cairnpb::Objects::Node& node : figures.nodes()) {
    if (node.member() && node.name() == member.name && node.address().starts_with(tls::kPrefix))
      ports.addresses.push_back(node.address().substr(tls::kPrefix.size()));
  }
  return ports;
}

// A token must not let its holder scan other machines. So the member dials only the address that an
// administrator has named, or else the caller. A machine with a host name listens on all its addresses.
std::string HostToDial(const CheckRequest& request, const Terms& terms, const std::string& source) {
  if (request.address == terms.address) return terms.address;
  const std::string claimed = membership::IpAddressBytes(request.address);
  return claimed.empty() || claimed == membership::IpAddressBytes(source) ? source : "";
}

}  // namespace

env::Future<uint64_t> CheckService::StoreId(env::Executor& executor) const {
  objects::Node& node = *objects_.node;
  return env::Ask<uint64_t>(executor, node.host().executor(), [&node]() -> uint64_t {
    member::StoreCopy* const files = node.store();
    return files != nullptr ? objects::ReadLedgerState(files->store()).store_id() : 0;
  });
}

Reply<CheckAnswer> CheckService::Serve(Parts& parts, const Incoming<kCheckCall>& call) {
  const CheckRequest& request = call.request;
  const auto caller = membership::ParseUrl("https://" + call.peer);
  if (!caller.ok() || !config::IsHost(request.address) ||
      !objects::CheckNodeName(request.name).ok())
    co_return MalformedCall();
  const env::Routine<Result<Terms>> lookup = UnusedToken(parts, request.secret);
  const Result<Terms> unused = co_await lookup;
  if (!unused.ok()) co_return unused.status();
  const Terms& terms = *unused;
  const auto asked = parts.Ask(objects::calls::kFigures);
  const Result<cairnpb::Objects> told = co_await asked;
  // A new member may be the cure for a store that does not serve.
  if (!told.ok() && terms.role != Role::kMember)
    co_return Status(StatusCode::kUnavailable, told.status().message());
  CheckAnswer answer;
  const cairnpb::Objects figures = told.ok() ? *told : cairnpb::Objects();
  if (told.ok()) {
    const env::Future<uint64_t> store = StoreId(parts.env.executor);
    answer.store = co_await store;
    answer.master_key = figures.master_key();
  }
  if (!parts.HasState()) co_return Status(StatusCode::kUnavailable, "this member does not serve");
  const std::vector<membership::Member> members = parts.cluster().Members();
  Status free = terms.role == Role::kMember ? CheckAmongMembers(request, members) : OkStatus();
  if (free.ok()) free = CheckAmongNodes(request, terms.role, figures);
  if (!free.ok()) co_return free;
  for (const membership::Member& member : members) {
    if (!member.name.empty()) answer.members.push_back(PortsFor(terms.role, member, figures));
  }

  const std::string host = HostToDial(request, terms, caller->host);
  std::vector<std::string> addresses;
  for (const config::UsualPort& port : config::kUsualPorts) {
    if (host.empty() || port.advertise_flag.empty() ||
        std::ranges::count(request.ports, port.number) == 0)
      continue;
    answer.dialled.push_back({std::string(port.number), ""});
    addresses.push_back(HostAndPort(host, port.number));
  }
  const env::Routine<std::vector<std::string>> dials = DialAll(parts.env, addresses);
  const std::vector<std::string> errors = co_await dials;
  for (size_t i = 0; i < errors.size(); ++i) answer.dialled[i].error = errors[i];
  answer.source = caller->host;
  answer.unix_ms = parts.env.executor.UnixNanos() / 1'000'000;
  co_return answer;
}

}  // namespace cairn::pki
