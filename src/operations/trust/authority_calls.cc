#include "src/operations/trust/authority_calls.h"

#include "proto/cairn/ledger.pb.h"
#include "src/base/log.h"
#include "src/base/quoted.h"
#include "src/cluster/monitor/words.h"
#include "src/cluster/trust/logins.h"
#include "src/objects/node/store_kind.h"
#include "src/operations/disks/calls.h"
#include "src/operations/trust/recorded_keys.h"

namespace cairn::pki {
namespace {

// The names of all members and nodes, by whether the record has their keys.
struct Machines {
  trust::Names recorded, unrecorded;
};

env::Routine<Result<Machines>> ListMachines(Parts& parts, const trust::Record& record) {
  Machines machines;
  for (const trust::Member& member : record.members) machines.recorded.insert(member.name);
  for (const membership::Member& member : parts.cluster().Members()) {
    if (record.Find(member.id) == nullptr) machines.unrecorded.insert(trust::NameOf(member));
  }
  for (const trust::Node& node : record.nodes) machines.recorded.insert(node.name);
  if (parts.host.stores().Find(objects::kStoreName) == nullptr) co_return machines;
  const auto asked = parts.Ask(objects::calls::kTokens);
  const Result<objects::pb::Tokens> all = co_await asked;
  if (!all.ok()) co_return all.status();
  for (const objects::pb::TokenRecord& token : all->tokens()) {
    if (token.cluster() != 0 &&
        std::ranges::count(record.nodes, token.name(), &trust::Node::name) == 0)
      machines.unrecorded.insert(token.name());
  }
  co_return machines;
}

Status CheckExempted(const Machines& machines, const trust::Names& without, bool begins) {
  for (const std::string& name : without) {
    if (!machines.recorded.contains(name) && !machines.unrecorded.contains(name))
      return {StatusCode::kNotFound, "--without: there is no member or node " + Quoted(name)};
  }
  std::vector<std::string> lost;
  for (const std::string& name : machines.unrecorded) {
    if (begins && !without.contains(name)) lost.push_back(name);
  }
  if (lost.empty()) return OkStatus();
  return {StatusCode::kFailedPrecondition,
          "the cluster has no key of " + monitor::Listed(lost) +
              ", which would be locked out. Upgrade and start each, or remove it. For one that was "
              "set up by hand, see docs/operating/certificates.md#machines-that-are-off"};
}

env::Routine<Result<trust::Begin>> MakeBeginning(Parts& parts, const trust::Record& record) {
  const FolderState state = co_await parts.InFolder(&Folder::State);
  if (!parts.HasState() || (record.replacement && state.edition < record.replacement->since))
    co_return Status(StatusCode::kUnavailable, "this member does not have the latest CAs yet");
  std::map<NodeId, std::string> recipients;
  for (const trust::Member& member : record.members) {
    if (parts.cluster().Find(member.id)) recipients[member.id] = member.keys.peer_pem;
  }
  const std::string label = std::to_string(parts.env.executor.UnixNanos() / 1'000'000'000);
  const auto made = co_await parts.InFolder(&Folder::MakeSuccessors, recipients, label);
  if (!made.ok()) co_return made.status();
  trust::Begin begin{record.generation, *made};
  co_return begin;
}

env::Routine<Result<trust::Record>> BeginReplacement(Parts& parts, const trust::Record& record,
                                                     const trust::Names& without,
                                                     const auth::Caller& caller) {
  Result<trust::Begin> begin = co_await MakeBeginning(parts, record);
  if (!begin.ok()) co_return begin.status();
  begin->replacement.without = without;
  co_return co_await parts.Submit(*begin, caller);
}

// The record lists the nodes in the order in which they came.
std::vector<trust::Node> SupersededNodes(const trust::Record& record) {
  std::map<std::string, std::string> newest_keys;
  for (const trust::Node& node : record.nodes) newest_keys[node.name] = node.key;
  std::vector<trust::Node> nodes = trust::AwaitedNodes(record);
  std::erase_if(nodes, [&](const trust::Node& node) { return newest_keys[node.name] == node.key; });
  return nodes;
}

}  // namespace

Reply<std::string> ShowAuthority(Parts& parts, const frontend::OpenCall& /*call*/) {
  co_return co_await parts.ReadFile("ca.pem");
}

Reply<TrustStatus> TellTrustStatus(Parts& parts, const frontend::OpenCall& /*call*/) {
  const Result<std::string> authorities = co_await parts.ReadFile("ca.pem");
  const Result<trust::Record> record = co_await parts.Read();
  if (!record.ok() || !authorities.ok())
    co_return record.ok() ? authorities.status() : record.status();
  TrustStatus status{record->generation, record->phase(), *authorities};
  status.awaited = trust::Awaited(*record, parts.cluster());
  status.superseded = SupersededNodes(*record);
  status.exposed = trust::Exposed(*record, KeysIn(*authorities));
  for (const trust::Member& member : record->members) status.members.insert(member.name);
  for (const auto& [name, user] : parts.users().users()) {
    if (user.HasRole(auth::kRoot)) status.administrators.insert(name);
  }
  const int64_t now = parts.Now();
  status.certified = trust::UsersOf(*record, /*logins=*/false, now);
  status.renewing = trust::UsersOf(*record, /*logins=*/true, now);
  status.late = trust::LateUsers(*record, now);
  status.wait_seconds = trust::SecondsToWait(*record, now);
  status.unasked = record->unasked;
  status.hindrance = HindranceToUnasked(parts);
  co_return status;
}

Reply<TrustStatus> ReplaceAuthorities(Parts& parts, const Incoming<kReplaceCall>& call) {
  const ReplaceRequest& request = call.request;
  Result<trust::Record> record = co_await parts.Read();
  if (!record.ok()) co_return record.status();
  const bool begins =
      record->phase() == trust::Phase::kSettled && record->generation == request.generation;
  if ((begins || request.wait_seconds) && !record->logins.empty()) {
    const trust::WaitForLogins wait{request.wait_seconds.value_or(trust::kUsualWaitSeconds)};
    const Result<trust::Record> noted = co_await parts.Submit(wait, call.caller);
    if (!noted.ok()) co_return noted.status();
  }
  if (begins || !request.without.empty()) {
    const Result<Machines> machines = co_await ListMachines(parts, *record);
    if (!machines.ok()) co_return machines.status();
    if (Status s = CheckExempted(*machines, request.without, begins); !s.ok()) co_return s;
    const trust::Exempt exempt{record->generation, request.without};
    const auto change = begins ? BeginReplacement(parts, *record, request.without, call.caller)
                               : parts.Submit(exempt, call.caller);
    const Result<trust::Record> changed = co_await change;
    if (!changed.ok()) co_return changed.status();
  }
  co_return co_await TellTrustStatus(parts, call);
}

std::string HindranceToUnasked(Parts& parts) {
  if (!parts.replaces_unasked) return "the setting ca-auto-replace is off";
  std::string harm = trust::HarmOfUnasked(parts.Stored(), parts.cluster(), parts.Now());
  for (const transport::PeerStats& peer : parts.host.peer_stats()) {
    const auto member = parts.cluster().Find(peer.peer);
    if (harm.empty() && member && !peer.connected)
      harm = "the member " + trust::NameOf(*member) + " does not answer";
  }
  return monitor::Printable(harm);
}

env::Routine<Status> ReplaceUnasked(Parts& parts) {
  const trust::Record record = parts.Stored();
  const Result<trust::Begin> begin = co_await MakeBeginning(parts, record);
  if (!begin.ok()) co_return begin.status();
  const trust::BeginUnasked unasked{*begin};
  const Result<trust::Record> after = co_await parts.Submit(unasked);
  if (after.ok() && after->generation != record.generation) {
    log::Warn("a removed member has the keys of the CAs, so the cluster replaces them",
              {{"what-to-do", "afterwards, renew your secret copy of the CAs"}});
  }
  co_return after.status();
}

Reply<Standing> TellStanding(Parts& parts, const Incoming<kStandingCall>& call) {
  const NodeId asker = call.request;
  if (!parts.HasState()) co_return Status(StatusCode::kUnavailable, "this member does not serve");
  Standing standing{parts.host.self(), parts.cluster().Removed(asker)};
  if (parts.cluster().Find(asker)) {
    standing.bulletin = trust::BulletinOf(parts.Stored());
    standing.admitted = AdmittedBy(parts.Stored());
  }
  if (standing.bulletin && standing.bulletin->replacement) {
    std::erase_if(standing.bulletin->replacement->sealed,
                  [&](const auto& entry) { return entry.first != asker; });
  }
  co_return standing;
}

}  // namespace cairn::pki
