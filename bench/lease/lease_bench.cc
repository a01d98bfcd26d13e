// Measures a very large number of leases that end in the same second. It runs three real members,
// each with a thread, a log and files, while puts continue. It shows when the leases are gone and
// how the puts are affected.
//
// Each lease gets the remaining whole seconds as its TTL, so all end within the same second. The
// output is:
//
// - for each member, how long after that second its last lease is gone;
// - the rate and latency of the puts, in quiet seconds before and while the leases end.
#include <sys/resource.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <array>
#include <atomic>
#include <chrono>
#include <cstdio>
#include <filesystem>
#include <functional>
#include <future>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "proto/etcd/rpc.pb.h"
#include "src/base/log.h"
#include "src/cluster/member/host.h"
#include "src/env/posix/real_env.h"
#include "src/services/etcd/wiring/store_kind.h"
#include "src/store/command/command.h"

namespace cairn::bench {
namespace {

using Clock = std::chrono::steady_clock;

struct Options {
  int64_t leases = 1'000'000;
  int keys = 0;  // per lease
  int seconds = 60;
  int writers = 64;
  double rate = 0;  // puts per second; 0: as fast as they are answered
  int outstanding = 2048;
  int port = 41200;
  bool trace = false;
  std::string dir = "/tmp/cairn-lease-bench";
};

double Since(Clock::time_point from) {
  return std::chrono::duration<double>(Clock::now() - from).count();
}

// Of all threads.
double CpuSeconds() {
  rusage used{};
  getrusage(RUSAGE_SELF, &used);
  const auto seconds = [](const timeval& t) {
    return static_cast<double>(t.tv_sec) + 1e-6 * static_cast<double>(t.tv_usec);
  };
  return seconds(used.ru_utime) + seconds(used.ru_stime);
}

// One member with its thread. Its member and its loop are used on that thread only.
class Node {
 public:
  Node(const Options& options, size_t number) : options_(options), number_(number) {}

  void Start() {
    thread_ = std::thread([this] { Run(); });
    ready_.wait(false);
  }
  void Stop() {
    loop_->Post([this] { loop_->Stop(); });
    thread_.join();
  }
  void Post(env::Task task) { loop_->Post(std::move(task)); }
  // Runs `work` on the loop, and returns when that is done.
  void Do(const std::function<void()>& work) {
    std::promise<void> promise;
    const std::future<void> done = promise.get_future();
    Post([&work, promise = std::move(promise)]() mutable {
      work();
      promise.set_value();
    });
    done.wait();
  }
  member::GroupMember& member() { return host_->group(); }
  env::posix::Loop& loop() { return *loop_; }

  std::atomic<int64_t> count{0};  // leases on this member, updated every few milliseconds
  // Updated at the same time, for the trace.
  struct State {
    uint64_t commit_lag = 0;  // committed entries that this member has not applied yet
    uint64_t window = 0, sealed = 0, flushes = 0;
    int64_t last_flush_ms = 0;
    bool overloaded = false;
  };
  State state() {
    std::lock_guard lock(mutex_);
    return state_;
  }

 private:
  void Run() {
    env::posix::RealEnv real;
    loop_ = &real.loop();
    member::MemberOptions o;
    std::vector<NodeId> ids;
    for (size_t i = 0; i < 3; ++i) {
      membership::Member m;
      m.peer_urls = {"http://127.0.0.1:" + std::to_string(options_.port + static_cast<int>(i))};
      m.id = membership::MemberId(m.peer_urls, "bench");
      ids.push_back(m.id);
      o.members.push_back(m);
    }
    o.cluster = membership::MakeClusterId(ids);
    o.self = ids[number_];
    o.listen_peers = {{"127.0.0.1:" + std::to_string(options_.port + static_cast<int>(number_))}};
    const std::string folder = options_.dir + "/m" + std::to_string(number_);
    std::filesystem::create_directories(folder + "/wal");
    std::filesystem::create_directories(folder + "/store");
    o.wal.directory = folder + "/wal";
    o.store_folder = folder + "/store";
    o.files = member::RealFilesKind();
    etcd::AddStoreKind(o);
    auto host = member::Host::Open(real.env(), std::move(o));
    CHECK(host.ok(), host.status().ToString());
    host_ = std::move(*host);
    Look();
    ready_ = true;
    ready_.notify_all();
    real.loop().Run();
    host_.reset();
  }
  void Look() {
    count = static_cast<int64_t>(member().lessor().count());
    if (options_.trace) {
      const replica::Stats replica = member().replica().stats();
      const mvcc::StoreStats store = member().store().stats();
      std::lock_guard lock(mutex_);
      state_ = {replica.proposals_committed - replica.proposals_applied,
                store.window_bytes,
                store.sealed_bytes,
                store.flushes,
                store.last_flush / env::milliseconds(1),
                member().store().overloaded()};
    }
    loop_->Schedule(loop_->Now() + env::milliseconds(5), [this] { Look(); });
  }

  const Options& options_;
  const size_t number_;
  std::thread thread_;
  std::atomic<bool> ready_{false};
  env::posix::Loop* loop_ = nullptr;
  std::unique_ptr<member::Host> host_;
  std::mutex mutex_;
  State state_;
};

// Prints the state of the members four times a second until it is destroyed.
class Trace {
 public:
  Trace(std::vector<std::unique_ptr<Node>>& nodes, Clock::time_point start)
      : thread_([this, &nodes, start] {
          while (!stopped_) {
            Print(nodes, start);
            std::this_thread::sleep_for(std::chrono::milliseconds(250));
          }
        }) {}
  ~Trace() {
    stopped_ = true;
    thread_.join();
  }

 private:
  static void Print(std::vector<std::unique_ptr<Node>>& nodes, Clock::time_point start) {
    std::string line;
    for (auto& node : nodes) {
      const Node::State s = node->state();
      std::array<char, 160> text{};
      std::snprintf(text.data(), text.size(),
                    " | %7ld leases, %5lu to apply, window %2lu, sealed %3lu MiB, %2lu flushes of "
                    "%4ld ms%s",
                    node->count.load(), s.commit_lag, s.window >> 20, s.sealed >> 20, s.flushes,
                    s.last_flush_ms, s.overloaded ? " STOP" : "     ");
      line += text.data();
    }
    std::printf("%7.2f s, %6.2f CPU%s\n", Since(start), CpuSeconds(), line.c_str());
    std::fflush(stdout);
  }

  std::atomic<bool> stopped_{false};
  std::thread thread_;
};

std::string Command(command::Kind kind, const std::string& message) {
  std::string command;
  command::Encode(kind, message, &command);
  return command;
}

// Sends puts on one node's loop. Without a rate, each of `writers` slots sends one put after
// another. With a rate, puts are sent when they are due, with at most this many in flight. The
// latency starts when the put was due, so a stall shows in all puts that it delayed.
class Writers {
 public:
  Writers(Node& node, int writers, double rate)
      : node_(node), slots_(writers), free_(writers), rate_(rate) {}
  void Start() {
    node_.Post([this] {
      begin_ = since_ = Clock::now();
      Go();
    });
  }
  // Returns when all puts are answered.
  void Stop() {
    stopped_ = true;
    for (bool idle = false; !idle;) node_.Do([&] { idle = free_ == slots_; });
  }
  // Reports the puts answered since the last call.
  void Report(const char* when) {
    node_.Do([&] {
      std::vector<double> times = std::exchange(times_, {});
      const double seconds = Since(std::exchange(since_, Clock::now()));
      std::sort(times.begin(), times.end());
      const auto at = [&](double q) {
        return times.empty()
                   ? 0.0
                   : 1e3 * times[static_cast<size_t>(q * static_cast<double>(times.size() - 1))];
      };
      std::printf("%-28s %8.0f put/s  p50 %.2f  p99 %.2f  p99.9 %.2f  max %.2f ms\n", when,
                  static_cast<double>(times.size()) / seconds, at(0.5), at(0.99), at(0.999), at(1));
      std::fflush(stdout);
    });
  }

 private:
  void Go() {
    while (!stopped_ && free_ > 0) {
      Clock::time_point due = Clock::now();
      if (rate_ > 0) {
        const Clock::time_point next =
            begin_ + std::chrono::duration_cast<Clock::duration>(
                         std::chrono::duration<double>(static_cast<double>(number_) / rate_));
        if (next > due) break;
        due = next;
      }
      Put(due);
    }
    if (rate_ <= 0 || waiting_ || stopped_) return;
    waiting_ = true;
    node_.loop().Schedule(node_.loop().Now() + env::microseconds(500), [this] {
      waiting_ = false;
      Go();
    });
  }
  void Put(Clock::time_point due) {
    --free_;
    etcdserverpb::PutRequest put;
    put.set_key("bench/" + std::to_string(++number_ % 100'000));
    put.set_value(std::string(128, 'v'));
    node_.member().replica().Propose(Command(command::Kind::kPut, put.SerializeAsString()),
                                     node_.loop().Now() + env::seconds(30),
                                     [this, due](Result<std::string> reply) {
                                       CHECK(reply.ok(), reply.status().ToString());
                                       times_.push_back(Since(due));
                                       ++free_;
                                       Go();
                                     });
  }

  Node& node_;
  const int slots_;
  int free_;
  const double rate_;
  std::atomic<bool> stopped_{false};
  bool waiting_ = false;
  uint64_t number_ = 0;
  Clock::time_point begin_, since_;
  std::vector<double> times_;
};

// Grants all leases, and puts their keys, on one node's loop. All of them end in the last second
// before `end` seconds have passed since `start`.
class Granter {
 public:
  Granter(Node& node, const Options& options, Clock::time_point start)
      : node_(node), options_(options), start_(start) {}
  void Run() {
    node_.Post([this] {
      for (int i = 0; i < options_.outstanding; ++i) Next();
    });
    while (finished_ < options_.leases) std::this_thread::sleep_for(std::chrono::milliseconds(5));
  }

 private:
  void Next() {
    if (next_ == options_.leases) return;
    const int64_t id = ++next_ * 0x9e3779b97f4a7c15 & INT64_MAX;
    const auto ttl = static_cast<int64_t>(options_.seconds - Since(start_));
    CHECK(ttl >= 2, "granting took too long: give it more --seconds");
    etcdserverpb::LeaseGrantRequest request;
    request.set_id(id);
    request.set_ttl(ttl);
    Ask(command::Kind::kLeaseGrant, request.SerializeAsString(), [this, id] { PutKey(id, 0); });
  }
  void PutKey(int64_t id, int key) {
    if (key == options_.keys) {
      ++finished_;
      return Next();
    }
    etcdserverpb::PutRequest put;
    put.set_key("leased/" + std::to_string(id) + "/" + std::to_string(key));
    put.set_value("v");
    put.set_lease(id);
    Ask(command::Kind::kPut, put.SerializeAsString(), [this, id, key] { PutKey(id, key + 1); });
  }
  void Ask(command::Kind kind, const std::string& message, std::function<void()> then) {
    node_.member().replica().Propose(Command(kind, message), node_.loop().Now() + env::seconds(60),
                                     [then = std::move(then)](Result<std::string> reply) {
                                       CHECK(reply.ok(), reply.status().ToString());
                                       then();
                                     });
  }

  Node& node_;
  const Options& options_;
  const Clock::time_point start_;
  int64_t next_ = 0;
  std::atomic<int64_t> finished_{0};
};

size_t LeaderAmong(std::vector<std::unique_ptr<Node>>& nodes) {
  for (;;) {
    for (size_t i = 0; i < nodes.size(); ++i) {
      bool leads = false;
      nodes[i]->Do([&, i] {
        member::GroupMember& m = nodes[i]->member();
        leads = m.replica().status().role == raft::Role::kLeader && m.keeper().keeps_time();
      });
      if (leads) return i;
    }
    std::this_thread::sleep_for(std::chrono::milliseconds(20));
  }
}

long ResidentMiB() {
  long pages = 0;
  if (FILE* statm = std::fopen("/proc/self/statm", "r")) {
    if (std::fscanf(statm, "%*s %ld", &pages) != 1) pages = 0;
    std::fclose(statm);
  }
  return pages * sysconf(_SC_PAGESIZE) >> 20;
}

// Sleeps until this many seconds have passed since `start`.
void SleepUntil(Clock::time_point start, double seconds) {
  std::this_thread::sleep_until(
      start + std::chrono::duration_cast<Clock::duration>(std::chrono::duration<double>(seconds)));
}

// When the members have lost half and all of their leases, in seconds since `start`.
struct Ends {
  std::array<double, 3> half{}, all{};
};
Ends WatchTheEnd(const std::vector<std::unique_ptr<Node>>& nodes, Clock::time_point start,
                 const Options& options) {
  Ends ends;
  size_t left = 3;
  while (left > 0 && Since(start) < options.seconds + 60) {
    for (size_t i = 0; i < 3; ++i) {
      const int64_t count = nodes[i]->count;
      if (ends.half[i] == 0 && count < options.leases / 2) ends.half[i] = Since(start);
      if (ends.all[i] != 0 || count > 0) continue;
      ends.all[i] = Since(start);
      --left;
    }
    std::this_thread::sleep_for(std::chrono::milliseconds(2));
  }
  return ends;
}

void Run(const Options& options) {
  std::filesystem::remove_all(options.dir);
  std::vector<std::unique_ptr<Node>> nodes;
  for (size_t i = 0; i < 3; ++i) nodes.push_back(std::make_unique<Node>(options, i));
  for (auto& node : nodes) node->Start();
  const size_t leader = LeaderAmong(nodes);
  std::printf("member %zu leads; %ld MiB resident\n", leader, ResidentMiB());

  const Clock::time_point start = Clock::now();
  std::optional<Trace> trace;
  if (options.trace) trace.emplace(nodes, start);
  const double cpu_start = CpuSeconds();
  Granter(*nodes[leader], options, start).Run();
  const auto micros_each = [&](double cpu_seconds) {
    return 1e6 * cpu_seconds / static_cast<double>(options.leases);
  };
  std::printf(
      "%ld leases with %d keys each granted in %.1f s; %.2f us of processor time a lease, %ld MiB "
      "resident, three members\n",
      options.leases, options.keys, Since(start), micros_each(CpuSeconds() - cpu_start),
      ResidentMiB());
  Writers writers(*nodes[(leader + 1) % 3], options.writers, options.rate);
  writers.Start();
  const auto until = [&](double seconds) { SleepUntil(start, seconds); };
  const double end = options.seconds;
  until(std::max(Since(start) + 1, end - 6));
  writers.Report("(warming up)");
  until(end - 2);
  writers.Report("before the end");
  const auto cpu_of = [&](double seconds) {
    const double before = CpuSeconds();
    const double from = Since(start);
    until(from + seconds);
    return (CpuSeconds() - before) / (Since(start) - from);
  };
  const double quiet_cpu = cpu_of(end - 1 - Since(start));
  const double cpu_before = CpuSeconds();
  const Ends ends = WatchTheEnd(nodes, start, options);
  writers.Report("while the leases go");
  const double seconds = Since(start) - (end - 1);
  const double cpu = CpuSeconds() - cpu_before;
  std::printf(
      "%.2f s of processor time in %.2f s, with %.2f a second before: %.2f us a lease; %ld MiB "
      "resident, three members\n",
      cpu, seconds, quiet_cpu, micros_each(cpu - quiet_cpu * seconds), ResidentMiB());
  // The clock's margin (0.1% of the TTL) counts as part of the lease's time.
  for (size_t i = 0; i < 3; ++i) {
    std::printf(
        "member %zu%s: half gone %+.3f s, all gone %+.3f s after the second in which they end\n", i,
        i == leader ? " (leader)" : "", ends.half[i] - end, ends.all[i] - end);
  }
  until(Since(start) + 3);
  writers.Report("after");
  writers.Stop();
  trace.reset();
  for (auto& node : nodes) node->Stop();
  std::filesystem::remove_all(options.dir);
}

}  // namespace
}  // namespace cairn::bench

int main(int argc, char** argv) {
  cairn::bench::Options options;
  CLI::App app("Very many leases that end in the same second");
  app.add_option("--leases", options.leases);
  app.add_option("--keys", options.keys, "keys of each lease");
  app.add_option("--seconds", options.seconds, "from the first grant until all end");
  app.add_option("--writers", options.writers, "puts under way meanwhile");
  app.add_option("--rate", options.rate, "puts a second; 0: as fast as they are answered");
  app.add_option("--outstanding", options.outstanding, "grants under way");
  app.add_flag("--trace", options.trace, "what the members are at, four times a second");
  app.add_option("--port", options.port, "first of three for the members");
  app.add_option("--dir", options.dir, "emptied before and removed after");
  CLI11_PARSE(app, argc, argv);
  cairn::log::SetSink(
      [](cairn::log::Level, std::string_view, std::span<const cairn::log::Field>) {},
      cairn::log::Level::kError);
  cairn::bench::Run(options);
  return 0;
}
