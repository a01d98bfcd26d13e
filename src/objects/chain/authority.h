// Authority: how a port's server learns from the store what its callers may do. It lives on the
// port's loop. No callback runs inside the call that takes it.
#pragma once

#include <absl/functional/any_invocable.h>

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "src/env/routine.h"
#include "src/objects/chain/extents.h"
#include "src/objects/chain/frames.h"

namespace cairn::objects {

// The bytes [begin, end) of an extent's data.
struct DataRange {
  uint32_t begin = 0;
  uint32_t end = 0;
};

struct PermitRequest {
  enum Purpose : uint8_t { kAppend, kCopy, kInput, kMapOutput };

  uint64_t token = 0;
  Purpose purpose = kAppend;
  ExtentId subject;  // for kMapOutput: the job, and the reducer

  friend auto operator<=>(const PermitRequest&, const PermitRequest&) = default;
};

struct Permit {
  std::vector<Place> places;
  std::vector<DataRange> input;  // in order, with gaps between them
};

void Fields(auto& io, Is<DataRange> auto& v) { io(v.begin, v.end); }
void Fields(auto& io, Is<PermitRequest> auto& v) { io(v.token, v.purpose, v.subject); }
void Fields(auto& io, Is<Permit> auto& v) { io(v.places, v.input); }

class Authority {
 public:
  using Confirm = absl::AnyInvocable<void(Status)>;
  using Granted = Result<std::shared_ptr<const Permit>>;

  explicit Authority(env::Executor& executor) : executor_(executor) {}
  virtual ~Authority() = default;

  // Brings the port's roster up to date. Strangers can cause this, so calls share the work. If too
  // many wait, `done` never runs.
  void AwaitRoster(Confirm done);
  // PermissionDenied, or else Unavailable. Unless it is `fresh`, a permit may be some seconds old.
  env::Routine<Granted> Obtain(PermitRequest request, bool fresh);
  // Once, without a word if it fails.
  virtual void ReportDamage(CopyId copy, DiskId disk) = 0;

 private:
  virtual void RenewRoster(Confirm done) = 0;
  // The answer is an encoded Permit.
  virtual void Request(PermitRequest request, Done<std::string> done) = 0;
  void ServeWaiting();

  env::Executor& executor_;
  std::vector<Confirm> waiting_;
  bool renewing_ = false;
  std::map<PermitRequest, std::shared_ptr<const Permit>> permits_;
  env::Time permits_end_;
};

}  // namespace cairn::objects
