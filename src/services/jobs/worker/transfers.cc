#include "src/services/jobs/worker/transfers.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "src/objects/catalog/limits.h"
#include "src/objects/chain/frames.h"
#include "src/objects/client/range_reader.h"
#include "src/objects/ledger/slices.h"
#include "src/services/jobs/records/records.h"
#include "src/services/s3/protocol/encoding.h"
#include "src/services/s3/protocol/hashes.h"

namespace cairn::jobs {
namespace {

// It fills one append.
constexpr uint64_t kUploadStepBytes = uint64_t{objects::kMaxFrameBlocks} * objects::kBlockDataBytes;

// The first failure of an outage sets `give_up_at`.
bool MayTransferAgain(const WorkerContext& context, const Status& why, env::Time& give_up_at) {
  const env::Time now = context.executor.Now();
  give_up_at = std::min(give_up_at, now + context.options.timeout);
  return why.code() == StatusCode::kUnavailable && now < give_up_at;
}

env::Future<Status> StorePieces(const AttemptTools& tools, const std::string& path, uint64_t offset,
                                std::vector<SharedBytes> pieces) {
  return tools.Run([&files = tools.files, path, offset, pieces = std::move(pieces)] {
    const Status made = offset == 0 ? files.CreateDirectories(env::ParentOf(path)) : OkStatus();
    return made.ok() ? WritePieces(files, path, offset, pieces) : made;
  });
}

// The thread and the loop have it in turns.
struct UploadStep {
  std::string buffer;
  s3::Hasher md5{s3::Algorithm::kMd5};  // of this step and all before it
};

env::Future<Status> ReadStep(const AttemptTools& tools, const std::string& path, uint64_t offset,
                             uint64_t end, const std::shared_ptr<UploadStep>& step) {
  return tools.Run([&files = tools.files, path, offset, end, step] {
    const Result<std::unique_ptr<env::File>> file = files.Open(path, env::OpenMode::kRead);
    if (!file.ok()) return file.status();
    step->buffer.resize(std::min(kUploadStepBytes, end - offset));
    const Status status = ReadPiece(**file, offset, step->buffer);
    step->md5.Update(step->buffer);
    return status;
  });
}

}  // namespace

env::Routine<Status> DownloadContent(const AttemptTools& tools, const jobspb::Content& content,
                                     SplitDownload* split, const std::string& path,
                                     uint64_t& written) {
  const WorkerContext& context = tools.context;
  for (env::Time give_up_at = env::Time::Never();;) {
    const ByteRange next =
        split != nullptr ? split->Next() : ByteRange{written, SizeOfContent(content) - written};
    if (next.bytes == 0) break;
    const catalogpb::ReadReply range = PartOfContent(content, next.offset, next.bytes);
    // It fetches the next pieces while the thread writes these.
    objects::RangeReader reader(context.writer.client, context.writer.extents, range);
    while (!reader.at_end()) {
      const env::Future<Result<std::vector<SharedBytes>>> read;
      reader.Next(read.Setter());
      Result<std::vector<SharedBytes>> pieces = co_await read;
      if (!pieces.ok()) {
        if (!MayTransferAgain(context, pieces.status(), give_up_at)) co_return pieces.status();
        co_await env::Sleep(context.executor, context.options.retry);
        break;
      }
      give_up_at = env::Time::Never();
      const uint64_t offset = written;
      for (const SharedBytes& piece : *pieces) {
        if (split != nullptr) split->Got(piece.view());
        written += piece.size();
      }
      const Status stored = co_await StorePieces(tools, path, offset, *std::move(pieces));
      if (!stored.ok()) co_return stored;
    }
  }
  if (written > 0) co_return OkStatus();
  co_return co_await StorePieces(tools, path, 0, std::vector<SharedBytes>());
}

env::Routine<Status> UploadFile(const AttemptTools& tools, const std::string& path, uint64_t bytes,
                                UploadedFile& file) {
  const WorkerContext& context = tools.context;
  if (bytes <= (context.writer.session.is_plain() ? objects::kMaxInlineBytes : 0)) {
    const auto step = std::make_shared<UploadStep>();
    const Status read = co_await ReadStep(tools, path, 0, bytes, step);
    file.body.set_data(step->buffer);
    file.etag = Hex(step->md5.Finish().view());
    co_return read;
  }
  for (env::Time give_up_at = env::Time::Never();;) {
    const auto step = std::make_shared<UploadStep>();
    file.upload = context.writer.extents.BeginUpload(bytes);
    objects::Upload& upload = *file.upload;
    for (uint64_t sent = 0; sent < bytes && upload.status().ok(); sent += step->buffer.size()) {
      const Status read = co_await ReadStep(tools, path, sent, bytes, step);
      if (!read.ok()) co_return read;
      while (upload.status().ok() && !upload.HasRoom()) {
        const env::Future<> room;
        upload.AwaitRoom(room.Setter());
        co_await room;
      }
      upload.Write(step->buffer, nullptr);
    }
    const env::Future<Result<std::vector<objects::Slice>>> synced;
    upload.Finish(synced.Setter());
    const Result<std::vector<objects::Slice>> slices = co_await synced;
    if (slices.ok()) {
      for (const objects::Slice& slice : *slices) objects::SetSlice(slice, file.body.add_slices());
      file.etag = Hex(step->md5.Finish().view());
      co_return OkStatus();
    }
    if (!MayTransferAgain(context, slices.status(), give_up_at)) co_return slices.status();
    co_await env::Sleep(context.executor, context.options.retry);
  }
}

}  // namespace cairn::jobs
