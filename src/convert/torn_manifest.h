// What a power cut does to RocksDB's manifest. Only some sectors of the last record may have
// reached the disk. The record was never synced, so nothing depends on it. But RocksDB takes it for
// damage, and does not open the database.
#pragma once

#include <string>

namespace cairn::convert {

// Cuts off such a record and all that follows it. True: there was one, and the manifest is durable
// without it. False: nothing was changed. Records with any other damage stay.
bool CutTornManifest(const std::string& db_folder);

}  // namespace cairn::convert
