#include "src/net/http/admission.h"

#include <algorithm>
#include <map>
#include <string>
#include <utility>

#include "src/net/http/connection.h"
#include "src/net/http/session.h"

namespace cairn::http {
namespace {

// Small writes wait behind the large ones in progress, and more large writes would not increase
// throughput.
constexpr size_t kMostBytes = 16 << 20;
// How long a request keeps its room while it is coming: this, and as long as it takes at this rate.
constexpr env::Duration kLeastTime = env::seconds(1);
constexpr size_t kLeastBytesPerSecond = 4 << 20;
// Room can appear without an event here. For example, a client may leave before its write is
// finished.
constexpr env::Duration kReviewEvery = env::milliseconds(20);

}  // namespace

Status NoMemoryForRequest() {
  return {StatusCode::kResourceExhausted,
          "too many requests at a time: the server's memory for them is full"};
}

Admission::Admission(ServerContext& server) : server_(server), timer_(server.env.executor) {}

void Admission::Place::HandOver() {
  if (admission_ != nullptr && std::exchange(coming_, false)) admission_->coming_bytes_ -= bytes_;
  Disarm();
}

void Admission::Place::LimitTime() {
  if (admission_ == nullptr) return;
  ServerContext& server = admission_->server_;
  server.call_timers.Arm(*this, server.env.executor.Now() + kLeastTime);
}

void Admission::Place::Leave() {
  HandOver();
  if (Admission* admission = std::exchange(admission_, nullptr)) admission->bytes_ -= bytes_;
}

// All admitted requests together may use a quarter of the memory, and so may all waiting ones. The
// rest is for answers and small requests. A single request may be larger.
// Admitted requests borrow nothing, because they must also fit into the log's and the relay's budgets.
bool Admission::HasMemoryFor(size_t bytes) const {
  const size_t most = std::min(server_.options.server_budget_bytes / 4, kMostBytes);
  return bytes_ == 0 || bytes_ + bytes <= most;
}

Status Admission::MayEnter(std::string_view site, size_t bytes) {
  if (!HasMemoryFor(bytes)) return NoMemoryForRequest();
  return server_.gatekeeper ? server_.gatekeeper(site, coming_bytes_ + bytes) : OkStatus();
}

void Admission::Enter(size_t bytes, Place* place) {
  place->Leave();
  place->admission_ = this;
  place->bytes_ = bytes;
  place->coming_ = true;
  bytes_ += bytes;
  coming_bytes_ += bytes;
  const env::Duration time =
      kLeastTime + env::seconds(1) * static_cast<int64_t>(bytes) / kLeastBytesPerSecond;
  server_.call_timers.Arm(*place, server_.env.executor.Now() + time);
}

bool Admission::MayWait() const {
  return (waiting_.size() + 1) * kStreamWindow <= server_.options.server_limit_bytes() / 4;
}

void Admission::Wait(CallRef call, size_t bytes) {
  server_.options.memory.CountWait();
  waiting_.push_back(
      {call, bytes, server_.env.executor.Now() + server_.options.large_request_timeout});
  server_.request_flush();
}

void Admission::Review() {
  if (waiting_.empty()) return;
  const env::Time now = server_.env.executor.Now();
  // No request passes an earlier one that waits for the same thing: for memory, or for its site.
  bool memory = true;
  std::map<std::string, Status> sites;
  std::erase_if(waiting_, [&](const Waiting& request) {
    Session* const session = request.call.session();
    // Drop calls that have ended.
    if (session == nullptr || !session->AwaitsRoom(request.call)) return true;
    const std::string site(session->SiteOf(request.call));
    Status& room = sites[site];
    if (room.ok()) {
      memory = memory && HasMemoryFor(request.bytes);
      room = memory ? MayEnter(site, request.bytes) : NoMemoryForRequest();
    }
    // If the request's own connection has no room, others may pass it.
    if (room.ok() && session->LetIn(request.call)) return true;
    if (now < request.until) return false;
    server_.options.memory.CountRefusal();
    session->RefuseWaiting(request.call, room);
    return true;
  });
  if (waiting_.empty() || timer_.waiting()) return;
  timer_.At(now + kReviewEvery, [this] { server_.request_flush(); });
}

}  // namespace cairn::http
