// For tests: tables on a simulated machine, and batches whose effect is known.
#pragma once

#include <gtest/gtest.h>

#include <array>
#include <map>
#include <memory>
#include <string>

#include "src/env/sim/process.h"
#include "src/env/sim/world.h"
#include "src/store/mvcc/codec.h"
#include "src/store/mvcc/files/merges_harness.h"
#include "src/store/mvcc/tables/table_files.h"

namespace cairn::mvcc::tables {

inline constexpr char kTestSet[] = "/data/store";
using Contents = std::array<std::map<std::string, std::string>, kFamilies>;

inline Result<Contents> ReadContents(SortedFiles& files) {
  Contents contents;
  for (size_t i = 0; i < kFamilies; ++i) {
    const auto cursor = files.NewCursor(static_cast<Family>(i));
    for (cursor->Seek(""); cursor->Valid(); cursor->Next()) {
      contents[i].emplace(cursor->key(), cursor->value());
    }
    if (Status s = cursor->status(); !s.ok()) return s;
  }
  return contents;
}

inline std::string KeyAt(std::string_view key, int64_t revision) {
  std::string encoded;
  EncodeVersionKey(key, {revision, 0}, &encoded);
  return encoded;
}

// Commits random puts and deletions of small and large values, and notes them in `contents`.
inline Status CommitRandomBatch(SortedFiles& files, Random& random, Contents* contents) {
  const auto batch = files.NewBatch();
  for (size_t i = 0; i < kFamilies; ++i) {
    for (int name = 10; name < 50; ++name) {
      if (!random.Chance(0.2)) continue;
      const std::string key = KeyAt(std::to_string(name), 1);
      if (random.Chance(0.15)) {
        batch->Delete(static_cast<Family>(i), key);
        (*contents)[i].erase(key);
        continue;
      }
      (*contents)[i][key] = std::to_string(random.Next()) + std::string(random.Below(90), 'v');
      batch->Put(static_cast<Family>(i), key, (*contents)[i][key]);
    }
  }
  return batch->Commit();
}

class Machine {
 public:
  explicit Machine(uint64_t seed = 1) : world_(seed) { Start(); }
  env::sim::Process& process() { return *process_; }
  env::FileSystem& system() { return process().env().files; }
  env::sim::Disk& disk() { return host_.disk(); }
  // All files must be closed.
  void Restart(env::sim::CrashKind kind) {
    process().Crash(kind);
    world_.RunFor(env::milliseconds(1));
    Start();
  }
  uint64_t BytesOf(std::string_view suffix) {
    uint64_t bytes = 0;
    for (const std::string& path : disk().Paths()) {
      if (path.ends_with(suffix)) bytes += disk().FileBytes(path);
    }
    return bytes;
  }

 private:
  void Start() {
    process_ = &host_.Start([](env::sim::Process&) {});
  }
  env::sim::World world_;
  env::sim::Host& host_ = world_.AddHost("m");
  env::sim::Process* process_ = nullptr;  // also while it is dead
};

}  // namespace cairn::mvcc::tables
