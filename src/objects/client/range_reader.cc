#include "src/objects/client/range_reader.h"

#include <utility>

#include "src/objects/client/client.h"
#include "src/objects/ledger/slices.h"

namespace cairn::objects {

void RangeReader::Next(Done<Pieces> done) {
  CHECK(!done_ && !at_end());
  done_ = std::move(done);
  if (given_ < found_.data().size()) return Give(Pieces{SharedBytes::Copy(found_.data())});
  if (given_ < paged_) return Pull();
  if (download_ == nullptr && !found_.slices().empty()) return BeginPage(found_.slices());
  FetchPage();
}

void RangeReader::BeginPage(const google::protobuf::RepeatedPtrField<pb::Slice>& slices) {
  std::vector<Slice> page;
  page.reserve(slices.size());
  for (const pb::Slice& slice : slices) {
    page.push_back(SliceOf(slice));
    paged_ += slice.length();
  }
  download_ = extents_.BeginDownload(std::move(page));
  Pull();
}

void RangeReader::FetchPage() {
  catalogpb::Read read;
  catalogpb::Range& rest = *read.mutable_get_slices() = found_.range();
  const uint64_t skipped = paged_ - found_.data().size();
  rest.set_offset(rest.offset() + skipped);
  rest.set_length(rest.length() - skipped);
  auto on_page = [this](const Result<catalogpb::ReadReply>& reply) {
    if (!reply.ok()) return Give(Status(StatusCode::kUnavailable, reply.status().message()));
    if (reply->outcome() != catalogpb::OK) {
      return Give(Status(StatusCode::kNotFound, "its data was deleted, and has been freed"));
    }
    BeginPage(reply->slices());
  };
  client_.Read(std::move(read), lifetime_.Guard(on_page));
}

void RangeReader::Pull() {
  download_->Next([this](Result<Pieces> pieces) { Give(std::move(pieces)); });
}

void RangeReader::Give(Result<Pieces> pieces) {
  if (pieces.ok()) {
    const uint64_t before = given_;
    for (const SharedBytes& piece : *pieces) given_ += piece.size();
    if (given_ == before || given_ > found_.length()) {
      pieces = Status(StatusCode::kDataLoss, "its slices do not match its size");
    }
  }
  std::exchange(done_, nullptr)(std::move(pieces));
}

}  // namespace cairn::objects
