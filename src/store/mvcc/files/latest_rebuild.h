// LatestRebuild: rebuilds the family `latest` of a store's files from `versions`, once, while the
// store uses them. Releases without the mark of latest_family.h could write an outdated `latest`.
// They also counted the keys with it, so that number may be wrong too.
//
// The rebuild goes through the keys in steps. The flusher runs them on the thread that writes
// batches, in turn with flushes.
#pragma once

#include <absl/functional/any_invocable.h>

#include <cstdint>
#include <memory>
#include <string>

#include "src/store/mvcc/files/flusher.h"
#include "src/store/mvcc/files/latest_family.h"
#include "src/store/mvcc/files/latest_from_versions.h"
#include "src/store/mvcc/store.h"

namespace cairn::mvcc {

// The files with which a store starts.
struct CheckedFiles {
  std::unique_ptr<SortedFiles> files;
  LatestState latest = LatestState::kRight;
  // The same files, if `latest` is kUnknown; else null.
  LatestFromVersions* untrusted = nullptr;
};
// Errors are those of the files.
Result<CheckedFiles> CheckFiles(std::unique_ptr<SortedFiles> files);

class LatestRebuild {
 public:
  // Runs when the family is right, with the correct number of keys minus the old count. May end
  // this object.
  using Done = absl::AnyInvocable<void(int64_t miscounted_keys)>;

  // `at` keeps the files' revision readable meanwhile. `counted_keys` is the number of keys at that
  // revision, according to the files. An error stops `flusher`, and `done` does not run. `files`
  // and this object outlive the flusher, unless `done` has run.
  LatestRebuild(LatestFromVersions& files, Flusher& flusher, std::unique_ptr<ChangesHold> at,
                int64_t counted_keys, Done done);
  LatestRebuild(const LatestRebuild&) = delete;
  LatestRebuild& operator=(const LatestRebuild&) = delete;

 private:
  void StartStep();
  void Step();  // on the worker; some tenths of a second
  void OnStep();

  LatestFromVersions& files_;
  Flusher& flusher_;
  const std::unique_ptr<ChangesHold> at_;
  const int64_t counted_keys_;
  Done done_;
  // During a step, only the worker uses these.
  std::string from_;
  int64_t keys_ = 0;
  bool complete_ = false;
  Status status_;
};

}  // namespace cairn::mvcc
