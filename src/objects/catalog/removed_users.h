// A policy names users, and a later user may get the same name. So the catalog remembers the users
// that it has seen, and takes those that are gone out of all policies.
#pragma once

#include <set>
#include <string>
#include <string_view>

#include "proto/cairn/objects.pb.h"
#include "src/objects/catalog/records.h"
#include "src/store/auth/directory.h"

namespace cairn::objects {

// Only a command of format 7 makes this system record. So it also proves, at the same entry on all
// members, that none of them ignores auth::kObjectAccess.
inline constexpr std::string_view kSeenUsersRecord = "catalog/users";

using UserNames = std::set<std::string, std::less<>>;

// Call it in an entry. `users` is the store's copy of the cluster's users.
void ForgetRemovedUsers(const auth::Directory& users, mvcc::Store& store, mvcc::WriteTxn& txn,
                        CatalogRecords& records);

// Renames these users to NAME:removed wherever their name gives them something: in an Allow, and as
// the exception of a Deny. The text changes too, so a client that reads the policy and writes it
// back grants nothing anew. Returns whether the policy has changed.
bool MarkRemovedUsers(const UserNames& removed, catalogpb::Policy* policy);

}  // namespace cairn::objects
