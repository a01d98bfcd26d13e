#include "src/services/etcd/backup/backups.h"

#include <algorithm>
#include <string_view>

#include "src/base/log.h"
#include "src/env/worker.h"
#include "src/services/etcd/backup/database.h"
#include "src/services/etcd/backup/sha256.h"

namespace cairn::etcd::backup {
namespace {

// On a busy machine, the thread waits for its turn before each piece. So they should not be small.
constexpr size_t kPieceBytes = 1 << 20;
// The reader paces the pieces, but nobody paces the plan. So while clients write, the thread rests
// after each step of it, this many times as long as the step took.
constexpr int kRestFactor = 3;
constexpr env::Duration kLongestRest = env::milliseconds(20);

}  // namespace

// The database, then its checksum.
class Backup::Stream {
 public:
  Stream(const Source& source, std::string folder, const std::atomic<bool>& stop)
      : source_(source), folder_(std::move(folder)), stop_(stop) {}

  // False: the plan is complete.
  Result<bool> Plan() {
    if (database_ == nullptr) {
      if (Status s = Open(); !s.ok()) return s;
    }
    if (content_ != nullptr) return false;
    Result<bool> more = database_->Plan(kPieceBytes);
    if (!more.ok() || *more) return more;
    remaining_ = database_->bytes();
    log::Info("sending a backup", {{"revision", database_->revision()}, {"bytes", remaining_}});
    return false;
  }

  Result<Piece> Next() {
    if (ended_) return Piece{};
    Result<std::string> bytes = content_ ? content_->Next() : database_->Read(kPieceBytes);
    if (!bytes.ok()) return bytes.status();
    if (content_ != nullptr) return Piece{*std::move(bytes), 0};
    if (bytes->empty()) {
      ended_ = true;
      return Piece{sha256_.End(), 0};
    }
    sha256_.Add(*bytes);
    remaining_ -= bytes->size();
    return Piece{*std::move(bytes), remaining_};
  }

  Status Remove() {
    database_.reset();
    content_.reset();
    return env::RemoveTree(*source_.files, folder_);
  }

 private:
  Status Open() {
    auto state = source_.open(*source_.files, folder_);
    if (!state.ok()) return state.status();
    if (source_.content) {
      content_ = source_.content(*std::move(state));
      return OkStatus();
    }
    auto database = Database::Open(*std::move(state), *source_.files, folder_, stop_);
    if (!database.ok()) return database.status();
    database_ = *std::move(database);
    return OkStatus();
  }

  const Source& source_;
  const std::string folder_;
  const std::atomic<bool>& stop_;
  std::unique_ptr<Database> database_;
  std::unique_ptr<Content> content_;  // instead of the database
  Sha256 sha256_;
  uint64_t remaining_ = 0;
  bool ended_ = false;
};

Backup::Backup(env::Executor& executor, mvcc::Store& store, const Source& source,
               std::string folder, std::function<void()> removed)
    : executor_(executor),
      store_(store),
      folder_(std::move(folder)),
      removed_(std::move(removed)),
      source_(source),
      stream_(std::make_unique<Stream>(source_, folder_, stop_)),
      worker_(executor.NewWorker("backup", env::Priority::kOrdinary)) {}

Backup::~Backup() { stop_ = true; }

void Backup::Next(Done done) {
  done_ = std::move(done);
  if (state_ != State::kNew) return Read();
  state_ = State::kLinking;
  if (source_.gather != nullptr && *source_.gather) {
    gathering_ = (*source_.gather)(folder_, source_.gather_since, [this](const Status& made) {
      if (source_.gathered) source_.gathered(gathering_->partial());
      OnLinked(made);
    });
    return;
  }
  store_.Checkpoint(folder_, "", [weak = weak_from_this()](const auto& made) {
    if (const auto backup = weak.lock()) backup->OnLinked(made.status());
  });
}

void Backup::OnLinked(const Status& made) {
  if (state_ == State::kUnwanted) return Remove();
  state_ = State::kReading;
  if (!made.ok()) return std::exchange(done_, nullptr)(made);
  plan_.emplace(Plan()).Start([this] {
    const Status planned = plan_->result();
    planned.ok() ? Read() : std::exchange(done_, nullptr)(planned);
  });
}

env::Routine<Status> Backup::Plan() {
  for (int64_t revision = 0;;) {
    const env::Time began = executor_.NowExact();
    const auto step = env::OnWorker(*worker_, [this] { return stream_->Plan(); });
    const Result<bool> more = co_await step;
    if (!more.ok() || !*more) co_return more.status();
    if (std::exchange(revision, store_.revision()) == store_.revision()) continue;
    const env::Duration worked = executor_.NowExact() - began;
    const env::Duration rest = std::min(kRestFactor * worked, kLongestRest);
    co_await env::Sleep(executor_, rest);
  }
}

void Backup::Read() {
  env::OnWorker(
      *worker_, [this] { return stream_->Next(); },
      [this](Result<Piece> piece) {
        if (state_ == State::kReading) std::exchange(done_, nullptr)(std::move(piece));
      });
}

void Backup::End() {
  done_ = nullptr;
  if (state_ == State::kLinking && gathering_ == nullptr) {
    state_ = State::kUnwanted;
  } else if (state_ != State::kUnwanted && state_ != State::kRemoving) {
    gathering_.reset();
    Remove();
  }
}

void Backup::Remove() {
  state_ = State::kRemoving;
  stop_ = true;
  plan_.reset();
  worker_->Run(
      [this] {
        if (Status s = stream_->Remove(); !s.ok()) {
          log::Warn("a backup's files could not be removed; the next start will do it",
                    {{"folder", folder_}, {"error", s}});
        }
      },
      [removed = removed_] { removed(); });  // destroys this object
}

Result<std::weak_ptr<Backup>> Backups::Begin(const Source& source) {
  if (!source.open) {
    return Status(StatusCode::kUnavailable, "this member has no state to back up; ask another one");
  }
  if (running_.size() >= kMost) {
    return Status(StatusCode::kResourceExhausted, Reason::kTooManyRequests,
                  "too many backups at a time");
  }
  if (const std::string others = source.left_out ? source.left_out() : ""; !others.empty()) {
    log::Warn("this backup holds one store, and leaves out the others",
              {{"left-out", others}, {"what-to-do", "`cairn backup` saves the whole cluster"}});
  }
  const uint64_t id = ++last_;
  auto backup =
      std::make_shared<Backup>(executor_, store_, source, source.folder + "-" + std::to_string(id),
                               [this, id] { running_.erase(id); });
  running_[id] = backup;
  return std::weak_ptr<Backup>(backup);
}

}  // namespace cairn::etcd::backup
