#include "src/services/s3/gateway/object_reader.h"

#include <algorithm>
#include <utility>

#include "src/objects/client/client.h"
#include "src/objects/ledger/slices.h"

namespace cairn::s3 {

ObjectReader::ObjectReader(GatewayContext& context, const catalogpb::ReadReply& found)
    : context_(context), found_(found), paged_(found.data().size()) {
  // A small body is read at once, however slow its client is.
  if (found.length() > kSmallBodyBytes) PinLater(context.options.pin_after);
}

ObjectReader::~ObjectReader() {
  if (pin_timer_ != env::TimerId{}) context_.executor.Cancel(pin_timer_);
}

void ObjectReader::Next(objects::Done<Pieces> done) {
  CHECK(!done_ && !at_end());
  done_ = std::move(done);
  if (given_ < found_.data().size()) return Give(Pieces{SharedBytes::Copy(found_.data())});
  if (given_ < paged_) return Pull();
  if (download_ == nullptr && !found_.slices().empty()) return BeginPage(found_.slices());
  FetchPage();
}

void ObjectReader::BeginPage(const google::protobuf::RepeatedPtrField<objects::pb::Slice>& slices) {
  std::vector<objects::Slice> page;
  page.reserve(slices.size());
  for (const objects::pb::Slice& slice : slices) {
    page.push_back(objects::SliceOf(slice));
    paged_ += slice.length();
  }
  download_ = context_.extents.BeginDownload(std::move(page));
  Pull();
}

void ObjectReader::FetchPage() {
  catalogpb::Read read;
  catalogpb::Range& rest = *read.mutable_get_slices() = found_.range();
  const uint64_t skipped = paged_ - found_.data().size();
  rest.set_offset(rest.offset() + skipped);
  rest.set_length(rest.length() - skipped);
  auto on_page = [this](const Result<catalogpb::ReadReply>& reply) {
    if (!reply.ok()) return Give(Status(StatusCode::kUnavailable, reply.status().message()));
    if (reply->outcome() != catalogpb::OK) {
      return Give(Status(StatusCode::kNotFound, "its slices have left the trash"));
    }
    BeginPage(reply->slices());
  };
  context_.client.Read(std::move(read), lifetime_.Guard(on_page));
}

void ObjectReader::Pull() {
  download_->Next([this](Result<Pieces> pieces) { Give(std::move(pieces)); });
}

void ObjectReader::Give(Result<Pieces> pieces) {
  if (pieces.ok()) {
    const uint64_t before = given_;
    for (const SharedBytes& piece : *pieces) given_ += piece.size();
    if (given_ == before || given_ > found_.length()) {
      pieces = Status(StatusCode::kDataLoss, "its slices do not match its size");
    }
  }
  std::exchange(done_, nullptr)(std::move(pieces));
}

void ObjectReader::PinLater(env::Duration delay) {
  pin_timer_ = context_.executor.Schedule(context_.executor.Now() + delay, [this] {
    pin_timer_ = {};
    Pin();
  });
}

// A pin ends with its session, so it is looked at again and again.
void ObjectReader::Pin() {
  const env::Duration again = std::min<env::Duration>(context_.options.pin_after, env::seconds(1));
  if (pin_ && pin_->handle().session == context_.session.id()) return PinLater(again);
  auto on_pin = [this, again](Result<std::unique_ptr<objects::Held>>&& pin) {
    // The bytes may still be on the disks. If they are not, a read fails.
    if (pin.status().code() == StatusCode::kNotFound) return;
    if (pin.ok()) pin_ = std::move(*pin);
    PinLater(again);
  };
  context_.session.Pin(found_.range().list(), lifetime_.Guard(on_pin));
}

}  // namespace cairn::s3
