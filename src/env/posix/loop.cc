#include "src/env/posix/loop.h"

#include <sys/eventfd.h>
#include <sys/random.h>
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
#include "src/env/posix/loop_seat.h"

namespace cairn::env::posix {
namespace {

// Marks the event descriptor among the tokens. No slot reaches this number.
constexpr uint64_t kWakeUpMark = ~uint64_t{0};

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
  io_timers_.Clear();
  std::exchange(turn_end_, {}).clear();
  std::vector<Job> posted;
  {
    const std::lock_guard lock(mutex_);
    posted.swap(posted_);
  }
  posted.clear();
  ::close(event_fd_);
  ::close(epoll_fd_);
}

void Loop::BecomeLane(Lane lane, Loop& main) {
  if (main.seat_ == nullptr) {
    main.seat_ = std::make_unique<LoopSeat>(main, kMainLoop, main);
    main.seat_->Awake();
  }
  StopLanes();
  seat_ = std::make_unique<LoopSeat>(*this, lane, main);
}

Lane Loop::lane() const { return seat_ != nullptr ? seat_->number : kMainLoop; }

Executor& Loop::io() { return seat_ != nullptr ? static_cast<Executor&>(*seat_) : *this; }

void Loop::Visit(bool wake) {
  LoopSeat* const visitor = LoopSeat::Current();
  if (visitor == nullptr || seat_ == nullptr || visitor == seat_.get()) [[likely]]
    return;
  DCHECK(visitor->alone, "a task uses the executor of another loop without env::Enter");
  Enter(seat_->number);
  if (wake) visitor->WakeLater(*seat_);
}

void Loop::BeforeTask(bool io) {
  if (seat_ != nullptr) seat_->BeforeTask(io);
}

void Loop::Run() {
  if (lane() != kMainLoop) seat_->Awake();
  while (!stop_.load(std::memory_order_relaxed)) RunTurn(Duration::max());
  stop_.store(false, std::memory_order_relaxed);
  // The caller goes on like a task of the main loop.
  lane() == kMainLoop ? BeforeTask(/*io=*/false) : seat_->Sleep();
}

void Loop::Stop() {
  stop_.store(true, std::memory_order_relaxed);
  const uint64_t one = 1;
  // Fails only if a 64-bit counter overflows, and then the loop is awake anyway.
  [[maybe_unused]] const ssize_t n = ::write(event_fd_, &one, sizeof one);
}

void Loop::RunTurn(Duration max_wait) {
  now_ = NowExact();
  const Time until = max_wait == Duration::max() ? Time::Never() : now_ + max_wait;
  const int ready = Wait(until);
  const Time began = now_ = NowExact();
  {
    const std::lock_guard lock(mutex_);
    asleep_ = false;
    running_.swap(posted_);
  }
  // Turn-end tasks from other loops run before posts and timers, as they would with one loop.
  if (seat_ != nullptr) RunTurnEnd();
  // Takes the wakes requested before this turn. Wakes requested by the handlers below belong to the
  // next turn.
  waking_.swap(woken_);
  for (int i = 0; i < ready; ++i) {
    const epoll_event event = events_[static_cast<size_t>(i)];
    if (event.data.u64 != kWakeUpMark) Dispatch(Unpack(event.data.u64), event.events);
  }
  RunWoken();
  // Posts are to a lane what sockets are to others.
  if (lane() != kMainLoop) RunPosted();
  RunTimers(timers_, began);
  RunTimers(io_timers_, began);
  RunPosted();
  RunTurnEnd();
}

int Loop::Wait(Time until) {
  bool work_waits = !woken_.empty() || !turn_end_.empty();
  {
    const std::lock_guard lock(mutex_);
    if (!posted_.empty()) work_waits = true;
    // From here on Post writes to the event descriptor, so the loop cannot sleep through a task.
    asleep_ = !work_waits;
  }
  const Time wake = work_waits ? now_ : std::min({until, timers_.Next(), io_timers_.Next()});
  const Duration timeout =
      wake == Time::Never() ? Duration::max() : std::max(wake - now_, Duration(0));
  if (seat_ == nullptr) return WaitForEvents(timeout);
  seat_->Sleep();
  const int ready = WaitForEvents(timeout);
  seat_->Awake();
  return ready;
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
      n = ::epoll_pwait2(epoll_fd_, events_.data(), capacity, &t, nullptr);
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
  if (seat_ != nullptr && IsRegistered(token)) seat_->BeforeTask(slots_[token.slot].io);
  dispatched_ = token;
  if (IsRegistered(token)) slots_[token.slot].handler->OnReady(events);
  dispatched_ = {};
}

void Loop::RunWoken() {
  for (const FdToken token : waking_) {
    if (!IsRegistered(token)) continue;
    slots_[token.slot].woken = false;
    Dispatch(token, 0);
  }
  waking_.clear();
}

void Loop::RunTimers(TimerQueue& timers, Time began) {
  // Runs only timers scheduled before now. A timer that reschedules itself without delay could
  // otherwise keep the turn from ending. Schedule never accepts a time before now_, so such a timer
  // sorts after all others.
  const uint64_t limit = timers.next_sequence();
  // A wait for the lanes advances now_. But timers must not overtake what has arrived meanwhile.
  while (timers.Next() <= began) {
    BeforeTask(&timers == &io_timers_);
    Task task = timers.PopDue(began, limit);
    if (!task) return;
    task();
  }
}

void Loop::RunPosted() {
  for (Job& job : running_) {
    BeforeTask(job.io);
    std::exchange(job.task, Task())();
  }
  running_.clear();
}

void Loop::RunTurnEnd() {
  for (size_t i = 0; i < turn_end_.size(); ++i) {
    BeforeTask(turn_end_[i].io);
    Task task = std::move(turn_end_[i].task);  // the vector may reallocate while the task runs
    task();
  }
  turn_end_.clear();
}

// Another loop may have slept for long, so a task always gets the time of its own turn.
Time Loop::Now() const {
  const LoopSeat* const caller = LoopSeat::Current();
  return caller != nullptr && seat_ != nullptr ? caller->loop_.now_ : now_;
}

Random& Loop::random() {
  const LoopSeat* const caller = LoopSeat::Current();
  return caller != nullptr && seat_ != nullptr ? caller->loop_.random_ : random_;
}

Time Loop::NowExact() const { return Time{ReadClock(CLOCK_MONOTONIC)}; }

Time Loop::BootTime() const { return Time{ReadClock(CLOCK_BOOTTIME)}; }

int64_t Loop::UnixNanos() const { return ReadClock(CLOCK_REALTIME).count(); }

void Loop::FillSecret(std::span<char> bytes) { FillFromSystem(bytes); }

void Loop::PostJob(Job&& job) {
  LoopSeat* const caller = LoopSeat::Current();
  std::unique_lock lock(mutex_);
  posted_.push_back(std::move(job));
  if (!asleep_) return;
  if (caller != nullptr && seat_ != nullptr) return caller->WakeLater(*seat_);
  WakeUp(std::move(lock));
}

void Loop::WakeUp(std::unique_lock<std::mutex> lock) {
  if (!std::exchange(asleep_, false)) return;
  lock.unlock();
  const uint64_t one = 1;
  CHECK(::write(event_fd_, &one, sizeof one) == sizeof one, std::strerror(errno));
}

void Loop::AddTurnEnd(Job&& job) {
  Visit(/*wake=*/true);
  turn_end_.push_back(std::move(job));
}

TimerId Loop::AddTimer(TimerQueue& timers, Time at, Task&& task) {
  Visit(/*wake=*/true);
  return timers.Add(std::max(at, now_), std::move(task));
}

bool Loop::CancelTimer(TimerQueue& timers, TimerId id) {
  if (id == TimerId()) return false;
  Visit(/*wake=*/false);
  return timers.Cancel(id);
}

std::unique_ptr<Worker> Loop::NewWorker(std::string_view name, Priority priority) {
  return (seat_ != nullptr ? seat_->workers() : workers_).NewWorker(*this, name, priority);
}

FdToken Loop::Register(FdHandler* handler) {
  Visit(/*wake=*/false);
  const uint32_t index = TakeSlot(slots_, free_slots_);
  slots_[index].handler = handler;
  return {index, slots_[index].generation};
}

void Loop::Unregister(FdToken token) {
  Visit(/*wake=*/false);
  if (!IsRegistered(token)) return;
  Slot& slot = slots_[token.slot];
  slot.handler = nullptr;
  slot.woken = slot.io = false;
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
  Visit(/*wake=*/true);
  if (!IsRegistered(token) || slots_[token.slot].woken) return;
  slots_[token.slot].woken = true;
  woken_.push_back(token);
}

}  // namespace cairn::env::posix
