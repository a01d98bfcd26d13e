// The cluster's side of `cairn leave`. Each step may be repeated, and none deletes a file.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "src/operations/setup/installation.h"
#include "src/operations/setup/inventory.h"
#include "src/services/frontend/command.h"

namespace cairn::setup {

// What the last call needs, which comes after the files are gone.
struct Farewell {
  std::string name;                // of the member
  std::string secret;              // see trust::AnnounceLeave; empty: the cluster has not taken it
  std::string authorities;         // ca.pem
  std::vector<std::string> hosts;  // of the members
};

struct Departed {
  std::vector<std::string> drained;  // paths of disks that the cluster no longer needs
  std::optional<Farewell> farewell;  // if this run has removed the member
};

// Refuses unless the cluster, of which this machine has the only member, holds nothing.
Status CheckUnused(env::FileSystem& files, const Machine& machine, const Inventory& found);
// Drains the disks, ends the nodes' tokens, and removes the member.
Result<Departed> Depart(const frontend::Invocation& call, env::FileSystem& files,
                        const Machine& machine, const Inventory& found);
// The member's disks can be forgotten only once it is silent, and then it has no certificate.
void SayFarewell(const Farewell& farewell);

}  // namespace cairn::setup
