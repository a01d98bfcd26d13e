// Brings a standby's store `files` to a backup, through its log (src/objects/ledger/following.h).
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>

#include "src/cluster/version/versions.h"
#include "src/objects/ledger/following.h"
#include "src/operations/sites/stage.h"

namespace cairn::standby {

using ProposeFollow = std::function<Result<std::string>(const objects::follow::Command&)>;

// `present` is the store's record. It may be old, which only makes this fail with Aborted. Returns the
// label that the store then has. It blocks, and a later call goes on where this one has stopped.
Result<std::string> FeedFiles(const backup::Repository& repository, const Label& to,
                              const std::optional<objects::follow::Record>& present,
                              version::Version format, const ProposeFollow& propose);

// The system records of a saved store whose names begin with `prefix`.
Result<std::map<std::string, std::string>> ReadSystemRecords(const backup::Repository& repository,
                                                             const backup::SavedStore& store,
                                                             std::string_view prefix);

}  // namespace cairn::standby
