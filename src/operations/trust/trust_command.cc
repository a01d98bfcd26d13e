#include "src/operations/trust/trust_command.h"

#include <absl/time/time.h>

#include "src/base/invalid.h"
#include "src/base/json.h"
#include "src/base/text.h"
#include "src/cluster/monitor/words.h"
#include "src/cluster/trust/logins.h"
#include "src/env/posix/real_env.h"
#include "src/operations/trust/node_certificates.h"
#include "src/operations/trust/protocol.h"
#include "src/services/frontend/client/options.h"
#include "src/services/frontend/client/output.h"
#include "src/services/frontend/config/values.h"

namespace cairn::pki::trust_command {
namespace {

using client::Printed;
using frontend::Invocation;
using frontend::RootClient;
using trust::Phase;

struct PhaseWords {
  const char* name;
  const char* doing;
};
constexpr std::array<PhaseWords, 4> kPhaseWords = {{
    {"settled", "No replacement is under way."},
    {"trust-both", "Step 1 of 3: each machine learns to trust the new CAs too."},
    {"sign-with-new", "Step 2 of 3: each machine gets its certificates from the new CAs."},
    {"drop-old", "Step 3 of 3: each machine stops trusting the old CAs."},
}};
const PhaseWords& WordsOf(Phase phase) { return kPhaseWords[static_cast<size_t>(phase)]; }

std::vector<std::string> Shown(const trust::Names& names) {
  std::vector<std::string> shown;
  for (const std::string& name : names) shown.push_back(monitor::Printable(name));
  return shown;
}
std::string Listed(const trust::Names& names) { return monitor::Listed(Shown(names)); }

template <Printed (*kVerb)(RootClient&, const Invocation&)>
Result<int> Connected(const Invocation& call) {
  const auto cluster = call.connect();
  if (!cluster.ok()) return cluster.status();
  return client::Finish(kVerb(**cluster, call));
}

using Teller = void (*)(const std::string& line);
Result<TrustStatus> AwaitSettled(RootClient& cluster, TrustStatus status, env::Duration timeout,
                                 Teller tell);

// ---- cairn invite

// After `cairn member rm`, the next step is often an invitation. Scripts read only its token.
Status AwaitUnasked(RootClient& cluster) {
  constexpr env::Duration kTimeout = std::chrono::minutes(3);
  const Teller tell = [](const std::string& line) { frontend::Complain(line, 0); };
  const auto status = cluster.Ask(kTrustStatusCall);
  if (!status.ok() || status->unasked == 0 || status->phase == Phase::kSettled)
    return status.status();
  tell("waiting until the cluster has replaced its CAs, after the removal of a member");
  return AwaitSettled(cluster, *status, kTimeout, tell).status();
}

Printed Create(RootClient& cluster, const Invocation& call) {
  const auto role = std::ranges::find(kRoleNames, call.operands[0]) - kRoleNames.begin();
  const env::Duration ttl = config::ParseDuration(call.Get("ttl")).value_or(env::Duration(0));
  const Terms terms{static_cast<Role>(role), ttl / env::seconds(1), call.Get("address")};
  if (terms.seconds < 1 || terms.seconds > kLongestTokenSeconds)
    return Invalid("--ttl must be from 1s to 24h");
  if (call.Has("address") && !IsHost(terms.address))
    return Invalid(Quoted(terms.address) + " is not the host name or IP address of a machine");
  if (Status s = AwaitUnasked(cluster); !s.ok()) return s;
  const Result<std::string> token = cluster.Ask(kInviteCall, terms);
  return token.ok() ? "cairn join " + *token + "\n" : token;
}

std::string IdIn(const std::string& id_or_token) {
  const Result<JoinToken> token = ParseJoinToken(id_or_token);
  return token.ok() ? InvitationId(Fingerprint(token->secret)) : id_or_token;
}

Printed List(RootClient& cluster, const Invocation& call) {
  const auto open = cluster.Ask(kInvitationsCall);
  if (!open.ok()) return open.status();
  const auto cell = [](const std::string& text) {
    return text.empty() ? client::Listing::Cell("-", "null")
                        : client::Listing::Cell(monitor::Printable(text), Quoted(text));
  };
  client::Listing listing({"ID", "ROLE", "ADDRESS", "MAKER", "EXPIRES", "USED-BY"});
  const bool all = call.operands.empty();
  for (const OpenInvitation& each : *open) {
    if (!all && each.id != IdIn(call.operands[0])) continue;
    const std::string until = absl::FormatTime(
        "%Y-%m-%dT%H:%M:%SZ", absl::FromUnixSeconds(each.until), absl::UTCTimeZone());
    listing.Add({each.id, NameOf(each.terms.role), cell(each.terms.address), cell(each.maker),
                 until, cell(each.used_by)});
  }
  if (!all && listing.objects().empty())
    return Status(StatusCode::kNotFound, "there is no such join token; see `cairn invite ls`");
  if (!call.On("json")) return listing.Table();
  return all ? client::JsonList("invitations", listing.objects())
             : listing.objects().front() + "\n";
}

Printed End(RootClient& cluster, const Invocation& call) {
  const std::string id = IdIn(call.operands[0]);
  if (const auto ended = cluster.Ask(kEndInvitationCall, id); !ended.ok()) return ended.status();
  return "ended the join token " + id + "\n";
}

// ---- cairn ca

std::string JsonOf(const TrustStatus& status) {
  JsonObject json;
  json.Text("phase", WordsOf(status.phase).name).Number("replacements", status.generation);
  json.Texts("members", status.members).Texts("awaited", status.awaited);
  return json.Texts("exposed", status.exposed).End() + "\n";
}

// The name alone would mislead: a new machine runs under it, while the replacement waits for the key of
// the lost one. --without would get past that, but the lost key could then have a certificate of the new
// CA. The operator decides, because a data node and a worker may rightly share a name.
std::string AdviceOnSuperseded(const std::vector<trust::Node>& nodes) {
  std::string text;
  for (const trust::Node& node : nodes) {
    const std::string id = TokenIdIn(node.identity);
    text += " " + node.name + " has not answered with its token " + id +
            ". If a newer one in `cairn node tokens` has replaced that, run `cairn node revoke " +
            node.name + " " + id + "`.";
  }
  return monitor::Printable(text) + " See docs/operating/certificates.md#machines-that-are-off";
}

std::string WaitForClients(const TrustStatus& status) {
  if (status.wait_seconds == 0) return "";
  return " It waits up to " + monitor::Span(status.wait_seconds) + " for the clients of " +
         Listed(status.late) + "; `cairn ca replace --now` ends that.";
}

std::string AdviceOnAwaited(const TrustStatus& status) {
  if (status.awaited.empty()) return WaitForClients(status);
  const std::string waits = " It waits for " + Listed(status.awaited) + ".";
  if (!status.superseded.empty()) return waits + AdviceOnSuperseded(status.superseded);
  return waits +
         " Start or upgrade each, and remove any that is lost. If they will return later, go on "
         "with `cairn ca replace --without=" +
         Join(Shown(status.awaited), ",") + "`.";
}

Printed Show(RootClient& cluster, const Invocation& call) {
  const auto status = cluster.Ask(kTrustStatusCall);
  if (!status.ok()) return status.status();
  if (call.On("json")) return JsonOf(*status);
  std::string text = WordsOf(status->phase).doing + AdviceOnAwaited(*status) +
                     "\nMembers with the keys of the CAs: " + Listed(status->members) + "\n";
  if (status->exposed.empty()) return text;
  text += "Removed members that have them too: " + Listed(status->exposed) + "\n";
  if (status->phase != Phase::kSettled) return text;
  if (status->hindrance.empty()) return text + "Run `cairn ca replace`.\n";
  return text + "Run `cairn ca replace`. It does not begin by itself, because " +
         monitor::Printable(status->hindrance) + ".\n";
}

Printed PrintCertificate(RootClient& cluster, const Invocation& /*call*/) {
  const auto status = cluster.Ask(kTrustStatusCall);
  return status.ok() ? Printed(status->authorities) : status.status();
}

Status ConfirmReplacement(const Invocation& call, const TrustStatus& status, int64_t wait_seconds) {
  if (!status.renewing.empty()) {
    frontend::Say("The logins of " + Listed(status.renewing) + " renew themselves. " +
                  (wait_seconds == 0 ? "The replacement does not wait for them."
                                     : "The replacement waits up to " +
                                           monitor::Span(wait_seconds) + " for them."));
  }
  const bool outgrows_chain = status.unasked >= trust::kLongestChain;
  if (outgrows_chain) {
    frontend::Say(
        "The cluster has replaced its CAs several times by itself. Clients with a ca.pem from "
        "before that will fail, also /etc/cairn/ca.pem on members. Give them `cairn ca cert` "
        "first.");
  }
  if (!status.certified.empty()) {
    frontend::Say("The certificates of " + Listed(status.certified) +
                  " will end with the old CAs, because nothing renews them.");
  }
  if (!outgrows_chain && status.certified.empty())
    return client::Confirm(call, "Replace both CAs?");
  return client::ConfirmAlways(call, "Replace both CAs?");
}

std::string AdviceAfter(const TrustStatus& status, const trust::Names& certified) {
  std::string text =
      "Both CAs are replaced, and the cluster refuses certificates of the old ones.\n\n"
      "- Clients with the old ca.pem keep working, but whoever has the old key could pose as the\n"
      "  cluster to them. Give the new one to each without `cairn login`: cairn ca cert > ca.pem\n"
      "  On each member: install -m644 /var/lib/cairn/pki/ca.pem /etc/cairn/ca.pem\n"
      "- Renew your secret copy of ca.* and peer-ca.* from /var/lib/cairn/pki.\n";
  if (!certified.empty())
    text += "- These users need new certificates (`cairn login`): " + Listed(certified) + "\n";
  if (!status.late.empty())
    text += "- Clients of these users renew at their next use: " + Listed(status.late) + "\n";
  text += "- Whoever had the old keys could act as root, so check these.\n  Members: " +
          Listed(status.members) +
          "\n  Users with the role root: " + Listed(status.administrators) + "\n";
  if (!status.renewing.empty())
    text += "  Logins, which outlast the CAs (`cairn cert ls`): " + Listed(status.renewing) + "\n";
  if (status.exposed.empty()) return text;
  return text + "- Run this command again, because " + Listed(status.exposed) +
         " got the new keys before being removed.\n";
}

// Its own connection may break when the certificates change, so errors do not end the wait.
Result<TrustStatus> AwaitSettled(RootClient& cluster, TrustStatus status, env::Duration timeout,
                                 Teller tell) {
  env::posix::RealEnv real;
  env::Executor& clock = real.env().executor;
  const env::Time end = clock.Now() + timeout;
  Status failure;
  for (Phase told = Phase::kSettled; status.phase != Phase::kSettled;) {
    if (std::exchange(told, status.phase) != status.phase)
      tell(WordsOf(told).doing + WaitForClients(status));
    if (clock.Now() >= end) {
      return Status(StatusCode::kDeadlineExceeded,
                    "the replacement has not ended yet, and goes on by itself." +
                        (failure.ok() ? AdviceOnAwaited(status)
                                      : " The cluster no longer answers: " + failure.message()));
    }
    for (const env::Time next = clock.Now() + env::milliseconds(500); clock.Now() < next;)
      real.loop().RunTurn(next - clock.Now());
    const auto now = cluster.Ask(kTrustStatusCall);
    failure = now.status();
    if (now.ok()) status = *now;
  }
  return status;
}

Printed Replace(RootClient& cluster, const Invocation& call) {
  const std::optional<env::Duration> timeout = config::ParseDuration(call.Get("wait"));
  if (!timeout) return Invalid("--wait takes a time, such as 2m");
  const std::optional<env::Duration> for_clients = config::ParseDuration(call.Get("clients-wait"));
  if (!for_clients || *for_clients < env::Duration(0) || *for_clients > std::chrono::days(30))
    return Invalid("--clients-wait takes a time of up to 720h, such as 10m");
  if (call.On("now") && call.Has("clients-wait"))
    return Invalid("give --now or --clients-wait, not both");
  const int64_t wait_seconds = call.On("now") ? 0 : *for_clients / env::seconds(1);
  const auto before = cluster.Ask(kTrustStatusCall);
  if (!before.ok()) return before.status();
  // One that is under way may end before the next call, which must not begin another.
  const bool begins = before->phase == Phase::kSettled;
  ReplaceRequest request{before->generation - (begins ? 0 : 1)};
  const std::string without = Join(call.All("without"), ",");
  for (const std::string_view name : SplitList(without)) request.without.emplace(name);
  // A cluster without logins may be too old for this field.
  if (!before->renewing.empty() && (begins || call.On("now") || call.Has("clients-wait")))
    request.wait_seconds = wait_seconds;
  if (Status s = begins ? ConfirmReplacement(call, *before, wait_seconds) : OkStatus(); !s.ok())
    return s;
  Result<TrustStatus> status = cluster.Ask(kReplaceCall, request);
  const env::Duration longer =
      env::seconds(call.Has("wait") ? 0 : request.wait_seconds.value_or(0));
  if (status.ok()) status = AwaitSettled(cluster, *status, *timeout + longer, frontend::Say);
  if (!status.ok()) return status.status();
  return AdviceAfter(*status, before->certified);
}

frontend::Command InviteCommand() {
  return {
      "invite",
      frontend::Task::kCluster,
      "print the command with which one more machine joins",
      "The join token works once, at any member. It ends with the user or the machine that has "
      "made it. A token for a member opens the whole cluster, so keep it secret. This needs the "
      "role root. See docs/operating/certificates.md.",
      {{"", "member|data-node|worker", "", Connected<Create>},
       {"ls", "", "list the join tokens that have not expired", Connected<List>},
       {"status", "ID", "show one, given by its id or its text", Connected<List>},
       {"rm", "ID", "end a join token, given by its id or its text", Connected<End>}},
      {{"",
        {{"ttl", "TIME", "how long a new token lasts, up to 24h", "1h"},
         {"address", "HOST",
          "the new machine's address; a data node or worker needs this unless it connects from "
          "that IP address"}}},
       {"ls status", {client::kJsonFlag}},
       client::ConnectionFlags()},
      "cairn invite data-node"};
}

frontend::Command CaCommand() {
  return {
      "ca",
      frontend::Task::kCluster,
      "show or replace the CAs from `cairn init`",
      "Each member has the keys of both CAs. Replace them if a key has leaked, or the status asks "
      "for it after a removal. The cluster serves meanwhile, and goes on if this command is "
      "interrupted. "
      "This needs the role root. See docs/operating/certificates.md.",
      {{"status", "", "show who has the keys, and how far a replacement is", Connected<Show>},
       {"cert", "", "print the certificate that clients should trust", Connected<PrintCertificate>},
       {"replace", "", "replace both CAs, or wait for the replacement that is under way",
        Connected<Replace>}},
      {{"status", {client::kJsonFlag}},
       {"replace",
        {{"without", "NAME...", "do not wait for these members, data nodes or workers"},
         {"clients-wait", "TIME", "how long the clients from `cairn login` get to renew", "1m"},
         {"now", "", "do not wait for those; they renew at their next connection"},
         {"wait", "TIME",
          "how long this command waits for the end; the default adds --clients-wait", "2m"},
         {"yes", "", "do not ask; a script needs this if users' certificates would end"}}},
       client::ConnectionFlags()},
      "cairn ca replace"};
}

}  // namespace
}  // namespace cairn::pki::trust_command

namespace cairn::pki {

std::vector<frontend::Command> TrustCommands() {
  return {trust_command::InviteCommand(), trust_command::CaCommand()};
}

}  // namespace cairn::pki
