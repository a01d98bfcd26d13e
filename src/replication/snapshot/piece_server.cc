#include "src/replication/snapshot/piece_server.h"

#include <algorithm>
#include <utility>

#include "src/base/check.h"
#include "src/base/log.h"
#include "src/env/worker.h"

namespace cairn::snapshot {
namespace {

// Enough for several members with their usual windows.
constexpr size_t kMaxReads = 64;

}  // namespace

Result<Manifest> ManifestOf(env::FileSystem& files, const std::string& folder, raft::EntryId id) {
  Manifest manifest{id, {}};
  auto names = files.List(folder);
  if (!names.ok()) return names.status();
  for (std::string& name : *names) {
    auto file = files.Open(folder + "/" + name, env::OpenMode::kRead);
    if (!file.ok()) return file.status();
    auto size = (*file)->Size();
    if (!size.ok()) return size.status();
    manifest.files.push_back({std::move(name), *size});
  }
  return manifest;
}

struct PieceServer::FileSet {
  Manifest manifest;
  std::string encoded;
  uint64_t identity = 0;
  std::string directory;
};

// Used on the worker. It keeps the file that was read last open.
struct PieceServer::Reader {
  std::shared_ptr<const FileSet> of;
  uint32_t number = kManifestFile;
  std::unique_ptr<env::File> file;

  void Close() { *this = Reader(); }
  Result<SharedBytes> Read(env::FileSystem& files, std::shared_ptr<const FileSet> offered,
                           const Request& request) {
    if (request.file == kManifestFile) return SharedBytes::Copy(offered->encoded);
    const FileInfo& info = offered->manifest.files[request.file - 1];
    if (of != offered || number != request.file) {
      file.reset();
      auto opened = files.Open(offered->directory + "/" + info.name, env::OpenMode::kRead);
      if (!opened.ok()) return opened.status();
      of = std::move(offered);
      number = request.file;
      file = std::move(*opened);
    }
    const uint64_t left = info.bytes - std::min(info.bytes, request.offset);
    const size_t length = std::min<uint64_t>(left, request.length);
    BytesArena arena(0);
    auto [to, bytes] = arena.Allocate(length);
    auto got = file->ReadAt(request.offset, {to, length});
    if (!got.ok()) return got.status();
    if (*got != length) return Status(StatusCode::kDataLoss, info.name + ": shorter than it was");
    return std::move(bytes);
  }
};

PieceServer::PieceServer(env::Env env, GroupId group, Link& link, env::Task unreadable)
    : env_(env),
      group_(group),
      link_(link),
      unreadable_(std::move(unreadable)),
      reader_(std::make_shared<Reader>()),
      worker_(env.executor.NewWorker("snapshot-read", env::Priority::kOrdinary)) {}

PieceServer::~PieceServer() = default;

void PieceServer::Offer(Manifest manifest, std::string directory) {
  auto offered = std::make_shared<FileSet>();
  offered->encoded = EncodeManifest(manifest);
  offered->identity = IdentityOf(offered->encoded);
  offered->manifest = std::move(manifest);
  offered->directory = std::move(directory);
  if (offered->manifest.since == 0) {
    offered_.clear();
  } else {
    CHECK(!offered_.empty() && offered_.front()->manifest.id == offered->manifest.id,
          "an increment is offered together with the whole");
  }
  offered_.push_back(std::move(offered));
  last_used_ = env_.executor.Now();
}

void PieceServer::Withdraw(env::Task done) {
  offered_.clear();
  // The worker does this after all reads that have begun.
  worker_->Run([reader = reader_] { reader->Close(); }, std::move(done));
}

std::optional<raft::EntryId> PieceServer::offered() const {
  if (offered_.empty()) return std::nullopt;
  return offered_.front()->manifest.id;
}

bool PieceServer::HasIncrementFor(uint64_t have) const {
  return std::ranges::any_of(offered_, [have](const auto& one) {
    return one->manifest.since > 0 && one->manifest.since <= have;
  });
}

std::shared_ptr<const PieceServer::FileSet> PieceServer::Find(const Request& request) const {
  if (offered() != request.id) return nullptr;
  std::shared_ptr<const FileSet> found;
  for (const auto& one : offered_) {
    if (request.file != kManifestFile) {
      if (one->identity == request.identity) return one;
    } else if (one->manifest.since <= request.have &&
               (found == nullptr || one->manifest.since > found->manifest.since)) {
      found = one;
    }
  }
  return found;
}

void PieceServer::OnRequest(NodeId from, const Request& request) {
  if (request.group != group_) return;
  std::shared_ptr<const FileSet> asked = Find(request);
  if (asked == nullptr) return Answer(from, request, PieceState::kGone, {});
  if (request.file > asked->manifest.files.size() || reads_ >= kMaxReads) return;
  last_used_ = env_.executor.Now();
  ++reads_;
  const auto read = [&files = env_.files, reader = reader_, set = std::move(asked), request] {
    return reader->Read(files, set, request);
  };
  env::OnWorker(*worker_, read, lifetime_.Guard([this, from, request](Result<SharedBytes> piece) {
    reads_ -= 1;
    if (piece.status().code() == StatusCode::kResourceExhausted) {
      // The shortage is temporary and says nothing about the files. The other member asks again.
      log::Warn("a snapshot could not be read", {{"error", piece.status()}});
      return;
    }
    if (!piece.ok()) {
      log::Error("a snapshot cannot be read", {{"error", piece.status()}});
      offered_.clear();
      Answer(from, request, PieceState::kGone, {});
      return unreadable_();
    }
    Answer(from, request, PieceState::kHere, *std::move(piece));
  }));
}

void PieceServer::Postpone(NodeId from, const Request& request) {
  last_used_ = env_.executor.Now();
  Answer(from, request, PieceState::kLater, {});
}

void PieceServer::Answer(NodeId from, const Request& request, PieceState state, SharedBytes bytes) {
  link_.Send(from, Piece{group_, request.id, request.identity, request.file, request.offset, state,
                         std::move(bytes)});
}

}  // namespace cairn::snapshot
