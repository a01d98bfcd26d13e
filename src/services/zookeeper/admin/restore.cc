#include "src/services/zookeeper/admin/restore.h"

#include <utility>

#include "src/base/invalid.h"
#include "src/base/quoted.h"
#include "src/env/worker.h"
#include "src/services/zookeeper/admin/json.h"
#include "src/services/zookeeper/admin/tree_pages.h"
#include "src/services/zookeeper/import/target.h"
#include "src/services/zookeeper/tree/operation.h"
#include "src/services/zookeeper/wire/stored_owner.h"

namespace cairn::zookeeper {
namespace {

constexpr size_t kLoadBatchBytes = 64 << 10;  // of one command
// A comparison reads these nodes in one turn of the loop, perhaps from the disk.
constexpr size_t kCompareBatchBytes = 4 << 10;
// The log shares the disk, and a member stops if it cannot write its log.
constexpr uint64_t kSpareDiskBytes = 256 << 20;

Status OtherNodes() {
  return {
      StatusCode::kFailedPrecondition,
      "the tree has other nodes than this snapshot; nothing was changed. To replace them, empty "
      "it with `cairn store rm zookeeper --yes`, and run this again"};
}

int HttpStatusOf(const Status& failure) {
  switch (failure.code()) {
    case StatusCode::kDataLoss:
    case StatusCode::kInvalidArgument:
      return 400;
    case StatusCode::kFailedPrecondition:
      return 409;
    default:
      return 503;
  }
}

}  // namespace

// The call owns it. Once the file is whole, the restore goes on without its client.
class Restore::Upload final : public http::AnswerMaker {
 public:
  explicit Upload(std::weak_ptr<Restore> restore) : restore_(std::move(restore)) {}
  ~Upload() override {
    const auto restore = restore_.lock();
    if (restore && !whole_) restore->Finish({StatusCode::kCancelled, "the upload broke off"});
  }
  void OnUpload(std::string_view piece, bool last) override {
    whole_ = last;
    if (const auto restore = restore_.lock()) restore->Receive(piece, last);
  }

 private:
  const std::weak_ptr<Restore> restore_;
  bool whole_ = false;
};

std::shared_ptr<Restore> Restore::Begin(env::FileSystem& files, const std::string& folder,
                                        Service& service, http::HttpCall call) {
  const std::shared_ptr<Restore> restore(new Restore(files, folder, service, call));
  call.Attach(std::make_unique<Upload>(restore));
  return restore;
}

Restore::Restore(env::FileSystem& files, std::string folder, Service& service, http::HttpCall call)
    : files_(files),
      folder_(std::move(folder)),
      service_(service),
      call_(call),
      worker_(service.executor.NewWorker("restore", env::Priority::kOrdinary)) {
  env::OnWorker(
      *worker_, [this] { return OpenFile(); },
      [this](const Status& opened) {
        if (!opened.ok()) Finish(opened);
      });
}

Restore::~Restore() { Finish({StatusCode::kUnavailable, std::string(figures::kNotServing)}); }

Status Restore::OpenFile() {
  const std::string path = folder_ + "/zookeeper-restore.tmp";
  auto opened = files_.Open(path, env::OpenMode::kCreate);
  if (!opened.ok()) return opened.status();
  file_ = *std::move(opened);
  return files_.Remove(path);
}

Status Restore::Append(std::string_view piece) {
  if (file_ == nullptr) return {StatusCode::kInternal, "the file could not be made"};
  const Result<env::DiskSpace> space = files_.Space(folder_);
  if (!space.ok()) return space.status();
  // The store will need about as much again.
  if (space->free_bytes < file_bytes_ + kSpareDiskBytes) {
    return {StatusCode::kResourceExhausted,
            "this member's disk has no room for the file and its nodes; make room, or run `cairn "
            "import-zookeeper --snapshot FILE` on another machine"};
  }
  return file_->WriteAt(std::exchange(file_bytes_, file_bytes_ + piece.size()), piece);
}

Status Restore::ReadBatch(size_t bytes) {
  auto batch = pass_->Next(bytes);
  if (!batch.ok()) return batch.status();
  batch_ = *std::move(batch);
  return OkStatus();
}

void Restore::Receive(std::string_view piece, bool last) {
  if (finished()) return;
  env::OnWorker(
      *worker_, [this, bytes = std::string(piece)] { return Append(bytes); },
      [this, size = piece.size(), last](const Status& appended) {
        if (!appended.ok()) Finish(appended);
        if (finished()) return;
        call_.Consume(size);
        if (last) import_.Start([this] { Finish(import_.result()); });
      });
}

env::Routine<Status> Restore::Import() {
  const Status checked = co_await Pass(Stage::kChecking);
  if (!checked.ok()) co_return checked;
  if (!root_) co_return Status(StatusCode::kDataLoss, "the file has no nodes");
  const Status opened = co_await session_.emplace(service_).Open();
  if (!opened.ok()) co_return opened;

  stage_ = Stage::kLoading;  // the import may open although the write fails
  const int64_t zxid = importing::ZxidAbove(pass_->zxid()) +
                       importing::ZxidsSkippedAt(service_.executor.UnixNanos());
  const std::vector<Call> begin = {call::ImportBegin(zxid)};
  const Status begun = co_await session_->Write(begin);
  if (session_->refusal() == Error::kNotEmpty) {
    const Status compared = co_await Pass(Stage::kComparing);
    if (!compared.ok()) co_return compared;
    co_return service_.copy.machine.nodes() + swept_ <= pass_->nodes() ? OkStatus() : OtherNodes();
  }
  if (!begun.ok()) co_return begun;

  const Status loaded = co_await Pass(Stage::kLoading);
  if (!loaded.ok()) co_return loaded;
  if (Status s = pass_->CheckNodes(service_.copy.machine.nodes()); !s.ok()) co_return s;
  // The end alone would also succeed after another restore has taken over and finished.
  const std::vector<Call> end = {*root_, call::ImportEnd(zxid)};
  co_return co_await session_->Write(end);
}

env::Routine<Status> Restore::Pass(Stage stage) {
  stage_ = stage;
  pass_.emplace(*file_);
  const size_t bytes = stage == Stage::kComparing ? kCompareBatchBytes : kLoadBatchBytes;
  const auto read_batch = [this, bytes] { return ReadBatch(bytes); };
  for (;;) {
    Status status = co_await env::OnWorker(*worker_, read_batch);
    if (!status.ok() || batch_.empty()) co_return status;
    if (!root_) root_ = batch_.front();
    if (stage == Stage::kLoading) {
      status = co_await session_->Write(std::move(batch_));
    } else {
      status = stage == Stage::kChecking ? CheckSizes() : Compare();
    }
    if (!status.ok()) co_return status;
  }
}

// No client could have written a larger node here.
Status Restore::CheckSizes() const {
  for (const Call& call : batch_) {
    JuteReader body(call.body);
    const Operation node = ReadOperation(call.op, body);
    const size_t bytes = node.path.size() + node.data.value_or("").size();
    if (bytes <= service_.options.max_frame_bytes) continue;
    return Invalid("the node " + Quoted(node.path) +
                   " is too large; set --zookeeper-max-frame-bytes to at least " +
                   std::to_string(call.body.size()));
  }
  return OkStatus();
}

Status Restore::Compare() {
  if (!service_.sound()) return {StatusCode::kUnavailable, std::string(figures::kNotServing)};
  for (const Call& call : batch_) {
    JuteReader body(call.body);
    const Operation saved = ReadOperation(call.op, body);
    bool same = false;
    Node node;
    const auto found = service_.reader.Read(saved.path, {}, &node, [&](const NodeRecord& record) {
      same = record.data == saved.data && (record.acl.empty() ? kOpenAcl : record.acl) == saved.acl;
    });
    if (found == Reader::Found::kFailed) {
      service_.copy.read_failed(service_.reader.failure());
      return {StatusCode::kUnavailable, std::string(figures::kNotServing)};
    }
    // The sweeper may have deleted a container or a TTL node since the first restore.
    if (found == Reader::Found::kNo && TtlOfOwner(saved.stat.ephemeral_owner)) {
      ++swept_;
      continue;
    }
    const Stat stat = node.ToStat();
    same = same && stat.mzxid == saved.stat.mzxid && stat.aversion == saved.stat.aversion;
    if (found != Reader::Found::kYes || !same) return OtherNodes();
  }
  return OkStatus();
}

void Restore::Finish(const Status& status) {
  const Stage last = std::exchange(stage_, Stage::kFinished);
  if (last == Stage::kFinished) return;
  if (status.ok()) {
    log::Info("ZooKeeper's tree is restored from a snapshot", {{"nodes", pass_->nodes()}});
    Reply(call_, figures::Success("restore", {{"last_zxid", pass_->zxid()}}));
  } else {
    std::string why = status.message();
    if (last == Stage::kLoading)
      why += ". Clients may be unable to write until a restore has finished";
    log::Warn("a restore of ZooKeeper's tree has failed", {{"error", why}});
    Reply(call_, figures::Failure(HttpStatusOf(status), "restore", why));
  }
  if (session_) session_->Close();
  // It takes a while to free the blocks of a large file.
  worker_->Run(
      [this] {
        pass_.reset();
        file_.reset();
      },
      [] {});
}

}  // namespace cairn::zookeeper
