// ObjectReader: the bytes that a Get has found. It keeps them alive for as long as it lives, even if
// the object is deleted.
#pragma once

#include <memory>

#include "proto/cairn/objects.pb.h"
#include "src/base/lifetime.h"
#include "src/env/routine.h"
#include "src/env/timer.h"
#include "src/objects/client/range_reader.h"
#include "src/objects/client/session.h"
#include "src/services/s3/gateway/context.h"

namespace cairn::s3 {

class ObjectReader : public objects::RangeReader {
 public:
  // `found` is the reply to a Get, and must outlive the reader.
  ObjectReader(GatewayContext& context, const catalogpb::ReadReply& found);

  using RangeReader::Next;
  env::Future<Result<Pieces>> Next() {
    env::Future<Result<Pieces>> pieces;
    Next(pieces.Setter());
    return pieces;
  }

 private:
  void PinLater(env::Duration delay);
  void Pin();

  GatewayContext& context_;
  const objects::pb::SliceList& list_;
  env::Timer pin_timer_{context_.executor};
  std::unique_ptr<objects::Held> pin_;
  Lifetime pin_lifetime_;
};

}  // namespace cairn::s3
