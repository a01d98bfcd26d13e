// The cleaner's view of one copy of a file system. It takes no lock, because it changes no file. Each
// of its commands is safe whenever it arrives, so two cleaners only waste work.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <vector>

#include "src/cluster/background/pages.h"
#include "src/cluster/background/proposal.h"
#include "src/cluster/background/runner.h"
#include "src/services/mount/cleaner/tenancy.h"
#include "src/services/mount/machine/machine.h"
#include "src/services/mount/machine/sources.h"

namespace cairn::mount {

struct CleanerOptions {
  env::Duration tick = env::milliseconds(200);
  env::Duration request_timeout = env::seconds(10);
  // A claimed segment must be named within this time, or its bytes are written again.
  env::Duration sweep_delay = env::seconds(30);
  // Inline data is moved, fragmented chunks rewritten and dead bytes counted at this interval.
  env::Duration quiet = env::seconds(60);
  env::Duration end_lapsed_after = std::chrono::hours(24);
  uint64_t drain_bytes = 32 << 20;      // of inline data; more is moved at once
  uint64_t least_dead_bytes = 4 << 20;  // fewer are not worth a scan
  size_t copy_bytes = 4 << 20;          // at a time
  bool default_schedule = false;        // a new file system gets it
};

// The cleaner lives on the loop of its copy. The references outlive it.
struct CleanerParts {
  member::HostView& host;
  member::StoreCopy& own;
  FilesHandle files;
  CleanerOptions options;
  // Stores the bytes of the sources as segments above `floor`. Null on a member without a gateway.
  std::function<env::Future<Result<std::vector<NewSegment>>>(std::vector<Source>, uint64_t floor)>
      copy;
  uint64_t& copied_bytes;

  env::Executor& executor = own.env().executor;
  mvcc::Store& store = own.store();
  replica::Replica& replica = own.replica();
  const Machine& machine = Machine::Of(own.kind_applier());
  ClusterId cluster = host.cluster().id;
  GroupId group = own.id();
  NodeId self = host.self();

  env::Time Deadline() const { return executor.Now() + options.request_timeout; }
  bool IsOpen() const { return machine.IsOpenIn(cluster); }
  bool IsFenced() const { return own.alarms().IsRaised(alarm::Type::kFenced); }
  env::Future<Status> Propose(const Command& command) const {
    return background::Propose(replica, EncodeCommand(command), Deadline());
  }
  background::Pages Read(Table table, size_t page_size, bool values = false) const {
    return {executor, store, {KeyOf(table), EndOf(table), page_size, values}};
  }
};

}  // namespace cairn::mount
