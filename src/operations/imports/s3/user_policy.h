// A policy of MinIO's users is finer than Cairn's permissions. So it becomes two things: permissions
// that cover it, and a policy for the users' keys that allows no call which MinIO refuses.
//
// A part that has no counterpart never widens: an Allow loses it, and a Deny grows instead.
#pragma once

#include <boost/json/value.hpp>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

namespace cairn::s3_import {

// Permissions in buckets, none of which covers another.
class BucketPermissions {
 public:
  enum class Level : uint8_t { kRead, kObjects, kReadWrite };

  // A place is "BUCKET/PREFIX". The empty one means all buckets.
  void Add(const std::string& place, Level level);
  void Add(const BucketPermissions& other);
  bool Covers(const std::string& place, Level level) const;
  bool HasAnyBelow(const std::string& place) const;
  // As in "read bucket:photos". It leaves out those that `given` covers.
  std::vector<std::string> Spelled(const BucketPermissions& given) const;

 private:
  std::map<std::string, Level> levels_;
};

struct UserPolicy {
  BucketPermissions permissions;
  std::vector<std::string> statements;  // in JSON
  bool needs_statements = false;        // the permissions alone would allow more
  std::set<std::string> losses;         // for the operator

  // MinIO judges by all policies of a user together.
  void Add(const UserPolicy& other);
  // For ParseKeyPolicy.
  std::string Text() const;
};

// `user` takes the place of ${aws:username}. If it is empty, that variable does not translate.
UserPolicy TranslateUserPolicy(const boost::json::value& policy, const std::string& user);

}  // namespace cairn::s3_import
