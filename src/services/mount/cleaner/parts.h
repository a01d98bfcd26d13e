// The cleaner's view of one copy of a file system. It takes no lock, because it changes no file. Each
// of its commands is safe whenever it arrives, so two cleaners only waste work.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "src/cluster/background/pages.h"
#include "src/cluster/background/proposal.h"
#include "src/cluster/background/runner.h"
#include "src/services/mount/machine/machine.h"
#include "src/services/mount/machine/sources.h"

namespace cairn::mount {

struct CleanerOptions {
  env::Duration tick = env::milliseconds(200);
  env::Duration request_timeout = env::seconds(10);
  // A claimed segment must be named within this time, or its bytes are written again.
  env::Duration sweep_delay = env::seconds(30);
  // Inline data is moved, untidy chunks rewritten and dead bytes counted at this interval.
  env::Duration quiet = env::seconds(60);
  env::Duration end_lapsed_after = std::chrono::hours(24);
  uint64_t drain_bytes = 32 << 20;      // of inline data; more is moved at once
  uint64_t least_dead_bytes = 4 << 20;  // fewer are not worth a scan
  size_t copy_bytes = 4 << 20;          // at a time
};

// This member's copy of the store `files`. Valid in this turn.
struct FilesCopy {
  mvcc::Store& store;
  replica::Replica& replica;
};

// The references outlive the cleaner. No callback runs inside the call that takes it.
//
// Passes run on the group's lane. After an answer of `files` or `copy`, they go on in the main loop.
struct CleanerParts {
  using Copied = absl::AnyInvocable<void(Result<std::vector<NewSegment>>)>;

  env::Executor& executor;
  mvcc::Store& store;
  replica::Replica& replica;
  const Machine& machine;
  ClusterId cluster;
  GroupId group;
  std::string name;
  NodeId self;
  CleanerOptions options;
  std::function<bool()> serves;
  std::function<std::optional<FilesCopy>()> files;  // nothing: it does not serve now
  // Stores the bytes of the sources as segments above `floor`. Null on a member without a gateway.
  std::function<void(std::vector<Source>, uint64_t floor, Copied)> copy;
  uint64_t& copied_bytes;                              // the main loop's
  std::function<bool(version::Version)> allows;        // the cluster has agreed on that format
  std::function<std::optional<int64_t>()> reached_ms;  // as MajorityClock::ReachedMs
  bool has_origin = false;                             // it is a clone, or comes from a backup

  env::Time Deadline() const { return executor.Now() + options.request_timeout; }
  bool IsOpen() const { return machine.IsOpenIn(cluster); }
  env::Future<Status> Propose(const Command& command) const {
    return background::Propose(replica, EncodeCommand(command), Deadline());
  }
  background::Pages Read(Table table, size_t page_size, bool values = false) const {
    return {executor, store, {KeyOf(table), EndOf(table), page_size, values}};
  }
};

}  // namespace cairn::mount
