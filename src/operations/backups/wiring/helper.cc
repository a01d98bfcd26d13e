#include "src/operations/backups/wiring/helper.h"

#include <utility>

#include "src/cluster/member/host_view.h"
#include "src/env/worker.h"
#include "src/operations/backups/transfer/block_saver.h"

namespace cairn::backup {

// The workers own a part of it, because their work may outlast its routine.
struct Helper::Errand {
  std::shared_ptr<const config::BackupConfig> config;
  blockspb::SaveRequest request;
  std::shared_ptr<const Repository> repository;
  blockspb::SaveReply reply;
};

Helper::Helper(const frontend::Process& process)
    : executor_(process.env.executor),
      files_(process.env.files),
      host_(process.host),
      cluster_(process),
      requests_(executor_, host_.sender(), kSaveWindow, std::bind_front(&Helper::OnRequest, this)) {
  host_.SetFrameHandler(kSaveWindow.request_kind, kSaveWindow.request_kind,
                        [this](NodeId from, uint8_t kind, const SharedBytes& payload) {
                          requests_.OnFrame(from, kind, payload.view());
                        });
}

Helper::~Helper() {
  host_.SetFrameHandler(kSaveWindow.request_kind, kSaveWindow.request_kind, nullptr);
  Stop();
}

void Helper::Use(const config::BackupConfig& config) {
  config_ = std::make_shared<const config::BackupConfig>(config);
}

void Helper::AddMetrics(frontend::MetricsText* page) const {
  page->Counter("cairn_backup_helped_bytes_total",
                "Bytes that this member has written into the repository for another's backups",
                static_cast<double>(saved_bytes_));
}

void Helper::OnRequest(blockspb::SaveRequest request, SaveEndpoint::Reply reply) {
  auto errand = std::make_shared<Errand>();
  errand->config = config_;
  errand->request = std::move(request);
  if (config_->access.place.empty() || running_.size() >= 2 * kTransferThreads) {
    errand->reply.set_error(config_->access.place.empty() ? "it has no schedule" : "it is busy");
    return reply(errand->reply);
  }
  while (workers_.size() <= kTransferThreads)
    workers_.push_back(executor_.NewWorker("backup-help", env::Priority::kOrdinary));
  running_.Start(++errands_, Serve(std::move(errand), std::move(reply)));
}

// NOLINTNEXTLINE(performance-unnecessary-value-param): it outlasts its caller
env::Routine<> Helper::Serve(std::shared_ptr<Errand> errand, SaveEndpoint::Reply reply) {
  env::Worker& saver = *workers_[1 + errands_ % kTransferThreads];
  const auto opening = env::OnWorker(*workers_[0], [this, errand] { return Open(*errand); });
  Status status = co_await opening;
  if (status.ok()) {
    const auto saving = env::OnWorker(saver, [this, errand] { return Save(*errand); });
    status = co_await saving;
  }
  if (!status.ok()) errand->reply.set_error(status.message());
  saved_bytes_ += errand->reply.bytes();
  reply(errand->reply);
}

// Once for each backup, because credentials and keys change. A failure is tried again.
Status Helper::Open(Errand& errand) {
  const BackupId id{errand.request.backup(), errand.request.run()};
  if (repository_ == nullptr || run_ != id.run) {
    const Result<Access> access = errand.config->PresentAccess(files_);
    if (!access.ok()) return access.status();
    auto opened =
        access->Open(files_, Repository::Mode::kOpen, [this] { return cluster_.stops(); });
    if (!opened.ok()) return opened.status();
    if (Status s = (*opened)->Read(id, kBegun).status(); !s.ok()) return s;
    repository_ = *std::move(opened);
    run_ = id.run;
  }
  errand.repository = repository_;
  return OkStatus();
}

Status Helper::Save(Errand& errand) {
  Result<blockspb::SaveReply> reply = SaveAsHelper(cluster_, *errand.repository, errand.request);
  if (!reply.ok()) return reply.status();
  errand.reply = *std::move(reply);
  return OkStatus();
}

}  // namespace cairn::backup
