// The flags of the S3 service (docs/operating/objects.md).
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "src/base/status.h"
#include "src/env/file.h"
#include "src/env/network.h"
#include "src/services/common/config/common.h"
#include "src/services/common/config/flags.h"

namespace cairn::config {

struct S3Config {
  std::vector<env::Address> listen;  // empty: no gateway
  std::string url;                   // of the first address
  tls::Settings tls;                 // of the gateway
  std::string domain, region;
  std::vector<std::string> cors_origins;
  std::vector<std::string> trusted_proxies;  // as from IpNetworkBytes
  std::string initial_key, initial_secret;
  env::Duration lifecycle_day{0};

  std::vector<std::string> disks;              // not empty if there is a gateway
  bool default_disk = false;                   // see PlaceDefaultDisk
  uint32_t disk_copies = 0;                    // 0: as many as fit
  std::string zone;                            // empty: the member's name
  std::vector<env::Address> listen_data;       // not empty if there are disks
  std::optional<env::Address> advertise_data;  // not set: the host of the peer URL
  tls::Settings data_tls;                      // also for the manager, on every member
  std::optional<size_t> data_loops;            // not set: UsualDataLoops
  size_t cores = 1;                            // of the process; no flag sets it

  env::Duration trash_time{0}, repair_after{0}, scrub_interval{0};
  std::string master_key_file;  // empty: there is none
};

class Reader;

FlagSet S3Flags();
// These three are also for `cairn data-node`. The disks are in their normal form, and each is there once.
std::vector<std::string> ReadDiskPaths(const FlagValues& values);
std::string ReadZone(Reader* reader);
std::optional<size_t> ReadDataLoops(Reader* reader);
// Likewise: only the flags of the gateway.
S3Config ReadLoneGateway(const FlagValues& values, Reader* reader);

// For a process with this much memory for transfers, and this many connections at its data port.
size_t UsualDataLoops(size_t cores, size_t buffer_bytes, size_t connections);
// They start only when bodies wait for them.
size_t HashWorkersOfLoop(size_t cores, size_t loops);

// InvalidArgument has one line that says what to do. Adds to the warnings of `member`.
// With `needs_disk`, the member gets the default disk even without a gateway.
Result<S3Config> ReadS3(const FlagValues& values, Common* member, bool needs_disk = false);

// For an access key that the operator chooses.
Status CheckChosenKey(std::string_view id, std::string_view secret);
Status ReadInitialKey(const FlagValues& values, TextOfFile text_of, S3Config* s3);

// The default disk is beside the data directory. If that directory is a volume, all around it may be
// gone at the next start. A new disk is then inside it.
std::string PlaceDefaultDisk(env::FileSystem& files, const std::string& data_dir);

// InvalidArgument if the disk is in the data directory, unless the default disk would be there.
// Both paths are in the same form.
Status CheckDiskPlace(env::FileSystem& files, const std::string& data_dir, const std::string& disk);

}  // namespace cairn::config
