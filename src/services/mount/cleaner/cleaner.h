// Cleaner: all background work for one copy of a file system. docs/internals/mount.md explains it.
#pragma once

#include <string>

#include "src/services/mount/cleaner/collector.h"
#include "src/services/mount/cleaner/compactor.h"

namespace cairn::mount {

class Cleaner {
 public:
  // `urls` are those of this member's gateway, with commas.
  Cleaner(CleanerParts parts, std::string urls);

 private:
  env::Routine<Status> Announce();

  const CleanerParts parts_;
  const std::string urls_;
  background::Runner runner_{parts_.executor, parts_.own.name(), parts_.options.tick};
  background::Job announce_;
  Collector collector_{parts_, runner_};
  Compactor compactor_{parts_, runner_};
};

}  // namespace cairn::mount
