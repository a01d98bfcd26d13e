// BucketRoom: the evidence that buckets have room under their quotas. It reads them in the background,
// a few at a time, because there may be many thousands.
#pragma once

#include <optional>
#include <string>

#include "proto/cairn/monitor.pb.h"
#include "src/cluster/background/runner.h"
#include "src/cluster/monitor/room.h"
#include "src/objects/node/node.h"

namespace cairn::s3 {

// Use it on the loop of the store `files`.
class BucketRoom {
 public:
  explicit BucketRoom(objects::Node& node);

  void Describe(cairnpb::Vitals* vitals) const;

 private:
  env::Routine<Status> Survey(background::Job& job);
  // Reads some buckets from the key `next` on, and moves that. Returns whether more follow.
  Result<bool> ReadSome(std::string* next, monitor::Quotas* quotas);

  objects::Node& node_;
  std::optional<monitor::Quotas> quotas_;  // of the last whole pass
  env::Time began_;                        // of that pass
  background::Runner runner_;
  background::Job job_;
};

}  // namespace cairn::s3
