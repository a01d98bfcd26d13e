#include "src/services/backup/wiring/helper.h"

#include <utility>

#include "src/base/wire.h"
#include "src/cluster/background/worker.h"
#include "src/cluster/member/host_view.h"
#include "src/services/backup/transfer/block_saver.h"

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
      cluster_(process) {
  host_.SetFrameHandler(kSaveRequestNotice, kSaveRequestNotice,
                        [this](NodeId from, uint8_t, const SharedBytes& payload) {
                          OnRequest(from, payload.view());
                        });
}

Helper::~Helper() {
  host_.SetFrameHandler(kSaveRequestNotice, kSaveRequestNotice, nullptr);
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

void Helper::OnRequest(NodeId from, std::string_view payload) {
  WireReader in(payload);
  const uint64_t tag = in.U64();
  auto errand = std::make_shared<Errand>();
  errand->config = config_;
  if (!in.ok() || !errand->request.ParseFromString(std::string(in.rest()))) return;
  if (config_->access.place.empty() || running_.size() >= 2 * kTransferThreads) {
    errand->reply.set_error(config_->access.place.empty() ? "it has no schedule" : "it is busy");
    return Reply(from, tag, errand->reply);
  }
  while (workers_.size() <= kTransferThreads)
    workers_.push_back(executor_.NewWorker("backup-help", env::Priority::kOrdinary));
  running_.Start(++errands_, Serve(from, tag, std::move(errand)));
}

// NOLINTNEXTLINE(performance-unnecessary-value-param): it outlasts its caller
env::Routine<> Helper::Serve(NodeId from, uint64_t tag, std::shared_ptr<Errand> errand) {
  env::Worker& saver = *workers_[1 + errands_ % kTransferThreads];
  const auto opening = background::OnWorker(*workers_[0], [this, errand] { return Open(*errand); });
  Status status = co_await opening;
  if (status.ok()) {
    const auto saving = background::OnWorker(saver, [this, errand] { return Save(*errand); });
    status = co_await saving;
  }
  if (!status.ok()) errand->reply.set_error(status.message());
  saved_bytes_ += errand->reply.bytes();
  Reply(from, tag, errand->reply);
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

void Helper::Reply(NodeId to, uint64_t tag, const blockspb::SaveReply& reply) {
  transport::Frame frame{kSaveReplyNotice, {}, {}};
  WireWriter(&frame.head).U64(tag);
  reply.AppendToString(&frame.head);
  host_.sender().Send(to, transport::Channel::kControl, std::move(frame));
}

}  // namespace cairn::backup
