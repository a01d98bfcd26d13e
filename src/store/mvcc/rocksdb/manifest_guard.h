// ManifestGuard: keeps a database's files while nobody knows what its manifest says.
//
// When RocksDB 7.8 fails to write its manifest, it removes the tables that the record was to add.
// But the record may still have reached the disk. The manifest then names missing tables, and the
// database cannot be opened any more. The same can happen with a new manifest that CURRENT may
// already name.
//
// So after such an error nothing is deleted until RocksDB has made a new manifest, and CURRENT
// durably names it. The next start removes what is left over.
#pragma once

#include <rocksdb/file_system.h>

#include <memory>
#include <string>

namespace cairn::mvcc {

// `files` with that guard for the database in `db_folder`. Other folders are not affected.
std::shared_ptr<rocksdb::FileSystem> GuardManifest(
    const std::shared_ptr<rocksdb::FileSystem>& files, std::string db_folder);

}  // namespace cairn::mvcc
