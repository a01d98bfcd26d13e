// Moves the bytes of files to and from the object store, on one data loop. `done` runs once, never
// inside the call that takes it, and may destroy its object. Destroying that earlier cancels it.
#pragma once

#include <cstddef>
#include <memory>
#include <span>
#include <vector>

#include "src/base/lifetime.h"
#include "src/env/timer.h"
#include "src/objects/chain/extents.h"
#include "src/objects/client/writer.h"
#include "src/services/mount/gateway/sides.h"

namespace cairn::mount {

// Writes bytes to the disks, and claims them for the file system.
class SegmentWrite {
 public:
  using Done = objects::Done<std::vector<NewSegment>>;

  // Copies the pieces, which are not all empty. ResourceExhausted: the disks are full.
  SegmentWrite(const objects::Writer& writer, std::span<const SharedBytes> pieces, Tenant tenant,
               Done done);

 private:
  void Claim(int tries_left);
  void OnClaimed(const Result<std::string>& reply, int tries_left);

  const objects::Writer writer_;
  const Tenant tenant_;
  Done done_;
  std::unique_ptr<objects::Upload> upload_;  // keeps the extents until the claim
  std::vector<objects::Slice> slices_;
  env::Timer retry_;
  Lifetime lifetime_;
};

class SourceRead {
 public:
  using Done = objects::Done<std::vector<SharedBytes>>;

  // Errors are those of objects::Download.
  SourceRead(const objects::Writer& writer, std::vector<Source> sources, Done done);

 private:
  void Pull();
  Status Decrypt();
  void Finish();

  objects::Session& session_;
  std::vector<Source> sources_;
  int key_tries_ = 0;
  Done done_;
  std::unique_ptr<objects::Download> download_;
  std::vector<SharedBytes> downloaded_;
  env::Timer soon_;
};

}  // namespace cairn::mount
