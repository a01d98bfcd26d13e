// Tests the store on real files with power cuts. A child process opens the store, applies
// entries and flushes until a power cut hits some change of its files (cut_files.h). The next child
// opens what is left. The parent keeps count and checks:
//
// - The store opens: a power cut must not look like damage.
// - Its durable point is one for which a flush was started. It is not below any reported one.
// - Every version, record and change up to that point exists, and nothing else. The reference is a
//   store that has replayed the same entries in memory.
//
// The seed of the run and an entry's index determine the entry, so no log is needed.
#include <fmt/format.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <chrono>
#include <cstdio>
#include <filesystem>
#include <map>
#include <set>
#include <sstream>
#include <string>

#include "src/base/checksum.h"
#include "src/base/random.h"
#include "src/env/posix/real_env.h"
#include "src/env/sim/process.h"
#include "src/env/sim/world.h"
#include "src/store/mvcc/store.h"
#include "src/store/mvcc/tables/table_files.h"
#include "tests/power_cut/cut_files.h"

namespace cairn::tests {
namespace {

// ---- Entries ----

void ApplyEntry(mvcc::Store& store, uint64_t seed, uint64_t index) {
  Random random(seed * 1'000'003 + index);
  const raft::EntryId id{Term(1), LogIndex(index)};
  if (random.Chance(0.05)) return store.Skip(id);
  const auto key = [&] { return "key" + std::to_string(random.Below(300)); };
  mvcc::WriteTxn& txn = store.Begin(id);
  for (uint64_t n = random.Between(1, 4); n > 0; --n) {
    const uint64_t dice = random.Below(20);
    if (dice < 14) {
      const std::string value(random.Below(random.Chance(0.05) ? 20'000 : 200),
                              static_cast<char>('a' + index % 26));
      CHECK(txn.Put(key(), value, static_cast<int64_t>(random.Below(3))).ok());
    } else if (dice < 17) {
      CHECK(txn.DeleteRange({key(), {}}).ok());
    } else if (dice < 18) {
      const std::string from = key();
      CHECK(txn.DeleteRange({from, from + "5"}).ok());
    } else if (dice < 19) {
      const std::string name = "record" + std::to_string(random.Below(40));
      if (random.Chance(0.3)) {
        txn.EraseRecord(name);
      } else {
        txn.SetRecord(name, std::to_string(index));
      }
    } else {
      txn.SetSystem("system" + std::to_string(random.Below(5)), std::to_string(index));
    }
  }
  // Stop before the end, so that something is left to compare.
  if (const int64_t most = store.revision() - 20;
      most > store.compacted_revision() && random.Chance(0.01)) {
    const auto room = static_cast<uint64_t>(most - store.compacted_revision());
    CHECK(txn.Compact(store.compacted_revision() + 1 + static_cast<int64_t>(random.Below(room)))
              .ok());
  }
  txn.Commit();
}

// A short description of a store's whole contents. Equal contents give equal texts.
std::string Describe(mvcc::Store& store) {
  const Result<uint64_t> hash = store.Hash();
  CHECK(hash.ok(), hash.status().ToString());
  uint64_t changes = 0;
  uint64_t count = 0;
  mvcc::Revision from{store.compacted_revision(), 0};
  while (from.main <= store.revision()) {
    const auto next = store.Changes(from, INT64_MAX, 1 << 20, [&](const mvcc::Change& change) {
      changes = Checksum(change.kv.key, changes);
      changes = Checksum(change.kv.value, changes + static_cast<uint64_t>(change.revision.main));
      changes = Checksum({}, changes + static_cast<uint64_t>(change.revision.sub));
      changes = Checksum({}, changes + static_cast<uint64_t>(change.kv.version));
      changes = Checksum({}, changes + (change.deleted ? 1 : 0));
      ++count;
    });
    CHECK(next.ok(), next.status().ToString());
    from = *next;
  }
  return fmt::format("revision={},keys={},hash={:016x},changes={}:{:016x}", store.revision(),
                     store.stats().keys, *hash, count, changes);
}

std::string DescribeRecords(mvcc::Store& store) {
  uint64_t sum = 0;
  uint64_t count = 0;
  const Status s = store.VisitRecords("", [&](std::string_view name, std::string_view value) {
    sum = Checksum(value, Checksum(name, sum));
    ++count;
  });
  CHECK(s.ok(), s.ToString());
  return fmt::format("records={}:{:016x}", count, sum);
}

// The state after entries 1 to `upto`. It comes from a replay on simulated files with only one
// flush, which makes the records readable.
std::string Expected(uint64_t seed, uint64_t upto) {
  env::sim::World world(seed);
  env::sim::Host& host = world.AddHost("twin");
  std::unique_ptr<mvcc::Store> store;
  const auto open = [&](env::sim::Process& process) {
    process.OnDeath([&] { store.reset(); });
    auto files = mvcc::tables::Open(process.env().files, "/data/store");
    CHECK(files.ok());
    auto opened = mvcc::Store::Open(process, std::move(*files), {.window_bytes = 1 << 30});
    CHECK(opened.ok());
    store = std::move(*opened);
  };
  const auto until = [&](auto&& done) {
    CHECK(world.RunUntil(world.now() + env::seconds(60), done));
  };
  host.Start(open);
  until([&] { return store != nullptr; });
  for (uint64_t index = 1; index <= upto; ++index) ApplyEntry(*store, seed, index);
  std::string state = Describe(*store);
  store->Flush();
  until([&] { return store->durable() == store->applied(); });
  host.Kill(env::sim::CrashKind::kPower);
  until([&] { return store == nullptr; });
  host.Start(open);
  until([&] { return store != nullptr; });
  state += "," + DescribeRecords(*store);
  CHECK_EQ(Describe(*store) + "," + DescribeRecords(*store), state);
  host.Kill(env::sim::CrashKind::kProcess);
  until([&] { return store == nullptr; });
  return state;
}

// ---- The child process ----

struct Life {
  uint64_t seed = 0;    // for the entries
  uint64_t number = 0;  // determines the timing in this run
  uint64_t cut_at = 0;
  uint64_t entries = 0;  // how many to apply
  bool lying_disk = false;
};

// Reports to the parent. A line that has been written arrives, whatever happens afterwards.
void Say(int fd, const std::string& line) {
  CHECK_EQ(::write(fd, (line + "\n").data(), line.size() + 1),
           static_cast<ssize_t>(line.size() + 1));
}

int RunLife(const std::string& folder, const Life& life, int to_parent) {
  StartCutting(folder, life.seed * 1000 + life.number, life.cut_at, life.lying_disk);
  Random random(life.seed * 7919 + life.number);
  env::posix::RealEnv env;
  auto files =
      mvcc::tables::Open(env.env().files, folder + "/data/store", mvcc::tables::SmallOptions());
  if (!files.ok()) {
    Say(to_parent, "error " + files.status().ToString());
    return 1;
  }
  auto opened = mvcc::Store::Open(env.loop(), std::move(*files),
                                  {.window_bytes = 1 << 30, .key_table_bytes = 10'000});
  if (!opened.ok()) {
    Say(to_parent, "error " + opened.status().ToString());
    return 1;
  }
  mvcc::Store& store = **opened;
  const uint64_t from = store.applied().index.value;
  const std::string records = DescribeRecords(store);
  Say(to_parent, fmt::format("opened {} {},{}", from, Describe(store), records));
  store.observers().flush.Add(&env, [&](const Status& s) {
    Say(to_parent, s.ok() ? fmt::format("durable {}", store.durable().index.value)
                          : "error flush: " + s.ToString());
  });
  for (uint64_t index = from + 1; index <= from + life.entries; ++index) {
    ApplyEntry(store, life.seed, index);
    if (random.Chance(0.03)) {
      Say(to_parent, fmt::format("sealed {}", index));
      store.Flush();
    }
    if (random.Chance(0.1)) env.loop().RunTurn(env::Duration(0));
    while (store.overloaded()) env.loop().RunTurn(env::milliseconds(10));
  }
  if (random.Chance(0.5)) {
    Say(to_parent, fmt::format("sealed {}", store.applied().index.value));
    store.Flush();
    while (store.durable() != store.applied()) env.loop().RunTurn(env::milliseconds(10));
  }
  opened->reset();
  Say(to_parent, fmt::format("changes {}", ChangesSeen()));
  if (random.Chance(0.5)) CutPower();  // after a clean shutdown
  return 0;
}

// ---- The parent process ----

struct Counts {
  uint64_t lives = 0, cuts = 0, flushes = 0, unreported = 0;
};

class World {
 public:
  World(uint64_t seed, const std::string& self, bool lying_disk, bool keep)
      : seed_(seed), self_(self), lying_disk_(lying_disk), keep_(keep) {
    folder_ = std::filesystem::temp_directory_path() / "cairn_power_cut_XXXXXX";
    CHECK(::mkdtemp(folder_.data()) != nullptr, folder_);
    std::filesystem::create_directory(folder_ + "/disk");
    std::filesystem::create_directory(folder_ + "/disk/data");
  }
  ~World() {
    if (!keep_ || problem_.empty()) std::filesystem::remove_all(folder_);
  }

  // Returns an empty string if everything is correct.
  std::string Run(uint64_t lives, Counts* counts) {
    Random random(seed_);
    for (uint64_t number = 1; number <= lives && problem_.empty(); ++number) {
      // Cuts while the files are opened, or at any later time. Now and then there is no cut.
      uint64_t cut_at = random.Chance(0.3) ? random.Between(1, 60) : random.Between(1, 1200);
      if (random.Chance(0.1)) cut_at = 0;
      Live({seed_, number, cut_at, random.Between(50, 600)}, counts);
      if (!problem_.empty()) problem_ = fmt::format("life {}: {}", number, problem_);
    }
    return problem_;
  }
  const std::string& folder() const { return folder_; }

 private:
  void Live(const Life& life, Counts* counts) {
    const std::string command =
        fmt::format("{} --child {} --seed {} --life {} --cut-at {} --entries {}{}", self_,
                    folder_ + "/disk", life.seed, life.number, life.cut_at, life.entries,
                    lying_disk_ ? " --lying-disk 2>/dev/null" : "");
    FILE* child = ::popen(command.c_str(), "r");
    CHECK(child != nullptr, command);
    char* line = nullptr;
    size_t room = 0;
    while (::getline(&line, &room, child) > 0) Hear(line, counts);
    ::free(line);
    const int status = ::pclose(child);
    ++counts->lives;
    if (WIFEXITED(status) && WEXITSTATUS(status) == kCutExitCode) {
      ++counts->cuts;
    } else if (problem_.empty() && (!WIFEXITED(status) || WEXITSTATUS(status) != 0)) {
      problem_ = fmt::format("the process failed ({}): {}", status, command);
    }
  }

  void Hear(const std::string& line, Counts* counts) {
    std::istringstream words(line);
    std::string word;
    uint64_t index = 0;
    words >> word;
    if (word == "error") {
      problem_ = line;
    } else if (word == "sealed" && words >> index) {
      sealed_.insert(index);
    } else if (word == "durable" && words >> index) {
      ++counts->flushes;
      reported_ = index;
    } else if (word == "opened" && words >> index) {
      std::string found;
      words >> found;
      CheckOpened(index, found, counts);
      // Flushes that this run did not have are started again later, or never.
      sealed_.erase(sealed_.upper_bound(index), sealed_.end());
    }
  }

  void CheckOpened(uint64_t index, const std::string& found, Counts* counts) {
    if (index < reported_) {
      problem_ = fmt::format("opened at {}, though {} was reported durable", index, reported_);
    } else if (index != 0 && !sealed_.contains(index)) {
      problem_ = fmt::format("opened at {}, where nothing was sealed", index);
    } else if (const std::string expected = Expected(seed_, index); expected != found) {
      problem_ = fmt::format("at {} stands\n  {}, expected\n  {}", index, found, expected);
    }
    counts->unreported += index > reported_ ? 1 : 0;
    reported_ = index;
  }

  const uint64_t seed_;
  const std::string self_;
  const bool lying_disk_, keep_;
  std::string folder_;
  uint64_t reported_ = 0;      // the highest durable point reported so far
  std::set<uint64_t> sealed_;  // indexes at which flushes were started
  std::string problem_;
};

int Main(int argc, char** argv) {
  CLI::App app("Cuts the power under the store's real files, again and again.");
  std::string child;
  Life life;
  uint64_t seed = 1, worlds = 5, lives = 12;
  double minutes = 0;
  bool keep = false;
  app.add_option("--seed", seed, "the first seed (default 1)");
  app.add_option("--worlds", worlds, "how many folders, each with a seed of its own (default 5)");
  app.add_option("--lives", lives, "processes in each, one after another (default 12)");
  app.add_option("--minutes", minutes, "go on with further seeds for so long");
  app.add_flag("--lying-disk", life.lying_disk,
               "the disk only says that it syncs: succeeds when that is noticed");
  app.add_flag("--keep", keep, "leave the folder of a run that fails");
  app.add_option("--child", child, "(the process that is cut off) the folder");
  app.add_option("--life", life.number, "(it) which life");
  app.add_option("--cut-at", life.cut_at, "(it) the change that is struck");
  app.add_option("--entries", life.entries, "(it) how many entries to apply");
  CLI11_PARSE(app, argc, argv);
  if (!child.empty()) {
    life.seed = seed;
    return RunLife(child, life, STDOUT_FILENO);
  }

  const auto begin = std::chrono::steady_clock::now();
  const auto seconds = [&] {
    return std::chrono::duration<double>(std::chrono::steady_clock::now() - begin).count();
  };
  Counts counts;
  uint64_t failed = 0;
  for (uint64_t n = 0; n < worlds || seconds() < minutes * 60; ++n) {
    World world(seed + n, argv[0], life.lying_disk, keep);
    const std::string problem = world.Run(lives, &counts);
    if (problem.empty()) continue;
    ++failed;
    if (life.lying_disk) continue;
    fmt::print("seed {}: {}\nFAILED. Again: {} --seed {} --worlds 1 --lives {}\n", seed + n,
               problem, argv[0], seed + n, lives);
    if (keep) fmt::print("left: {}\n", world.folder());
  }
  fmt::print(
      "{} lives, {} ended by a power cut, {} flushes reported, {} found complete that were not; {} "
      "failed; {:.1f} s\n",
      counts.lives, counts.cuts, counts.flushes, counts.unreported, failed, seconds());
  if (life.lying_disk) return failed == worlds ? 0 : 1;
  if (counts.cuts < counts.lives / 3 || counts.flushes == 0) {
    fmt::print("FAILED: too little happened\n");
    return 1;
  }
  return failed == 0 ? 0 : 1;
}

}  // namespace
}  // namespace cairn::tests

int main(int argc, char** argv) { return cairn::tests::Main(argc, argv); }
