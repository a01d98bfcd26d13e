#include "src/operations/disks/token_command.h"

#include <absl/time/time.h>

#include <algorithm>
#include <array>

#include "proto/cairn/ledger.pb.h"
#include "src/base/invalid.h"
#include "src/cluster/monitor/words.h"
#include "src/env/posix/real_env.h"
#include "src/objects/chain/members_secret.h"
#include "src/objects/chain/roster.h"
#include "src/objects/remote/token.h"
#include "src/operations/disks/calls.h"
#include "src/operations/disks/disk_command.h"

namespace cairn::objects {
namespace {

using pb::TokenChange;
using pb::TokenRecord;
using pb::Tokens;

constexpr std::array<std::string_view, TokenRecord::Use_ARRAYSIZE> kTokenUses = {
    "unused", "data-node", "worker", "gateway"};

bool HasEarlierSecret(const Tokens& all, const TokenRecord& token) {
  return token.cluster() != 0 && token.id() < SecretOfId(all.members_secret(), kMemberId).first_id;
}

std::string NoteOnEarlierSecret(const Tokens& all) {
  std::vector<std::string> tokens;
  for (const TokenRecord& token : all.tokens()) {
    if (HasEarlierSecret(all, token))
      tokens.push_back(token.name() + " " + std::to_string(token.id()));
  }
  if (tokens.empty()) return "";
  return "Whoever has the earlier secret can still forge these tokens: " + Join(tokens, ", ") +
         ".\nGive each node a new one, and then run `cairn node revoke NAME ID`.\n"
         "See docs/operating/tokens.md#replacing-the-secret\n";
}

Printed EndTokens(RootClient& cluster, const Tokens& all, const std::string& name, uint64_t id) {
  TokenChange change;
  change.set_revoke(name);
  change.set_revoke_id(id);
  Printed ended = cluster.Ask(calls::kChangeTokens, change);
  if (!ended.ok()) return ended;
  const auto count = id != 0 ? 1 : std::ranges::count(all.tokens(), name, &TokenRecord::name);
  return "revoked " + monitor::Counted(count, "token", "tokens") + " of " + name + "\n";
}

}  // namespace

Printed AddNode(RootClient& cluster, const Invocation& call) {
  const std::string& name = call.operands[0];
  if (Status s = CheckNodeName(name); !s.ok()) return s;
  TokenChange change;
  if (call.Has("for")) {
    const auto use = std::find(kTokenUses.begin() + 1, kTokenUses.end(), call.Get("for"));
    if (use == kTokenUses.end()) return Invalid("--for takes data-node, worker or gateway");
    change.mutable_add()->set_name(name);
    change.mutable_add()->set_use(static_cast<TokenRecord::Use>(use - kTokenUses.begin()));
  }
  const std::string path = call.Has("token") ? call.Get("token") : name + ".token";
  // The cluster comes first, since it may take long. The token comes last, so none is made in vain.
  if (const Result<Tokens> all = cluster.Ask(calls::kTokens); !all.ok()) return all.status();
  env::posix::PosixFileSystem files;
  const auto file = files.Open(path, env::OpenMode::kCreateNew);
  if (!file.ok()) {
    return Status(StatusCode::kFailedPrecondition,
                  file.status().message() + "; name a new file with --token");
  }
  const Result<std::string> text = change.has_add() ? cluster.Ask(calls::kChangeTokens, change)
                                                    : cluster.Ask(calls::kToken, name);
  const Result<Token> token = text.ok() ? ParseToken(*text) : text.status();
  Status written = token.ok() ? (*file)->WriteAt(0, *text) : token.status();
  if (written.ok()) written = (*file)->Sync();
  if (!written.ok()) {
    (void)files.Remove(path);
    return written;
  }
  constexpr std::array kHolders = {"`cairn data-node` or `cairn worker`", "`cairn data-node`",
                                   "`cairn worker`", "`cairn data-node --listen-s3-urls`"};
  const std::string wrote =
      "wrote " + path + " for " + kHolders[change.add().use()] + "\nKeep it secret. ";
  return wrote +
         (change.add().use() == TokenRecord::GATEWAY ? "It opens all objects and access keys. "
                                                     : "") +
         "`cairn node revoke " + name + "` ends it.\n";
}

// The disks go first, because they may be refused. A repetition finishes the rest.
Printed RemoveNode(RootClient& cluster, const Invocation& call) {
  const std::string& name = call.operands[0];
  const Result<Tokens> all = cluster.Ask(calls::kTokens);
  if (!all.ok()) return all.status();
  Printed disks = RemoveDisks(cluster, call);
  if (std::ranges::count(all->tokens(), name, &TokenRecord::name) == 0) return disks;
  if (disks.status().code() == StatusCode::kNotFound) {
    if (Status s = client::Confirm(call, "End the tokens of " + name + "?"); !s.ok()) return s;
    disks = std::string();
  }
  if (!disks.ok()) {
    return Status(disks.status().code(), disks.status().message() +
                                             ". Its tokens still work; `cairn node revoke " + name +
                                             "` ends only those");
  }
  const Printed ended = EndTokens(cluster, *all, name, 0);
  return ended.ok() ? Printed(*disks + *ended) : ended;
}

Printed ListTokens(RootClient& cluster, const Invocation& call) {
  const Result<Tokens> all = cluster.Ask(calls::kTokens);
  if (!all.ok()) return all.status();
  client::Listing tokens({"NAME", "ID", "FOR", "CREATED", "STATE"});
  for (const TokenRecord& token : all->tokens()) {
    const std::string id = std::to_string(token.id());
    tokens.Add(
        {token.name(),
         {id, id},
         std::string(TokenRecord::Use_IsValid(token.use()) ? kTokenUses[token.use()] : "other"),
         absl::FormatTime("%F", absl::FromUnixMillis(token.created_ms()), absl::UTCTimeZone()),
         std::string(token.cluster() == 0            ? "outdated"
                     : HasEarlierSecret(*all, token) ? "earlier-secret"
                                                     : "valid")});
  }
  return call.On("json") ? client::JsonList("tokens", tokens.objects())
                         : tokens.Table() + NoteOnEarlierSecret(*all);
}

Printed RevokeTokens(RootClient& cluster, const Invocation& call) {
  const Result<Tokens> all = cluster.Ask(calls::kTokens);
  if (!all.ok()) return all.status();
  for (const TokenRecord& token : all->tokens()) {
    if (token.name() != call.operands[0] || !IsChosen(call, 1, std::to_string(token.id())))
      continue;
    if (Status s = client::ConfirmAlways(call, "Shut " + token.name() + " out?"); !s.ok()) return s;
    return EndTokens(cluster, *all, token.name(), call.operands.size() > 1 ? token.id() : 0);
  }
  return Status(StatusCode::kNotFound, "there is no token " + Quoted(Join(call.operands, " ")) +
                                           "; see `cairn node tokens`");
}

Printed ReplaceSecret(RootClient& cluster, const Invocation& /*call*/) {
  const Result<Tokens> before = cluster.Ask(calls::kTokens);
  if (!before.ok()) return before.status();
  TokenChange change;
  change.mutable_members_secret()->resize(kLaterSecretBytes);  // the member fills it
  Printed replaced = cluster.Ask(calls::kChangeTokens, change);
  if (!replaced.ok()) return replaced;
  const Result<Tokens> all = cluster.Ask(calls::kTokens);
  if (!all.ok()) return all.status();
  // A member of 0.5.0 ignores the wish.
  if (all->members_secret().size() <= std::max(before->members_secret().size(), kPortSecretBytes))
    return Status(StatusCode::kFailedPrecondition, "a member is too old; upgrade all members");
  return "replaced the secret behind the node tokens\n" + NoteOnEarlierSecret(*all);
}

Printed RetireOldTokens(RootClient& /*cluster*/, const Invocation& /*call*/) {
  return Status(
      StatusCode::kFailedPrecondition,
      "this release accepts no tokens of 0.3.0. If a member of 0.5.0 still runs, use this "
      "command of 0.5.0. Otherwise give each node a new token with `cairn node add`");
}

}  // namespace cairn::objects
