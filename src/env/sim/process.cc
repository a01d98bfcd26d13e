#include "src/env/sim/process.h"

#include <algorithm>
#include <deque>
#include <optional>
#include <utility>

#include "src/base/checksum.h"
#include "src/base/slots.h"
#include "src/env/sim/fiber.h"
#include "src/env/sim/world.h"

namespace cairn::env::sim {
namespace {

// Limits a turn, because an endless one would hang the run instead of failing it.
constexpr size_t kMaxTasksInTurn = 1'000'000;

// Wall clocks start here: 2024-01-01.
constexpr int64_t kUnixStart = 1'704'067'200'000'000'000;

}  // namespace

class SimWorker final : public Worker {
 public:
  SimWorker(Process& process, uint32_t number, bool blocks) : process_(process), number_(number) {
    ++process_.objects;
    if (blocks) fiber_.emplace(process_, [this] { ScheduleNext(); });
  }
  ~SimWorker() override {
    fiber_.reset();
    process_.workers_[number_] = nullptr;
    --process_.objects;
  }

  void Run(Task work, Task done) override {
    if (!process_.alive()) return;
    jobs_.push_back({std::move(work), std::move(done)});
    if (jobs_.size() == 1) ScheduleNext();
  }

  void ScheduleNext() {
    World& world = process_.world();
    world.Push(process_.Moment() + Upto(world.timing_, world.options_.worker_start_max),
               World::Kind::kWork, process_.serial_, number_, 0);
  }

  // False: the job sleeps, and goes on with a later call.
  bool Work() {
    if (fiber_) return fiber_->Run(jobs_.front().work);
    jobs_.front().work();
    return true;
  }

  struct Job {
    Task work;
    Task done;
  };
  std::deque<Job> jobs_;  // the first one is running

 private:
  Process& process_;
  uint32_t number_;
  std::optional<SimFiber> fiber_;
};

Process::Process(Host& host, uint64_t serial, Random random, Process* main, Lane lane)
    : host_(host),
      main_(main != nullptr ? *main : *this),
      core_(lane != kMainLoop ? main_ : *this),
      lane_(lane),
      serial_(serial),
      random_(random),
      own_clock_(Upto(random_, seconds(3600))),
      files_(NewFileSystem(*this)),
      network_(NewNetwork(*this)) {
  if (lane != kMainLoop) main_.has_lanes_ = true;
  own_clock_.SetRate(world().now(), host.clock_rate_);
}

Process::~Process() = default;

// ---- Time ----

const Process& Process::Worked() const {
  return active_ != nullptr && active_->lane_ != kMainLoop ? *active_ : *this;
}

Time Process::Moment() const {
  const Process& loop = Worked();
  return loop.running_ ? world().now() + loop.spent_ : world().now();
}

Time Process::Now() const {
  AssertCurrent();
  return clock_.At(world().now());
}

Time Process::NowExact() const {
  const Process& loop = Worked();
  if (loop.running_ && !loop.in_job_) loop.spent_ += world().options_.step_time;
  return clock_.At(Moment());
}

Time Process::BootTime() const { return clock_.At(Moment()) + clock_.suspended(); }

// Timers already armed fire at the time computed with the old rate. If that is too early, they are
// armed again.
void Process::SetClockRate(int64_t ppm) {
  // Time that the current turn has already seen must not repeat.
  clock_.SetRate(Seen(), ppm);
}

Time Process::Seen() const {
  Time seen = world().now();
  for (const Process* loop : loops()) seen = std::max(seen, loop->busy_until_);
  return seen;
}

int64_t Process::UnixNanos() const {
  return kUnixStart + (Moment().since_start + host_.wall_offset_).count();
}

// ---- Tasks ----

void Process::WantTurn(Duration delay) {
  if (turn_wanted_ || paused() || stopped() || !alive_) return;
  turn_wanted_ = true;
  World& w = world();
  Time at = std::max(w.now() + delay, busy_until_);
  if (in_turn_) at = Moment();
  w.Push(std::max(at, stalled_until_), World::Kind::kTurn, serial_, 0, 0);
}

void Process::Enqueue(Item item) {
  inbox_.push_back(std::move(item));
  if (!in_turn_) WantTurn();  // a running turn requests the next one when it ends
}

void Process::Post(Task task) {
  if (!alive_) return;
  for (const Process* from : loops()) {
    if (from != this && from->in_turn_) return EnqueueLater(std::move(task), from->Moment());
  }
  Enqueue({std::move(task)});
}

// Each event takes the oldest task, so that the delays do not change the order. Lanes rely on the order
// among all senders, and a slow one must not hold up the others. So there a task arrives at the moment
// when it was sent, and only the wake-up is late.
void Process::EnqueueLater(Task task, Time sent) {
  World& w = world();
  const Duration delay = Upto(w.timing_, w.options_.worker_start_max);
  const Duration wake_up = main_.has_lanes_ ? delay : Duration(0);
  arriving_.emplace(main_.has_lanes_ ? sent : Time(), std::move(task));
  w.At(sent + (delay - wake_up), [&w, serial = serial_, wake_up] {
    Process* const loop = w.Living(serial);
    if (loop == nullptr) return;
    if (!loop->arriving_.empty())
      loop->inbox_.push_back(
          {std::move(loop->arriving_.extract(loop->arriving_.begin()).mapped())});
    if (!loop->inbox_.empty()) loop->WantTurn(wake_up);
  });
}

// Observers and other hosts may look at anything.
bool Process::IsCurrent() const {
  const Process* const active = main_.active_;
  return active == nullptr || active == this || !active->in_turn_ || stopped() || !alive_ ||
         main_.inspecting_;
}

void Process::AtTurnEnd(Task task) {
  if (!alive_) return;
  AssertCurrent();
  turn_end_.push_back(std::move(task));
  if (!in_turn_) WantTurn();
}

TimerId Process::Schedule(Time at, Task task) {
  if (!alive_) return {};
  AssertCurrent();
  const uint32_t slot = TakeSlot(timers_, free_timers_);
  Timer& timer = timers_[slot];
  timer.task = std::move(task);
  timer.at = at;
  timer.waiting = true;
  ++timer.generation;
  if (at < Time::Never()) Arm(slot);
  return TimerId{(static_cast<uint64_t>(timer.generation) << 32) | slot};
}

void Process::Arm(uint32_t slot) {
  const Timer& timer = timers_[slot];
  const Time now = Moment();
  const Time at = timer.at <= clock_.At(now) ? now : std::max(clock_.When(timer.at), now);
  world().Push(at, World::Kind::kTimer, serial_, slot, timer.generation);
}

bool Process::Cancel(TimerId id) {
  const uint32_t slot = static_cast<uint32_t>(id.value);
  const uint32_t generation = static_cast<uint32_t>(id.value >> 32);
  if (generation == 0 || slot >= timers_.size()) return false;
  AssertCurrent();
  Timer& timer = timers_[slot];
  if (!timer.waiting || timer.generation != generation) return false;
  timer.waiting = false;
  free_timers_.push_back(slot);
  Task withdrawn = std::exchange(timer.task, nullptr);  // its destructor may call us
  return true;
}

void Process::RunTask(Task& task) {
  if (core_.crash_at_task_ > 0 && --core_.crash_at_task_ == 0) {
    Crash(core_.task_crash_kind_);
    return;
  }
  Spend(world().options_.task_time);
  task();
  if (main_.has_lanes_) task = nullptr;  // its destructor must keep to this loop too
}

void Process::RunItem(Item& item) {
  if (item.timer == UINT32_MAX) {
    RunTask(item.task);
    return;
  }
  Timer& timer = timers_[item.timer];
  if (!timer.waiting || timer.generation != item.generation) return;
  if (clock_.At(Moment()) < timer.at) return Arm(item.timer);
  timer.waiting = false;
  free_timers_.push_back(item.timer);
  Task task = std::exchange(timer.task, nullptr);
  RunTask(task);
}

void Process::RunTurn() {
  turn_wanted_ = false;
  if (paused()) return;  // Resume requests a new one
  if (world().now() < std::max(busy_until_, stalled_until_)) {
    WantTurn();
    return;
  }
  in_turn_ = running_ = true;
  main_.active_ = this;
  world().running_ = &host_;
  spent_ = Upto(world().timing_, world().options_.turn_time_max);
  std::vector<Item> batch = std::move(inbox_);
  inbox_.clear();
  // Like the real loop: a late loop first handles what arrived meanwhile and then its timers,
  // however long they have been due.
  for (const bool timers : {false, true}) {
    for (Item& item : batch) {
      if (alive_ && (item.timer != UINT32_MAX) == timers) RunItem(item);
    }
  }
  RunTurnEnd();
  busy_until_ = Moment();
  in_turn_ = running_ = false;
  main_.active_ = nullptr;
  world().running_ = nullptr;
  World& w = world();
  w.Mix(static_cast<uint64_t>(spent_.count()));
  if (w.observer_) w.observer_(host_);
  if (alive_ && (!inbox_.empty() || !turn_end_.empty())) WantTurn();
  batch.clear();
  if (inbox_.empty()) inbox_.swap(batch);  // the next turn reuses the memory
}

void Process::RunTurnEnd() {
  for (size_t next = 0; next < turn_end_.size() && alive_; ++next) {
    CHECK_LT(next, kMaxTasksInTurn);
    Task task = std::move(turn_end_[next]);
    RunTask(task);
  }
  if (alive_) turn_end_.clear();
}

void Process::Pause() { paused_ = true; }

void Process::Suspend() {
  paused_ = true;
  clock_.Stop(Seen());
}

void Process::Resume() {
  if (!paused_) return;
  paused_ = false;
  clock_.Go(world().now());
  for (Process* loop : loops()) {
    if (!loop->inbox_.empty() || !loop->turn_end_.empty()) loop->WantTurn();
    for (const uint32_t worker : std::exchange(loop->held_work_, {})) {
      world().Push(world().now(), World::Kind::kWork, loop->serial_, worker, 0);
    }
  }
}

// ---- Side loops ----

Process& Process::AddLoop(Lane lane) {
  World& w = world();
  const uint64_t serial = ++w.last_serial_;
  auto& loop = w.processes_[serial] =
      std::make_unique<Process>(host_, serial, random_.Fork(), this, lane);
  loop->alive_ = alive_;
  loop->StallForEver();
  loops_.push_back(loop.get());
  return *loop;
}

void Process::RemoveLoop(Process& loop) {
  loop.StallForEver();
  loop.DropTasks();
  std::erase(loops_, &loop);
  world().processes_.erase(loop.serial());
}

void Process::StallFor(Duration time) {
  stalled_until_ = world().now() + time;
  if (!inbox_.empty() || !turn_end_.empty()) WantTurn();
}

// ---- Workers ----

std::unique_ptr<Worker> Process::NewWorker(std::string_view name, Priority) {
  auto worker = std::make_unique<SimWorker>(*this, static_cast<uint32_t>(workers_.size()),
                                            name.starts_with("backup"));
  workers_.push_back(worker.get());
  return worker;
}

void Process::RunWork(uint32_t number) {
  SimWorker* worker = workers_[number];
  if (worker == nullptr) return;
  if (paused()) {
    held_work_.push_back(number);
    return;
  }
  running_ = in_job_ = true;
  main_.active_ = this;
  world().running_ = &host_;
  spent_ = {};
  const bool ended = worker->Work();
  World& w = world();
  const Time end = Moment();
  running_ = in_job_ = false;
  main_.active_ = nullptr;
  w.running_ = nullptr;
  w.Mix(static_cast<uint64_t>(spent_.count()));
  if (w.observer_) w.observer_(host_);
  if (alive_ && ended) w.Push(end, World::Kind::kWorkDone, serial_, number, 0);
}

void Process::FinishWork(uint32_t number) {
  SimWorker* worker = workers_[number];
  if (worker == nullptr) return;
  // If the worker is destroyed before the loop runs this, `done` is dropped.
  auto finished = std::make_shared<SimWorker::Job>(std::move(worker->jobs_.front()));
  worker->jobs_.pop_front();
  if (!worker->jobs_.empty()) worker->ScheduleNext();
  Enqueue({[this, number, finished] {
    if (workers_[number] != nullptr && finished->done) finished->done();
  }});
}

// ---- Death ----

void Process::CrashAtFileOperation(uint64_t n, CrashKind kind) {
  crash_at_file_operation_ = n;
  file_crash_kind_ = kind;
}

void Process::FailFileOperation(uint64_t n) {
  crash_at_file_operation_ = n;
  file_crash_kind_.reset();
}

void Process::CrashAtTask(uint64_t n, CrashKind kind) {
  core_.crash_at_task_ = n;
  core_.task_crash_kind_ = kind;
}

void Process::Crash(CrashKind kind) {
  if (!alive_) return;
  for (Process* loop : loops()) loop->alive_ = false;
  main_.crash_kind_ = kind;
  world().someone_died_ = true;
}

bool Process::FileOperation(std::string_view kind, uint64_t detail) {
  if (!alive_) return false;
  world().Mix(Checksum(kind, detail));
  if (crash_at_file_operation_ > 0 && --crash_at_file_operation_ == 0) {
    if (file_crash_kind_) Crash(*file_crash_kind_);
    return false;
  }
  return true;
}

// What they hold may post again while it is destroyed.
void Process::DropTasks() {
  while (!arriving_.empty() || !inbox_.empty() || !turn_end_.empty() || !timers_.empty()) {
    std::exchange(arriving_, {}).clear();
    std::exchange(inbox_, {}).clear();
    std::exchange(turn_end_, {}).clear();
    free_timers_.clear();
    std::exchange(timers_, {}).clear();
  }
  CHECK_EQ(objects, 0);  // otherwise a stream, file, lock or worker has outlived its loop
}

void Process::Bury() {
  const bool power = crash_kind_ == CrashKind::kPower;
  world().Mix(power ? 0xdead : 0xdeaf);
  for (Process* loop : loops_) world().fabric_->ProcessDied(*loop, power);
  world().running_ = &host_;
  if (on_death_) std::exchange(on_death_, nullptr)();
  world().running_ = nullptr;
  DropTasks();
  CHECK_EQ(loops_.size(), 1u);  // otherwise a side loop has outlived its process
  host_.power_off_ = power;
  if (power) host_.disk_.PowerLoss();
  host_.disk_.ReleaseLocks();
}

}  // namespace cairn::env::sim
