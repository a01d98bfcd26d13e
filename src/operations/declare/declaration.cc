#include "src/operations/declare/declaration.h"

#include <algorithm>
#include <array>
#include <set>
#include <utility>

#include "src/base/invalid.h"
#include "src/base/text.h"
#include "src/cluster/monitor/words.h"
#include "src/cluster/placement/limits.h"
#include "src/cluster/placement/store_map.h"
#include "src/objects/catalog/events.h"
#include "src/objects/catalog/limits.h"
#include "src/objects/catalog/policy.h"
#include "src/operations/common/volume_history.h"
#include "src/operations/declare/key_index.h"
#include "src/operations/declare/yaml_reader.h"
#include "src/operations/users/limits.h"
#include "src/operations/users/right.h"
#include "src/services/frontend/config/plain_text.h"
#include "src/services/frontend/config/values.h"
#include "src/services/mount/wiring/requests.h"
#include "src/services/s3/config/s3_flags.h"
#include "src/services/s3/gateway/events.h"
#include "src/services/s3/gateway/policy_document.h"
#include "src/services/s3/gateway/settings.h"
#include "src/services/s3/protocol/names.h"
#include "src/services/s3/webhooks/receiver.h"
#include "src/store/auth/login/bcrypt.h"

namespace cairn::declare {
namespace {

// A list of the Declaration. Variables and other files may have added to it before.
template <class Thing>
struct Section {
  explicit Section(std::vector<Thing>& list, const char* plural = "", size_t most = SIZE_MAX)
      : things(list), noun(plural), limit(most) {
    for (size_t i = 0; i < things.size(); ++i) place_of.emplace(things[i].name, i);
  }

  std::vector<Thing>& things;
  const char* noun;
  size_t limit;  // of a cluster
  std::map<std::string, size_t> place_of;
};

// It knows mc's short names.
std::string FullEventName(std::string_view word) {
  if (word == "put") return "s3:ObjectCreated:*";
  if (word == "delete") return "s3:ObjectRemoved:*";
  return word == "get" ? "s3:ObjectAccessed:*" : std::string(word);
}

class FileReader : private YamlReader {
 public:
  FileReader(const std::string& path, const Sources& sources, Declaration* all)
      : YamlReader(path),
        folder_(path.substr(0, path.rfind('/') + 1)),
        sources_(sources),
        all_(*all) {
    for (size_t i = 0; i < all_.keys.size(); ++i) key_index_.Add(all_.keys[i].key, i);
  }

  Status Read(std::string_view text) {
    const Fields top = FieldsOf(Parse(text),
                                "settings closed merge-users roles users stores volumes "
                                "file-systems webhooks buckets keys");
    if (Bool(top["merge-users"]) == false) all_.merges_users = false;
    if (const Item* settings = top["settings"]) ReadSettings(*settings);
    if (const Item* closed = top["closed"]) ReadClosed(*closed);
    for (const Item& item : Entries(top["roles"])) ReadRole(item);
    for (const Item& item : Entries(top["users"])) ReadUser(item);
    for (const Item& item : Entries(top["stores"])) ReadStore(item, Store::Kind::kKeys);
    for (const Item& item : Entries(top["volumes"])) ReadStore(item, Store::Kind::kVolume);
    for (const Item& item : Entries(top["file-systems"])) ReadStore(item, Store::Kind::kFileSystem);
    for (const Item& item : Entries(top["webhooks"])) ReadWebhook(item);
    for (const Item& item : Entries(top["buckets"])) ReadBucket(item);
    for (const Item& item : Entries(top["keys"])) ReadKey(item);
    return status();
  }

 private:
  void CheckS3(const Item& item, const s3::MaybeError& error) {
    if (error) Refuse(item, error->message);
  }

  std::string CheckedName(const Item& item, std::string name) {
    if (name.size() > objects::kMaxNameBytes || monitor::Printable(name) != name)
      Refuse(item, "a name must be printable, and have at most 128 bytes");
    return name;
  }

  template <class Thing>
  Thing& Add(const Item& item, Section<Thing>& section) {
    std::vector<Thing>& things = section.things;
    if (const auto [other, is_new] = section.place_of.emplace(item.name, things.size()); !is_new)
      Refuse(item, Quoted(item.name) + " is declared already, at " + things[other->second].where);
    if (things.size() == section.limit)
      Refuse(item, "a cluster has at most " + std::to_string(section.limit) + " " + section.noun);
    Thing& thing = things.emplace_back();
    thing.name = CheckedName(item, item.name);
    thing.where = Where(item);
    return thing;
  }

  // A list of YAML becomes one with commas, as the flags have it.
  void ReadSettings(const Item& settings) {
    all_.settings.where = Where(settings);
    // A list of bare names would bring their defaults back.
    if (settings.value.IsSequence()) Refuse(settings, "settings needs lines `NAME: VALUE`");
    for (const Item& item : Entries(&settings)) {
      std::vector<std::string> parts;
      if (item.value.IsScalar()) {
        parts.push_back(item.value.Scalar());
      } else if (!item.value.IsNull()) {
        for (const Item& each : List(&item)) parts.push_back(Text(each));
      }
      all_.settings.values[item.name] = Join(parts, ",");
    }
  }

  // Many items may name one large file.
  Result<std::string> FileOf(const Item& item, const std::string& path) {
    if (!status().ok()) return status();
    Result<std::string> text = sources_.file(path);
    if (text.ok() && !Spend(item, text->size())) return status();
    return text;
  }

  std::string PathIn(const Item& item) {
    const std::string path = Text(item);
    return path.starts_with('/') ? path : folder_ + path;
  }

  // From NAME-file or NAME-env.
  std::optional<std::string> Secret(const Fields& fields, const std::string& name) {
    const Item *file = fields[name + "-file"], *variable = fields[name + "-env"];
    if (variable != nullptr) {
      if (file != nullptr)
        Refuse(*variable, "give " + file->name + " or " + variable->name + ", not both");
      std::string secret = sources_.variable(Text(*variable));
      // A Secret of Kubernetes that was made from a file often ends with a line break.
      secret.erase(secret.find_last_not_of("\r\n") + 1);
      if (secret.empty())
        Refuse(*variable, variable->name + " must name a variable that is set, without a $");
      return secret;
    }
    if (file == nullptr) return std::nullopt;
    const Sources counted{[&](const std::string& path) { return FileOf(*file, path); }, nullptr};
    const Result<std::string> secret = counted.SecretIn(PathIn(*file));
    if (secret.ok()) return *secret;
    Refuse(*file, file->name + ": " + secret.status().message());
    return std::nullopt;
  }

  std::optional<std::string> Password(const Item& item, const Fields& fields,
                                      const std::string& name) {
    std::optional<std::string> password = Secret(fields, name);
    if (password && password->size() > auth::kMostPasswordBytes)
      Refuse(item, "a password has at most " + std::to_string(auth::kMostPasswordBytes) + " bytes");
    return password;
  }

  void ReadClosed(const Item& item) {
    User& root = all_.root.emplace();
    root.name = auth::kRoot;
    root.where = Where(item);
    root.password =
        Password(item, FieldsOf(item, "root-password-file root-password-env"), "root-password");
    if (!root.password) Refuse(item, "closed needs root-password-file or root-password-env");
  }

  void ReadPermissions(const Item& item, const Fields& fields, Role* role) {
    if (item.name == auth::kRoot) Refuse(item, "root is built in; `closed` gives it its password");
    if (item.name.find_first_of(":~") != item.name.npos)
      Refuse(item, "the name of a user or role cannot have : or ~");
    Check(item, users::CheckNewName(item.name));
    std::set<std::pair<std::string, std::string>> ranges;
    for (const Item& each : List(fields["permissions"])) {
      const std::string text = Text(each);
      const size_t blank = std::min(text.find(' '), text.size());
      const std::string_view what = Trim(std::string_view(text).substr(blank));
      if (what.substr(0, what.find('/')).find(' ') != what.npos)
        Refuse(each, "write a list of permissions, each like `read bucket:photos`");
      const auto permission = users::ParseRight(text.substr(0, blank), what);
      if (!permission.ok()) return Check(each, permission.status());
      Check(each, users::CheckGrantable(what));
      if (!ranges.emplace(permission->key, permission->range_end).second)
        Refuse(each, Quoted(what) + " comes twice; for both kinds of access, write readwrite");
      role->permissions.push_back(*permission);
    }
  }

  void ReadRole(const Item& item) {
    ReadPermissions(item, FieldsOf(item, "permissions"), &Add(item, roles_));
  }

  void ReadUser(const Item& item) {
    const Fields fields = FieldsOf(item, "password-file password-env roles permissions limit");
    User& user = Add(item, users_);
    ReadPermissions(item, fields, &user);
    user.password = Password(item, fields, "password");
    for (const Item& role : List(fields["roles"])) user.roles.push_back(Text(role));
    if (const Item* limit = fields["limit"]) ReadLimit(*limit, &user);
  }

  void ReadLimit(const Item& item, User* user) {
    if (item.value.IsScalar()) {
      if (Text(item) != "none")
        Refuse(item, "write `limit: {requests: 200, bytes: 20MB}`, or none");
      user->limit = {user->name, 0, 0};
      return;
    }
    const Fields fields = FieldsOf(item, "requests bytes");
    const auto text = [this](const Item* part) { return part != nullptr ? Text(*part) : ""; };
    const auto limit =
        users::ParseLimit(user->name, text(fields["requests"]), text(fields["bytes"]));
    if (!limit.ok()) return Check(item, limit.status());
    user->limit = *limit;
  }

  // A comma would end a rule within braces, so it may also be a map, such as {hourly: 24, daily: 7}.
  void ReadSchedule(const Item& item, Store* store) {
    std::vector<std::string> rule;
    std::string every;
    if (item.value.IsMap()) {
      const Fields fields = FieldsOf(item, "last hourly daily weekly monthly yearly keep every");
      for (const auto& [name, part] : fields.items) {
        if (name == "every") {
          every = Text(part);
        } else {
          rule.push_back((name == "keep" ? "" : name + "=") + Text(part));
        }
      }
    } else {
      for (const Item& part : List(&item)) rule.push_back(Text(part));
    }
    const Result<mount::Schedule> schedule = mount::ParseSchedule(Join(rule, ","), every);
    if (!schedule.ok()) return Check(item, schedule.status());
    store->schedule = {*schedule, Where(item)};
  }

  void ReadSubtree(const Item& item, Store* store) {
    const Fields fields = FieldsOf(item, "quota owner");
    Subtree& subtree = store->subtrees.emplace_back();
    subtree.name = mount::ParseSubtreePath(item.name).value_or("");
    subtree.where = Where(item);
    if (subtree.name.empty() || !IsUtf8(subtree.name))
      Refuse(item,
             Quoted(item.name) +
                 " cannot be a subtree; write a path such as /anna, without a comma or a star");
    subtree.quota = Quota(fields["quota"]);
    if (const Item* given = fields["owner"]) {
      const Result<mount::SubtreeOwner> owner = mount::ParseOwner(Text(*given));
      if (!owner.ok()) return Check(*given, owner.status());
      subtree.owner = *owner;
    }
  }

  void ReadHistory(const Item& item, Store* store) {
    const Result<uint64_t> keep_ms = volumes::ReadKeepMs(Text(item));
    if (!keep_ms.ok()) return Check(item, keep_ms.status());
    store->keep_ms = {*keep_ms, Where(item)};
  }

  void ReadStore(const Item& item, Store::Kind kind) {
    // By Store::Kind.
    constexpr auto kSettings = std::to_array<std::string_view>(
        {"quota sharded port", "quota keep", "quota schedule subtrees"});
    const Fields fields = FieldsOf(item, kSettings.at(static_cast<size_t>(kind)));
    Check(item, placement::CheckName(item.name));
    if (item.name == placement::kDefaultStore || item.name == "files" || item.name == "zookeeper")
      Refuse(item, "the cluster needs the name " + Quoted(item.name) + " itself; choose another");
    Store& store = Add(item, stores_);
    store.kind = kind;
    store.quota = Quota(fields["quota"]);
    store.sharded = Bool(fields["sharded"]);
    if (const Item* keep = fields["keep"]) ReadHistory(*keep, &store);
    if (const Item* schedule = fields["schedule"]) ReadSchedule(*schedule, &store);
    for (const Item& subtree : Entries(fields["subtrees"])) ReadSubtree(subtree, &store);
    if (const Item* given = fields["port"]) {
      const Result<uint16_t> port = placement::ParsePort(Text(*given));
      if (!port.ok()) return Check(*given, port.status());
      store.port = *port;
    }
  }

  void ReadWebhook(const Item& item) {
    const Fields fields =
        FieldsOf(item, "url token-file token-env receiver-ca queue-limit when-full");
    catalogpb::Webhook& webhook = Add(item, webhooks_).webhook;
    webhook.set_name(item.name);
    webhook.set_token(Secret(fields, "token").value_or(""));
    if (const Item* url = fields["url"]) webhook.set_url(Text(*url));
    if (const Item* ca = fields["receiver-ca"]) webhook.set_ca_file(Text(*ca));
    if (const Item* limit = fields["queue-limit"])
      Check(*limit, SetQueueLimit(Text(*limit), &webhook));
    if (const Item* full = fields["when-full"]) {
      webhook.set_drops(Text(*full) == "drop");
      if (!webhook.drops() && Text(*full) != "refuse") Refuse(*full, "when-full is refuse or drop");
    }
    if (webhook.url().empty()) Refuse(item, "a webhook needs a url");
    Check(item, s3::CheckWebhook(webhook));
  }

  // Of `policy` or `policy-file`.
  std::string PolicyText(const Item& item) {
    const Result<std::string> text = item.name == "policy-file" ? FileOf(item, PathIn(item))
                                     : item.value.IsMap()       ? Json(item)
                                                                : Text(item);
    Check(item, text.status());
    return text.ok() ? config::PlainText(*text) : "";
  }

  void ReadPolicy(const Item& item, Bucket* bucket) {
    if (bucket->policy) Refuse(item, "give only one of anonymous, policy and policy-file");
    catalogpb::Policy& policy = bucket->policy.emplace();
    if (item.name == "anonymous") {
      const Result<catalogpb::Policy> made = AnonymousPolicy(Text(item), bucket->name);
      if (!made.ok()) return Check(item, made.status());
      policy = *made;
    } else {
      CheckS3(item, s3::ParseBucketPolicy(PolicyText(item), bucket->name, &policy));
    }
    if (bucket->block_public_access == true && objects::IsPublic(policy))
      Refuse(item, "this makes the bucket public, which block-public-access forbids");
  }

  void ReadRules(const Item* item, catalogpb::Setting::Kind kind, Bucket* bucket) {
    if (item == nullptr) return;
    const auto read = kind == catalogpb::Setting::CORS ? s3::ReadCorsRules : s3::ReadLifecycleRules;
    s3::XmlElement root;
    for (Item& rule : List(item)) {
      rule.name = "Rule";
      root.children.push_back(Xml(rule));
      // Reading it alone finds the line of a mistake.
      catalogpb::Setting alone;
      CheckS3(rule, read({.children = {root.children.back()}}, &alone));
    }
    catalogpb::Setting& setting = bucket->settings.emplace_back();
    setting.set_kind(kind);
    CheckS3(*item, read(root, &setting));
    if (setting.ByteSizeLong() > objects::kMaxSettingBytes) Refuse(*item, "the rules are too long");
  }

  // Its settings are the flags of `mc event add`.
  void ReadEventRule(const Item& item, catalogpb::EventRules::Rule* rule) {
    const Fields fields = FieldsOf(item, "webhook event prefix suffix id");
    const auto text = [&](const char* name) {
      return fields[name] != nullptr ? Text(*fields[name]) : "";
    };
    rule->set_webhook(text("webhook"));
    if (rule->webhook().empty()) Refuse(item, "a rule for events needs a webhook");
    rule->set_arn("arn:minio:sqs::" + rule->webhook() + ":webhook");
    rule->set_id(text("id"));
    catalogpb::EventFilter* filter = rule->mutable_filter();
    filter->set_prefix(text("prefix"));
    filter->set_suffix(text("suffix"));
    if (std::max(filter->prefix().size(), filter->suffix().size()) > objects::kMaxKeyBytes)
      Refuse(item, "the prefix or the suffix is longer than a key can be");
    CheckS3(item, s3::RemoveWildcards(filter));
    const auto add = [&](const Item& at, std::string_view words) {
      for (const std::string_view word : SplitList(words)) {
        rule->add_names(FullEventName(word));
        CheckS3(at, s3::AddEventName(FullEventName(word), filter));
      }
    };
    if (fields["event"] == nullptr) add(item, "put,delete");
    for (const Item& each : List(fields["event"])) add(each, Text(each));
    if (filter->kinds() == 0) Refuse(item, "none of these events ever happens; add put or delete");
  }

  void ReadEventRules(const Item& item, Bucket* bucket) {
    catalogpb::EventChange change;
    catalogpb::EventRules& rules = *change.mutable_set_rules();
    for (const Item& rule : List(&item)) ReadEventRule(rule, rules.add_rules());
    if (rules.rules_size() > objects::kMaxEventRules)
      Refuse(item, "a bucket has at most " + std::to_string(objects::kMaxEventRules) +
                       " rules for events");
    if (change.ByteSizeLong() > objects::kMaxSettingBytes) Refuse(item, "the rules are too long");
    bucket->events = {rules, Where(item)};
  }

  void ReadBucket(const Item& item) {
    const Fields fields = FieldsOf(item,
                                   "account quota versioning object-lock block-public-access "
                                   "anonymous policy policy-file lifecycle cors events");
    CheckS3(item, s3::CheckBucketName(item.name));
    Bucket& bucket = Add(item, buckets_);
    if (const Item* account = fields["account"])
      bucket.account = CheckedName(*account, Text(*account));
    bucket.quota = Quota(fields["quota"]);
    bucket.versioning = Bool(fields["versioning"]);
    bucket.object_lock = Bool(fields["object-lock"]);
    bucket.block_public_access = Bool(fields["block-public-access"]);
    if (bucket.object_lock == true && std::exchange(bucket.versioning, true) == false)
      Refuse(item, "object-lock needs versioning");
    for (const char* name : {"anonymous", "policy", "policy-file"}) {
      if (const Item* policy = fields[name]) ReadPolicy(*policy, &bucket);
    }
    ReadRules(fields["lifecycle"], catalogpb::Setting::LIFECYCLE, &bucket);
    ReadRules(fields["cors"], catalogpb::Setting::CORS, &bucket);
    if (const Item* events = fields["events"]) ReadEventRules(*events, &bucket);
  }

  void ReadGrants(const Item& item, catalogpb::AccessKey* key) {
    for (const Item& each : List(&item)) {
      const std::string text = Text(each);
      const size_t slash = text.find('/');
      catalogpb::Grant& grant = *key->add_grants();
      grant.set_bucket(text.substr(0, slash));
      if (slash != text.npos) grant.set_prefix(text.substr(slash + 1));
      CheckS3(each, s3::CheckBucketName(grant.bucket()));
      if (text.ends_with('*') || grant.prefix().size() > objects::kMaxKeyBytes)
        Refuse(each, "write BUCKET or BUCKET/PREFIX, without a *");
    }
    // An empty list must not pass for no limit.
    if (key->grants().empty() || key->grants_size() > objects::kMaxGrants)
      Refuse(item, "buckets needs 1 to 100 entries");
  }

  void ReadKeyPolicies(const Item& item, catalogpb::AccessKey* key) {
    const std::vector<Item> policies = List(&item);
    // An empty list must not pass for no limit.
    if (policies.empty()) Refuse(item, item.name + " needs a policy, or a list of them");
    if (key->jobs()) Refuse(item, "a key with a policy cannot run jobs; make another for them");
    for (const Item& each : policies)
      CheckS3(each, s3::ParseKeyPolicy(PolicyText(each), key->add_own_policies()));
  }

  void ReadKey(const Item& item) {
    const Fields fields = FieldsOf(item,
                                   "id secret-file secret-env user account buckets read-only "
                                   "keep-versions jobs policy policy-file");
    catalogpb::AccessKey& key = Add(item, keys_).key;
    const auto name = [&](const char* field, const std::string& fallback) {
      const Item* given = fields[field];
      return given != nullptr ? CheckedName(*given, Text(*given)) : fallback;
    };
    key.set_name(item.name);
    key.set_id(name("id", item.name));
    key.set_account(name("account", "default"));
    key.set_user(name("user", ""));
    key.set_secret(Secret(fields, "secret").value_or(""));
    key.set_chosen(true);
    key.set_read_only(Bool(fields["read-only"]).value_or(false));
    key.set_keep_versions(Bool(fields["keep-versions"]).value_or(false));
    key.set_jobs(Bool(fields["jobs"]).value_or(false));
    if (const Item* buckets = fields["buckets"]) ReadGrants(*buckets, &key);
    for (const char* field : {"policy", "policy-file"}) {
      if (const Item* policies = fields[field]) ReadKeyPolicies(*policies, &key);
    }
    if (key.secret().empty()) Refuse(item, "a key needs secret-file or secret-env");
    Check(item, config::CheckChosenKey(key.id(), key.secret()));
    if (!status().ok()) return;  // all further keys could have one id
    for (const size_t place : key_index_.Like(key)) {
      const Key& other = all_.keys[place];
      if (Collide(key, other.key))
        Refuse(item, "the key at " + other.where + " has this id or name already");
    }
    key_index_.Add(key, all_.keys.size() - 1);
  }

  const std::string folder_;  // empty, or with a slash at its end
  const Sources& sources_;
  Declaration& all_;
  Section<Role> roles_{all_.roles};
  Section<User> users_{all_.users};
  Section<Store> stores_{all_.stores, "stores and shards", placement::kMaxStores};
  Section<Webhook> webhooks_{all_.webhooks, "webhooks", objects::kMaxWebhooks};
  Section<Bucket> buckets_{all_.buckets, "buckets", objects::kMaxBuckets};
  Section<Key> keys_{all_.keys, "keys", objects::kMaxAccessKeys};
  KeyIndex key_index_;
};

}  // namespace

Result<std::string> Sources::SecretIn(const std::string& path) const {
  const Result<std::string> text = file(path);
  if (text.status().code() == StatusCode::kNotFound) return Invalid("the file does not exist");
  if (!text.ok()) return Invalid("the file cannot be read; check its owner and mode");
  const std::string plain = config::PlainText(*text);
  if (plain.empty() || plain.starts_with('\n')) return Invalid("the file's first line is empty");
  return plain.substr(0, plain.find('\n'));
}

Status ReadDeclaration(const std::string& path, const Sources& sources, Declaration* all) {
  const Result<std::string> text = sources.file(path);
  return text.ok() ? FileReader(path, sources, all).Read(*text) : Invalid(text.status().message());
}

bool Collide(const catalogpb::AccessKey& a, const catalogpb::AccessKey& b) {
  return a.name() != b.name() && (a.id() == b.id() || a.id() == b.name() || a.name() == b.id());
}

Status SetQueueLimit(std::string_view text, catalogpb::Webhook* webhook) {
  const int64_t limit = text.empty() ? 0 : config::ParseInteger(text).value_or(-1);
  if (limit < 0 || limit > UINT32_MAX) return Invalid("the limit of a queue is a number of events");
  webhook->set_limit(static_cast<uint32_t>(limit));
  return OkStatus();
}

// `mc anonymous get` knows a policy by exactly these actions.
Result<catalogpb::Policy> AnonymousPolicy(std::string_view access, const std::string& bucket) {
  catalogpb::Policy policy;
  if (access == "none" || access == "private") return policy;
  const bool reads = access == "download" || access == "public",
             writes = access == "upload" || access == "public";
  if (!reads && !writes) return Invalid("anonymous access is download, upload, public or none");
  std::vector<std::string> on_bucket = {"GetBucketLocation"}, on_objects;
  if (reads) {
    on_bucket.emplace_back("ListBucket");
    on_objects.emplace_back("GetObject");
  }
  if (writes) {
    on_bucket.emplace_back("ListBucketMultipartUploads");
    on_objects.insert(on_objects.end(), {"PutObject", "DeleteObject", "ListMultipartUploadParts",
                                         "AbortMultipartUpload"});
  }
  const auto allow = [](const std::vector<std::string>& actions, const std::string& resource) {
    return R"({"Effect":"Allow","Principal":{"AWS":["*"]},"Action":["s3:)" +
           Join(actions, R"(","s3:)") + R"("],"Resource":["arn:aws:s3:::)" + resource + R"("]})";
  };
  const std::string text = R"({"Version":"2012-10-17","Statement":[)" + allow(on_bucket, bucket) +
                           "," + allow(on_objects, bucket + "/*") + "]}";
  if (const auto error = s3::ParseBucketPolicy(text, bucket, &policy))
    return Invalid(error->message);
  return policy;
}

}  // namespace cairn::declare
