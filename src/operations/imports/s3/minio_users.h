// Turns the files of `mc admin cluster iam export` into those of `cairn apply`.
//
//     a user             -->  a user without a password, and a key with the same id and secret
//     a group            -->  a role
//     a service account  -->  a further key of its user
//     a policy           -->  permissions, and a policy of the keys: see user_policy.h
#pragma once

#include <cstddef>
#include <set>
#include <string>

#include "src/base/status.h"
#include "src/operations/imports/s3/zip_archive.h"

namespace cairn::s3_import {

inline constexpr const char* kUsersFile = "users.yml";

struct MovedUsers {
  FileTexts files;              // by their paths; kUsersFile names the others
  std::set<std::string> notes;  // each is about something that does not translate
  size_t users = 0, roles = 0, keys = 0, keys_with_policies = 0;
};

// The export does not tell MinIO's root from a provider's user. So root's service accounts come along
// only if `root_user` names it. An error says what is wrong with "it".
Result<MovedUsers> TranslateMinioUsers(const FileTexts& exported, const std::string& root_user);

}  // namespace cairn::s3_import
