#include "src/services/jobs/worker/map_server.h"

#include <algorithm>
#include <utility>

#include "src/env/worker.h"
#include "src/objects/chain/access.h"
#include "src/objects/chain/authority.h"
#include "src/objects/disk/blocks.h"
#include "src/services/jobs/worker/context.h"

namespace cairn::jobs {
namespace {

objects::CallAnswer ReadForFetch(env::FileSystem& files, const KeptMapFile& kept, uint32_t reducer,
                                 uint64_t skip) {
  const Result<std::unique_ptr<env::File>> file = files.Open(kept.path, env::OpenMode::kRead);
  if (!file.ok()) return {file.status()};
  const Result<MapRange> range = kept.ReadRange(**file, reducer);
  if (!range.ok()) return {range.status()};
  objects::CallAnswer answer{.fields = objects::EncodeFields(range->bytes, range->checksum)};
  if (skip >= range->bytes) return answer;

  const size_t size = std::min<uint64_t>(range->bytes - skip, kFetchBytes);
  objects::BlockBuffer blocks =
      objects::AllocateBlocks(objects::BlocksIn(size + objects::kBlockBytes - 1));
  answer.status = ReadPiece(**file, range->offset + skip, blocks.memory.first(size));
  std::ranges::fill(blocks.memory.subspan(size), '\0');
  answer.blocks = std::move(blocks.bytes);
  return answer;
}

}  // namespace

// The node has no disks, so the share of the port's memory for their reads is free.
MapServer::MapServer(objects::Port& port, objects::DataNode& node, env::FileSystem& files,
                     env::Worker& thread, Finder find)
    : port_(port),
      node_(node),
      files_(files),
      thread_(thread),
      find_(std::move(find)),
      memory_(port, port.options.memory_bytes / 4) {
  node_.Serve(kFetchFrame,
              [this](const objects::Peer& peer, std::string_view fields, objects::Respond respond) {
                calls_.Start(++last_call_, OnCall(peer, std::string(fields), std::move(respond)));
              });
}

// NOLINTNEXTLINE(performance-unnecessary-value-param): it outlasts the frame
env::Routine<> MapServer::OnCall(objects::Peer peer, std::string fields, objects::Respond respond) {
  uint64_t job = 0, attempt = 0, checksum = 0, skip = 0;
  uint32_t reducer = 0;
  if (!objects::DecodeFields(fields, &job, &attempt, &checksum, &reducer, &skip)) {
    co_return respond({Status(StatusCode::kInvalidArgument, "the fetch is malformed")});
  }
  if (AccessOf(peer, {objects::Deed::kFrame, kFetchFrame}) != objects::Access::kYes) {
    const objects::PermitRequest request{
        peer.token, objects::PermitRequest::kMapOutput, {job, reducer}};
    const objects::Authority::Granted permit = co_await port_.authority->Obtain(request, false);
    // Another code would make the reducer give the file up.
    if (!permit.ok())
      co_return respond({Status(StatusCode::kUnavailable, permit.status().message())});
  }
  const KeptMapFile* file = find_(job, attempt);
  if (file == nullptr || file->checksum != checksum || reducer >= file->reducers) {
    co_return respond({Status(StatusCode::kNotFound, "its worker no longer has the map file")});
  }
  waiting_.push_back({*file, reducer, skip, std::move(respond)});
  AwaitMemory();
}

void MapServer::AwaitMemory() {
  if (waiting_.empty() || ticket_.waiting()) return;
  memory_.Await(kFetchBytes, &ticket_, [this](objects::Budget::Loan loan) {
    Read(std::move(waiting_.front()), std::move(loan));
    waiting_.pop_front();
    AwaitMemory();
  });
}

void MapServer::Read(Fetch fetch, objects::Budget::Loan loan) {
  env::OnWorker(
      thread_,
      [&files = files_, file = std::move(fetch.file), reducer = fetch.reducer, skip = fetch.skip] {
        return ReadForFetch(files, file, reducer, skip);
      },
      [this, respond = std::move(fetch.respond),
       loan = std::move(loan)](objects::CallAnswer answer) mutable {
        loan = {};
        answer.loan = memory_.Take(answer.blocks.size());
        respond(std::move(answer));
      });
}

}  // namespace cairn::jobs
