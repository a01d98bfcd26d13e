// The bytes of objects and files in a file of `cairn backup`. The file's attachments are a plain
// repository with one backup, which has no stores. So the code for repositories saves and reads them.
#pragma once

#include <string>

#include "src/cluster/archive/file.h"
#include "src/operations/backups/transfer/bytes_hold.h"

namespace cairn::backup {

// Call it after the stores are saved under `hold`. It fails unless all bytes are there. `attach` gets
// one file at a time, from any thread.
Status AttachBytes(Cluster& cluster, BytesHold& hold, const blockspb::OldTrash& without,
                   archive::TakeAttachment attach);

// Writes the attachments into a folder, which is a repository afterwards. `files` outlives the result.
archive::TakeAttachment AttachmentsInto(env::FileSystem& files, const std::string& folder);

}  // namespace cairn::backup
