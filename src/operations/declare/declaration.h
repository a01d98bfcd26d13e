// Declaration: what a cluster should have. Whatever it leaves out stays as it is.
//
//     file, or MinIO's variables  -->  Declaration  --Apply-->  cluster
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "proto/cairn/objects.pb.h"
#include "src/base/status.h"
#include "src/services/mount/wiring/calls.h"
#include "src/store/auth/directory.h"
#include "src/store/auth/limit.h"

namespace cairn::declare {

struct Named {
  std::string name;
  std::string where;  // for errors, such as "a.yml, line 3"
};

// A setting that may fail by itself.
template <class Value>
struct AtLine {
  Value value;
  std::string where;
};

struct Bucket : Named {
  std::optional<std::string> account;
  std::optional<uint64_t> quota;  // 0: none
  std::optional<bool> versioning, object_lock, block_public_access;
  std::optional<catalogpb::Policy> policy;  // empty: the bucket is private
  bool keeps_own_policy = false;            // `policy` replaces only one from AnonymousPolicy
  std::vector<catalogpb::Setting> settings;
  std::optional<AtLine<catalogpb::EventRules>> events = {};
};

struct Key : Named {
  catalogpb::AccessKey key;
};

// MinIO's well-known key. A store gets it only while it has neither keys nor objects, and loses it
// with its first other key.
enum class DefaultKey : uint8_t {
  kUnmentioned,  // as in a file
  kAllowed,
  kForbidden,  // the operator has given a login that the store does not show yet
};
// The key with the values of MinIO's root variables.
inline constexpr char kRootKeyName[] = "minio-root";

struct Webhook : Named {
  catalogpb::Webhook webhook;
};

struct Role : Named {
  std::vector<auth::Permission> permissions;
};

struct User : Role {
  std::optional<std::string> password;
  std::vector<std::string> roles;
  std::optional<auth::LimitChange> limit = {};
};

// Its name is its path, in the normal form.
struct Subtree : Named {
  std::optional<uint64_t> quota;  // 0: none
  std::optional<mount::SubtreeOwner> owner;
};

// Also a volume or a file system. They share their names.
struct Store : Named {
  enum class Kind : uint8_t { kKeys, kVolume, kFileSystem };

  Kind kind = Kind::kKeys;
  std::optional<uint64_t> quota;  // 0: none
  std::optional<bool> sharded;
  std::optional<uint16_t> port = {};  // 0: none

  std::optional<AtLine<uint64_t>> keep_ms = {};  // of a volume
  // These two are of a file system.
  std::optional<AtLine<mount::Schedule>> schedule = {};
  std::vector<Subtree> subtrees = {};
};

struct ClusterSettings {
  std::string where;
  std::map<std::string, std::string> values;  // empty: back to the default
};

struct Declaration {
  ClusterSettings settings;
  std::optional<User> root;  // set: the cluster is closed
  std::vector<Role> roles;
  std::vector<User> users;
  std::vector<Store> stores;
  std::vector<Webhook> webhooks;
  std::vector<Bucket> buckets;
  std::vector<Key> keys;
  DefaultKey default_key = DefaultKey::kUnmentioned;
  bool merges_users = true;  // see CheckNamesakes

  bool mentions_keys() const { return !keys.empty() || default_key != DefaultKey::kUnmentioned; }
};

struct Sources {
  std::function<Result<std::string>(const std::string& path)> file;
  std::function<std::string(const std::string& name)> variable;  // empty if it is not set

  // The first line of a file. No error has the path, which may be a secret in the wrong place.
  Result<std::string> SecretIn(const std::string& path) const;
};

// Adds to `all`, and reads all secrets. It checks everything that needs no cluster. An error names its line.
Status ReadDeclaration(const std::string& path, const Sources& sources, Declaration* all);

// Whether two keys cannot both exist. A key is removed by its id or its name, so all four must differ.
bool Collide(const catalogpb::AccessKey& a, const catalogpb::AccessKey& b);
// Empty text leaves the default.
Status SetQueueLimit(std::string_view text, catalogpb::Webhook* webhook);
// `access` is download, upload, public or none, as for `mc anonymous set`.
Result<catalogpb::Policy> AnonymousPolicy(std::string_view access, const std::string& bucket);

}  // namespace cairn::declare
