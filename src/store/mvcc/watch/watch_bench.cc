// Prints what watches cost in the hub alone, on the real files. There is no network, and receivers
// copy what they are given, as a connection would. Not a test.
//
//   watch_bench [--watches N] [--streams N] [--idle N] [--puts N] [--value-bytes N] [--dir PATH]
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include <cinttypes>
#include <cstdio>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <memory>
#include <string>
#include <vector>

#include "src/base/check.h"
#include "src/base/random.h"
#include "src/env/posix/real_env.h"
#include "src/services/etcd/state/watch_event.h"
#include "src/store/mvcc/store.h"
#include "src/store/mvcc/tables/table_files.h"
#include "src/store/mvcc/watch/watch_hub.h"

namespace cairn::mvcc {
namespace {

struct Args {
  uint64_t watches = 1'000, streams = 10, idle = 100'000, puts = 2'000, value_bytes = 128;
  std::string dir = "/tmp";
};

double CpuSeconds() {
  timespec t{};
  clock_gettime(CLOCK_THREAD_CPUTIME_ID, &t);
  return static_cast<double>(t.tv_sec) + static_cast<double>(t.tv_nsec) * 1e-9;
}

uint64_t ResidentBytes() {
  uint64_t size = 0, resident = 0;
  std::ifstream("/proc/self/statm") >> size >> resident;
  return resident * static_cast<uint64_t>(sysconf(_SC_PAGESIZE));
}

class Receiver final : public WatchReceiver {
 public:
  bool OnEvents(const WatchEvents& events) override {
    if (buffer_.size() > 1 << 20) buffer_.clear();
    for (const std::string_view event : events.events) buffer_.append(event);
    received += events.events.size();
    return true;
  }
  bool OnProgress(int64_t, int64_t) override { return true; }
  void OnCompacted(int64_t, int64_t) override {}
  uint64_t received = 0;

 private:
  std::string buffer_;
};

class Bench {
 public:
  explicit Bench(const Args& args) : args_(args), value_(args.value_bytes, 'v') {
    folder_ = args.dir + "/watch_bench_XXXXXX";
    CHECK(mkdtemp(folder_.data()) != nullptr);
    auto files = tables::Open(env_.env().files, folder_ + "/store", tables::Options());
    CHECK(files.ok(), files.status().ToString());
    auto store = Store::Open(env_.loop(), std::move(*files), {});
    CHECK(store.ok(), store.status().ToString());
    store_ = std::move(*store);
    hub_ = std::make_unique<WatchHub>(env_.loop(), *store_, etcd::kWatchEvents);
  }
  ~Bench() {
    hub_.reset();
    store_.reset();
    std::filesystem::remove_all(folder_);
  }

  void Run() {
    const double bare = Puts("put without watches", args_.puts * 100, 64, 0);
    Idle("watches of one key each, one stream", 1,
         [](uint64_t i) { return std::pair(Numbered("idle", i), std::string()); });
    const double idle = Puts("put with those", args_.puts * 100, 64, 0);
    std::printf("  of that the hub: %.0f ns a put\n", (idle - bare) * 1e9);
    Close();
    Idle("watches of a prefix each, one stream", 1, [](uint64_t i) {
      std::string key = Numbered("idle", i), end = key;
      ++end.back();
      return std::pair(key, end);
    });
    Puts("put with those", args_.puts * 100, 64, 0);
    Close();
    Idle("watches of one key, a stream each (the hub's part)", args_.idle,
         [](uint64_t i) { return std::pair(Numbered("idle", i), std::string()); });
    Close();

    Fan(args_.streams);
    Puts("one put a turn to all watches", args_.puts, 1, args_.watches);
    Puts("64 puts a turn to all watches", args_.puts, 64, args_.watches);
    Close();
    Fan(args_.watches);
    Puts("one put a turn to all watches, a stream each", args_.puts, 1, args_.watches);
    Close();
    CatchUp();
  }

 private:
  static std::string Numbered(const char* name, uint64_t i) {
    char key[32];
    std::snprintf(key, sizeof key, "%s%012" PRIu64, name, i);
    return key;
  }
  WatchStreamId Open() {
    receivers_.push_back(std::make_unique<Receiver>());
    streams_.push_back(hub_->Open(receivers_.back().get()));
    return streams_.back();
  }
  void Create(WatchStreamId stream, const std::string& key, const std::string& end,
              int64_t start = 0) {
    CHECK(hub_->Create(stream, {.keys = {key, end}, .start_revision = start}).ok());
  }
  void Close() {
    for (const WatchStreamId stream : streams_) hub_->Close(stream);
    while (hub_->stats().streams > 0) env_.loop().RunTurn(env::milliseconds(0));
    streams_.clear();
    receivers_.clear();
    hub_.reset();  // frees the memory that it keeps for new watches
    hub_ = std::make_unique<WatchHub>(env_.loop(), *store_, etcd::kWatchEvents);
  }

  template <class Range>
  void Idle(const char* what, uint64_t streams, Range range) {
    const uint64_t before = ResidentBytes();
    const double cpu = CpuSeconds();
    for (uint64_t s = 0; s < streams; ++s) Open();
    for (uint64_t i = 0; i < args_.idle; ++i) {
      const auto [key, end] = range(i);
      Create(streams_[i % streams], key, end);
    }
    std::printf("%" PRIu64 " idle %s: %.1f bytes each, %.2f us to create\n", args_.idle, what,
                static_cast<double>(ResidentBytes() - before) / static_cast<double>(args_.idle),
                (CpuSeconds() - cpu) * 1e6 / static_cast<double>(args_.idle));
  }
  void Fan(uint64_t streams) {
    for (uint64_t s = 0; s < streams; ++s) Open();
    for (uint64_t i = 0; i < args_.watches; ++i) Create(streams_[i % streams], "hot", "");
  }
  // Returns the CPU seconds for each put.
  double Puts(const char* what, uint64_t puts, uint64_t a_turn, uint64_t watches) {
    const uint64_t events = hub_->stats().events;
    const double cpu = CpuSeconds();
    for (uint64_t i = 0; i < puts; ++i) {
      WriteTxn& txn = store_->Begin({Term(1), store_->applied().index.Next()});
      CHECK(txn.Put(watches > 0 ? "hot" : Numbered("key", i % 1000), value_, 0).ok());
      txn.Commit();
      if (i % a_turn == a_turn - 1) env_.loop().RunTurn(env::milliseconds(0));
    }
    while (hub_->stats().events - events < puts * watches) {
      env_.loop().RunTurn(env::milliseconds(0));
    }
    const double took = CpuSeconds() - cpu;
    const uint64_t given = hub_->stats().events - events;
    CHECK_EQ(given, puts * watches);
    std::printf("%s: %.2f us a put", what, took * 1e6 / static_cast<double>(puts));
    if (given > 0) {
      std::printf(", %.0f ns an event, %.2f million events a second",
                  took * 1e9 / static_cast<double>(given), static_cast<double>(given) / took / 1e6);
    }
    std::printf("\n");
    return took / static_cast<double>(puts);
  }
  void CatchUp() {
    const int64_t first = store_->revision() + 1;
    constexpr uint64_t kPuts = 100'000;
    for (uint64_t i = 0; i < kPuts; ++i) {
      WriteTxn& txn = store_->Begin({Term(1), store_->applied().index.Next()});
      CHECK(txn.Put(Numbered("past", i), value_, 0).ok());
      txn.Commit();
    }
    for (const uint64_t watches : {uint64_t{1}, uint64_t{1000}}) {
      Open();
      for (uint64_t i = 0; i < watches; ++i) {
        // Each watch starts at another place in the last hundredth, and watches another part of the
        // keys.
        const auto start = first + static_cast<int64_t>(watches == 1 ? 0 : i % (kPuts / 100));
        Create(streams_[0], "past", "pasu", start);
      }
      const uint64_t before = hub_->stats().events;
      const double cpu = CpuSeconds();
      uint64_t turns = 0;
      while (hub_->stats().behind > 0) env_.loop().RunTurn(env::milliseconds(0)), ++turns;
      const double took = CpuSeconds() - cpu;
      const auto given = static_cast<double>(hub_->stats().events - before);
      std::printf("%" PRIu64 " watches catch up %" PRIu64 " revisions: %.0f ms in %" PRIu64
                  " turns, %.0f ns an event\n",
                  watches, kPuts, took * 1e3, turns, took * 1e9 / given);
      Close();
    }
  }

  const Args args_;
  const std::string value_;
  std::string folder_;
  env::posix::RealEnv env_;
  std::unique_ptr<Store> store_;
  std::unique_ptr<WatchHub> hub_;
  std::vector<std::unique_ptr<Receiver>> receivers_;
  std::vector<WatchStreamId> streams_;
};

}  // namespace
}  // namespace cairn::mvcc

int main(int argc, char** argv) {
  cairn::mvcc::Args args;
  for (int i = 1; i + 1 < argc; i += 2) {
    const std::string flag = argv[i];
    uint64_t* number = flag == "--watches"       ? &args.watches
                       : flag == "--streams"     ? &args.streams
                       : flag == "--idle"        ? &args.idle
                       : flag == "--puts"        ? &args.puts
                       : flag == "--value-bytes" ? &args.value_bytes
                                                 : nullptr;
    if (number != nullptr) {
      *number = std::strtoull(argv[i + 1], nullptr, 10);
    } else if (flag == "--dir") {
      args.dir = argv[i + 1];
    } else {
      std::fprintf(stderr, "unknown flag %s\n", argv[i]);
      return 2;
    }
  }
  cairn::mvcc::Bench(args).Run();
  return 0;
}
