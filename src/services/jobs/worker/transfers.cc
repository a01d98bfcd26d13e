#include "src/services/jobs/worker/transfers.h"

#include <algorithm>
#include <utility>

#include "src/objects/catalog/limits.h"
#include "src/objects/chain/frames.h"
#include "src/objects/ledger/slices.h"
#include "src/services/s3/protocol/encoding.h"
#include "src/services/s3/protocol/hashes.h"

namespace cairn::jobs {
namespace {

// It fills one append.
constexpr uint64_t kUploadStepBytes = uint64_t{objects::kMaxFrameBlocks} * objects::kBlockDataBytes;

catalogpb::ReadReply PartOfContent(const jobspb::Content& content, ByteRange part) {
  catalogpb::ReadReply found;
  found.set_length(part.bytes);
  const uint64_t skipped = std::min<uint64_t>(part.offset, content.data().size());
  found.set_data(content.data().substr(skipped, part.bytes));
  catalogpb::Range& range = *found.mutable_range() = content.range();
  range.set_offset(range.offset() + part.offset - skipped);
  range.set_length(part.bytes - found.data().size());
  return found;
}

}  // namespace

bool TransferRetry::MaybeRetry(const Status& why, env::Task again) {
  const env::Time now = context_.executor.Now();
  give_up_at_ = std::min(give_up_at_, now + context_.options.patience);
  if (why.code() != StatusCode::kUnavailable || now >= give_up_at_) return false;
  timer_.After(context_.options.retry, std::move(again));
  return true;
}

// ---- Downloads

ContentDownload::ContentDownload(const AttemptTools& tools, const jobspb::Content& content,
                                 std::optional<SplitDownload> split, std::string path,
                                 OnTransferred done)
    : tools_(tools),
      content_(content),
      split_(std::move(split)),
      path_(std::move(path)),
      done_(std::move(done)),
      retry_(tools.context) {
  BeginRange();
}

void ContentDownload::BeginRange() {
  reader_.reset();
  const ByteRange next =
      split_ ? split_->Next() : ByteRange{written_, SizeOfContent(content_) - written_};
  if (next.bytes == 0) return created_ ? std::exchange(done_, nullptr)(OkStatus()) : Store({});
  range_ = PartOfContent(content_, next);
  reader_.emplace(tools_.context.writer.client, tools_.context.writer.extents, range_);
  Pull();
}

// The reader fetches the next pieces while the thread writes these.
void ContentDownload::Pull() {
  if (!reader_ || reader_->at_end()) return BeginRange();
  reader_->Next([this](Result<std::vector<SharedBytes>> pieces) {
    if (pieces.ok()) return Store(*std::move(pieces));
    if (retry_.MaybeRetry(pieces.status(), [this] { BeginRange(); })) return;
    std::exchange(done_, nullptr)(pieces.status());
  });
}

void ContentDownload::Store(std::vector<SharedBytes> pieces) {
  retry_.NoteProgress();
  const uint64_t offset = written_;
  for (const SharedBytes& piece : pieces) {
    if (split_) split_->Got(piece.view());
    written_ += piece.size();
  }
  auto write = [&files = tools_.files, path = path_, offset, pieces = std::move(pieces)] {
    const Status made = offset == 0 ? files.CreateDirectories(env::ParentOf(path)) : OkStatus();
    return made.ok() ? WritePieces(files, path, offset, pieces) : made;
  };
  RunOnThread(tools_.thread, std::move(write), lifetime_.Guard([this](const Status& status) {
    if (!status.ok()) return std::exchange(done_, nullptr)(status);
    created_ = true;
    Pull();
  }));
}

// ---- Uploads

// The thread and the loop have it in turns.
struct FileUpload::Reading {
  std::string buffer;
  s3::Hasher md5{s3::Algorithm::kMd5};
};

FileUpload::FileUpload(const AttemptTools& tools, std::string path, uint64_t bytes,
                       OnTransferred done)
    : tools_(tools),
      path_(std::move(path)),
      bytes_(bytes),
      done_(std::move(done)),
      retry_(tools.context) {
  Begin();
}

void FileUpload::Begin() {
  sent_ = 0;
  reading_ = std::make_shared<Reading>();
  if (bytes_ > objects::kMaxInlineBytes) {
    upload_ = tools_.context.writer.extents.BeginUpload(bytes_);
  }
  ReadNext();
}

void FileUpload::ReadNext() {
  auto read = [&files = tools_.files, path = path_, reading = reading_, offset = sent_,
               size = std::min(kUploadStepBytes, bytes_ - sent_)] {
    const Result<std::unique_ptr<env::File>> file = files.Open(path, env::OpenMode::kRead);
    if (!file.ok()) return file.status();
    reading->buffer.resize(size);
    const Status status = ReadPiece(**file, offset, reading->buffer);
    reading->md5.Update(reading->buffer);
    return status;
  };
  RunOnThread(tools_.thread, std::move(read), lifetime_.Guard([this](const Status& status) {
    if (!status.ok()) return std::exchange(done_, nullptr)(status);
    Send();
  }));
}

void FileUpload::Send() {
  if (upload_ == nullptr) {
    body_.set_data(reading_->buffer);
    return Finish();
  }
  if (upload_->status().ok() && !upload_->HasRoom()) return upload_->AwaitRoom([this] { Send(); });
  upload_->Write(reading_->buffer, nullptr);
  sent_ += reading_->buffer.size();
  if (sent_ < bytes_ && upload_->status().ok()) return ReadNext();
  upload_->Finish([this](const Result<std::vector<objects::Slice>>& slices) {
    if (slices.ok()) {
      for (const objects::Slice& slice : *slices) objects::SetSlice(slice, body_.add_slices());
      return Finish();
    }
    if (retry_.MaybeRetry(slices.status(), [this] { Begin(); })) return;
    std::exchange(done_, nullptr)(slices.status());
  });
}

void FileUpload::Finish() {
  etag_ = s3::Hex(reading_->md5.Finish().view());
  reading_.reset();
  std::exchange(done_, nullptr)(OkStatus());
}

}  // namespace cairn::jobs
