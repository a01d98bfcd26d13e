// RangeReader: the bytes of a record: some that it has itself, and then a range of a list. It asks
// the store for the slices page by page. Somebody else must keep the list alive.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "proto/cairn/objects.pb.h"
#include "src/base/bytes.h"
#include "src/base/lifetime.h"
#include "src/objects/chain/extents.h"

namespace cairn::objects {

class Client;

class RangeReader {
 public:
  using Pieces = std::vector<SharedBytes>;

  // `found` has the form of a reply to a Get: `length`, `data`, `range`, and perhaps its first
  // `slices`. It must outlive the reader.
  RangeReader(Client& client, Extents& extents, const catalogpb::ReadReply& found)
      : client_(client), extents_(extents), found_(found), paged_(found.data().size()) {}

  // One call at a time, and none at the end or after an error. It gives at least one byte, perhaps
  // inside this call. `done` may destroy the reader.
  void Next(Done<Pieces> done);
  bool at_end() const { return given_ == found_.length(); }

 private:
  void BeginPage(const google::protobuf::RepeatedPtrField<pb::Slice>& slices);
  void FetchPage();
  void Pull();
  void Give(Result<Pieces> pieces);

  Client& client_;
  Extents& extents_;
  const catalogpb::ReadReply& found_;
  uint64_t given_ = 0;  // of the found bytes
  uint64_t paged_ = 0;  // those before the end of the current page
  std::unique_ptr<Download> download_;
  Done<Pieces> done_;
  Lifetime lifetime_;
};

}  // namespace cairn::objects
