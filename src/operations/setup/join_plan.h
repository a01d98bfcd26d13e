// What `cairn init` and `cairn join` decide from this machine's files. Nothing here reads or prints.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "src/cluster/datadir/identity.h"
#include "src/operations/settings/calls.h"
#include "src/operations/setup/layout.h"

namespace cairn::setup {

// Of a member, data node or worker.
struct PartFiles {
  Layout layout;
  bool finished = false;  // it has its configuration file
  bool has_token = false, has_certificates = false;
  std::optional<std::string> authorities = {};    // the fingerprint of its ca.pem
  std::optional<uint64_t> cluster_of_token = {};  // if it can be read
};

struct JoinFacts {
  PartFiles part;  // that the command is for
  PartFiles worker;
  bool wants_worker = true, has_bubblewrap = true;
  bool is_leaving = false;                         // Layout::leaving_file exists
  std::optional<std::string> trusted = {};         // the fingerprint of /etc/cairn/ca.pem
  bool has_member_data = false;                    // perhaps without an identity
  std::optional<datadir::Identity> identity = {};  // the member's
  bool marked_as_new = false;                      // an interrupted `cairn init` has made that data
};

struct JoinPlan {
  bool only_starts = false;  // the member is set up already
  bool adds_worker = false;
  bool misses_bubblewrap = false;  // and so adds no worker, although one is wanted
  // These two are for `cairn init`.
  bool is_new_cluster = false;
  std::optional<NodeId> kept_member = {};  // its data is here, perhaps from another address
};

// An error says why this machine cannot be set up.
Result<JoinPlan> PlanInit(const JoinFacts& facts);
Result<JoinPlan> PlanJoin(const JoinFacts& facts, const pki::JoinToken& token);

// For `cairn init`. `lifetime` is that of --certificate-lifetime, if it was given.
std::vector<frontend::SettingsChange> FirstSettings(const JoinPlan& plan, uint64_t disk_bytes,
                                                    const std::string& lifetime);

}  // namespace cairn::setup
