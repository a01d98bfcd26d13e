// Config: the checked configuration of one member. Code that receives it may rely on its values.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "src/base/status.h"
#include "src/base/types.h"
#include "src/cluster/leader/auto_compaction.h"
#include "src/cluster/membership/member.h"
#include "src/cluster/membership/url.h"
#include "src/config/log_flags.h"
#include "src/env/time.h"
#include "src/net/tls/settings.h"
#include "src/services/etcd/config/etcd_flags.h"
#include "src/services/frontend/config/common.h"
#include "src/services/frontend/config/flags.h"

namespace cairn::frontend {
struct Setup;
}

namespace cairn::config {

class SettingRules;

// The identity of this member in a cluster that it was added to, as the cluster's members report
// it.
struct Joined {
  ClusterId cluster;
  NodeId self;
  std::vector<membership::Member> first_members;  // in order of id
  std::vector<membership::Member> members = {};   // the present ones
};

struct Config : Common {
  uint64_t open_files = 0;    // the system's limit; 0: unknown. Not set by a flag
  uint64_t memory_limit = 0;  // the same, in bytes; 0: no limit
  bool witness = false;       // the command is `cairn witness`

  std::vector<membership::Url> listen_metrics_urls;  // may be empty
  std::optional<size_t> connection_loops;            // not set: by the cores
  std::optional<size_t> group_loops;                 // likewise
  uint64_t busy_store_rate = 0;

  // The first members with their ids, in order of id. The one named `name` has the id `self` and
  // the URLs of advertise_peer_urls.
  std::vector<membership::Member> initial_cluster;
  // The id of a new cluster with several first members: each of them computes the same one. A
  // member that starts a cluster alone draws a random id (DataDir). So nobody can mistake the
  // remains of an earlier cluster for it.
  ClusterId cluster;
  NodeId self;
  std::string initial_cluster_token;
  bool initial_cluster_state_existing = false;
  // `auto`, which also sets the above: a member without data may found a cluster, or ask for a place.
  bool initial_cluster_state_auto = false;
  bool initial_cluster_needs_all = false;  // a majority does not suffice to begin
  // InvalidArgument: why a member without data cannot start with these flags. A member that has
  // data ignores it: its data directory holds its identity.
  Status first_start;
  // Resolves names in URLs where a member without data compares them. May be null.
  membership::LookUp look_up;
  // Set by Join, for a member without data that joins an existing cluster.
  std::optional<Joined> joined;
  // Set by FirstStart, for a member without data in a new cluster: the others have begun without
  // it. It may have lost its data, so it must not vote or acknowledge before it is readmitted.
  bool others_have_begun = false;
  // Refuse membership changes that endanger the majority.
  bool strict_reconfig_check = true;
  uint64_t max_learners = 1;
  // Values that the command line omits are taken from the data directory, if it has them.
  bool name_given = false;
  bool initial_cluster_given = false;
  bool initial_cluster_token_given = false;
  bool advertise_peer_urls_given = false;

  bool pre_vote = true;
  env::Duration election_delay{0};
  bool leader_lease = false;
  uint32_t leader_lease_drift_percent = 0;
  env::Duration corrupt_check_time{0};  // 0: the member's default
  // Log entries after which the state is made durable. Not set: by size.
  std::optional<uint64_t> snapshot_count;
  std::optional<uint64_t> snapshot_catchup_entries;

  leader::AutoCompaction auto_compaction;
  uint32_t max_concurrent_streams = 0;
  env::Duration grpc_keepalive_min_time{0};
  // gRPC's own defaults, unless both flags are above 0.
  env::Duration grpc_keepalive_interval = env::seconds(7200);
  env::Duration grpc_keepalive_timeout = env::seconds(20);

  bool force_new_cluster = false;
  std::vector<std::string> cors_origins;   // "*": all
  std::vector<std::string> allowed_hosts;  // empty: all

  LogConfig log;

  // Where version 0.1.0 kept the data, given the same settings (DataDir::CheckPlaceBefore).
  std::string data_dir_before;
  // FlagValues::doubts.
  std::vector<std::string> doubts;

  // MakeConfig leaves these empty.
  EtcdConfig etcd;  // of the client port
  std::vector<std::shared_ptr<const frontend::Setup>> services;
  std::shared_ptr<const SettingRules> settings;
};

// The flags that MakeConfig reads. In flag_table.cc.
const FlagTable& ProcessFlags();

// Checks the values and fills in the rest. InvalidArgument has one line that says what to do.
Result<Config> MakeConfig(const FlagValues& values, membership::LookUp look_up = nullptr);

}  // namespace cairn::config
