#include "src/services/jobs/worker/worker.h"

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "src/base/lifetime.h"
#include "src/services/jobs/records/calls.h"
#include "src/services/jobs/records/limits.h"
#include "src/services/jobs/worker/attempt.h"
#include "src/services/jobs/worker/map_server.h"

namespace cairn::jobs {
namespace {

// Nothing else in the folder is touched, in case it is not the worker's alone.
std::string ScratchRootOf(const WorkerOptions& options) { return options.folder + "/cairn-jobs"; }

// It follows the rules in records/calls.h.
class BeatingWorker final : public Worker {
 public:
  BeatingWorker(const objects::Writer& writer, objects::Port& port, objects::DataNode& server,
                const WorkerOptions& options, std::unique_ptr<env::FileLock> lock)
      : lock_(std::move(lock)),
        context_{writer.env.executor, writer, options, ScratchRootOf(options),
                 objects::Caller(port)},
        server_(port, server, context_.files, *context_.keeper,
                std::bind_front(&BeatingWorker::FindMapFile, this)),
        review_(context_.executor, [this] { Review(); }) {
    slots_.reserve(options.slots);
    while (slots_.size() < options.slots) {
      slots_.push_back({KeptPrograms(context_.options),
                        context_.executor.NewWorker("slot", env::Priority::kOrdinary)});
    }
  }

  ~BeatingWorker() override {
    for (const auto& [id, attempt] : attempts_) attempt->Cancel();
    for (WorkerSlot& slot : slots_) slot.thread.reset();
    context_.keeper.reset();
    slots_.clear();
    attempts_.clear();
    RemoveWorkerFolder(context_.options, context_.root);
  }

  void SetPlace(env::Address address, std::string near) override {
    context_.address = std::move(address);
    near_ = std::move(near);
    BeatSoon();
  }

  size_t running() const override { return attempts_.size(); }

  void Leave(env::Task done) override {
    leaving_ = true;
    left_ = std::move(done);
    Forget();
    BeatSoon();
  }

 private:
  const KeptMapFile* FindMapFile(uint64_t job, uint64_t attempt) const {
    const auto found = jobs_.find(job);
    return found == jobs_.end() ? nullptr : found->second->FindMapFile(attempt);
  }

  void BeatSoon() {
    beat_due_ = true;
    review_.Request();
  }

  void Review() {
    std::erase_if(attempts_, [](const auto& attempt) { return attempt.second->ended(); });
    if (std::exchange(beat_due_, false)) beat_.emplace(SendBeat()).Start();
  }

  // Returns whether the session is another than before.
  bool FollowSession() {
    const uint64_t session = context_.writer.session.id().value;
    if (std::exchange(session_, session) == session) return false;
    Forget();
    if (context_.writer.session.keyring() != nullptr) context_.files.Begin(context_.executor);
    return true;
  }

  void Forget() {
    for (const auto& [id, attempt] : attempts_) attempt->Abandon();
    while (!jobs_.empty()) EndJob(jobs_.begin()->first);
  }

  // Its attempts are abandoned, so they return their programs before this reaches a slot's thread.
  void EndJob(uint64_t id) {
    const auto job = jobs_.extract(id);
    if (!job) return;
    for (WorkerSlot& slot : slots_) {
      slot.thread->Run(
          [&programs = slot.programs, folder = job.mapped()->folder()] { programs.EndJob(folder); },
          [] {});
    }
  }

  // The next beat cancels this one, so only the orders for the latest are obeyed.
  env::Routine<> SendBeat() {
    FollowSession();
    ++sequence_;
    if (session_ != 0 && !context_.address.text.empty()) {
      const env::Future<Result<std::string>> answered;
      context_.writer.client.AskLeader(EncodeBeat(MakeBeat()), answered.Setter());
      const Result<std::string> bytes = co_await answered;
      const Result<jobspb::Orders> orders = DecodeOrders(bytes);
      if (!orders.ok()) context_.NoteOutage("the planner does not answer", orders.status());
      if (orders.ok() && !leaving_) {
        if (!FollowSession()) Obey(*orders);
        co_return BeatSoon();
      }
    }
    if (!leaving_) {
      co_await env::Sleep(context_.executor, context_.options.retry);
      BeatSoon();
    } else if (!beat_due_ && left_ != nullptr) {
      // A worker that leaves has now done all that it can.
      context_.executor.Post(lifetime_.Guard(std::exchange(left_, nullptr)));
    }
  }

  jobspb::Beat MakeBeat() const {
    jobspb::Beat beat;
    beat.set_session(session_);
    beat.set_sequence(sequence_);
    beat.set_name(context_.options.name);
    beat.set_node(near_);
    beat.set_address(context_.address.text);
    if (leaving_) return beat;
    beat.set_slots(context_.options.slots);
    beat.set_memory_bytes(context_.options.memory_bytes);
    beat.set_disk_bytes(context_.disk.limit());
    for (const auto& [id, attempt] : attempts_) attempt->Describe(beat.add_running());
    for (const auto& [id, job] : jobs_) job->Describe(beat.add_jobs());
    return beat;
  }

  void Obey(const jobspb::Orders& orders) {
    for (const uint64_t job : orders.ended_jobs()) {
      for (const auto& [id, attempt] : attempts_) {
        if (attempt->job() == job) attempt->Abandon();
      }
      EndJob(job);
    }
    for (const uint64_t id : orders.cancel()) {
      if (const auto found = attempts_.find(id); found != attempts_.end()) found->second->Cancel();
    }
    for (const jobspb::Briefing& briefing : orders.briefings()) {
      if (jobs_.contains(briefing.job())) continue;
      jobs_[briefing.job()] = std::make_shared<WorkerJob>(context_, briefing);
    }
    for (const jobspb::Places& places : orders.places()) {
      const auto job = jobs_.find(places.job());
      if (job == jobs_.end()) continue;
      job->second->places().Update(places, job->second->briefing().maps());
      for (const auto& [id, attempt] : attempts_) {
        if (attempt->job() == places.job()) attempt->OnPlaces();
      }
    }
    for (const jobspb::Assignment& assignment : orders.start()) Start(assignment);
  }

  void Start(const jobspb::Assignment& assignment) {
    const auto job = jobs_.find(assignment.attempt().task().job());
    WorkerSlot* slot = FreeSlot(assignment.attempt().task().job());
    if (job == jobs_.end() || slot == nullptr || attempts_.contains(assignment.attempt().id()))
      return;
    slot->last_job = job->first;
    attempts_[assignment.attempt().id()] = std::make_unique<WorkerAttempt>(
        context_, *slot, job->second, assignment, session_,
        [this](bool urgent) { urgent ? BeatSoon() : review_.Request(); });
  }

  // If possible, one that has kept the job's programs, or else one that keeps none.
  WorkerSlot* FreeSlot(uint64_t job) {
    std::set<const env::Worker*> taken;
    for (const auto& [id, attempt] : attempts_) {
      if (attempt->takes_slot()) taken.insert(&attempt->thread());
    }
    WorkerSlot* free = nullptr;
    for (WorkerSlot& slot : slots_) {
      if (taken.contains(slot.thread.get())) continue;
      if (slot.last_job == job) return &slot;
      if (free == nullptr || !jobs_.contains(slot.last_job)) free = &slot;
    }
    return free;
  }

  const std::unique_ptr<env::FileLock> lock_;
  WorkerContext context_;
  MapServer server_;
  std::vector<WorkerSlot> slots_;
  std::map<uint64_t, std::shared_ptr<WorkerJob>> jobs_;
  std::map<uint64_t, std::unique_ptr<WorkerAttempt>> attempts_;
  std::string near_;
  uint64_t session_ = 0;
  uint64_t sequence_ = 0;
  bool beat_due_ = false;
  bool leaving_ = false;
  env::Task left_;
  std::optional<env::Routine<>> beat_;
  env::TurnTask review_;
  Lifetime lifetime_;
};

}  // namespace

Result<std::unique_ptr<Worker>> Worker::Make(const objects::Writer& writer, objects::Port& port,
                                             objects::DataNode& server, WorkerOptions options) {
  CHECK(options.make_programs != nullptr);
  if (options.slots < 1 || options.slots > kMaxWorkerSlots) {
    return Status(StatusCode::kInvalidArgument,
                  "a worker has 1 to " + std::to_string(kMaxWorkerSlots) + " slots");
  }
  env::FileSystem& files = writer.env.files;
  if (options.remove_tree == nullptr) {
    options.remove_tree = [&files](const std::string& path) {
      return env::RemoveTree(files, path);
    };
  }
  const std::string root = ScratchRootOf(options);
  if (Status s = files.CreateDirectories(options.folder); !s.ok()) return s;
  Result<std::unique_ptr<env::FileLock>> lock = files.Lock(root + ".lock");
  if (!lock.ok()) return lock.status();
  if (Status s = options.remove_tree(root); !s.ok()) return s;
  if (Status s = files.CreateDirectories(root); !s.ok()) return s;
  return std::unique_ptr<Worker>(
      std::make_unique<BeatingWorker>(writer, port, server, options, *std::move(lock)));
}

}  // namespace cairn::jobs
