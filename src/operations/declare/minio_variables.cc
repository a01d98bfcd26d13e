#include "src/operations/declare/minio_variables.h"

#include <absl/strings/ascii.h>
#include <absl/strings/str_split.h>

#include <algorithm>
#include <array>
#include <initializer_list>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "src/base/invalid.h"
#include "src/base/text.h"
#include "src/services/frontend/config/plain_text.h"
#include "src/services/frontend/config/values.h"
#include "src/services/s3/config/s3_flags.h"
#include "src/services/s3/protocol/names.h"
#include "src/services/s3/webhooks/receiver.h"

namespace cairn::declare {
namespace {

constexpr std::string_view kEnablesWebhook = "MINIO_NOTIFY_WEBHOOK_ENABLE";

// Ignoring these would take a protection away.
struct Protection {
  std::string_view variable, remedy;
};
constexpr std::string_view kUsePolicies = "restrict access with users and bucket policies";
constexpr auto kProtections = std::to_array<Protection>({
    {"MINIO_CONFIG", "give its root key and addresses as variables"},
    {"MINIO_GROUPNAME", "give the container a `user`"},
    {"MINIO_IAM_OPA_URL", kUsePolicies},
    {"MINIO_INTERFACE", "give that interface's address in --address"},
    {"MINIO_POLICY_OPA_URL", kUsePolicies},
    {"MINIO_POLICY_PLUGIN_URL", kUsePolicies},
    {"MINIO_WORM", "give the buckets object lock"},
});

std::optional<bool> ParseSwitch(const std::string& text) {
  const std::string lower = absl::AsciiStrToLower(text);
  if (lower == "enabled" || lower == "disabled") return lower == "enabled";
  return config::ParseBool(text);
}

class VariableReader {
 public:
  VariableReader(std::span<const std::string> environment, const Sources& sources)
      : sources_(sources) {
    for (const std::string& variable : environment) {
      const size_t equals = variable.find('=');
      if (variable.starts_with("MINIO_") && equals != variable.npos)
        Set(variable.substr(0, equals), variable.substr(equals + 1));
    }
  }

  Result<MinioSettings> Read() {
    if (Status s = ReadFileOfVariables(); !s.ok()) return s;
    if (Status s = CheckProtections(); !s.ok()) return s;
    if (Status s = CheckCopies(); !s.ok()) return s;
    if (Status s = ReadRootKey(); !s.ok()) return s;
    if (Status s = ReadBuckets(); !s.ok()) return s;
    const std::vector<std::string> names(unused_.begin(), unused_.end());
    for (const std::string& name : names) {
      if (Status s = name.starts_with(kEnablesWebhook) ? ReadWebhook(name) : OkStatus(); !s.ok())
        return Invalid(name + ": " + s.message());
    }
    const std::string console_port = First({"MINIO_CONSOLE_PORT_NUMBER"});
    settings_.address = First({"MINIO_ADDRESS"}, ":" + First({"MINIO_API_PORT_NUMBER"}, "9000"));
    settings_.console_address =
        First({"MINIO_CONSOLE_ADDRESS"}, console_port.empty() ? "" : ":" + console_port);
    const std::optional<bool> browser = ParseSwitch(First({"MINIO_BROWSER"}, "on"));
    if (!browser) return Invalid("MINIO_BROWSER is on or off");
    settings_.browser = *browser;
    settings_.needs_tls = First({"MINIO_SCHEME"}) == "https";
    // MINIO_REGION_NAME has no effect at MinIO, so its clients may sign for any region.
    AddFlag("s3-region", First({"MINIO_REGION", "MINIO_SITE_REGION"}));
    AddFlag("s3-domain", First({"MINIO_DOMAIN"}));
    AddFlag("s3-cors-origins", First({"MINIO_API_CORS_ALLOW_ORIGIN"},
                                     sources_.variable("ETCD_S3_CORS_ORIGINS").empty() ? "*" : ""));
    if (!unused_.empty())
      settings_.warnings.push_back("these variables have no effect: " +
                                   Join({unused_.begin(), unused_.end()}, ", "));
    return std::move(settings_);
  }

 private:
  // For MinIO, the blanks around a value do not count, and an empty one is not set.
  void Set(const std::string& name, const std::string& value) {
    values_[name] = std::string(absl::StripAsciiWhitespace(value));
    unused_.erase(name);
    if (!values_[name].empty()) unused_.insert(name);
  }

  std::string First(std::initializer_list<std::string> names, const std::string& fallback = "") {
    std::string value;
    for (const std::string& name : names) {
      unused_.erase(name);
      if (value.empty()) value = values_[name];
    }
    return value.empty() ? fallback : value;
  }

  void AddFlag(const std::string& name, const std::string& value) {
    if (!value.empty()) settings_.flags.push_back("--" + name + "=" + value);
  }

  static std::string PathOfSecret(const std::string& name) { return "/run/secrets/" + name; }

  // A file that cannot be read counts, so that it causes an error.
  bool Exists(const std::string& path) const {
    return sources_.file(path).status().code() != StatusCode::kNotFound;
  }

  // A secret's file comes before the environment, and after the file of variables. Its name is first
  // tried among Docker's secrets. MinIO's image names the secret `usual` itself. Some tools copy that
  // into a container's settings, so this file may be missing even if a variable names it.
  Result<std::string> Secret(const std::string& name, const std::string& older_name,
                             const std::string& usual) {
    const std::string plain = First({name, older_name});
    const std::vector<std::string> variables = {name + "_FILE", older_name + "_FILE"};
    const bool named = !First({variables[0], variables[1]}).empty();
    if (in_file_.contains(name) && !plain.empty()) return plain;
    for (const std::string& variable : variables) {
      const std::string file = First({variable}, usual);
      const bool of_docker = !file.starts_with('/') && Exists(PathOfSecret(file));
      if (file == usual && !of_docker) continue;
      const Result<std::string> secret = sources_.SecretIn(of_docker ? PathOfSecret(file) : file);
      if (secret.ok()) return std::string(Trim(*secret));
      return Invalid((file == usual ? PathOfSecret(usual) : variable) + ": " +
                     secret.status().message());
    }
    if (!named || !plain.empty()) return plain;
    return Invalid(PathOfSecret(usual) + ": the file does not exist; add that secret, or set " +
                   name);
  }

  // Its lines win over the environment. MinIO's image reads config.env without being told to.
  Status ReadFileOfVariables() {
    const std::string usual = "config.env", path = First({"MINIO_CONFIG_ENV_FILE"}, usual);
    const Result<std::string> text = sources_.file(path);
    if (path == usual && (text.ok() ? text->find("MINIO_") == text->npos : !Exists(path)))
      return OkStatus();
    if (!text.ok()) return Invalid("MINIO_CONFIG_ENV_FILE: " + text.status().message());
    const std::string plain = config::PlainText(*text);
    size_t number = 0;
    for (std::string_view line : Split(plain, '\n')) {
      ++number;
      line = Trim(line);
      if (line.empty() || line.starts_with('#')) continue;
      if (line.starts_with("export")) line = Trim(line.substr(line.find('t') + 1));
      const size_t equals = line.find('=');
      const std::string name(line.substr(0, equals));
      const auto fits = [](unsigned char c) { return absl::ascii_isalnum(c) || c == '_'; };
      if (equals == line.npos || !std::ranges::all_of(name, fits))
        return Invalid(path + ", line " + std::to_string(number) + ": write NAME=VALUE");
      std::string_view value = line.substr(equals + 1);
      if (value.size() >= 2 && (value[0] == '"' || value[0] == '\'') && value.back() == value[0])
        value = value.substr(1, value.size() - 2);
      // Only the environment reaches the server, and this may be its master key.
      if (name.starts_with("ETCD_"))
        return Invalid(name + " would have no effect in " + path + "; set it in the environment");
      Set(name, std::string(value));
      in_file_.insert(name);
    }
    return OkStatus();
  }

  bool IsOn(const std::string& name) {
    return unused_.contains(name) && ParseSwitch(values_[name]).value_or(true);
  }

  Status CheckProtections() {
    if (!ParseSwitch(First({"MINIO_API_ROOT_ACCESS"}, "on")).value_or(false))
      return Invalid(
          "MINIO_API_ROOT_ACCESS cannot turn the root key off; unset it and the key's variables, "
          "and run `cairn key rm minio-root`");
    for (const auto& [variable, remedy] : kProtections) {
      if (const std::string name(variable); IsOn(name))
        return Invalid(name + " would have no effect; unset it, and " + std::string(remedy));
    }
    // MinIO's image names this secret itself.
    const std::string kms = "kms_master_key", kms_file = "MINIO_KMS_SECRET_KEY_FILE";
    if (values_[kms_file] == kms) unused_.erase(kms_file);
    if (Exists(PathOfSecret(kms)))
      return Invalid(
          PathOfSecret(kms) +
          " would encrypt nothing; remove it, and set ETCD_MASTER_KEY_FILE in its place");
    for (const std::string& name : unused_) {
      if (name.starts_with("MINIO_KMS_") && IsOn(name))
        return Invalid(name + " would encrypt nothing; set ETCD_MASTER_KEY_FILE in its place");
    }
    return OkStatus();
  }

  Status CheckCopies() {
    const auto refuse = [](const std::string& name) {
      return Invalid(name +
                     " asks for several disks or machines, but this command keeps one copy; unset "
                     "it, or make a cluster: docs/operating/setup.md");
    };
    for (const char* name : {"MINIO_ARGS", "MINIO_VOLUMES", "MINIO_ENDPOINTS"}) {
      const std::string& places = values_[name];
      if (places.find_first_of("{ \t\n") != places.npos || places.find("://") != places.npos)
        return refuse(name);
    }
    for (const char* name : {"MINIO_STORAGE_CLASS_STANDARD", "MINIO_DISTRIBUTED_MODE_ENABLED"}) {
      if (IsOn(name) && values_[name] != "EC:0") return refuse(name);
    }
    return OkStatus();
  }

  Status ReadRootKey() {
    const Result<std::string> id = Secret("MINIO_ROOT_USER", "MINIO_ACCESS_KEY", "access_key");
    if (!id.ok()) return id.status();
    const Result<std::string> secret =
        Secret("MINIO_ROOT_PASSWORD", "MINIO_SECRET_KEY", "secret_key");
    if (!secret.ok()) return secret.status();
    if (id->empty() && secret->empty()) {
      settings_.declared.default_key = DefaultKey::kAllowed;
      return OkStatus();
    }
    Key& root = settings_.declared.keys.emplace_back();
    root.name = kRootKeyName;
    root.where = "MINIO_ROOT_USER and MINIO_ROOT_PASSWORD";
    if (id->empty() || secret->empty())
      return Invalid(root.where +
                     " go together, as do the secrets access_key and secret_key; set both");
    root.key.set_name(root.name);
    root.key.set_id(*id);
    root.key.set_secret(*secret);
    root.key.set_account("default");
    root.key.set_chosen(true);
    const Status checked = config::CheckChosenKey(root.key.id(), root.key.secret());
    return checked.ok() ? checked : Invalid(root.where + ": " + checked.message());
  }

  Status ReadBuckets() {
    const std::string variable = "MINIO_DEFAULT_BUCKETS";
    std::vector<Bucket>& buckets = settings_.declared.buckets;
    // In a compose file's list of variables, quotes become part of the value.
    const std::vector<std::string> items =
        absl::StrSplit(First({variable}), absl::ByAnyChar(",; \t\r\n\"'"), absl::SkipEmpty());
    std::set<std::string> names;
    for (const std::string& item : items) {
      const auto refuse = [&](const std::string& why) {
        return Invalid(variable + ": " + Quoted(item) + ": " + why);
      };
      Bucket bucket;
      bucket.name = item.substr(0, item.find(':'));
      bucket.where = variable;
      bucket.keeps_own_policy = true;
      if (const auto error = s3::CheckBucketName(bucket.name)) return refuse(error->message);
      if (item.size() > bucket.name.size() + 1) {
        const auto policy = AnonymousPolicy(item.substr(bucket.name.size() + 1), bucket.name);
        if (!policy.ok()) return refuse(policy.status().message());
        bucket.policy = *policy;
      }
      if (names.insert(bucket.name).second) buckets.push_back(std::move(bucket));
    }
    return OkStatus();
  }

  // The variables of one webhook end with _NAME. Without that, its name is "_".
  Status ReadWebhook(const std::string& enabling) {
    const std::string suffix = enabling.substr(kEnablesWebhook.size());
    if (!suffix.empty() && !suffix.starts_with('_')) return OkStatus();
    const auto setting = [&](const std::string& name) {
      return First({"MINIO_NOTIFY_WEBHOOK_" + name + suffix});
    };
    const std::optional<bool> on = ParseSwitch(setting("ENABLE"));
    if (on != true) return on ? OkStatus() : Invalid("it is on or off");
    Webhook& added = settings_.declared.webhooks.emplace_back();
    added.name = suffix.empty() ? "_" : suffix.substr(1);
    added.where = enabling;
    added.webhook.set_name(added.name);
    added.webhook.set_url(setting("ENDPOINT"));
    added.webhook.set_token(setting("AUTH_TOKEN"));
    if (Status s = SetQueueLimit(setting("QUEUE_LIMIT"), &added.webhook); !s.ok()) return s;
    return s3::CheckWebhook(added.webhook);
  }

  const Sources& sources_;
  std::map<std::string, std::string> values_;
  std::set<std::string> unused_, in_file_;
  MinioSettings settings_;
};

}  // namespace

Result<MinioSettings> ReadMinioVariables(std::span<const std::string> environment,
                                         const Sources& sources) {
  return VariableReader(environment, sources).Read();
}

}  // namespace cairn::declare
