// A policy names users, and a later user may get the same name. So the catalog remembers the users
// that it has seen, and takes those that are gone out of all policies.
#pragma once

#include <set>
#include <string>

#include "proto/cairn/objects.pb.h"
#include "src/objects/catalog/records.h"
#include "src/store/auth/directory.h"

namespace cairn::objects {

using UserNames = std::set<std::string, std::less<>>;

// Call it in an entry. `users` is the store's copy of the cluster's users.
void ForgetRemovedUsers(const auth::Directory& users, mvcc::Store& store, mvcc::WriteTxn& txn,
                        CatalogRecords& records);

// Renames these users to NAME:removed wherever their name gives them something: in an Allow, and as
// the exception of a Deny. The text changes too, so a client that reads the policy and writes it
// back grants nothing anew. Returns whether the policy has changed.
bool MarkRemovedUsers(const UserNames& removed, catalogpb::Policy* policy);

}  // namespace cairn::objects
