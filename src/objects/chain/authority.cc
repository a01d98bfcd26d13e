#include "src/objects/chain/authority.h"

#include <utility>

namespace cairn::objects {
namespace {

constexpr size_t kMaxAwaitingRoster = 4096;
constexpr size_t kMaxPermits = 4096;
constexpr env::Duration kPermitTime = env::seconds(5);

}  // namespace

void Authority::AwaitRoster(Confirm done) {
  if (waiting_.size() < kMaxAwaitingRoster) waiting_.push_back(std::move(done));
  if (!renewing_) ServeWaiting();
}

// A renewal that is on its way may be too old for those who have come since.
void Authority::ServeWaiting() {
  renewing_ = !waiting_.empty();
  if (!renewing_) return;
  RenewRoster([this, served = std::exchange(waiting_, {})](const Status& renewed) mutable {
    for (Confirm& done : served) done(renewed);
    ServeWaiting();
  });
}

env::Routine<Authority::Granted> Authority::Obtain(PermitRequest request, bool fresh) {
  if (executor_.Now() >= permits_end_ || permits_.size() >= kMaxPermits) {
    permits_.clear();
    permits_end_ = executor_.Now() + kPermitTime;
  }
  if (!fresh && permits_.contains(request)) co_return permits_.at(request);
  const env::Future<Result<std::string>> answered;
  Request(request, answered.Setter());
  const Result<std::string> bytes = co_await answered;
  if (bytes.status().code() == StatusCode::kPermissionDenied) co_return bytes.status();
  const auto permit = std::make_shared<Permit>();
  // A reader would take other codes for damage.
  if (!bytes.ok() || !DecodeFields(*bytes, permit.get()))
    co_return Status(StatusCode::kUnavailable, "no permit: " + bytes.status().message());
  permits_[request] = permit;
  co_return permits_.at(request);
}

}  // namespace cairn::objects
