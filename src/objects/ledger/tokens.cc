#include "src/objects/ledger/tokens.h"

#include <algorithm>

#include "src/objects/ledger/ledger.h"

namespace cairn::objects {
namespace {

constexpr std::string_view kTokensRecord = "ledger/tokens";
// They are one record, and each node gets all of them.
constexpr int kMaxTokens = 2048;

// A TokenChange asks for a new secret by giving one after 8 bytes of room for its first id.
constexpr size_t kLaterSecretBytes = 40;

}  // namespace

pb::Tokens ReadTokens(const mvcc::Store& store) {
  pb::Tokens tokens;
  ParseRecord(store.System(kTokensRecord).value_or(""), &tokens);
  return tokens;
}

Status ChangeTokens(const mvcc::Store& store, LedgerTxn& txn, const pb::TokenChange& change,
                    pb::LedgerReply* reply) {
  pb::Tokens all = ReadTokens(store);
  if (change.members_secret().size() == kLaterSecretBytes) {
    if (all.members_secret().empty()) return command::Malformed();
    const uint64_t first_id = all.last_id() + 1;
    *all.mutable_members_secret() +=
        codec::Encode(codec::Fixed(first_id)) + change.members_secret().substr(sizeof first_id);
  } else if (all.members_secret().empty()) {
    all.set_members_secret(change.members_secret());
  }
  if (all.members_secret().empty() || !pb::TokenRecord::Use_IsValid(change.add().use()) ||
      !pb::TokenRecord::Use_IsValid(change.bind().use())) {
    return command::Malformed();
  }
  if (change.retire_old()) all.set_old_retired(true);
  const auto ends = [&](const pb::TokenRecord& token) {
    if (token.name() == change.add().name() && token.cluster() != change.add().cluster())
      return true;
    return token.name() == change.revoke() &&
           (change.revoke_id() == 0 || change.revoke_id() == token.id());
  };
  auto& tokens = *all.mutable_tokens();
  tokens.erase(std::remove_if(tokens.begin(), tokens.end(), ends), tokens.end());
  if (change.has_add()) {
    if (tokens.size() >= kMaxTokens) {
      return {StatusCode::kFailedPrecondition, Reason::kOther,
              "the cluster has too many tokens; see `cairn node tokens` and `cairn node revoke`"};
    }
    all.set_last_id(all.last_id() + 1);
    (*tokens.Add() = change.add()).set_id(all.last_id());
    reply->set_token(all.last_id());
  }
  for (pb::TokenRecord& token : tokens) {
    if (token.id() == change.bind().id() && token.use() == pb::TokenRecord::UNUSED)
      token.set_use(change.bind().use());
  }
  txn.raw().SetSystem(kTokensRecord, all.SerializeAsString());
  txn.ChangeState().set_tokens_version(txn.state().tokens_version() + 1);
  return OkStatus();
}

Status CheckSessionOwner(mvcc::Store& store, uint64_t session, uint64_t token) {
  pb::SessionRecord record;
  const Result<bool> found = ReadRecord(store, LedgerKey::Session(session), &record);
  if (!found.ok() || (*found && record.token() == token)) return found.status();
  if (!*found && session <= ReadLedgerState(store).last_id())
    return {StatusCode::kAborted, "the writer's session has ended"};
  return {StatusCode::kPermissionDenied, "the session is another writer's"};
}

}  // namespace cairn::objects
