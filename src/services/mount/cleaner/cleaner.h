// Cleaner: all background work for one copy of a file system. docs/internals/mount.md explains it.
#pragma once

#include <string>
#include <utility>

#include "src/base/lifetime.h"
#include "src/services/mount/cleaner/collector.h"
#include "src/services/mount/cleaner/compactor.h"

namespace cairn::mount {

class Cleaner {
 public:
  // `urls` are those of this member's gateway, with commas.
  Cleaner(CleanerParts parts, std::string urls)
      : parts_(std::move(parts)), urls_(std::move(urls)) {}
  Cleaner(const Cleaner&) = delete;
  Cleaner& operator=(const Cleaner&) = delete;

  // Call it every CleanerOptions::tick while the copy serves.
  void Tick();

 private:
  void Announce();
  bool IsCopier() const;

  const CleanerParts parts_;
  const std::string urls_;
  bool announcing_ = false;
  Collector collector_{parts_};
  Compactor compactor_{parts_};
  Lifetime lifetime_;
};

}  // namespace cairn::mount
