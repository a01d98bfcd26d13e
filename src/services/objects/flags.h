// The flags of the object store: its disks and its data port (docs/operating/disks.md).
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "src/base/status.h"
#include "src/env/file.h"
#include "src/env/network.h"
#include "src/objects/manager/manager.h"
#include "src/services/frontend/config/common.h"
#include "src/services/frontend/config/flags.h"

namespace cairn::config {

struct ObjectsConfig {
  std::vector<std::string> disks;              // not empty if Common::writes_objects
  bool default_disk = false;                   // see PlaceDefaultDisk
  uint32_t disk_copies = 0;                    // 0: as many as fit
  std::string zone;                            // empty: the member's name
  std::vector<env::Address> listen_data;       // not empty if there are disks
  std::optional<env::Address> advertise_data;  // not set: the host of the peer URL
  tls::Settings data_tls;                      // also for the manager, on every member
  std::optional<size_t> data_loops;            // not set: UsualDataLoops

  objects::ManagerOptions manager;
  std::string master_key_file;  // empty: there is none
};

class Reader;

FlagSet ObjectsFlags();
// InvalidArgument has one line that says what to do. Adds to the warnings of `member`.
Result<ObjectsConfig> ReadObjects(const FlagValues& values, Common* member);
// At the start, and again when the settings change.
objects::ManagerOptions ReadManagerOptions(Reader* reader);
// These three are also for `cairn data-node`. The disks are in their normal form, and each is there once.
std::vector<std::string> ReadDiskPaths(const FlagValues& values);
std::string ReadZone(Reader* reader);
std::optional<size_t> ReadDataLoops(Reader* reader);
std::vector<env::Address> ToAddresses(const std::vector<membership::Url>& urls);

// For a process with this much memory for transfers, and this many connections at its data port.
size_t UsualDataLoops(size_t cores, size_t buffer_bytes, size_t connections);

// The default disk is beside the data directory. If that directory is a volume, all around it may be
// gone at the next start. A new disk is then inside it.
std::string PlaceDefaultDisk(env::FileSystem& files, const std::string& data_dir);

// InvalidArgument if the disk is in the data directory, unless the default disk would be there.
// Both paths are in the same form.
Status CheckDiskPlace(env::FileSystem& files, const std::string& data_dir, const std::string& disk);

}  // namespace cairn::config
