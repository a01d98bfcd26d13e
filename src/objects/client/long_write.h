// LongWrite: a write whose body has too many slices for one entry. They go into a draft, step by
// step, and the write itself then names that draft.
#pragma once

#include <cstdint>
#include <memory>
#include <utility>

#include "proto/cairn/objects.pb.h"
#include "src/objects/client/session.h"

namespace cairn::objects {

class LongWrite {
 public:
  static bool IsNeeded(const catalogpb::Write& write);

  // Destroy it only when the last command has an outcome, since that releases the draft.
  LongWrite(catalogpb::Write write, std::unique_ptr<Held> draft);

  bool staged() const { return slice_ == source_.slices_size() && range_ == source_.shared_size(); }
  catalogpb::Write NextStage() const;
  // That stage has added this many bytes.
  void Advance(uint64_t bytes);
  // Once all is staged.
  catalogpb::Write TakeWrite() { return std::move(write_); }

 private:
  catalogpb::Write write_;
  const std::unique_ptr<Held> draft_;
  catalogpb::Body source_;
  // The first slice and range that are not staged. That range is cut to its rest.
  int slice_ = 0;
  int range_ = 0;
};

}  // namespace cairn::objects
