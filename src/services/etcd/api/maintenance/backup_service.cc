#include "src/services/etcd/api/maintenance/backup_service.h"

#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "proto/etcd/rpc.pb.h"
#include "src/base/lifetime.h"
#include "src/base/log.h"
#include "src/base/proto.h"
#include "src/services/etcd/api/calls/sliced_answer.h"
#include "src/services/etcd/api/calls/stream_caller.h"
#include "src/services/frontend/etcd/errors.h"

namespace cairn::etcd {
namespace {

// Some clients refuse messages above 4 MB, unless they are told otherwise.
constexpr size_t kMostBlobBytes = 1 << 20;

// A SnapshotResponse. As in etcd, it has no header. The version is that of the database's format,
// which is only named from etcd 3.6 on.
std::string Encode(uint64_t remaining, std::string_view blob) {
  std::string message;
  message.reserve(blob.size() + 32);
  ProtoWriter writer(&message);
  writer.Varint(etcdserverpb::SnapshotResponse::kRemainingBytesFieldNumber, remaining);
  writer.Bytes(etcdserverpb::SnapshotResponse::kBlobFieldNumber, blob);
  return message;
}

}  // namespace

class BackupService::Call final : public http::StreamHandler, private ReaderWork {
 public:
  Call(BackupService& service, const http::CallInfo& info, http::StreamCall call)
      : ReaderWork(service.slices_, service.timeout_, call.ref()),
        service_(service),
        caller_(service.callers_, info),
        deadline_(service.methods_.Deadline(info)),
        call_(std::move(call)) {}
  ~Call() override { LeaveBackup(); }

  void OnMessage(std::string_view) override {
    if (std::exchange(asked_, true)) return;  // the method accepts one request, which is empty
    if (service_.catch_up_.done() && Judge().ok()) return Begin();
    // This member may not know yet that the caller has the role, or that anybody needs one.
    service_.methods_.CatchUp(deadline_, lifetime_.Guard([this](const Status& caught_up) {
      // If there is no leader to ask, what this member knows decides.
      if (!caught_up.ok() && !service_.catch_up_.done()) return End(ToEtcdError(caught_up));
      const Status may = Judge();
      if (!may.ok()) return End(may);
      Begin();
    }));
  }
  // Over the JSON gateway, no body is an empty request.
  void OnHalfClose() override { OnMessage({}); }
  void OnCancelled() override { LeaveBackup(); }
  void OnDrained() override {
    StopWaiting();
    if (ready_) Continue();
  }

 private:
  Status Judge() {
    if (Status s = caller_.Check(); !s.ok()) return s;
    return service_.callers_.MayAdminister(caller_.last());
  }

  void Begin() {
    if (call_.cancelled()) return;  // while it waited for the leader
    Result<std::weak_ptr<backup::Backup>> backup = service_.backups_.Begin();
    if (!backup.ok()) return End(ToEtcdError(backup.status()));
    backup_ = *std::move(backup);
    Prepare();
  }

  // Makes the next piece while the client reads the one before.
  void Prepare() {
    const auto backup = backup_.lock();
    if (backup == nullptr) return;  // the process ends
    backup->Next([this](Result<backup::Piece> piece) { OnPiece(std::move(piece)); });
  }

  void OnPiece(Result<backup::Piece> piece) {
    if (!piece.ok()) {
      log::Error("a backup has failed", {{"error", piece.status()}});
      return End(ErrorFor(piece.status()));
    }
    if (piece->bytes.empty()) {
      log::Info("a backup is complete");
      if (service_.sent_ && !call_.cancelled()) service_.sent_();
      return End(OkStatus());
    }
    ready_ = *std::move(piece);
    sent_ = 0;
    Continue();
  }

  bool RunSlice() override {
    if (!ready_ || call_.cancelled()) return false;  // with the call, the backup has ended too
    const backup::Piece& piece = *ready_;
    while (sent_ < piece.bytes.size()) {
      const std::string_view blob = std::string_view(piece.bytes).substr(sent_, kMostBlobBytes);
      if (!HasRoom(blob.size())) return false;
      sent_ += blob.size();
      call_.Send(Encode(piece.remaining + piece.bytes.size() - sent_, blob));
    }
    ready_.reset();
    Prepare();
    return false;
  }

  // The store itself may be sound: somebody may have removed the backup's files to free space.
  Status ErrorFor(const Status& why) const {
    if (why.code() != StatusCode::kDataLoss) return ToEtcdError(why);
    if (service_.check_store_) service_.check_store_();
    return Corrupt(why);
  }

  void End(const Status& status) {
    LeaveBackup();
    call_.Finish(status);
  }
  // The files that it needs may go now, even if the client is slow to take the rest.
  void LeaveBackup() {
    if (const auto backup = backup_.lock()) backup->End();
  }

  void GiveUp(const Status& why) override {
    LeaveBackup();
    call_.Abort(why);
  }

  BackupService& service_;
  StreamCaller caller_;
  const env::Time deadline_;  // for the answer to whether the caller may ask
  http::StreamCall call_;
  bool asked_ = false;
  std::weak_ptr<backup::Backup> backup_;
  std::optional<backup::Piece> ready_;  // waits for room
  size_t sent_ = 0;                     // of its bytes
  Lifetime lifetime_;
};

BackupService::BackupService(Methods& methods, const Callers& callers, env::Executor& executor,
                             mvcc::Store& store, const frontend::CatchUp& catch_up,
                             std::shared_ptr<frontend::SliceQueue> slices, env::Duration timeout,
                             const backup::Source& source)
    : methods_(methods),
      callers_(callers),
      catch_up_(catch_up),
      slices_(std::move(slices)),
      timeout_(timeout),
      check_store_(source.check_store),
      sent_(source.sent),
      backups_(executor, store, source) {
  // Unlike most methods, learners serve this one too, as in etcd.
  methods.HandleStream("/etcdserverpb.Maintenance/Snapshot", this, &BackupService::Open,
                       Methods::Needs::kWorking);
}

std::unique_ptr<http::StreamHandler> BackupService::Open(const http::CallInfo& info,
                                                         http::StreamCall call) {
  return std::make_unique<Call>(*this, info, std::move(call));
}

}  // namespace cairn::etcd
