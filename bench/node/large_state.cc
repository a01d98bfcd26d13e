// Three processes of the ready node hold a large state. The leader saves it, and sends it to a node
// that has lost its disk, while commands go on. No process may need 64 MiB beside the state.
#include <sys/resource.h>
#include <sys/wait.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <filesystem>
#include <istream>
#include <memory>
#include <ostream>
#include <vector>

#include "bench/node/group.h"

namespace cairn::node_bench {
namespace {

constexpr const char* kUsage =
    "usage: ./x endurance --library [MIB [NEW_FOLDER [FIRST_PORT]]]\n"
    "The defaults are 1024, build/large-state and 7301. The folder is removed at the end.";
constexpr int kLimitMib = 64;

// The state is a row of pages. A saver shares them, and a command copies a page that is shared.
class Pages final : public StreamingStateMachine {
 public:
  using Page = std::array<uint64_t, 8192>;  // a counter, and then the page's number
  static constexpr size_t kPerMib = (1 << 20) / sizeof(Page);
  static constexpr size_t kBusyPages = 256;

  std::string Apply(uint64_t index, std::string_view command) override {
    if (command == "grow") {
      for (size_t i = 0; i < kPerMib; ++i) {
        auto page = std::make_shared<Page>();
        std::fill(page->begin() + 1, page->end(), pages_.size());
        pages_.push_back(std::move(page));
      }
      return {};
    }
    std::shared_ptr<Page>& page = pages_[index % kBusyPages * pages_.size() / kBusyPages];
    if (page.use_count() > 1) page = std::make_shared<Page>(*page);
    ++page->front();
    return std::to_string(++total_);
  }

  Saver Freeze() override {
    return [pages = pages_, total = total_](std::ostream& to) {
      to << pages.size() << ' ' << total << ' ';
      for (const auto& page : pages) to.write(reinterpret_cast<char*>(page->data()), sizeof(Page));
    };
  }

  void Load(std::istream& from) override {
    size_t count = 0;
    uint64_t sum = 0;
    (from >> count >> total_).ignore();
    pages_.clear();
    while (pages_.size() < count) {
      auto page = std::make_shared<Page>();
      from.read(reinterpret_cast<char*>(page->data()), sizeof(Page));
      if (!from || page->back() != pages_.size()) Die("a page is wrong");
      sum += page->front();
      pages_.push_back(std::move(page));
    }
    if (sum != total_) Die("the snapshot mixes two states");
    loaded = true;
  }

  std::atomic<bool> loaded = false;

 private:
  std::vector<std::shared_ptr<Page>> pages_;
  uint64_t total_ = 0;
};

// Proposes commands until `work` has ended, and says how that went.
void Beside(Node& node, const char* what, const std::function<void()>& work) {
  using Seconds = std::chrono::duration<double>;
  std::atomic<bool> done = false;
  const Clock::time_point began = Clock::now();
  const std::jthread worker([&] {
    work();
    done = true;
  });
  int commands = 0;
  Clock::duration longest{};
  for (; !done; ++commands) {
    const Clock::time_point sent = Clock::now();
    Must(node.Propose("count"));
    longest = std::max(longest, Clock::now() - sent);
  }
  std::printf("%s in %.1f s; meanwhile %d commands, the slowest in %.0f ms\n", what,
              Seconds(Clock::now() - began).count(), commands, 1e3 * Seconds(longest).count());
}

// Returns the peak of its memory in MiB.
long AwaitEnd(pid_t child, bool kill_it) {
  if (kill_it) kill(child, SIGKILL);
  int status = 0;
  rusage usage{};
  wait4(child, &status, 0, &usage);
  if (status != (kill_it ? SIGKILL : 0)) Die("a follower has failed");
  return usage.ru_maxrss >> 10;
}

int Run(int mib, const std::string& folder, int port) {
  const pid_t second = StartFollower<Pages>(folder, port, 2);
  const pid_t third = StartFollower<Pages>(folder, port, 3);
  const pid_t successor = Fork([&] {
    raise(SIGSTOP);
    Pages pages;
    Node node;
    Start(folder + "/new", port, 3, node, pages);
    if (!pages.loaded) Die("the new node has needed no snapshot");
  });
  waitpid(successor, nullptr, WUNTRACED);
  Pages pages;
  Node node;
  StartLeader(folder, port, node, pages);
  for (int i = 0; i < mib; ++i) Must(node.Propose("grow"));

  Beside(node, "saved", [&] { Must(node.TakeSnapshot()); });
  while (node.Info().first_index == 1) Must(node.Propose("count"));
  AwaitEnd(third, /*kill_it=*/true);
  long receiver = 0;
  Beside(node, "sent and loaded", [&] {
    kill(successor, SIGCONT);
    receiver = AwaitEnd(successor, /*kill_it=*/false) - mib;
  });
  node.Stop();
  AwaitEnd(second, /*kill_it=*/true);
  std::filesystem::remove_all(folder);
  rusage usage{};
  getrusage(RUSAGE_SELF, &usage);
  const long sender = (usage.ru_maxrss >> 10) - mib;
  std::printf("peak memory beside %d MiB of state: sender %ld MiB, receiver %ld MiB, limit %d\n",
              mib, sender, receiver, kLimitMib);
  return std::max(sender, receiver) <= kLimitMib ? 0 : 1;
}

}  // namespace
}  // namespace cairn::node_bench

int main(int argc, char** argv) {
  namespace bench = cairn::node_bench;
  const int mib = argc > 1 ? std::atoi(argv[1]) : 1024;
  const std::string folder = argc > 2 ? argv[2] : "build/large-state";
  const int port = argc > 3 ? std::atoi(argv[3]) : 7301;
  if (argc > 4 || mib <= 0 || port <= 0) bench::Die(bench::kUsage);
  if (std::filesystem::exists(folder)) bench::Die(folder + " exists: name a new folder");
  cairn::SetLogger(cairn::LogLevel::kError, nullptr);
  return bench::Run(mib, folder, port);
}
