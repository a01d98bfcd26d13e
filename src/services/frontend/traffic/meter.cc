#include "src/services/frontend/traffic/meter.h"

#include <utility>

#include "src/base/checksum.h"

namespace cairn::traffic {
namespace {

// A user counts as being at work for this long after a request.
constexpr env::Duration kRemembered = env::seconds(10);
constexpr size_t kMostReportBytes = 512 << 10;
constexpr size_t kMostOwners = 10'000;

}  // namespace

Meter::Ownership::Ownership(Meter& meter, std::string target, int64_t lease, std::string client)
    : meter_(meter) {
  const auto owners = meter.owners_.Lock();
  if (owners->size() < kMostOwners)
    place_ = owners->emplace(std::pair(std::move(target), lease), std::move(client));
}

Meter::Ownership::~Ownership() {
  if (place_) meter_.owners_.Lock()->erase(*place_);
}

std::string Meter::OwnerOf(const std::string& target, int64_t lease) {
  const auto owners = owners_.Lock();
  const auto found = owners->find({target, lease});
  return found != owners->end() ? found->second : "";
}

void Meter::Record(const Event& event, int64_t unix_nanos) {
  if (!forwards_) return watches_.Lock()->Record(event, unix_nanos);
  const auto report = report_.Lock();
  if (report->events.size() < kMostReportBytes) return codec::Append(&report->events, event);
  ++report->lost_events;
}

// Two loops may overwrite each other's values. That only delays the answer by a request.
bool Meter::IsShared(size_t user_hash, env::Time now) {
  constexpr auto kRelaxed = std::memory_order_relaxed;
  const env::Time last_until = last_until_.load(kRelaxed), until = now + kRemembered;
  if (last_user_.load(kRelaxed) != user_hash) {
    last_user_.store(user_hash, kRelaxed);
    if (now < last_until) shared_until_.store(until, kRelaxed);
  }
  if (until - last_until > env::seconds(1)) last_until_.store(until, kRelaxed);
  return now < shared_until_.load(kRelaxed);
}

Findings Meter::Take(const Poll& poll, env::Time now) {
  const auto watches = watches_.Lock();
  Findings found = watches->Take(poll, now);
  watched_ = !watches->empty();
  return found;
}

void Meter::DropExpired(env::Time now) {
  const auto watches = watches_.Lock();
  watches->DropExpired(now);
  watched_ = !watches->empty();
}

void Meter::SetLimits(const Limits& limits) {
  const uint64_t hash = limits.empty() ? 0 : Checksum(codec::Encode(limits));
  const auto all = allowances();
  all->SetLimits(limits);
  has_limits_ = !all->empty();
  limits_hash_ = hash;
}

Result<std::string> Meter::AnswerGateway(std::string_view report, env::Time now,
                                         int64_t unix_nanos) {
  const auto parsed = codec::Parse<GatewayReport>(report);
  if (!parsed) return Status(StatusCode::kInvalidArgument, "the gateway's report is malformed");
  for (WireReader events(parsed->events); !events.done();) {
    Event event;
    codec::Read(events, event);
    if (!events.ok()) break;
    Record(event, unix_nanos);
  }
  if (parsed->lost_events > 0) watches_.Lock()->NoteGap();
  const auto all = allowances();
  all->AddSpending(parsed->spending, /*own=*/true, now);
  GatewayOrders orders{watched(), all->Positions(now)};
  if (parsed->limits_hash != limits_hash_) orders.limits = all->limits();
  return codec::Encode(orders);
}

GatewayReport Meter::TakeReport() {
  GatewayReport report = std::exchange(*report_.Lock(), {});
  report.spending = allowances()->TakeSpending();
  report.limits_hash = limits_hash_;
  return report;
}

void Meter::Obey(const GatewayOrders& orders, env::Time now) {
  forwards_ = true;
  watched_ = orders.watched;
  if (orders.limits) SetLimits(*orders.limits);
  allowances()->SetPositions(orders.positions, now);
}

}  // namespace cairn::traffic
