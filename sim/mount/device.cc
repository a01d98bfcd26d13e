#include "sim/mount/device.h"

#include <iterator>
#include <utility>

#include "src/base/log.h"

namespace cairn::sim::fs {

// The runs move so few bytes that no frame passes this size by much.
constexpr size_t kSmallFrameBytes = 1000;

// The process's executor, but its wall clock is the tree's counter.
class Device::Clock final : public env::Executor {
 public:
  Clock(env::Executor& real, PlainTree& tree) : real_(real), tree_(tree) {}

  int64_t UnixNanos() const override { return tree_.Tick(); }

  env::Time Now() const override { return real_.Now(); }
  env::Time NowExact() const override { return real_.NowExact(); }
  env::Time BootTime() const override { return real_.BootTime(); }
  void Post(env::Task task) override { real_.Post(std::move(task)); }
  void AtTurnEnd(env::Task task) override { real_.AtTurnEnd(std::move(task)); }
  env::TimerId Schedule(env::Time at, env::Task task) override {
    return real_.Schedule(at, std::move(task));
  }
  bool Cancel(env::TimerId id) override { return real_.Cancel(id); }
  std::unique_ptr<env::Worker> NewWorker(std::string_view name, env::Priority priority) override {
    return real_.NewWorker(name, priority);
  }
  Random& random() override { return real_.random(); }

 private:
  env::Executor& real_;
  PlainTree& tree_;
};

Device::Device(env::sim::Process& process, mount::ClientOptions options, PlainTree& tree)
    : process_(process),
      world_(process.world()),
      tree_(tree),
      random_(process.random().Fork()),
      clock_(std::make_unique<Clock>(process, tree)),
      side_objects_(process, process),
      side_loop_{side_objects_, process.env().network} {
  options.on_change = [this](mount::Request request, const mount::Item& item) {
    if (!process_.alive()) return;
    const auto it = waiting_.find(request);
    Syscall* call = it != waiting_.end() ? it->second.call : nullptr;
    log::Debug("change", {{"request", request.value}, {"stamp", item.time}});
    tree_.OnChange(call, client_->session(), item);
  };
  // The side loops are the client's own. Their messages still wait for a later turn.
  options.side_loops.assign(options.side_bytes < kSmallFrameBytes ? 3 : 0, &side_loop_);
  mount::Kernel& kernel = *this;
  client_ =
      std::make_unique<mount::Client>(*clock_, process.env().network, kernel, std::move(options));
}

Device::~Device() = default;

// ---- Waiting ----

void Device::At(env::Time time, absl::AnyInvocable<void()> task) {
  if (plug_) world_.At(time, plug_->Guard(std::move(task)));
}

env::Future<> Device::Sleep(env::Duration time) {
  env::Future<> over;
  At(now() + time, over.Setter());
  return over;
}

env::Duration Device::Jitter() {
  const bool late = random_.Chance(0.05);
  return env::sim::Upto(random_, late ? env::milliseconds(8) : env::microseconds(30));
}

env::Future<> Device::Wait() {
  env::Future<> notified;
  parked_.emplace_back(notified.Setter());
  return notified;
}

void Device::Notify() {
  if (parked_.empty()) return;
  At(now(), [parked = std::exchange(parked_, {})]() mutable {
    for (env::Task& wake : parked) wake();
  });
}

// ---- Requests ----

void Device::Tell(absl::AnyInvocable<void(mount::Client&)> message) {
  if (!plug_ || !process_.alive()) return;
  process_.Post([this, message = std::move(message)]() mutable { message(*client_); });
}

Routine Device::Ask(Syscall& call, Send send, Answer* answer) {
  const mount::Request request(++last_request_);
  *answer = {};
  const env::Future<> answered;
  waiting_[request] = {&call, answer, answered.Setter()};
  log::Debug("request", {{"kernel", call.kernel}, {"request", request.value}, {"call", call.name}});
  Tell([&send, request](mount::Client& client) { send(client, request); });
  co_await answered;
  call.intent.reset();
  co_return answer->error;
}

void Device::InterruptAny() {
  if (waiting_.empty()) return;
  const auto index = static_cast<ptrdiff_t>(random_.Below(waiting_.size()));
  Tell([request = std::next(waiting_.begin(), index)->first](mount::Client& client) {
    client.Interrupt(request);
  });
}

std::string Device::Describe() const {
  std::string text;
  for (const auto& [request, waiting] : waiting_) text += waiting.call->name + "; ";
  return text;
}

// ---- Replies ----

Answer& Device::End(mount::Request request) {
  const auto waiting = waiting_.extract(request);
  CHECK(!waiting.empty(), "a request is answered twice");
  At(process_.Moment() + Jitter(), std::move(waiting.mapped().wake));
  log::Debug("reply", {{"request", request.value}});
  waiting.mapped().answer->session = client_->session();
  return *waiting.mapped().answer;
}

void Device::Fill(Answer& answer, const mount::Attributes& attributes) {
  answer.ino = attributes.ino;
  answer.attribute_timeout = attributes.timeout;
  if (attributes.inode == nullptr) return;
  answer.inode = *attributes.inode;
  tree_.OnSeen(answer.inode.ctime, answer.session);
  answer.only_for_caller = attributes.only_for_caller;
  if (!attributes.mtime) return;
  answer.inode.mtime = *attributes.mtime;
  answer.inode.ctime =
      -1;  // no program may see these attributes, and this fits no state of the tree
}

void Device::Reply(mount::Request request, int error) {
  Syscall& call = *waiting_.at(request).call;
  if (error != 0) tree_.OnRefused(call, error);
  if (std::exchange(call.fsync, false)) tree_.OnSynced(call, error);
  End(request).error = error;
}

void Device::ReplyAttributes(mount::Request request, const mount::Attributes& attributes) {
  Fill(End(request), attributes);
}

bool Device::ReplyNamed(mount::Request request, const mount::Named& named) {
  return ReplyCreated(request, named, {});
}

bool Device::ReplyOpened(mount::Request request, const mount::Opened& opened) {
  return ReplyCreated(request, {}, opened);
}

bool Device::ReplyCreated(mount::Request request, const mount::Named& named,
                          const mount::Opened& opened) {
  Answer& answer = End(request);
  Fill(answer, named.attributes);
  answer.name_timeout = named.name_timeout;
  answer.opened = opened;
  return true;
}

void Device::ReplyBytes(mount::Request request, std::span<const std::string_view> pieces) {
  Answer& answer = End(request);
  for (const std::string_view piece : pieces) answer.bytes += piece;
}

size_t Device::ReplyEntries(mount::Request request,
                            std::span<const mount::DirectoryEntry> entries) {
  Answer& answer = End(request);
  if (entries.size() > 1 && random_.Chance(0.2)) entries = entries.first(entries.size() - 1);
  for (const mount::DirectoryEntry& entry : entries) {
    std::shared_ptr<Answer> named;
    if (entry.named.attributes.inode != nullptr) {
      named = std::make_shared<Answer>(
          Answer{.session = answer.session, .name_timeout = entry.named.name_timeout});
      Fill(*named, entry.named.attributes);
    }
    answer.entries.push_back({std::string(entry.name), entry.entry.ino, entry.next_offset, named});
  }
  return entries.size();
}

// ---- Drops ----

void Device::Push(Queue queue, Drop drop) {
  log::Debug("drop",
             {{"queue", size_t{queue}}, {"inode", log::Hex(drop.ino.value)}, {"name", drop.name}});
  drops_[queue].push_back(std::move(drop));
  Notify();
}

void Device::DropAttributes(Ino ino, absl::AnyInvocable<void(bool)> done) {
  Push(kAttributes, {.ino = ino, .done = std::move(done)});
}

void Device::DropName(Ino directory, std::string name, absl::AnyInvocable<void()> done) {
  Push(kNames,
       {directory, std::move(name), {}, [done = std::move(done)](bool) mutable { done(); }});
}

void Device::DropPages(Ino ino, uint64_t offset, uint64_t length, absl::AnyInvocable<void()> done) {
  Push(kPages,
       {ino, {}, {}, [done = std::move(done)](bool) mutable { done(); }, false, offset, length});
}

void Device::StoreByte(Ino ino, uint64_t offset, char byte, absl::AnyInvocable<void()> done) {
  Push(kPages, {ino, {byte}, offset, [done = std::move(done)](bool) mutable { done(); }});
}

}  // namespace cairn::sim::fs
