// A backup has the bytes as the disks had them, and the wrapped keys in its store `files`.
#pragma once

#include <memory>
#include <string>

#include "src/services/frontend/saved_cluster.h"

namespace cairn::backup {

// Gives the plain bytes of `saved`. It fails if `master_key_file` lacks their key.
// `files` is used only in this call, and `folder` is as for SavedRecords.
Result<std::shared_ptr<frontend::SavedCluster>> Decrypted(
    std::shared_ptr<frontend::SavedCluster> saved, const std::string& master_key_file,
    env::FileSystem& files, const std::string& folder, bool* was_encrypted);

}  // namespace cairn::backup
