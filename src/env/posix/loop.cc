#include "src/env/posix/loop.h"

#include <sys/eventfd.h>
#include <sys/random.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#include <algorithm>
#include <bit>
#include <cerrno>
#include <cstring>
#include <utility>

#include "src/base/check.h"
#include "src/base/slots.h"
#include "src/env/posix/error.h"

namespace cairn::env::posix {
namespace {

// Marks the event descriptor among the tokens. No slot reaches this number.
constexpr uint64_t kWakeUpMark = ~uint64_t{0};

// The loop whose turn this thread runs, if that is a lane or has lanes.
constinit thread_local Loop* joined_loop = nullptr;

uint64_t Pack(FdToken token) { return uint64_t{token.generation} << 32 | token.slot; }
FdToken Unpack(uint64_t data) {
  return {static_cast<uint32_t>(data), static_cast<uint32_t>(data >> 32)};
}

Duration ReadClock(clockid_t clock) {
  timespec t{};
  CHECK(::clock_gettime(clock, &t) == 0);
  return seconds(t.tv_sec) + Duration(t.tv_nsec);
}

void FillFromSystem(std::span<char> bytes) {
  while (!bytes.empty()) {
    const ssize_t n = ::getrandom(bytes.data(), bytes.size(), 0);
    CHECK(n > 0 || errno == EINTR, std::strerror(errno));
    if (n > 0) bytes = bytes.subspan(static_cast<size_t>(n));
  }
}

uint64_t SystemSeed() {
  std::array<char, sizeof(uint64_t)> seed;
  FillFromSystem(seed);
  return std::bit_cast<uint64_t>(seed);
}

}  // namespace

Loop::Loop()
    : epoll_fd_(::epoll_create1(EPOLL_CLOEXEC)),
      event_fd_(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)),
      now_(NowExact()),
      random_(SystemSeed()),
      read_buffer_(new char[kReadBufferBytes]) {
  CHECK(epoll_fd_ >= 0 && event_fd_ >= 0, std::strerror(errno));
  epoll_event event{};
  event.events = EPOLLIN | EPOLLET;
  event.data.u64 = kWakeUpMark;
  CHECK(::epoll_ctl(epoll_fd_, EPOLL_CTL_ADD, event_fd_, &event) == 0, std::strerror(errno));
}

Loop::~Loop() {
  // Tasks may call the loop when they are destroyed (to cancel a timer or close a stream). So
  // destroy them while everything else still exists.
  timers_.Clear();
  std::exchange(turn_end_, {}).clear();
  std::vector<Task> posted;
  {
    const std::lock_guard lock(mutex_);
    posted.swap(posted_);
  }
  posted.clear();
  if (joined_loop != nullptr) std::erase(joined_loop->to_wake_, this);
  ::close(event_fd_);
  ::close(epoll_fd_);
}

void Loop::BecomeLane(Lane lane, Loop& main) {
  lane_ = lane;
  main_ = &main;
  if (main.main_ == nullptr) main.main_ = &main;
}

bool Loop::IsCurrent() const {
  const std::thread::id thread = thread_.load(std::memory_order_relaxed);
  if (thread != std::thread::id()) return thread == std::this_thread::get_id();
  // Before and after its run, any thread may use it. But lanes may start earlier and stop later.
  return main_ == nullptr || joined_loop == nullptr || joined_loop == this || joined_loop == main_;
}

void Loop::Run() {
  thread_.store(std::this_thread::get_id(), std::memory_order_relaxed);
  while (!stop_.load(std::memory_order_acquire)) RunTurn(Duration::max());
  stop_.store(false, std::memory_order_relaxed);
  thread_.store({}, std::memory_order_relaxed);
}

void Loop::Stop() {
  stop_.store(true, std::memory_order_release);
  const uint64_t one = 1;
  // Fails only if a 64-bit counter overflows, and then the loop is awake anyway.
  [[maybe_unused]] const ssize_t n = ::write(event_fd_, &one, sizeof one);
}

void Loop::RunTurn(Duration max_wait) {
  now_ = NowExact();
  const Time until = max_wait == Duration::max() ? Time::Never() : now_ + max_wait;
  const int ready = Wait(until);
  now_ = NowExact();
  {
    const std::lock_guard lock(mutex_);
    asleep_ = false;
    running_.swap(posted_);
  }
  const bool joined = main_ != nullptr;
  if (joined) joined_loop = this;
  // Takes the wakes requested before this turn. Wakes requested by the handlers below belong to the
  // next turn.
  waking_.swap(woken_);
  for (int i = 0; i < ready; ++i) {
    const epoll_event event = events_[static_cast<size_t>(i)];
    if (event.data.u64 != kWakeUpMark) Dispatch(Unpack(event.data.u64), event.events);
  }
  RunWoken();
  // Posts are to a lane what sockets are to others.
  if (lane_ != kMainLoop) RunPosted();
  RunTimers();
  RunPosted();
  RunTurnEnd();
  if (!joined) return;
  joined_loop = nullptr;
  for (Loop* const other : to_wake_) other->WakeUp(std::unique_lock(other->mutex_));
  to_wake_.clear();
}

int Loop::Wait(Time until) {
  bool work_waits = !woken_.empty() || !turn_end_.empty();
  {
    const std::lock_guard lock(mutex_);
    if (!posted_.empty()) work_waits = true;
    // From here on Post writes to the event descriptor, so the loop cannot sleep through a task.
    asleep_ = !work_waits;
  }
  const Time wake = work_waits ? now_ : std::min(until, timers_.Next());
  const Duration timeout =
      wake == Time::Never() ? Duration::max() : std::max(wake - now_, Duration(0));
  return WaitForEvents(timeout);
}

int Loop::WaitForEvents(Duration timeout) {
  const int capacity = static_cast<int>(events_.size());
  int n = -1;
  if (timeout == Duration(0) || timeout == Duration::max()) {
    n = ::epoll_wait(epoll_fd_, events_.data(), capacity, timeout == Duration(0) ? 0 : -1);
  } else {
    if (has_pwait2_) {
      timespec t{};
      t.tv_sec = static_cast<time_t>(timeout.count() / 1'000'000'000);
      t.tv_nsec = timeout.count() % 1'000'000'000;
      // glibc has a function for this only from 2.35 on.
      n = static_cast<int>(
          ::syscall(SYS_epoll_pwait2, epoll_fd_, events_.data(), capacity, &t, nullptr, size_t{0}));
      if (n < 0 && (errno == ENOSYS || errno == EPERM)) has_pwait2_ = false;
    }
    if (!has_pwait2_) {
      // Rounded up, because waking before the timer is due would only mean another wait.
      const auto ms = std::chrono::ceil<milliseconds>(timeout).count();
      n = ::epoll_wait(epoll_fd_, events_.data(), capacity,
                       static_cast<int>(std::min<int64_t>(ms, 60'000)));
    }
  }
  if (n < 0) {
    CHECK(errno == EINTR, std::strerror(errno));
    return 0;
  }
  return n;
}

void Loop::Dispatch(FdToken token, uint32_t events) {
  if (IsRegistered(token)) slots_[token.slot].handler->OnReady(events);
}

void Loop::RunWoken() {
  for (const FdToken token : waking_) {
    if (!IsRegistered(token)) continue;
    slots_[token.slot].woken = false;
    Dispatch(token, 0);
  }
  waking_.clear();
}

void Loop::RunTimers() {
  // Runs only timers scheduled before now. A timer that reschedules itself without delay could
  // otherwise keep the turn from ending. Schedule never accepts a time before now_, so such a timer
  // sorts after all others.
  const uint64_t limit = timers_.next_sequence();
  while (Task task = timers_.PopDue(now_, limit)) task();
}

void Loop::RunPosted() {
  for (Task& task : running_) std::exchange(task, Task())();
  running_.clear();
}

void Loop::RunTurnEnd() {
  for (size_t i = 0; i < turn_end_.size(); ++i) {
    Task task = std::move(turn_end_[i]);  // the vector may reallocate while the task runs
    task();
  }
  turn_end_.clear();
}

Time Loop::Now() const {
  AssertCurrent();
  return now_;
}

Random& Loop::random() {
  AssertCurrent();
  return random_;
}

Time Loop::NowExact() const { return Time{ReadClock(CLOCK_MONOTONIC)}; }

Time Loop::BootTime() const { return Time{ReadClock(CLOCK_BOOTTIME)}; }

int64_t Loop::UnixNanos() const { return ReadClock(CLOCK_REALTIME).count(); }

void Loop::FillSecret(std::span<char> bytes) { FillFromSystem(bytes); }

void Loop::Post(Task task) {
  std::unique_lock lock(mutex_);
  posted_.push_back(std::move(task));
  if (!asleep_) return;
  if (joined_loop == nullptr || joined_loop->main_ != main_) return WakeUp(std::move(lock));
  if (std::ranges::count(joined_loop->to_wake_, this) == 0) joined_loop->to_wake_.push_back(this);
}

void Loop::WakeUp(std::unique_lock<std::mutex> lock) {
  if (!std::exchange(asleep_, false)) return;
  lock.unlock();
  const uint64_t one = 1;
  CHECK(::write(event_fd_, &one, sizeof one) == sizeof one, std::strerror(errno));
}

void Loop::AtTurnEnd(Task task) {
  AssertCurrent();
  turn_end_.push_back(std::move(task));
}

TimerId Loop::Schedule(Time at, Task task) {
  AssertCurrent();
  return timers_.Add(std::max(at, now_), std::move(task));
}

bool Loop::Cancel(TimerId id) {
  if (id == TimerId()) return false;
  AssertCurrent();
  return timers_.Cancel(id);
}

std::unique_ptr<Worker> Loop::NewWorker(std::string_view name, Priority priority) {
  return (main_ != nullptr ? main_ : this)->workers_.NewWorker(*this, name, priority);
}

FdToken Loop::Register(FdHandler* handler) {
  AssertCurrent();
  const uint32_t index = TakeSlot(slots_, free_slots_);
  slots_[index].handler = handler;
  return {index, slots_[index].generation};
}

void Loop::Unregister(FdToken token) {
  AssertCurrent();
  if (!IsRegistered(token)) return;
  Slot& slot = slots_[token.slot];
  slot.handler = nullptr;
  slot.woken = false;
  // Skips the generation of the wake-up mark, and 0, which means "none".
  slot.generation = slot.generation >= UINT32_MAX - 1 ? 1 : slot.generation + 1;
  free_slots_.push_back(token.slot);
}

Status Loop::Watch(FdToken token, int fd, uint32_t events) {
  epoll_event event{};
  event.events = events;
  event.data.u64 = Pack(token);
  if (::epoll_ctl(epoll_fd_, EPOLL_CTL_ADD, fd, &event) == 0) return OkStatus();
  return Status(StatusCode::kResourceExhausted,
                std::string("cannot watch a descriptor: ") + ErrnoText(errno));
}

void Loop::ChangeWatch(FdToken token, int fd, uint32_t events) {
  epoll_event event{};
  event.events = events;
  event.data.u64 = Pack(token);
  CHECK(::epoll_ctl(epoll_fd_, EPOLL_CTL_MOD, fd, &event) == 0, std::strerror(errno));
}

void Loop::Unwatch(int fd) {
  epoll_event unused{};
  CHECK(::epoll_ctl(epoll_fd_, EPOLL_CTL_DEL, fd, &unused) == 0, std::strerror(errno));
}

void Loop::Wake(FdToken token) {
  AssertCurrent();
  if (!IsRegistered(token) || slots_[token.slot].woken) return;
  slots_[token.slot].woken = true;
  woken_.push_back(token);
}

}  // namespace cairn::env::posix
