#include "src/store/auth/signed_on.h"

#include <algorithm>

#include "src/base/check.h"
#include "src/base/fields.h"
#include "src/base/quoted.h"

namespace cairn::auth {

void Fields(auto& io, Is<SignOnTerms> auto& v) { io(v.subject, v.issued, v.until); }
void Fields(auto& io, Is<SignOn> auto& v) { io(v.user, v.terms, v.roles, v.secret); }

namespace {

constexpr std::string_view kSignedOnPrefix = "auth/signed-on/";  // and the user's name
constexpr size_t kEndedInEntry = 64;

SignOnTerms DecodeTerms(std::string_view record) {
  SignOnTerms terms;
  CHECK(codec::Decode(record, terms), "record of a sign-on");
  return terms;
}

Status AddSignedOnUser(Directory& directory, mvcc::WriteTxn& txn, const SignOn& sign_on) {
  const auto count = std::ranges::count_if(
      directory.users(), [](const auto& each) { return !SignOnSecret(&each.second).empty(); });
  if (static_cast<size_t>(count) >= kMostSignedOn) {
    return {StatusCode::kResourceExhausted,
            "too many users are signed on; shorten the providers' lifetime"};
  }
  return directory.AddUser(txn, sign_on.user, std::string(kSignedOnMark) + sign_on.secret, true);
}

// It grants first. Observers see each step, and would end a watch that the new role allows too.
void ReplaceRoles(Directory& directory, mvcc::WriteTxn& txn, const SignOn& sign_on) {
  const std::vector<std::string> before = directory.FindUser(sign_on.user)->roles;
  for (const std::string& role : sign_on.roles)
    CHECK(directory.GrantRole(txn, sign_on.user, role).ok(), "the user and the role exist");
  for (const std::string& role : before) {
    if (std::ranges::count(sign_on.roles, role) > 0) continue;
    CHECK(directory.RevokeRole(txn, sign_on.user, role).ok(), "the user has the role");
  }
}

}  // namespace

std::string SignOnCommand(const SignOn& sign_on) {
  return static_cast<char>(kSignOn) + codec::Encode(sign_on);
}

std::string EndSignOnsCommand(uint64_t reached) {
  return static_cast<char>(kEndSignOns) + codec::Encode(reached);
}

std::optional<uint64_t> FirstEndOfSignOn(const mvcc::Store& store) {
  std::optional<uint64_t> first;
  store.VisitSystem(kSignedOnPrefix, [&](std::string_view, std::string_view record) {
    first = std::min(first.value_or(UINT64_MAX), DecodeTerms(record).until);
  });
  return first;
}

Result<std::string> ApplySignOn(Directory& directory, const mvcc::Store& store, mvcc::WriteTxn& txn,
                                std::string_view body) {
  SignOn sign_on;
  if (!codec::Decode(body, sign_on) || sign_on.secret.size() != kSecretBytes ||
      sign_on.user.find(kProviderSeparator) == std::string::npos)
    return command::Malformed();
  if (!directory.closed()) {
    return Status(StatusCode::kFailedPrecondition,
                  "sign-on needs a closed cluster; run `cairn user close`");
  }
  std::erase_if(sign_on.roles, [&](const std::string& role) {
    return role != kRoot && directory.FindRole(role) == nullptr;
  });
  const std::string key = std::string(kSignedOnPrefix) + sign_on.user;
  SignOnTerms terms = sign_on.terms;
  if (const User* const present = directory.FindUser(sign_on.user)) {
    const std::optional<std::string> record = store.System(key);
    if (record) terms = DecodeTerms(*record);
    if (SignOnSecret(present).empty() || terms.subject != sign_on.terms.subject) {
      return Status(StatusCode::kPermissionDenied,
                    "the user " + Quoted(sign_on.user) + " is somebody else; see `cairn user ls`");
    }
  } else if (sign_on.roles.empty()) {
    return std::string();
  } else if (Status s = AddSignedOnUser(directory, txn, sign_on); !s.ok()) {
    return s;
  }
  // An older token must not bring back a role that a newer one has taken away.
  if (sign_on.terms.issued >= terms.issued) {
    terms.issued = sign_on.terms.issued;
    ReplaceRoles(directory, txn, sign_on);
  }
  const User* const user = directory.FindUser(sign_on.user);
  const bool admitted = !sign_on.roles.empty() && !user->roles.empty();
  if (admitted) terms.until = std::max(terms.until, sign_on.terms.until);
  txn.SetSystem(key, codec::Encode(terms));
  return admitted ? std::string(SignOnSecret(user)) : std::string();
}

Status ApplyEndOfSignOns(Directory& directory, const mvcc::Store& store, mvcc::WriteTxn& txn,
                         std::string_view body) {
  uint64_t reached = 0;
  if (!codec::Decode(body, reached)) return command::Malformed();
  std::vector<std::string> ended;
  store.VisitSystem(kSignedOnPrefix, [&](std::string_view key, std::string_view record) {
    if (ended.size() < kEndedInEntry && DecodeTerms(record).until <= reached)
      ended.emplace_back(key);
  });
  for (const std::string_view key : ended) {
    txn.EraseSystem(key);
    // An operator may have removed the user, and given its name to a local one.
    const std::string_view name = key.substr(kSignedOnPrefix.size());
    if (SignOnSecret(directory.FindUser(name)).empty()) continue;
    CHECK(directory.DeleteUser(txn, name).ok(), "the user exists, and is not root");
  }
  return OkStatus();
}

}  // namespace cairn::auth
