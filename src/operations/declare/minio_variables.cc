#include "src/operations/declare/minio_variables.h"

#include <absl/strings/str_split.h>

#include <algorithm>
#include <initializer_list>
#include <optional>
#include <set>
#include <utility>

#include "src/base/invalid.h"
#include "src/base/text.h"
#include "src/services/frontend/config/values.h"
#include "src/services/s3/config/s3_flags.h"
#include "src/services/s3/protocol/names.h"
#include "src/services/s3/webhooks/receiver.h"

namespace cairn::declare {
namespace {

constexpr std::string_view kEnablesWebhook = "MINIO_NOTIFY_WEBHOOK_ENABLE";

class VariableReader {
 public:
  VariableReader(std::span<const std::string> environment, const Sources& sources)
      : sources_(sources) {
    for (const std::string& variable : environment) {
      const size_t equals = variable.find('=');
      if (variable.starts_with("MINIO_") && equals + 1 < variable.size())
        unused_.insert(variable.substr(0, equals));
    }
  }

  Result<MinioSettings> Read() {
    if (Status s = CheckUsualFiles(); !s.ok()) return s;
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
    settings_.browser = config::ParseBool(First({"MINIO_BROWSER"})).value_or(true);
    AddFlag("s3-region", First({"MINIO_SITE_REGION", "MINIO_REGION_NAME", "MINIO_REGION"}));
    AddFlag("s3-domain", First({"MINIO_DOMAIN"}));
    AddFlag("s3-cors-origins", First({"MINIO_API_CORS_ALLOW_ORIGIN"},
                                     sources_.variable("ETCD_S3_CORS_ORIGINS").empty() ? "*" : ""));
    // Ignoring these would take a protection away.
    if (!config::ParseBool(First({"MINIO_API_ROOT_ACCESS"}, "on")).value_or(false))
      return Invalid(
          "MINIO_API_ROOT_ACCESS cannot turn the root key off; unset it and the key's variables, "
          "and run `cairn key rm minio-root`");
    for (const std::string& name : unused_) {
      if (name.starts_with("MINIO_KMS_"))
        return Invalid(name + " would encrypt nothing; set ETCD_MASTER_KEY_FILE in its place");
      if (name == "MINIO_CONFIG_ENV_FILE")
        return Invalid(name + " is not read; give that file to the container as its env_file");
    }
    if (!unused_.empty())
      settings_.warnings.push_back("these variables have no effect: " +
                                   Join({unused_.begin(), unused_.end()}, ", "));
    return std::move(settings_);
  }

 private:
  std::string First(std::initializer_list<std::string> names, const std::string& fallback = "") {
    std::string value;
    for (const std::string& name : names) {
      unused_.erase(name);
      if (value.empty()) value = sources_.variable(name);
    }
    return value.empty() ? fallback : value;
  }

  void AddFlag(const std::string& name, const std::string& value) {
    if (!value.empty()) settings_.flags.push_back("--" + name + "=" + value);
  }

  static std::string PathOfSecret(const std::string& name) {
    return name.find('/') == name.npos ? "/run/secrets/" + name : name;
  }

  // A file that cannot be read counts, so that it causes an error.
  bool Exists(const std::string& path) const {
    return sources_.file(path).status().code() != StatusCode::kNotFound;
  }

  // A file comes before the variables, and a bare name is one of Docker's secrets. MinIO's image
  // names the secret `usual` itself. Some tools copy that into a container's settings, so this
  // file may be missing even if a variable names it.
  Result<std::string> Secret(const std::string& name, const std::string& older_name,
                             const std::string& usual) {
    const std::string plain = First({name, older_name});
    const std::vector<std::string> variables = {name + "_FILE", older_name + "_FILE"};
    const bool named = !First({variables[0], variables[1]}).empty();
    for (const std::string& variable : variables) {
      const std::string file = First({variable}, usual);
      if (file == usual && !Exists(PathOfSecret(usual))) continue;
      const Result<std::string> secret = sources_.SecretIn(PathOfSecret(file));
      if (secret.ok()) return std::string(Trim(*secret));
      return Invalid((file == usual ? PathOfSecret(usual) : variable) + ": " +
                     secret.status().message());
    }
    if (!named || !plain.empty()) return plain;
    return Invalid(PathOfSecret(usual) + ": the file does not exist; add that secret, or set " +
                   name);
  }

  // MinIO's image also reads two more files without being told to. Ignoring them would take a
  // protection away: the second may have the root key.
  Status CheckUsualFiles() {
    const std::string kms = "kms_master_key", variables = "config.env";
    for (const auto& [name, usual] : {std::pair("MINIO_KMS_SECRET_KEY_FILE", kms),
                                      std::pair("MINIO_CONFIG_ENV_FILE", variables)}) {
      if (sources_.variable(name) == usual) unused_.erase(name);
    }
    if (Exists(PathOfSecret(kms)))
      return Invalid(
          PathOfSecret(kms) +
          " would encrypt nothing; remove it, and set ETCD_MASTER_KEY_FILE in its place");
    const Result<std::string> text = sources_.file(variables);
    if (text.ok() ? text->find("MINIO_") != text->npos : Exists(variables))
      return Invalid(variables +
                     " is not read; take that file out of the working directory, and give it to "
                     "the container as its env_file");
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
    const std::optional<bool> on = config::ParseBool(setting("ENABLE"));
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
  std::set<std::string> unused_;
  MinioSettings settings_;
};

}  // namespace

Result<MinioSettings> ReadMinioVariables(std::span<const std::string> environment,
                                         const Sources& sources) {
  return VariableReader(environment, sources).Read();
}

}  // namespace cairn::declare
