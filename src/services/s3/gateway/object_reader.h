// ObjectReader: the bytes that a Get has found. It asks the store for their slices page by page, and
// keeps them alive for as long as it lives, even if the object is deleted.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "proto/cairn/objects.pb.h"
#include "src/base/bytes.h"
#include "src/base/lifetime.h"
#include "src/objects/chain/extents.h"
#include "src/objects/client/session.h"
#include "src/services/s3/gateway/context.h"

namespace cairn::s3 {

class ObjectReader {
 public:
  using Pieces = std::vector<SharedBytes>;

  // `found` is the reply to a Get, and must outlive the reader.
  ObjectReader(GatewayContext& context, const catalogpb::ReadReply& found);
  ObjectReader(const ObjectReader&) = delete;
  ObjectReader& operator=(const ObjectReader&) = delete;
  ~ObjectReader();

  // One call at a time, and none at the end. It gives at least one byte, perhaps inside this call.
  void Next(objects::Done<Pieces> done);
  bool at_end() const { return given_ == found_.length(); }

 private:
  void BeginPage(const google::protobuf::RepeatedPtrField<objects::pb::Slice>& slices);
  void FetchPage();
  void Pull();
  void Give(Result<Pieces> pieces);
  void PinLater(env::Duration delay);
  void Pin();

  GatewayContext& context_;
  const catalogpb::ReadReply& found_;
  uint64_t given_ = 0;  // of the found bytes
  uint64_t paged_ = 0;  // those before the end of the current page
  std::unique_ptr<objects::Download> download_;
  objects::Done<Pieces> done_;
  env::TimerId pin_timer_;
  std::unique_ptr<objects::Held> pin_;
  Lifetime lifetime_;
};

}  // namespace cairn::s3
