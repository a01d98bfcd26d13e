// The target declaration: the file of `cairn apply`, with its rules for lifecycles and CORS. Each
// other file and each variable that it names holds the same secret.
#include "src/operations/declare/declaration.h"

#include "fuzz/target.h"

namespace cairn::declare::declaration_target {

constexpr const char* kPath = "cluster.yml";
constexpr const char* kSecret = "a-long-secret";

Status Declare(std::string_view text) {
  const Sources sources{.file = [text](const std::string& path) -> Result<std::string> {
                          return std::string(path == kPath ? text : kSecret);
                        },
                        .variable = [](const std::string&) { return kSecret; }};
  Declaration all;
  return ReadDeclaration(kPath, sources, &all);
}

void Read(std::string_view input) {
  const Status status = Declare(input);
  CHECK(status.ok() || status.message().starts_with("cluster.yml, line "), status.message());
}

std::vector<std::string> Seeds() {
  std::vector<std::string> files = {
      R"(settings: {a: b, c: [d, e]}
closed: {root-password-env: ROOT}
roles:
  readers: {permissions: [read bucket:photos/a]}
users:
  anna: {password-file: anna, roles: [readers], permissions: readwrite store:shop}
)",
      R"(stores:
  shop: {quota: &quota 1GiB, sharded: true}
volumes: [orders]
file-systems: {home: {quota: *quota}}
webhooks:
  hook: {url: "https://a.example:8/b", token-env: TOKEN, queue-limit: 9, when-full: drop}
keys:
  gallery: {secret-env: SECRET, user: anna, buckets: [photos/a], read-only: true}
)",
      R"(buckets:
  assets:
    anonymous: download
    cors: {AllowedOrigins: ["*"], AllowedMethods: [GET], MaxAgeSeconds: 5}
  photos:
    versioning: true
    lifecycle:
      - {Status: Enabled, NoncurrentVersionExpiration: {NoncurrentDays: 30}}
      - Status: Enabled
        Filter: {And: {Prefix: a, Tags: [{Key: b, Value: c}]}}
        Expiration: {Date: "2030-01-01T00:00:00Z"}
    policy:
      Statement: {Effect: Deny, Principal: "*", Action: "s3:*", Resource: "arn:aws:s3:::photos/*"}
)"};
  for (const std::string& file : files) CHECK(Declare(file).ok(), Declare(file).message());
  return files;
}

const bool kAdded = fuzz::AddTarget("declaration", {Read, Seeds});

}  // namespace cairn::declare::declaration_target
