#include "src/objects/catalog/removed_users.h"

#include <absl/strings/escaping.h>
#include <absl/strings/str_replace.h>

#include <algorithm>
#include <string_view>
#include <vector>

#include "src/base/check.h"
#include "src/base/fields.h"
#include "src/objects/catalog/keys.h"
#include "src/store/auth/signed_on.h"

namespace cairn::objects {

struct SeenUser {
  std::string name;
  uint64_t id = 0;  // auth::User::id
};
void Fields(auto& io, Is<SeenUser> auto& v) { io(v.name, v.id); }

namespace {

constexpr std::string_view kRemovedMark = ":removed";

bool FavoursItsUsers(const catalogpb::Policy::Statement& statement) {
  return statement.deny() == statement.not_principal();
}

// `written` is a string of JSON, without its quotes.
std::string Unescaped(std::string_view written) {
  const std::string plain =
      absl::StrReplaceAll({written.data(), written.size()}, {{"\\\\", "\\\\"}, {"\\/", "/"}});
  std::string text;
  return absl::CUnescape(plain, &text) ? text : std::string();
}

bool IsArnOfOneOf(const UserNames& users, const std::string& arn) {
  constexpr std::string_view kUser = ":user/";
  if (!arn.starts_with("arn:aws:iam::")) return false;
  const size_t at = arn.find(kUser);
  return at != arn.npos && users.contains(arn.substr(at + kUser.size()));
}

// The statements are the objects directly within the outermost one, in their order.
std::string TextWithMarks(const catalogpb::Policy& policy, const UserNames& removed) {
  const std::string_view text = policy.text();
  std::string marked, last;  // the latest string
  size_t copied = 0;
  int depth = 0, statement = -1;
  bool in_principal = false;  // an ARN elsewhere, as in a condition, names no user
  for (size_t i = 0; i < text.size(); ++i) {
    if (text[i] == '{' && ++depth == 2) ++statement;
    if (text[i] == '}') --depth;
    if (text[i] == ':' && depth == 2) in_principal = last == "Principal" || last == "NotPrincipal";
    if (text[i] != '"') continue;
    const size_t begin = ++i;
    while (i < text.size() && text[i] != '"') i += text[i] == '\\' ? 2u : 1u;
    if (i >= text.size()) break;
    last = Unescaped(text.substr(begin, i - begin));
    if (in_principal && depth >= 2 && statement < policy.statements_size() &&
        FavoursItsUsers(policy.statements(statement)) && IsArnOfOneOf(removed, last)) {
      marked.append(text.substr(copied, i - copied)).append(kRemovedMark);
      copied = i;
    }
  }
  return marked.append(text.substr(copied));
}

void MarkInAllPolicies(const UserNames& removed, mvcc::Store& store, CatalogRecords& records) {
  const std::string first = catalog_keys::Bucket(""), end = catalog_keys::Behind(first);
  std::vector<uint64_t> with_policy;
  catalogpb::Bucket bucket;
  const auto note = [&](const mvcc::KeyValue& kv) {
    if (!ParseRecord(kv.value, &bucket)) return records.Note(DamagedCatalog());
    if (bucket.has_policy()) with_policy.push_back(bucket.id());
  };
  records.Note(store.Range({.keys = {first, end}}, note).status());
  for (const uint64_t id : with_policy) {
    const std::string key = catalog_keys::Policy(id);
    catalogpb::Policy policy;
    if (records.Find(key, &policy) && MarkRemovedUsers(removed, &policy)) records.Put(key, policy);
  }
}

}  // namespace

bool MarkRemovedUsers(const UserNames& removed, catalogpb::Policy* policy) {
  bool changed = false;
  for (catalogpb::Policy::Statement& statement : *policy->mutable_statements()) {
    for (std::string& user : *statement.mutable_users()) {
      if (!FavoursItsUsers(statement) || !removed.contains(user)) continue;
      user += kRemovedMark;
      changed = true;
    }
  }
  if (changed) policy->set_text(TextWithMarks(*policy, removed));
  return changed;
}

void ForgetRemovedUsers(const auth::Directory& users, mvcc::Store& store, mvcc::WriteTxn& txn,
                        CatalogRecords& records) {
  std::vector<SeenUser> before, present;
  for (const auto& [name, user] : users.users()) {
    // A provider's user is made anew at each sign-on, and the provider says who it is.
    if (auth::SignOnSecret(&user).empty()) present.push_back({name, user.id});
  }
  const std::optional<std::string> stored = store.System(kSeenUsersRecord);
  const std::string record = codec::Encode(present);
  if (stored == record) return;
  CHECK(!stored || codec::Decode(*stored, before), "record of the users that the catalog has seen");
  txn.SetSystem(kSeenUsersRecord, record);
  UserNames removed;
  for (const SeenUser& seen : before) {
    const auth::User* const user = users.FindUser(seen.name);
    if (user == nullptr || user->id != seen.id) removed.insert(seen.name);
  }
  if (!removed.empty()) MarkInAllPolicies(removed, store, records);
}

}  // namespace cairn::objects
