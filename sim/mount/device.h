// Device: a mount's process as the model kernel sees it, through /dev/fuse. The kernel runs outside
// that process, so it goes on while the process is paused.
#pragma once

#include <absl/functional/any_invocable.h>

#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "sim/mount/plain_tree.h"
#include "src/base/lifetime.h"
#include "src/env/routine.h"
#include "src/env/sim/process.h"
#include "src/services/mount/client/client.h"

namespace cairn::sim::fs {

inline constexpr uint64_t kPageBytes = 64;

// It returns an errno. The model kernel and its programs block, as the real ones do.
using Routine = env::Routine<int>;

struct Answer {
  int error = 0;
  SessionId session{};  // the client's, when it replied
  Ino ino{};
  mount::Inode inode{};
  env::Duration attribute_timeout{0};
  bool only_for_caller = false;
  uint64_t offset = 0;
  env::Duration name_timeout{0};
  mount::Opened opened{};
  std::string bytes{};
  struct Listed {
    std::string name;
    Ino ino;
    uint64_t next_offset;
    std::shared_ptr<Answer> named;  // only from READDIRPLUS
  };
  std::vector<Listed> entries{};
};

// A notification from the client.
struct Drop {
  Ino ino{};
  std::string name{};
  std::optional<uint64_t> store_at{};
  absl::AnyInvocable<void(bool known)> done{};
  bool prune = false;
  uint64_t offset = 0, length = 0;  // of pages
};

class Device final : private mount::Kernel {
 public:
  using Send = absl::AnyInvocable<void(mount::Client&, mount::Request)>;
  enum Queue : size_t { kAttributes, kNames, kPages, kQueues };

  // Call this in the process. It makes the client.
  Device(env::sim::Process& process, mount::ClientOptions options, PlainTree& tree);
  ~Device();

  mount::Client& client() { return *client_; }
  env::Time now() const { return world_.now(); }
  Random& random() { return random_; }
  bool CanPrune() const override { return can_prune_; }

  // Sends a request, and waits for the reply. The caller sometimes wakes up late.
  Routine Ask(Syscall& call, Send send, Answer* answer);
  // Runs in the process, in order with the requests.
  void Tell(absl::AnyInvocable<void(mount::Client&)> message);
  // Sends a signal to some caller that waits.
  void InterruptAny();
  // The calls that wait for a reply.
  std::string Describe() const;

  env::Future<> Sleep(env::Duration time);
  // A short time, and now and then a long one.
  env::Duration Jitter();
  // Waits for the next Notify.
  env::Future<> Wait();
  void Notify();

  std::deque<Drop>& drops(Queue queue) { return drops_[queue]; }
  // No routine is resumed and nothing is sent after this.
  void Unplug() { plug_.reset(); }

 private:
  class Clock;
  struct Waiting {
    Syscall* call;
    Answer* answer;
    env::Task wake;
  };

  void At(env::Time time, absl::AnyInvocable<void()> task);
  // Ends the request. The caller sees the answer in a later event.
  Answer& End(mount::Request request);
  void Fill(Answer& answer, const mount::Attributes& attributes);
  void Push(Queue queue, Drop drop);

  void Reply(mount::Request request, int error) override;
  void ReplyAttributes(mount::Request request, const mount::Attributes& attributes) override;
  bool ReplyNamed(mount::Request request, const mount::Named& named) override;
  bool ReplyOpened(mount::Request request, const mount::Opened& opened) override;
  bool ReplyCreated(mount::Request request, const mount::Named& named,
                    const mount::Opened& opened) override;
  void ReplyBytes(mount::Request request, std::span<const std::string_view> pieces) override;
  void ReplyWritten(mount::Request request, size_t /*bytes*/) override { Reply(request, 0); }
  size_t ReplyEntries(mount::Request request,
                      std::span<const mount::DirectoryEntry> entries) override;
  void ReplyOffset(mount::Request request, uint64_t offset) override {
    End(request).offset = offset;
  }
  void ReplySize(mount::Request request, size_t /*bytes*/) override { End(request); }
  void ReplyFileLock(mount::Request request, const mount::FileLock* /*conflict*/) override {
    End(request);
  }
  void ReplySpace(mount::Request request, const mount::wire::Space& /*space*/) override {
    End(request);
  }
  mount::Credentials CallerOf(mount::Request /*request*/) override { return {}; }
  void Prune(Ino ino) override {
    Push(kPages, {.ino = ino, .done = [](bool) {}, .prune = true});
  }
  uint64_t PageBytes() const override { return kPageBytes; }
  std::optional<bool> IsInGroup(mount::Request /*request*/, uint32_t /*gid*/) override {
    return false;
  }
  void DropAttributes(Ino ino, absl::AnyInvocable<void(bool)> done) override;
  void DropName(Ino directory, std::string name, absl::AnyInvocable<void()> done) override;
  void DropPages(Ino ino, uint64_t offset, uint64_t length,
                 absl::AnyInvocable<void()> done) override;
  void StoreByte(Ino ino, uint64_t offset, char byte, absl::AnyInvocable<void()> done) override;

  env::sim::Process& process_;
  env::sim::World& world_;
  PlainTree& tree_;
  Random random_;
  const bool can_prune_ = random_.Chance(0.5);
  std::unique_ptr<Clock> clock_;
  env::SideObjects side_objects_;
  mount::SideLoop side_loop_;
  std::unique_ptr<mount::Client> client_;
  std::optional<Lifetime> plug_{std::in_place};
  uint64_t last_request_ = 0;
  std::map<mount::Request, Waiting> waiting_;
  std::vector<env::Task> parked_;
  std::deque<Drop> drops_[kQueues];
};

}  // namespace cairn::sim::fs
