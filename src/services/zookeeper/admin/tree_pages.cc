#include "src/services/zookeeper/admin/tree_pages.h"

#include <utility>

#include "src/base/checksum.h"
#include "src/services/zookeeper/admin/json.h"
#include "src/services/zookeeper/api/service.h"

namespace cairn::zookeeper {
namespace {

constexpr size_t kHashKeys = 200, kHashBytes = 256 << 10;
constexpr size_t kSnapshotPieceBytes = 256 << 10;

// Tells a page that its client has read everything, or has left.
class Waker final : public http::AnswerMaker {
 public:
  explicit Waker(std::weak_ptr<std::function<void()>> wake) : wake_(std::move(wake)) {}
  ~Waker() override { Wake(); }
  void OnDrained() override { Wake(); }

 private:
  void Wake() {
    if (const auto wake = wake_.lock()) (*wake)();
  }

  const std::weak_ptr<std::function<void()>> wake_;
};

}  // namespace

void Reply(http::HttpCall call, const AdminPage& page) {
  call.Reply(page.status, "application/json", page.json + "\n");
}

HashPage::HashPage(Service& service) : SlicedWork(service.slices), service_(service) {}

HashPage::~HashPage() {
  if (scan_ != nullptr) Reply(call_, figures::Failure(503, "hash", figures::kNotServing));
}

void HashPage::Answer(std::optional<int64_t> zxid, http::HttpCall call) {
  if (scan_ != nullptr) return Reply(call, figures::Failure(429, "hash", kPageBusy));
  const Machine& machine = service_.copy.machine;
  zxid_ = zxid.value_or(machine.zxid());
  const int64_t revision = zxid_ - (machine.zxid() - machine.store().revision());
  if (revision <= 0 || !machine.store().CheckRevision(revision).ok()) {
    return Reply(call,
                 figures::Failure(404, "hash", "this zxid is compacted, or not applied here yet"));
  }
  constexpr std::string_view kAll("\0", 1);
  scan_ = machine.store().Scan({.keys = {kAll, kAll}, .revision = revision}).value();
  call_ = call;
  hash_ = 0;
  Continue();
}

bool HashPage::RunSlice() {
  const Result<bool> more =
      scan_->Step(kHashKeys, kHashBytes, [this](const mvcc::KeyValue& stored) {
        hash_ = Checksum(stored.value,
                         Checksum(stored.key, hash_ + static_cast<uint64_t>(stored.lease)));
      });
  if (more.ok() && *more && !call_.cancelled()) return true;
  scan_.reset();
  if (!more.ok()) {
    Reply(call_, figures::Failure(500, "hash", more.status().message()));
    service_.copy.read_failed(more.status());
    return false;
  }
  // Many readers of JSON keep only 53 bits of a number.
  const std::string digest = figures::Object({{"zxid", zxid_}, {"digest", hash_ >> 11}});
  Reply(call_, figures::Success("hash", {figures::Json("digests", figures::Array({digest}))}));
  return false;
}

SnapshotPage::SnapshotPage(Service& service, std::function<void(int64_t)> sent)
    : SlicedWork(service.slices),
      service_(service),
      sent_(std::move(sent)),
      wake_(std::make_shared<std::function<void()>>([this] { Continue(); })) {}

SnapshotPage::~SnapshotPage() {
  if (writer_) Fail(figures::kNotServing);
}

void SnapshotPage::Answer(http::HttpCall call) {
  if (writer_) return Reply(call, figures::Failure(429, "snapshot", kPageBusy));
  const Machine& machine = service_.copy.machine;
  if (machine.importer() != 0) {
    return Reply(call, figures::Failure(503, "snapshot", "an import is open; finish it first"));
  }
  zxid_ = machine.zxid();
  writer_.emplace(machine.store(), zxid_);
  begun_ = false;
  call_ = call;
  call_.Attach(std::make_unique<Waker>(wake_));
  Continue();
}

bool SnapshotPage::RunSlice() {
  if (call_.cancelled()) writer_.reset();
  if (writer_ && !service_.sound()) Fail(figures::kNotServing);
  if (!writer_ || !call_.HasRoom(kSnapshotPieceBytes)) return false;
  const env::Time end = service_.executor.NowExact() + frontend::SliceQueue::kSlice;
  std::string piece;
  do {
    const Result<std::string> bytes = writer_->Step();
    if (!bytes.ok()) {
      Fail(bytes.status().message());
      service_.copy.read_failed(bytes.status());
      return false;
    }
    piece += *bytes;
  } while (!writer_->done() && piece.size() < kSnapshotPieceBytes &&
           service_.executor.NowExact() < end);
  if (piece.empty()) return true;
  if (!std::exchange(begun_, true)) call_.Begin(200, "application/octet-stream");
  call_.Send(std::move(piece));
  if (!writer_->done()) return true;
  writer_.reset();
  if (!call_.cancelled()) sent_(zxid_);
  call_.End();
  return false;
}

void SnapshotPage::Fail(std::string_view why) {
  log::Warn("a snapshot of ZooKeeper's tree has failed", {{"error", why}});
  writer_.reset();
  begun_ ? call_.Break() : Reply(call_, figures::Failure(503, "snapshot", why));
}

}  // namespace cairn::zookeeper
