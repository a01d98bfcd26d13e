// For tests: a Store over tables on one simulated machine. Tests can flush it, restart it and cut
// its power.
#pragma once

#include <gtest/gtest.h>

#include <array>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "src/env/sim/process.h"
#include "src/env/sim/world.h"
#include "src/store/mvcc/files/forwarding_files.h"
#include "src/store/mvcc/store.h"
#include "src/store/mvcc/tables/table_files.h"

namespace cairn::mvcc {

// A KeyValue that owns its bytes.
struct OwnedKeyValue {
  std::string key, value;
  int64_t create_revision = 0, mod_revision = 0, version = 0, lease = 0;
  friend bool operator==(const OwnedKeyValue&, const OwnedKeyValue&) = default;
  friend std::ostream& operator<<(std::ostream& os, const OwnedKeyValue& kv) {
    return os << kv.key << "=" << kv.value << " create " << kv.create_revision << " mod "
              << kv.mod_revision << " version " << kv.version << " lease " << kv.lease;
  }
};

inline OwnedKeyValue Own(const KeyValue& kv) {
  return {std::string(kv.key), std::string(kv.value),
          kv.create_revision,  kv.mod_revision,
          kv.version,          kv.lease};
}

struct RangeAnswer {
  std::vector<OwnedKeyValue> kvs;
  int64_t count = 0;
  bool more = false;
  friend bool operator==(const RangeAnswer&, const RangeAnswer&) = default;
};

template <class Ranger>
Result<RangeAnswer> Ask(Ranger& from, const RangeSpec& spec) {
  RangeAnswer answer;
  const Result<RangeSummary> summary =
      from.Range(spec, [&](const KeyValue& kv) { answer.kvs.push_back(Own(kv)); });
  if (!summary.ok()) return summary.status();
  answer.count = summary->count;
  answer.more = summary->more;
  return answer;
}

// How often the files were read.
struct FilesCounts {
  std::array<int, kFamilies> gets{};
  int cursors = 0;
};

class CountingFiles final : public ForwardingFiles {
 public:
  CountingFiles(std::unique_ptr<SortedFiles> files, FilesCounts* counts)
      : ForwardingFiles(std::move(files)), counts_(counts) {}
  Result<bool> Get(Family family, std::string_view key, std::string* value) override {
    ++counts_->gets[static_cast<size_t>(family)];
    return ForwardingFiles::Get(family, key, value);
  }
  std::unique_ptr<Cursor> NewCursor(Family family, Reach reach) override {
    ++counts_->cursors;
    return ForwardingFiles::NewCursor(family, reach);
  }

 private:
  FilesCounts* const counts_;
};

class StoreHarness {
 public:
  // Wraps the simulated files in others, for instance in files that fail.
  using WrapFiles =
      std::function<std::unique_ptr<SortedFiles>(std::unique_ptr<SortedFiles> simulated)>;

  explicit StoreHarness(uint64_t seed, StoreOptions options = {}, WrapFiles wrap = nullptr)
      : options_(options), wrap_(std::move(wrap)), world_(seed), host_(world_.AddHost("m")) {
    Start();
  }

  Store& store() { return *store_; }
  env::sim::Host& host() { return host_; }
  env::sim::World& world() { return world_; }
  raft::EntryId next() { return {Term(1), store_->applied().index.Next()}; }

  // Applies one entry with one put or delete.
  void Put(std::string_view key, std::string_view value, int64_t lease = 0) {
    WriteTxn& txn = store_->Begin(next());
    ASSERT_TRUE(txn.Put(key, value, lease).ok());
    txn.Commit();
  }
  int64_t Delete(std::string_view key, std::string_view range_end = {}) {
    WriteTxn& txn = store_->Begin(next());
    const Result<int64_t> deleted = txn.DeleteRange({key, range_end});
    EXPECT_TRUE(deleted.ok());
    txn.Commit();
    return *deleted;
  }
  RangeAnswer Range(const RangeSpec& spec) {
    Result<RangeAnswer> answer = Ask(*store_, spec);
    EXPECT_TRUE(answer.ok()) << answer.status();
    return answer.ok() ? *answer : RangeAnswer{};
  }

  // Runs until nothing is left to flush.
  void FlushAll() {
    store_->Flush();
    const raft::EntryId to = store_->applied();
    ASSERT_TRUE(
        world_.RunUntil(world_.now() + env::seconds(10), [&] { return store_->durable() == to; }));
  }
  void Compact(int64_t revision) {
    WriteTxn& txn = store_->Begin(next());
    ASSERT_TRUE(txn.Compact(revision).ok());
    txn.Commit();
  }
  // Runs until the files have none of what compactions hide so far.
  void AwaitRemoval() {
    store_->RemoveHidden();
    ASSERT_TRUE(world_.RunUntil(world_.now() + env::seconds(100), [&] {
      return store_->removed_revision() == store_->compacted_revision();
    }));
  }
  // The entries of a family on the disk. Nothing may be flushed or merged meanwhile.
  std::vector<std::pair<std::string, std::string>> Entries(Family family) {
    std::vector<std::pair<std::string, std::string>> entries;
    auto files = tables::OpenToRead(host_.process()->env().files, "/data/store");
    EXPECT_TRUE(files.ok()) << files.status();
    auto cursor = (*files)->NewCursor(family);
    for (cursor->Seek(""); cursor->Valid(); cursor->Next()) {
      entries.emplace_back(cursor->key(), cursor->value());
    }
    return entries;
  }
  // Ends this run, cleanly or not, and opens the files again.
  void Restart(env::sim::CrashKind kind = env::sim::CrashKind::kProcess) {
    host_.Kill(kind);
    world_.RunFor(env::milliseconds(1));
    ASSERT_EQ(store_, nullptr);
    Start();
  }
  // Only after a planned crash has ended the process.
  void StartAgain() { Start(); }
  bool alive() { return store_ != nullptr; }
  // Runs when the process ends, while the store still exists.
  void OnDeath(env::Task task) { on_death_ = std::move(task); }
  const Status& flush_status() const { return flush_status_; }
  int flushes() const { return flushes_; }  // over all runs
  FilesCounts& counts() { return counts_; }

 private:
  void Start() {
    env::sim::Process& process = host_.Start([](env::sim::Process&) {});
    process.OnDeath([this] {
      if (on_death_) on_death_();
      store_.reset();
    });
    auto files = tables::Open(process.env().files, "/data/store");
    ASSERT_TRUE(files.ok()) << files.status();
    std::unique_ptr<SortedFiles> opened =
        std::make_unique<CountingFiles>(std::move(*files), &counts_);
    if (wrap_) opened = wrap_(std::move(opened));
    auto store = Store::Open(process, std::move(opened), options_);
    ASSERT_TRUE(store.ok()) << store.status();
    store_ = std::move(*store);
    store_->observers().flush.Add(this, [this](const Status& s) {
      flush_status_ = s;
      flushes_ += s.ok() ? 1 : 0;
    });
  }

  FilesCounts counts_;
  StoreOptions options_;
  env::Task on_death_;
  WrapFiles wrap_;
  std::unique_ptr<Store> store_;  // ends with its process, so before world_
  Status flush_status_;
  int flushes_ = 0;
  env::sim::World world_;
  env::sim::Host& host_;
};

}  // namespace cairn::mvcc
