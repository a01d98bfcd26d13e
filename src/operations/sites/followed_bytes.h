// The bytes of a followed backup's objects and files, on a standby's disks. Both functions block, and
// expect that the store `files` has been fed to that backup.
#pragma once

#include <cstdint>

#include "src/operations/backups/repository/repository.h"
#include "src/operations/backups/transfer/cluster.h"

namespace cairn::standby {

// Ok: each byte that an object, an upload, a file or a snapshot names has a good copy here.
// DataLoss: the repository lacks some of them, and all others are here.
Status FetchBytes(backup::Cluster& cluster, const backup::Repository& repository,
                  const backup::Manifest& manifest);

// Reads those bytes from the disks, with their checksums, and returns how many they are. It counts
// whole blocks. DataLoss says how many no copy gives. Cancelled: the process stops.
Result<uint64_t> VerifyBytes(backup::Cluster& cluster);

}  // namespace cairn::standby
