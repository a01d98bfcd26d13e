#include "src/operations/imports/s3/minio_users.h"

#include <algorithm>
#include <array>
#include <boost/json/parse.hpp>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "src/base/invalid.h"
#include "src/base/text.h"
#include "src/cluster/monitor/words.h"
#include "src/objects/catalog/limits.h"
#include "src/operations/imports/s3/minio_policy.h"
#include "src/operations/imports/s3/user_policy.h"
#include "src/operations/users/right.h"
#include "src/services/frontend/config/plain_text.h"
#include "src/services/s3/config/s3_flags.h"
#include "src/services/s3/gateway/policy_document.h"

namespace cairn::s3_import {
namespace {

namespace json = boost::json;

constexpr auto kBuiltInPolicies = std::to_array<std::string_view>(
    {"consoleAdmin", "diagnostics", "readonly", "readwrite", "tablesAdmin", "writeonly"});

constexpr const char* kHeadOfUsersFile =
    "# MinIO's users, for `cairn apply`.\n"
    "#\n"
    "# A key's policy narrows the permissions of its user to what MinIO allowed. So a further "
    "key,\n"
    "# or a further user with one of these roles, may do more: see docs/operating/migration.md.\n"
    "merge-users: false\n";

// Each file maps names to objects.
struct MinioExport {
  json::object policies, users, groups, accounts;
  json::object of_users, of_groups, of_strangers;  // the policies that are attached
};

Result<MinioExport> ParseMinioExport(const FileTexts& files) {
  MinioExport all;
  const auto parts = std::to_array<std::pair<std::string, json::object*>>(
      {{"users.json", &all.users},
       {"policies.json", &all.policies},
       {"groups.json", &all.groups},
       {"svcaccts.json", &all.accounts},
       {"user_mappings.json", &all.of_users},
       {"group_mappings.json", &all.of_groups},
       {"stsuser_mappings.json", &all.of_strangers}});
  for (const auto& [name, part] : parts) {
    const auto found = files.find(name);
    if (found == files.end() && part == &all.of_strangers) continue;
    // The missing file may have had a Deny.
    if (found == files.end()) return Invalid("it has no " + name);
    boost::system::error_code failure;
    const json::value root = json::parse(config::PlainText(found->second), failure);
    const auto has_object = [](const auto& entry) { return entry.value().is_object(); };
    if (failure || !(root.is_object() || root.is_null()) ||
        !std::ranges::all_of(ObjectOf(&root), has_object))
      return Invalid("its " + name + " is not like MinIO's");
    *part = ObjectOf(&root);
  }
  return all;
}

PolicyWords AttachedTo(const std::string& name, const json::object& attached) {
  const std::string list = TextOf(ObjectOf(attached.if_contains(name)).if_contains("policy"));
  PolicyWords names;
  for (const std::string_view each : SplitList(list)) names.emplace(each);
  return names;
}

bool IsSwitchedOn(const json::object& thing) {
  const std::string status = TextOf(thing.if_contains("status"));
  return status == "enabled" || status == "on";
}

// MinIO writes the start of the epoch, or Go's zero time, for never.
bool WouldExpire(const json::object& account) {
  const std::string end = TextOf(account.if_contains("expiration"));
  return !(end.empty() || end.starts_with("1970-01-01") || end.starts_with("0001-01-01")) ||
         (end.empty() && ObjectOf(account.if_contains("claims")).contains("exp"));
}

// MinIO's console sends {} for a service account that has all of its user's permissions.
bool HasOwnPolicy(const json::object& account) {
  const json::value* const policy = account.if_contains("sessionPolicy");
  if (policy == nullptr || policy->is_null()) {
    return TextOf(ObjectOf(account.if_contains("claims")).if_contains("sa-policy")) !=
           "inherited-policy";
  }
  const auto is_set = [](const auto& field) {
    return !field.value().is_null() && field.value() != json::value("");
  };
  return !policy->is_object() || std::ranges::any_of(policy->get_object(), is_set);
}

bool FitsAsRole(const std::string& name) {
  return users::CheckNewName(name).ok() && name != auth::kRoot && name.find('~') == name.npos &&
         name.size() <= objects::kMaxNameBytes && monitor::Printable(name) == name;
}

// Empty if Cairn takes the id as one of a key, and so also as the name of a user and of a file.
std::string FaultOfKey(const std::string& id, const std::string& secret) {
  if (Status s = config::CheckChosenKey(id, secret); !s.ok()) return s.message();
  return config::PlainText(secret) == secret ? "" : "its secret would not survive in a text file";
}

std::string FaultOfPolicy(const UserPolicy& policy) {
  catalogpb::Policy parsed;
  const s3::MaybeError error = s3::ParseKeyPolicy(policy.Text(), &parsed);
  return error ? error->message : "";
}

std::string YamlList(const char* field, std::vector<std::string> items) {
  for (std::string& item : items) item = Quoted(item);
  return items.empty() ? "" : std::string("    ") + field + ": [" + Join(items, ", ") + "]\n";
}

class UsersTranslator {
 public:
  UsersTranslator(const MinioExport& all, const std::string& root_user)
      : all_(all), root_user_(root_user) {}

  MovedUsers Run() {
    for (const auto& group : all_.groups) AddGroup(group.key(), group.value().get_object());
    for (const auto& user : all_.users) AddUser(user.key(), user.value().get_object());
    for (const auto& each : all_.accounts) AddAccount(each.key(), each.value().get_object());
    NameTheRest();
    moved_.files[kUsersFile] = std::string(kHeadOfUsersFile) + "roles:\n" + roles_text_ +
                               "users:\n" + users_text_ + "keys:\n" + keys_text_;
    return std::move(moved_);
  }

 private:
  struct Owner {
    std::string name;                       // here
    std::vector<std::string> policy_files;  // for each of its keys
  };

  void LeaveOut(const char* kind, const std::string& name, const std::string& why) {
    moved_.notes.insert(std::string("the ") + kind + " " + Quoted(name) + " is left out: " + why);
  }

  // The notes for a role would name variables that do translate for its users.
  UserPolicy Merged(const PolicyWords& names, const std::string& user) {
    UserPolicy merged;
    for (const std::string& name : names) {
      attached_.insert(name);
      const json::value* const written = all_.policies.if_contains(name);
      if (written == nullptr) {
        LeaveOut("policy", name, "it is attached, but the export lacks it");
        continue;
      }
      const UserPolicy policy = TranslateUserPolicy(*written, user);
      merged.Add(policy);
      if (!user.empty()) NameLosses("the policy " + Quoted(name), policy);
    }
    return merged;
  }

  void NameLosses(const std::string& subject, const UserPolicy& policy) {
    const std::string head = subject + ": ";
    for (const std::string& loss : policy.losses) moved_.notes.insert(head + loss);
  }

  void AddGroup(const std::string& name, const json::object& group) {
    for (const std::string& member : WordsIn(group, "members")) groups_of_[member].insert(name);
    const UserPolicy policy = Merged(AttachedTo(name, all_.of_groups), "");
    if (!IsSwitchedOn(group)) {
      disabled_groups_.insert(name);
      return LeaveOut("group", name, "it is disabled");
    }
    if (!FitsAsRole(name)) {
      return LeaveOut("group", name,
                      "no role can have this name, so its members get its permissions themselves");
    }
    roles_[name] = policy.permissions;
    roles_text_ +=
        "  " + Quoted(name) + ":\n" + YamlList("permissions", policy.permissions.Spelled({}));
    ++moved_.roles;
  }

  void AddUser(const std::string& name, const json::object& user) {
    PolicyWords names = AttachedTo(name, all_.of_users);
    attached_.insert(names.begin(), names.end());
    if (!IsSwitchedOn(user)) return LeaveOut("user", name, "it is disabled");
    const std::string secret = TextOf(user.if_contains("secretKey"));
    if (const std::string fault = FaultOfKey(name, secret); !fault.empty())
      return LeaveOut("user", name, fault);
    std::vector<std::string> roles;
    for (const std::string& group : groups_of_[name]) {
      if (disabled_groups_.contains(group)) {
        moved_.notes.insert("the user " + Quoted(name) +
                            " gets no permissions: MinIO refuses all to a member of the disabled "
                            "group " +
                            Quoted(group));
        names.clear();
        roles.clear();
        break;
      }
      names.merge(AttachedTo(group, all_.of_groups));
      if (roles_.contains(group)) roles.push_back(group);
    }
    UserPolicy policy = Merged(names, name);
    // Even without permissions, a key could list buckets and use those that are public.
    if (policy.statements.empty()) policy.needs_statements = true;
    if (const std::string fault = policy.needs_statements ? FaultOfPolicy(policy) : "";
        !fault.empty())
      return LeaveOut("user", name, fault);
    AddKey(name, secret, AddOwner(name, roles, policy));
  }

  const Owner& AddOwner(const std::string& name, const std::vector<std::string>& roles,
                        const UserPolicy& policy) {
    Owner& owner = owners_[name];
    for (owner.name = name;
         owner.name == auth::kRoot ||
         (owner.name != name && (all_.users.contains(owner.name) || owner.name == root_user_));)
      owner.name += ".minio";
    if (owner.name != name)
      moved_.notes.insert("the user \"root\" is renamed to " + Quoted(owner.name));
    if (policy.needs_statements) owner.policy_files.push_back(AddPolicy(name, policy));
    BucketPermissions by_roles;
    for (const std::string& role : roles) by_roles.Add(roles_.at(role));
    users_text_ += "  " + Quoted(owner.name) + ":\n" + YamlList("roles", roles) +
                   YamlList("permissions", policy.permissions.Spelled(by_roles));
    ++moved_.users;
    return owner;
  }

  std::string AddPolicy(const std::string& id, const UserPolicy& policy) {
    std::string path = "policies/" + id + ".json";
    moved_.files[path] = policy.Text();
    return path;
  }

  void AddKey(const std::string& id, const std::string& secret, const Owner& owner) {
    const std::string path = "secrets/" + id + ".txt";
    moved_.files[path] = secret + "\n";
    keys_text_ += "  " + Quoted(id) + ":\n    user: " + Quoted(owner.name) +
                  "\n    secret-file: " + Quoted(path) + "\n" +
                  YamlList("policy-file", owner.policy_files);
    ++moved_.keys;
    if (!owner.policy_files.empty()) ++moved_.keys_with_policies;
  }

  bool IsRootUser(const std::string& name) const {
    return name == root_user_ && !all_.users.contains(name) &&
           FaultOfKey(name, "any secret").empty();
  }

  // Empty if it can come along.
  std::string FaultOfAccount(const std::string& id, const json::object& account) {
    const std::string parent = TextOf(account.if_contains("parent"));
    if (!IsSwitchedOn(account)) return "it is disabled";
    if (WouldExpire(account))
      return "it has a date of expiry, and Cairn's keys have none; make a key if it is in use";
    if (all_.users.contains(id) || id == root_user_) return "a user has the same name";
    if (all_.users.contains(parent)) {
      if (!owners_.contains(parent)) return "so is its user " + Quoted(parent);
    } else if (!IsRootUser(parent)) {
      return "the export lacks its user " + Quoted(parent) +
             "; if that is MinIO's root, name it in --root-user";
    }
    if (!std::ranges::includes(groups_of_[parent], WordsIn(account, "groups")))
      return "it has other groups than its user";
    return FaultOfKey(id, TextOf(account.if_contains("secretKey")));
  }

  void AddAccount(const std::string& id, const json::object& account) {
    if (const std::string fault = FaultOfAccount(id, account); !fault.empty())
      return LeaveOut("service account", id, fault);
    const std::string parent = TextOf(account.if_contains("parent"));
    std::optional<UserPolicy> own;
    if (HasOwnPolicy(account)) {
      own = TranslateUserPolicy(ObjectOf(account.if_contains("sessionPolicy")), parent);
      const std::string fault =
          own->statements.empty() ? "its policy allows nothing in buckets" : FaultOfPolicy(*own);
      if (!fault.empty()) return LeaveOut("service account", id, fault);
      NameLosses("the policy of the service account " + Quoted(id), *own);
    }
    if (!owners_.contains(parent)) {
      UserPolicy everything;
      everything.permissions.Add("", BucketPermissions::Level::kReadWrite);
      AddOwner(parent, {}, everything);
    }
    Owner owner = owners_.at(parent);
    if (own) owner.policy_files.push_back(AddPolicy(id, *own));
    AddKey(id, TextOf(account.if_contains("secretKey")), owner);
  }

  void NameTheRest() {
    const auto name_strangers = [this](const char* kind, const json::object& attached,
                                       const json::object& known) {
      for (const auto& each : attached) {
        const std::string name(each.key());
        const PolicyWords policies = AttachedTo(name, attached);
        if (known.contains(name) || policies.empty()) continue;
        LeaveOut(kind, name, "it belongs to an identity provider; see docs/operating/sign-on.md");
      }
    };
    name_strangers("user", all_.of_users, all_.users);
    name_strangers("user", all_.of_strangers, all_.users);
    name_strangers("group", all_.of_groups, all_.groups);
    for (const auto& policy : all_.policies) {
      const std::string name(policy.key());
      if (!attached_.contains(name) && std::ranges::count(kBuiltInPolicies, name) == 0)
        LeaveOut("policy", name, "none of MinIO's own users and groups has it");
    }
  }

  const MinioExport& all_;
  const std::string& root_user_;
  std::map<std::string, PolicyWords> groups_of_;  // of each user
  PolicyWords disabled_groups_, attached_;
  std::map<std::string, BucketPermissions> roles_;
  std::map<std::string, Owner> owners_;  // by their names at MinIO
  std::string roles_text_, users_text_, keys_text_;
  MovedUsers moved_;
};

}  // namespace

Result<MovedUsers> TranslateMinioUsers(const FileTexts& exported, const std::string& root_user) {
  const Result<MinioExport> all = ParseMinioExport(exported);
  if (!all.ok()) return all.status();
  return UsersTranslator(*all, root_user).Run();
}

}  // namespace cairn::s3_import
