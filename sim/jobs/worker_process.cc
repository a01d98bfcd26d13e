#include "sim/jobs/worker_process.h"

#include <utility>

#include "src/services/jobs/records/calls.h"

namespace cairn::sim::batch {
namespace {

using env::milliseconds;

// A task has four attempts, and all jobs but the doomed ones must succeed.
constexpr int kMostFlakyFailures = 3;

// As if an archive were unpacked, and the reducer had temporary files. A worker has room for the maps
// of two such jobs, but then for the reduce of neither.
Status TakeMuchDisk(env::FileSystem& files, const jobs::AttemptSetup& setup) {
  const std::string unpacked = setup.job_folder + "/unpacked";
  if (!files.Exists(unpacked)) {
    if (Status s = setup.charge(unpacked, 4 << 20); !s.ok()) return s;
    if (!files.CreateDirectories(unpacked).ok()) static_cast<void>(setup.charge(unpacked, 0));
  }
  return setup.charge(setup.folder, setup.task.is_map ? 0 : 9 << 20);
}

class PlannedPrograms final : public jobs::AttemptPrograms {
 public:
  PlannedPrograms(env::sim::Process& process, Shared& shared, Plan& plan,
                  const jobs::AttemptSetup& setup)
      : process_(process),
        shared_(shared),
        plan_(plan),
        job_(setup.task.job),
        task_(jobs::TaskName(setup.task)),
        log_bytes_(OneOf<size_t>(process.random(), {0, 0, 0, 10, 2000})),
        functions_(std::bind_front(&PlannedPrograms::Run, this),
                   plan.job.buffers.buffer_bytes / 2 + 1, plan.warning) {}

  Result<std::unique_ptr<jobs::Program>> Start(jobs::Role role,
                                               const jobs::Progress& progress) override {
    return functions_.Start(role, progress);
  }
  std::string Stderr() const override { return std::string(log_bytes_, 'e'); }
  std::string ReportedStatus() const override { return task_; }

  // Those of bulky jobs are not kept, because each of their attempts must ask for the disk.
  bool Reset() override { return !plan_.bulky && process_.random().Chance(0.9); }
  void Continue(const jobs::AttemptSetup& setup) override {
    ++shared_.counts["kept sandboxes"];
    if (setup.task.job != job_ || (has_failed_ && setup.spec.max_skipped_records == 0)) {
      shared_.violations.Report("sandbox", jobs::AttemptName(setup.task) + " has that of " + task_);
    }
    task_ = jobs::TaskName(setup.task);
    has_run_ = false;
  }

 private:
  Result<std::string> Run(jobs::Role role, std::string_view input, jobs::Counters& counters) {
    Random& random = process_.random();
    Result<std::string> output = plan_.job.programs(role, input, counters);
    if (std::exchange(has_run_, true)) return output;
    if (plan_.slow) {
      process_.Spend(env::sim::Upto(random, milliseconds(random.Chance(0.1) ? 1500 : 150)));
    }
    if (!plan_.flaky || random.Chance(0.7) || plan_.failures[task_] == kMostFlakyFailures) {
      return output;
    }
    ++plan_.failures[task_];
    has_failed_ = true;
    return Status(StatusCode::kAborted, "flaky");
  }

  env::sim::Process& process_;
  Shared& shared_;
  Plan& plan_;
  const std::string job_;
  std::string task_;
  const size_t log_bytes_;
  bool has_run_ = false;
  bool has_failed_ = false;
  jobs::FunctionPrograms functions_;
};

}  // namespace

class WorkerProcess::TappedClient final : public objects::Client {
 public:
  TappedClient(objects::Client& real, Tap tap) : real_(real), tap_(std::move(tap)) {}

  void Read(catalogpb::Read read, objects::Done<catalogpb::ReadReply> done) override {
    tap_.on_step();
    real_.Read(std::move(read), std::move(done));
  }
  void AskLeader(std::string query, objects::Done<std::string> done) override {
    jobspb::Beat beat;
    CHECK(beat.ParseFromString(query.substr(1)));
    tap_.on_beat(beat);
    real_.AskLeader(std::move(query),
                    [this, done = std::move(done)](Result<std::string> orders) mutable {
                      if (orders.ok() && !orders->empty()) tap_.on_step();
                      done(std::move(orders));
                    });
  }
  void Propose(std::string command, objects::Done<std::string> done) override {
    jobspb::Command parsed;
    CHECK(parsed.ParseFromString(command.substr(1)) && parsed.has_report());
    tap_.on_step();
    real_.Propose(std::move(command), [this, report = parsed.report(),
                                       done = std::move(done)](Result<std::string> bytes) mutable {
      const Result<jobspb::Reply> reply = jobs::DecodeJobsReply(bytes);
      if (reply.ok()) tap_.on_verdict(report, reply->verdict());
      done(std::move(bytes));
    });
  }

  // A worker needs none of these.
  void Attach(replica::Replica&, mvcc::Store&, mvcc::SortedFiles*,
              const membership::MajorityClock&) override {
    CHECK(false);
  }
  void SetServes(bool) override { CHECK(false); }
  void Detach() override { CHECK(false); }
  bool serves() const override { return real_.serves(); }
  void Write(catalogpb::Write, objects::Done<catalogpb::WriteReply>) override { CHECK(false); }
  void SetSession(objects::Session*) override { CHECK(false); }
  void ReadStore(StoreReadFunction, objects::Done<std::string>) override { CHECK(false); }

 private:
  objects::Client& real_;
  const Tap tap_;
};

WorkerProcess::WorkerProcess(env::sim::Process& process, Shared& shared,
                             const objects::RemoteOptions& remote, uint32_t slots,
                             uint64_t memory_bytes, Tap tap)
    : process_(process),
      shared_(shared),
      remote_(objects::Remote::Make(process.env(), remote)),
      server_(remote_->port()),
      client_(std::make_unique<TappedClient>(remote_->writer().client, std::move(tap))) {
  const std::string& name = process.host().name();
  const Result<env::Address> address = server_.Listen({name + ":2391"});
  const objects::Writer real = remote_->writer();
  // A dead process removes nothing, which is no reason for a warning.
  const auto remove = [&process](const std::string& path) {
    const Status removed = env::RemoveTree(process.env().files, path);
    return process.alive() ? removed : OkStatus();
  };
  auto made =
      jobs::Worker::Make({real.env, *client_, real.session, real.extents}, remote_->port(), server_,
                         {.name = name,
                          .folder = std::string(kScratchFolder),
                          .slots = slots,
                          .memory_bytes = memory_bytes,
                          .disk_bytes = 16 << 20,
                          .make_programs = std::bind_front(&WorkerProcess::MakePrograms, this),
                          .remove_tree = remove,
                          .buffers = shared.buffers,
                          .timeout = env::seconds(1)});
  if (!made.ok() || !address.ok()) {
    process.Crash(env::sim::CrashKind::kProcess);
    return;
  }
  worker_ = *std::move(made);
  worker_->SetPlace(*address, remote.token.name);
}

WorkerProcess::~WorkerProcess() = default;

void WorkerProcess::Leave() {
  worker_->Leave([this] {
    worker_.reset();
    process_.Crash(env::sim::CrashKind::kProcess);
  });
}

Result<std::unique_ptr<jobs::AttemptPrograms>> WorkerProcess::MakePrograms(
    const jobs::AttemptSetup& setup) {
  Plan& plan = shared_.plans.at(std::stoul(setup.spec.name));
  env::FileSystem& files = process_.env().files;
  static_cast<void>(files.Open(setup.folder + "/left by a program", env::OpenMode::kCreate));
  if (Status s = plan.bulky ? TakeMuchDisk(files, setup) : OkStatus(); !s.ok()) {
    ++shared_.counts["attempts without room"];
    return s;
  }
  if (!plan.shipped.empty()) {
    ++shared_.counts["shipped files"];
    if (process_.host().disk().Peek(setup.shipped.at(0).path) != plan.shipped) {
      shared_.violations.Report("shipped", jobs::AttemptName(setup.task) + " lacks its file");
    }
  }
  return std::unique_ptr<jobs::AttemptPrograms>(
      std::make_unique<PlannedPrograms>(process_, shared_, plan, setup));
}

}  // namespace cairn::sim::batch
