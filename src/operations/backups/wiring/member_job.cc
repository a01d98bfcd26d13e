#include "src/operations/backups/wiring/member_job.h"

#include <utility>

#include "src/cluster/member/host_view.h"
#include "src/cluster/monitor/background.h"
#include "src/env/worker.h"

namespace cairn::backup {

MemberJob::MemberJob(const frontend::Process& process, std::string name, Pass pass,
                     std::function<void()> before_pass)
    : host_(process.host),
      cluster_(process),
      pass_(std::move(pass)),
      before_pass_(std::move(before_pass)),
      worker_(process.env.executor.NewWorker("backup", env::Priority::kOrdinary)),
      runner_(host_.executor(), "", env::milliseconds(250),
              [this] { job_.Advance(cluster_.TakeBytes()); }),
      job_(runner_, std::move(name), "bytes", std::bind_front(&MemberJob::Run, this),
           [this] { return !stopped_; }) {}

void MemberJob::Stop() {
  stopped_ = true;
  cluster_.Stop();
}

void MemberJob::Restart() {
  cluster_.Stop();
  job_.RunSoon();
}

void MemberJob::Wake() {
  woken_ = true;
  job_.RunSoon();
  job_.Poll();
}

void MemberJob::Describe(cairnpb::Vitals* vitals) const {
  background::JobReports reports;
  runner_.AddReports(&reports);
  monitor::AddBackground(reports, vitals);
}

env::Routine<Status> MemberJob::Run(background::Job& job) {
  cluster_.Resume();
  woken_ = false;
  if (before_pass_) before_pass_();
  const NodeId leader = host_.group().replica().leader();
  turn_ = {.has_leader = leader != NodeId(), .leads = leader == host_.self()};
  for (const membership::Member& member : host_.group().cluster().Members())
    turn_.rank += member.id < host_.self() ? 1 : 0;
  const auto passing = env::OnWorker(*worker_, [this] { return pass_(cluster_, turn_); });
  const Status status = co_await passing;
  if (cluster_.stops()) co_return OkStatus();
  if (woken_) turn_.pause = env::Duration(0);
  if (turn_.pause) job.PauseFor(*turn_.pause);
  co_return status;
}

}  // namespace cairn::backup
