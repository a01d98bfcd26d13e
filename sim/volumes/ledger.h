// Ledger: what the volume must hold. It learns from the programs what each commit contains, and from
// the members only the order of the heads. It checks both as they come.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "sim/checkers/violations.h"
#include "src/base/status.h"
#include "src/env/time.h"
#include "src/services/volumes/format/messages.h"

namespace cairn::sim::volume {

// The model of a volume at one commit. Files share their blocks.
struct File {
  uint64_t size = 0;
  std::vector<std::shared_ptr<const std::string>> blocks = {};  // null: zeros

  std::string_view Block(size_t index) const;
};

class Ledger {
 public:
  explicit Ledger(Violations& violations);

  // A member has applied this commit.
  void OnHead(const volumes::Snapshot& head, env::Time now);
  // A member has compacted up to here. The commit that was the head at `reach` must be left.
  void OnCompacted(int64_t revision, env::Time reach);

  void OnAttempt(uint64_t id, int64_t base, File file);
  // `revision` is the session's, after the answer.
  void OnOutcome(uint64_t id, const Status& status, int64_t revision, env::Time now);
  // After an unknown outcome, the program has got a snapshot at this revision.
  void OnLooked(uint64_t id, int64_t revision);
  // The snapshot must have all that was acknowledged before `since`. Null after a violation.
  const File* OnSnapshot(const volumes::Commit& commit, uint64_t size, env::Time since);

  // The same for the snapshot of an early turn, which need not be applied.
  const File* OnProvisional(const volumes::Commit& commit, uint64_t size);

  size_t empty_commits() const { return empty_commits_; }

 private:
  struct Attempt {
    int64_t base;
    File file;
    int64_t applied = 0;  // its revision
    bool barred = false;  // the program counts on it that it never applies
  };
  struct Version {
    volumes::Snapshot head;
    const File* file;
    env::Time applied = {};  // first by any member
  };

  void Bar(uint64_t id, const std::string& because);

  Violations& violations_;
  const File nothing_ = {};
  std::map<uint64_t, Attempt> attempts_;
  std::map<int64_t, Version> chain_;
  std::map<env::Time, int64_t> acknowledged_;  // the highest revision up to then
  size_t empty_commits_ = 0;
};

}  // namespace cairn::sim::volume
