// Facts: what a cluster has, as far as a Declaration asks about it.
#pragma once

#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "proto/cairn/stores.pb.h"
#include "src/operations/declare/declaration.h"

namespace cairn::client {
class BlockingClient;
}

namespace cairn::declare {

struct UserFacts {
  bool closed = false;
  bool checks_passwords = false;
  // These have all names, but the lists only of those that are declared.
  std::map<std::string, std::vector<std::string>> roles_of_user;
  std::map<std::string, std::vector<auth::Permission>> permissions_of_role;
  std::set<std::string> same_password;  // users who can log in with the declared one
  std::set<std::string> passwordless;   // read only if a password must be set
  auth::Limits limits = {};             // read only if one is declared
};

// The member knows the rules of settings, so it is asked what would change.
struct SettingFacts {
  std::string refusal;
  std::vector<std::string> differing;
};

struct BucketFacts {
  catalogpb::Bucket bucket;  // without an id if it is missing
  std::string policy;
  std::map<catalogpb::Setting::Kind, catalogpb::Setting> settings;
  catalogpb::EventRules events = {};
};

struct ObjectFacts {
  std::set<std::string> bucket_names, webhook_names;
  bool has_objects = false;
  std::map<std::string, BucketFacts> buckets;  // the declared ones
  std::set<std::string> same_webhooks;
  std::vector<catalogpb::AccessKey> keys;  // without their secrets
  std::set<std::string> working_keys;      // by name: the declared id and secret are valid
  bool default_key_works = false;
};

// By the names of the stores. They lack those that do not exist, and volumes without a leader.
struct ContentFacts {
  std::map<std::string, mount::FileSystemSetup> file_systems;
  std::map<std::string, uint64_t> keep_ms;
};

struct Facts {
  UserFacts users;
  SettingFacts settings;
  cairnpb::StoreList stores;
  ObjectFacts objects;
  ContentFacts contents = {};
};

// The list outlives it.
class StoresByName {
 public:
  explicit StoresByName(const cairnpb::StoreList& list) {
    for (const cairnpb::Store& store : list.stores()) stores_.emplace(store.name(), &store);
  }
  const cairnpb::Store* Find(const std::string& name) const {
    const auto found = stores_.find(name);
    return found != stores_.end() ? found->second : nullptr;
  }

 private:
  std::map<std::string_view, const cairnpb::Store*> stores_;
};

// These change nothing.
Result<Facts> ReadFacts(const Declaration& all, client::BlockingClient& cluster);
Result<cairnpb::StoreList> ListStores(client::BlockingClient& cluster);

}  // namespace cairn::declare
