#include "src/objects/catalog/temporary_keys.h"

#include <absl/strings/ascii.h>

#include <algorithm>
#include <string>

#include "src/base/hex.h"
#include "src/objects/catalog/preconditions.h"
#include "src/store/auth/login/digest.h"
#include "src/store/auth/signed_on.h"

namespace cairn::objects {

void DeriveTemporaryKey(std::string_view parent_secret, std::string_view token,
                        catalogpb::AccessKey* key) {
  constexpr size_t kIdBytes = 12;  // the other 20 are the secret
  const auth::Digest hash =
      auth::HmacSha256(std::string("cairn temporary key ").append(parent_secret), token);
  const std::string digits = Hex({hash.data(), hash.size()});
  key->set_id(std::string(kTemporaryIdPrefix) +
              absl::AsciiStrToUpper(digits.substr(0, 2 * kIdBytes)));
  key->set_secret(digits.substr(2 * kIdBytes));
}

bool FindTemporaryKey(CatalogRecords& records, std::string_view token, catalogpb::AccessKey* key) {
  catalogpb::SessionToken session;
  if (token.size() > kMaxSessionTokenBytes || !ParseRecord(token, &session)) return false;
  if (session.has_user()) {
    const auth::Directory* const users = ClusterUsers(records);
    const auth::User* const user = users != nullptr ? users->FindUser(session.user()) : nullptr;
    if (user == nullptr || auth::SignOnSecret(user).empty()) return false;
    key->Clear();
    key->set_account("default");
    key->set_user(session.user());
    key->set_user_id(user->id);
    DeriveTemporaryKey(auth::SignOnSecret(user), token, key);
  } else {
    if (!records.Find(catalog_keys::AccessKey(session.access_key()), key)) return false;
    // A parent that is removed and added again does not bring its temporary keys back.
    DeriveTemporaryKey(std::to_string(key->created()) + ' ' + key->secret(), token, key);
  }
  key->set_until(session.until());
  key->set_allocated_policy(session.release_policy());
  return true;
}

catalogpb::Outcome IssueTemporaryKey(CatalogRecords& records, const catalogpb::Read& read,
                                     catalogpb::ReadReply* reply) {
  // A temporary key could otherwise get one that lasts longer.
  if (!read.caller().session_token().empty()) return catalogpb::ACCESS_DENIED;
  const catalogpb::AssumeRole& asked = read.assume_role();
  catalogpb::SessionToken session;
  read.caller().is_operator() ? session.set_user(asked.user())
                              : session.set_access_key(read.caller().access_key());
  session.set_until(asked.until());
  session.set_nonce(asked.nonce());
  if (asked.has_policy()) *session.mutable_policy() = asked.policy();
  if (session.ByteSizeLong() > kMaxSessionTokenBytes) return catalogpb::MALFORMED;
  reply->set_session_token(session.SerializeAsString());
  const bool found = FindTemporaryKey(records, reply->session_token(), reply->add_access_keys());
  return found ? catalogpb::OK : catalogpb::NO_SUCH_USER;
}

bool ShowsBucket(const catalogpb::Policy& policy, std::string_view bucket) {
  const auto names_bucket = [&](std::string_view pattern) {
    return MatchesPattern(pattern.substr(0, pattern.find('/')), bucket);
  };
  const auto is_bucket = [&](std::string_view pattern) { return MatchesPattern(pattern, bucket); };
  const auto lists = [](std::string_view pattern) {
    return MatchesPattern(pattern, "listallmybuckets");
  };
  bool shown = false;
  for (const catalogpb::Policy::Statement& each : policy.statements()) {
    const bool covers = std::ranges::any_of(each.resources(), is_bucket) != each.not_resource();
    if (!each.deny()) {
      shown |= each.not_resource() ? covers : std::ranges::any_of(each.resources(), names_bucket);
    } else if (covers && std::ranges::any_of(each.actions(), lists) != each.not_action()) {
      return false;
    }
  }
  return shown;
}

}  // namespace cairn::objects
