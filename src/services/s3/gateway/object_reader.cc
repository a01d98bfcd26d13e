#include "src/services/s3/gateway/object_reader.h"

#include <algorithm>
#include <utility>

namespace cairn::s3 {

ObjectReader::ObjectReader(GatewayContext& context, const catalogpb::ReadReply& found)
    : RangeReader(context.client, context.extents, found),
      context_(context),
      list_(found.range().list()) {
  // A small body is read at once, however slow its client is.
  if (found.length() > kSmallBodyBytes) PinLater(context.options.pin_after);
}

void ObjectReader::PinLater(env::Duration delay) {
  pin_timer_.After(delay, [this] { Pin(); });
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
  context_.session.Pin(list_, pin_lifetime_.Guard(on_pin));
}

}  // namespace cairn::s3
