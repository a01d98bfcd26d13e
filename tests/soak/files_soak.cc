// Runs all of the store's operations on real files at the same time, and compares the files with
// a plain model (files_model.h). In each run, one thread writes batches and checkpoints, one merges
// and one reads. Now and then the files are closed, opened again and compared completely.
//
// The seed determines the keys, the batches and the options. The threads' timing depends on the
// machine. So a seed that has failed may need several runs to fail again.
#include <fmt/format.h>
#include <stdlib.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <future>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <random>
#include <string>
#include <thread>
#include <utility>

#include "src/base/check.h"
#include "src/base/random.h"
#include "src/env/posix/file.h"
#include "src/store/mvcc/codec.h"
#include "src/store/mvcc/files/merges_harness.h"
#include "src/store/mvcc/tables/table_files.h"
#include "tests/soak/files_model.h"

namespace cairn::tests {
namespace {

using mvcc::Family;
using mvcc::SortedFiles;

// Only a run that hangs can take this long.
constexpr std::chrono::seconds kForEver{200};

struct Counts {
  uint64_t runs = 0;
  std::atomic<uint64_t> batches = 0, checkpoints = 0, merges = 0, reads = 0;
};

class Run {
 public:
  Run(uint64_t seed, const std::string& folder, Counts* counts);
  // Returns an empty string if everything was correct.
  std::string Do();

 private:
  // Which keys a batch changes. These patterns occur in the store's flushes: a job that rewrites
  // its own keys, many clients, and keys named by time.
  enum class Range : uint8_t { kNarrow, kWide, kRising, kAll };

  Result<std::unique_ptr<SortedFiles>> OpenFiles();
  void Open();
  void Live();
  void Write(uint64_t batches, Random random);
  std::map<size_t, bool> ChooseChanges(Random& random);
  void WriteCheckpoint(int64_t revision);
  void Merge(Random random);
  void Read(Random& random);
  void ReadOneKey(size_t key, bool now);
  void ReadRange(size_t from, size_t limit);
  void ReadVersion(size_t key, int64_t revision);
  void Fail(const std::string& problem);
  void Check(const Status& s, const char* what) {
    if (!s.ok()) Fail(fmt::format("{}: {}", what, s.ToString()));
  }
  bool failed() const { return failed_; }

  env::posix::PosixFileSystem system_;
  const std::string folder_;
  Counts& counts_;
  Random random_;
  FilesModel model_;
  const Range usual_range_;
  const double live_;  // share of a batch's changes that put a key; the others delete one
  size_t rising_ = 0;  // start of the next batch of rising keys
  std::unique_ptr<SortedFiles> files_;
  std::atomic<int64_t> committed_ = 0;  // the next batch may already be visible
  std::atomic<int64_t> bound_ = 0;      // nothing reads below this revision
  std::atomic<bool> writing_ = false;
  std::atomic<bool> stopped_ = false;  // merges must fail from now on
  std::atomic<bool> failed_ = false;
  std::mutex mutex_;
  std::string problem_;  // the first one
};

Run::Run(uint64_t seed, const std::string& folder, Counts* counts)
    : folder_(folder),
      counts_(*counts),
      random_(seed),
      model_(random_.Between(2, 10) * random_.Between(100, 1000)),
      usual_range_(random_.Chance(0.6) ? Range::kNarrow : static_cast<Range>(random_.Below(3))),
      live_(random_.Chance(0.7) ? 0.98 : 0.5) {}

void Run::Fail(const std::string& problem) {
  std::lock_guard lock(mutex_);
  if (!failed_.exchange(true)) problem_ = problem;
}

std::string Run::Do() {
  for (uint64_t lives = random_.Between(1, 4); lives > 0 && !failed(); --lives) {
    Open();
    if (!failed()) Live();
  }
  files_.reset();
  std::lock_guard lock(mutex_);
  return problem_;
}

Result<std::unique_ptr<SortedFiles>> Run::OpenFiles() {
  const size_t cache_bytes = random_.Chance(0.5) ? 64 << 10 : 8 << 20;
  // 20: tables must be closed and opened again.
  const int descriptors = random_.Chance(0.3) ? 20 : 512;
  const mvcc::tables::Options tables{
      .block_bytes = random_.Between(200, 5000),
      .file_bytes = uint64_t{1} << random_.Between(15, 22),
      .large_value_bytes = random_.Between(40, 130),
      .step_bytes = random_.Between(10'000, 500'000),
      .merge_width = random_.Between(2, 4),
      .most_runs = random_.Between(8, 40),
      .table_cache = mvcc::tables::NewTableCache(cache_bytes, descriptors)};
  return mvcc::tables::Open(system_, folder_ + "/files", tables);
}

void Run::Open() {
  files_.reset();
  auto opened = OpenFiles();
  if (!opened.ok()) return Fail("open: " + opened.status().ToString());
  files_ = std::move(*opened);
  stopped_ = false;
  files_->DropHiddenBelow(bound_);
  if (const std::string problem = model_.Compare(*files_, committed_, bound_, false);
      !problem.empty()) {
    Fail("after opening: " + problem);
  }
}

void Run::Live() {
  writing_ = true;
  std::thread writer([this, batches = random_.Between(10, 250), random = random_.Fork()] {
    Write(batches, random);
    writing_ = false;
  });
  std::thread merger([this, random = random_.Fork()] { Merge(random); });
  // A separate generator, because the number of reads depends on the machine.
  Random reads = random_.Fork();
  while (writing_) Read(reads);
  const bool stop = random_.Chance(0.5);
  if (stop) {
    stopped_ = true;
    files_->StopReclaiming();
  }
  writer.join();
  merger.join();
  if (failed()) return;
  if (!stop) Check(mvcc::RemoveAllHidden(*files_), "merge all");
  if (const std::string problem = model_.Compare(*files_, committed_, bound_, !stop);
      !problem.empty()) {
    Fail("at the end: " + problem);
  }
}

// ---- The writer ----

std::map<size_t, bool> Run::ChooseChanges(Random& random) {
  const size_t keys = model_.keys();
  Range range = random.Chance(0.98) ? usual_range_ : static_cast<Range>(random.Below(3));
  if (committed_ == 0) range = Range::kAll;  // creates a large table, which most later merges skip
  size_t from = random.Below(keys), step = 1, end = 0;
  const size_t width = random.Between(keys / 50 + 1, keys / 10 + 1);
  switch (range) {
    case Range::kNarrow:
      end = from + width;
      break;
    case Range::kWide:
      step = random.Between(2, 50);
      from %= step;
      end = keys;
      break;
    case Range::kAll:
      from = 0;
      end = keys;
      break;
    case Range::kRising:
      from = rising_;
      end = from + width;
      rising_ = end < keys ? end : 0;
      break;
  }
  std::map<size_t, bool> changes;
  for (size_t key = from; key < std::min(end, keys); key += step) {
    changes[key] = random.Chance(live_);
  }
  return changes;
}

void Run::Write(uint64_t batches, Random random) {
  for (; batches > 0 && !failed(); --batches) {
    const int64_t revision = committed_ + 1;
    const auto batch = files_->NewBatch();
    model_.Add(revision, ChooseChanges(random), batch.get());
    Check(batch->Commit(), "commit");
    committed_ = revision;
    ++counts_.batches;
    if (random.Chance(0.03)) WriteCheckpoint(revision);
  }
}

void Run::WriteCheckpoint(int64_t revision) {
  const std::string folder = folder_ + "/checkpoint";
  Check(files_->Checkpoint(folder), "checkpoint");
  if (failed()) return;
  auto opened = mvcc::tables::OpenToRead(system_, folder);
  if (!opened.ok()) return Fail("open the checkpoint: " + opened.status().ToString());
  if (const std::string problem = model_.Compare(**opened, revision, bound_, false);
      !problem.empty()) {
    return Fail("in a checkpoint: " + problem);
  }
  opened->reset();
  std::filesystem::remove_all(folder);
  ++counts_.checkpoints;
}

// ---- The merger ----

void Run::Merge(Random random) {
  while (writing_ && !failed()) {
    const uint64_t dice = random.Below(10);
    if (dice < 2) {
      const Status s = files_->RemoveHidden(/*thorough=*/dice == 0);
      if (!stopped_) Check(s, "remove what is hidden");
      ++counts_.merges;
    } else if (dice == 2) {
      Check(files_->Verify(), "verify");
    } else if (dice == 3) {
      Check(files_->CountVersions().status(), "count");
    }
    for (uint64_t steps = random.Below(30); steps > 0; --steps) {
      Check(files_->MergeSome().status(), "merge");
    }
    std::this_thread::sleep_for(std::chrono::milliseconds(random.Below(100)));
  }
}

// ---- The reader ----

void Run::Read(Random& random) {
  const size_t key = random.Below(model_.keys());
  const int64_t committed = committed_;
  const uint64_t dice = random.Below(100);
  if (dice < 60) {
    ReadOneKey(key, /*now=*/dice < 20);
  } else if (dice < 75) {
    ReadRange(key, random.Between(1, 500));
  } else if (dice < 99) {
    ReadVersion(key, bound_ + static_cast<int64_t>(
                                  random.Below(static_cast<uint64_t>(committed - bound_) + 1)));
  } else if (committed > bound_) {
    bound_ = bound_ +
             static_cast<int64_t>(random.Below(static_cast<uint64_t>(committed - bound_) / 2 + 1));
    files_->DropHiddenBelow(bound_);
  }
  // Pause now and then: the other threads need the processors too.
  if (++counts_.reads % 20 == 0) std::this_thread::sleep_for(std::chrono::milliseconds(2));
}

void Run::ReadOneKey(size_t key, bool now) {
  const std::string name = FilesModel::KeyOf(key);
  std::string value;
  const int64_t first = committed_;
  std::optional<bool> found;
  if (now) {
    const auto got = files_->GetNow(Family::kLatest, name, &value);
    if (!got.ok()) return Check(got.status(), "get now");
    if (!got->has_value()) return;
    found = **got;
  } else {
    const auto got = files_->Get(Family::kLatest, name, &value);
    if (!got.ok()) return Check(got.status(), "get");
    found = *got;
  }
  // A batch that is being committed may or may not be visible.
  const int64_t last = committed_ + 1;
  for (int64_t at = first; at <= last; ++at) {
    const Change newest = model_.Newest(key, at);
    if (*found == newest.live && (!*found || value == FilesModel::ValueOf(key, newest.revision))) {
      return;
    }
  }
  Fail(fmt::format("get {} = {}, not as after any of the batches {} to {}", name,
                   *found ? value : "nothing", first, last));
}

void Run::ReadRange(size_t from, size_t limit) {
  const int64_t first = committed_;
  const auto cursor = files_->NewCursor(Family::kLatest);
  const int64_t last = committed_ + 1;
  FilesModel::Entries found;
  for (cursor->Seek(FilesModel::KeyOf(from)); cursor->Valid() && found.size() < limit;
       cursor->Next()) {
    found.emplace_back(cursor->key(), cursor->value());
  }
  Check(cursor->status(), "a range of keys");
  for (int64_t at = first; at <= last; ++at) {
    if (model_.Latest(from, limit, at) == found) return;
  }
  Fail(fmt::format("{} keys from {} on are not as after any of the batches {} to {}", found.size(),
                   FilesModel::KeyOf(from), first, last));
}

void Run::ReadVersion(size_t key, int64_t revision) {
  std::string target;
  mvcc::EncodeVersionKey(FilesModel::KeyOf(key), {revision, UINT32_MAX}, &target);
  const auto cursor = files_->NewCursor(Family::kVersions, SortedFiles::Reach::kOneKey);
  cursor->Seek(target);
  Check(cursor->status(), "a version");
  const Change newest = model_.Newest(key, revision);
  const bool found = cursor->Valid() && cursor->key().starts_with(mvcc::VersionKeyPrefix(target));
  const int64_t at = found ? mvcc::MainOfVersionKey(cursor->key()).value_or(-1) : 0;
  // A merge may have removed the tombstone together with everything that it hides.
  if (at == newest.revision || (!found && !newest.live)) return;
  Fail(fmt::format("{} has version {} at revision {}, not {}", FilesModel::KeyOf(key), at, revision,
                   newest.revision));
}

// ---- The program ----

int Main(int argc, char** argv) {
  CLI::App app("Does all that the store does with its files at once, and compares with a model.");
  double seconds = 60;
  uint64_t seed = 0;
  app.add_option("--seconds", seconds, "how long (default 60)");
  const auto* given = app.add_option("--seed", seed, "the first seed; without it, any");
  CLI11_PARSE(app, argc, argv);
  if (given->count() == 0) seed = std::random_device()() % 1'000'000;

  const auto begin = std::chrono::steady_clock::now();
  const auto elapsed = [&] {
    return std::chrono::duration<double>(std::chrono::steady_clock::now() - begin).count();
  };
  Counts counts;
  for (; counts.runs == 0 || elapsed() < seconds; ++counts.runs, ++seed) {
    std::string folder = std::filesystem::temp_directory_path() / "cairn_soak_XXXXXX";
    CHECK(::mkdtemp(folder.data()) != nullptr, folder);
    auto run = std::async(std::launch::async, [&] { return Run(seed, folder, &counts).Do(); });
    const bool ended = run.wait_for(kForEver) == std::future_status::ready;
    const std::string problem = ended ? run.get() : "some call does not return";
    if (problem.empty()) {
      std::filesystem::remove_all(folder);
      continue;
    }
    fmt::print("seed {}: {}\nleft: {}\nFAILED after {:.0f} s. Again: ./x soak --seed {}\n", seed,
               problem, folder, elapsed(), seed);
    std::fflush(stdout);
    std::_Exit(1);  // there is no way to wait for the threads any more
  }
  fmt::print("{} runs, {} batches, {} checkpoints, {} merges, {} reads; {:.0f} s\n", counts.runs,
             counts.batches.load(), counts.checkpoints.load(), counts.merges.load(),
             counts.reads.load(), elapsed());
  return 0;
}

}  // namespace
}  // namespace cairn::tests

int main(int argc, char** argv) { return cairn::tests::Main(argc, argv); }
