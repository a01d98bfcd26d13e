#include "src/replication/snapshot/fetch.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "src/base/check.h"
#include "src/base/log.h"
#include "src/env/timer.h"
#include "src/env/worker.h"
#include "src/replication/snapshot/incoming_folder.h"
#include "src/replication/snapshot/piece_window.h"

namespace cairn::snapshot {
namespace {

bool IsWithinAFolder(const std::string& path) {
  const size_t slash = path.rfind('/');
  return slash != std::string::npos && slash > 0;
}

}  // namespace

class Fetch::Impl : public std::enable_shared_from_this<Impl> {
 public:
  Impl(env::Env env, GroupId group, Link& link, NodeId from, raft::EntryId id, FetchTarget target,
       const FetchOptions& options, Done done)
      : env_(env),
        group_(group),
        link_(link),
        from_(from),
        id_(id),
        target_(std::move(target)),
        options_(options),
        done_(std::move(done)),
        worker_(env.executor.NewWorker("snapshot-write", env::Priority::kOrdinary)) {
    CHECK(IsWithinAFolder(target_.directory));
    CHECK(target_.have == 0 || IsWithinAFolder(target_.increment_directory));
    CHECK(options_.piece_bytes > 0 && options_.piece_bytes <= kMaxPieceBytes);
    CHECK_GE(options_.window_bytes, options_.piece_bytes);
  }

  void Start() {
    heard_ = env_.executor.Now();
    AskForManifest();
  }

  // The owner no longer wants the snapshot.
  void Abandon() {
    done_ = nullptr;
    Finish();
  }

  NodeId from() const { return from_; }
  raft::EntryId id() const { return id_; }
  FetchProgress progress() const {
    const bool waits = window_ ? window_->AwaitsPieces() : phase_ == Phase::kAskingForManifest;
    return {window_ ? window_->written_bytes() : 0, window_ ? window_->manifest().TotalBytes() : 0,
            waits ? env_.executor.Now() - heard_ : env::Duration(0)};
  }

  void OnPiece(NodeId from, const Piece& piece) {
    if (phase_ == Phase::kCompleting || phase_ == Phase::kEnded) return;
    if (from != from_ || piece.group != group_ || piece.id != id_) return;
    const env::Time now = env_.executor.Now();
    const env::Duration took = now - std::exchange(heard_, now);
    if (piece.state == PieceState::kLater) return;  // the timer asks again
    if (piece.state == PieceState::kGone) {
      return End(Status(StatusCode::kNotFound, "the snapshot is no longer offered"));
    }
    if (piece.file == kManifestFile) return OnManifest(piece.bytes);
    if (phase_ != Phase::kFetching || piece.identity != identity_) return;
    // Also for a piece that arrived before: then the link is slow, and the pieces after it are not
    // lost. That is remembered for a while. Otherwise a small piece would shorten the wait again, and
    // repeated requests would fill the link with copies.
    const bool taken = window_->MaybeTake(piece);
    slowest_copy_ = taken ? slowest_copy_ - slowest_copy_ / 8 : std::max(slowest_copy_, took);
    RestartTimeout(2 * std::max(took, slowest_copy_));
    if (!taken) return;
    Work([folder = folder_, info = window_->manifest().files[piece.file - 1], offset = piece.offset,
          bytes = piece.bytes] { return folder->Write(info, offset, bytes.view()); },
         [this, size = piece.bytes.size()](const Status& written) {
           if (!written.ok()) return End(written);
           window_->SetWritten(size);
           Go();
         });
  }

 private:
  enum class Phase {
    kAskingForManifest,
    kOpeningFolder,  // the manifest has arrived
    kFetching,
    kCompleting,  // all pieces are written; continues until the owner destroys the fetch
    kEnded,
  };

  // Waits this long from now on.
  void RestartTimeout(env::Duration wanted) {
    timeout_ = std::clamp(wanted, options_.piece_timeout, options_.longest_silence());
    ask_again_at_ = env_.executor.Now() + timeout_;
  }

  // Runs `done` unless the fetch has ended meanwhile.
  template <class Job, class Then>
  void Work(Job job, Then done) {
    env::OnWorker(*worker_, std::move(job),
                  [weak = weak_from_this(), then = std::move(done)](const auto& result) mutable {
                    const auto self = weak.lock();
                    if (self != nullptr && self->phase_ != Phase::kEnded) then(result);
                  });
  }

  void AskForManifest() {
    if (phase_ != Phase::kAskingForManifest) return;
    link_.Send(from_, Request{group_, id_, 0, kManifestFile, 0, kMaxPieceBytes, target_.have});
    SetTimer(options_.piece_timeout, [](Impl& self) { self.AskForManifest(); });
  }

  void OnManifest(const SharedBytes& bytes) {
    if (phase_ != Phase::kAskingForManifest) return;
    auto manifest = DecodeManifest(bytes.view());
    if (!manifest.ok()) return End(manifest.status());
    if (manifest->id != id_) {
      return End(Status(StatusCode::kInvalidArgument, "the manifest belongs to another snapshot"));
    }
    if (manifest->since > target_.have) {
      return End(Status(StatusCode::kInvalidArgument, "the increment leaves something out"));
    }
    phase_ = Phase::kOpeningFolder;
    folder_ = std::make_shared<IncomingFolder>(
        env_.files, manifest->since == 0 ? target_.directory : target_.increment_directory);
    identity_ = IdentityOf(bytes.view());
    Work([folder = folder_, bytes, m = *manifest] { return folder->Open(m, bytes.view()); },
         [this, m = *manifest](const Result<std::vector<uint64_t>>& have) mutable {
           have.ok() ? Begin(std::move(m), *have) : End(have.status());
         });
  }

  void Begin(Manifest manifest, const std::vector<uint64_t>& have) {
    phase_ = Phase::kFetching;
    window_.emplace(std::move(manifest), options_.piece_bytes, have);
    allowed_at_ = env_.executor.Now();
    if (window_->written_bytes() > 0) {
      log::Info("the fetch of a snapshot continues",
                {{"from", from_}, {"bytes_there", window_->written_bytes()}});
    }
    Go();
  }

  // Asks for as much as window and rate allow, or completes.
  void Go() {
    if (window_->AllWritten()) return Complete();
    const env::Time now = env_.executor.Now();
    if (!window_->AwaitsPieces()) {  // the wait for an answer begins now
      heard_ = now;
      RestartTimeout(timeout_);
    } else if (now >= ask_again_at_) {
      window_->AskAgain();
      RestartTimeout(2 * timeout_);
    }
    while (!window_->AllAsked() && allowed_at_ <= now &&
           window_->PendingBytes() + options_.piece_bytes <= options_.window_bytes) {
      const PieceWindow::Range range = window_->Ask();
      link_.Send(from_, Request{group_, id_, identity_, range.file, range.offset, range.length});
      // After a delay, the fetch does not exceed its rate to catch up.
      const env::Duration cost(uint64_t{range.length} * 1'000'000'000 / options_.bytes_per_second);
      allowed_at_ = std::max(allowed_at_, now - env::milliseconds(10)) + cost;
    }
    const env::Time next = allowed_at_ > now ? std::min(allowed_at_, ask_again_at_) : ask_again_at_;
    SetTimer(next - now, [](Impl& self) { self.Go(); });
  }

  void Complete() {
    phase_ = Phase::kCompleting;
    KeepOffered();
    // No piece has arrived for empty files.
    Work([folder = folder_, manifest = window_->manifest(),
          synced = window_->synced()] { return folder->Complete(manifest, synced); },
         [this](const Status& completed) {
           if (!completed.ok()) return End(completed);
           std::exchange(done_, nullptr)(window_->manifest());
         });
  }

  // Requests a single byte, which is not used. It shows the other member that its offer is still
  // needed.
  void KeepOffered() {
    link_.Send(from_, Request{group_, id_, identity_, 1, 0, 1});
    SetTimer(options_.longest_silence(), [](Impl& self) { self.KeepOffered(); });
  }

  void SetTimer(env::Duration wait, void (*then)(Impl&)) {
    timer_.After(wait, [weak = weak_from_this(), then] {
      const auto self = weak.lock();
      if (self == nullptr || self->phase_ == Phase::kEnded) return;
      then(*self);
    });
  }

  void End(Status why) {
    Done done = std::exchange(done_, nullptr);
    Finish();
    if (done) done(std::move(why));
  }

  void Finish() {
    phase_ = Phase::kEnded;
    timer_.Cancel();
  }

  env::Env env_;
  const GroupId group_;
  Link& link_;
  const NodeId from_;
  const raft::EntryId id_;
  const FetchTarget target_;
  const FetchOptions options_;
  Done done_;

  Phase phase_ = Phase::kAskingForManifest;
  // Set when the manifest has arrived.
  uint64_t identity_ = 0;
  std::shared_ptr<IncomingFolder> folder_;
  std::optional<PieceWindow> window_;  // set when the folder is open, too

  env::Time heard_;  // when something last arrived, or the wait for it began
  env::Duration timeout_{0};
  env::Duration slowest_copy_{0};  // the longest recent wait for a piece that was of no use
  env::Time ask_again_at_;
  env::Time allowed_at_;  // when the next request may be sent
  env::Timer timer_{env_.executor};
  std::unique_ptr<env::Worker> worker_;
};

Fetch::Fetch(env::Env env, GroupId group, Link& link, NodeId from, raft::EntryId id,
             FetchTarget target, const FetchOptions& options, Done done)
    : impl_(std::make_shared<Impl>(env, group, link, from, id, std::move(target), options,
                                   std::move(done))) {
  impl_->Start();
}

Fetch::~Fetch() { impl_->Abandon(); }

NodeId Fetch::from() const { return impl_->from(); }
raft::EntryId Fetch::id() const { return impl_->id(); }
FetchProgress Fetch::progress() const { return impl_->progress(); }
void Fetch::OnPiece(NodeId from, const Piece& piece) { impl_->OnPiece(from, piece); }

}  // namespace cairn::snapshot
