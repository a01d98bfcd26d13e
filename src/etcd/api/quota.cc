#include "src/etcd/api/quota.h"

#include <algorithm>
#include <string>
#include <utility>

#include "proto/etcd/rpc.pb.h"
#include "src/base/log.h"
#include "src/etcd/api/errors.h"
#include "src/etcd/state/command.h"

namespace cairn::etcd {
namespace {

// Measuring takes a lock in RocksDB, so it is not done for each put. Between two measurements, the
// estimated costs are added.
constexpr env::Duration kMeasureEvery = env::milliseconds(100);
// When the quota is full, each refusal measures again, but not more often than this.
constexpr env::Duration kMeasureFullEvery = env::milliseconds(1);
constexpr env::Duration kQuotaLookEvery = env::seconds(1);

}  // namespace

uint64_t DataBytes(const mvcc::StoreStats& stats) {
  return stats.files_bytes + stats.sealed_bytes + stats.window_bytes;
}

Quota::Quota(env::Executor& executor, replica::Replica& replica, mvcc::Store& store,
             Applier& applier, const alarm::Alarms& alarms, NodeId self, const Limits& limits,
             const std::string& store_name)
    : executor_(executor),
      replica_(replica),
      store_(store),
      applier_(applier),
      alarms_(alarms),
      self_(self),
      store_name_(store_name.empty() ? "default" : store_name),
      request_timeout_(limits.request_timeout) {
  SetLimit(limits.quota_backend_bytes);
}

void Quota::SetLimit(int64_t bytes) {
  if (std::exchange(limit_, bytes) == bytes) return;
  executor_.Cancel(look_timer_);
  if (limit_ < 0) return;
  bytes_after_removal_ = DataBytes(store_.stats());
  LookNowAndThen();
}

Quota::~Quota() { executor_.Cancel(look_timer_); }

bool Quota::Admit(uint64_t cost, http::UnaryCall& call) {
  if (limit_ < 0 || cost == 0) return true;
  const auto limit = static_cast<uint64_t>(limit_);
  const env::Duration age = executor_.Now() - measured_at_;
  if (age >= kMeasureEvery || (bytes_ + cost >= limit && age >= kMeasureFullEvery)) Measure();
  if (Fits(bytes_ + cost)) [[likely]] {
    bytes_ += cost;
    return true;
  }
  Refuse(std::move(call));
  return false;
}

// Making room may take minutes, too long for a client to wait. So the data may exceed the quota
// meanwhile.
bool Quota::Fits(uint64_t bytes) {
  const auto limit = static_cast<uint64_t>(limit_);
  return bytes < limit || (bytes < limit + limit / 8 && MakeRoom());
}

void Quota::OnRemoval() { bytes_after_removal_ = DataBytes(store_.stats()); }

void Quota::LookNowAndThen() {
  Measure();
  // All stores look at the same moment, so that an idle process wakes up once.
  const env::Duration wait = kQuotaLookEvery - (executor_.Now() - env::Time()) % kQuotaLookEvery;
  look_timer_ = executor_.Schedule(executor_.Now() + wait, [this] { LookNowAndThen(); });
}

void Quota::Measure() {
  measured_at_ = executor_.Now();
  bytes_ = DataBytes(store_.stats());
  const bool making_room = bytes_ >= WorthRemoval() && MakeRoom();
  const auto limit = static_cast<uint64_t>(limit_);
  const uint64_t most = making_room ? limit + limit / 8 : limit;
  applier_.TellOfGrowth(most - std::min(bytes_, most), [this] { OnGrowth(); });
}

void Quota::OnGrowth() {
  if (limit_ < 0) return;
  if (raising_) return;  // RaiseAlarm measures again afterwards
  Measure();
  if (!Fits(bytes_)) RaiseAlarm();
}

uint64_t Quota::WorthRemoval() const {
  const auto limit = static_cast<uint64_t>(limit_);
  const uint64_t near = limit - limit / 4;
  // No puts are accepted now, and clients that delete and compact are waiting for room.
  if (alarms_.Stands(alarm::Type::kNoSpace)) return near;
  return std::clamp(bytes_after_removal_ + limit / 16, near, limit);
}

bool Quota::MakeRoom() {
  const int64_t compacted = store_.compacted_revision();
  const int64_t removed = store_.removed_revision();
  if (removed >= compacted) return false;
  // Removals run one after another. What is compacted meanwhile may not be worth another one.
  if (removing_revision_ <= removed) {
    removing_revision_ = compacted;
    store_.RemoveHidden();
  }
  return true;
}

void Quota::Refuse(http::UnaryCall call) {
  const alarm::Alarm alarm{alarm::Type::kNoSpace, self_};
  if (alarms_.Stands(alarm)) return call.Fail(EtcdError(Reason::kNoSpace));
  refused_.push_back(std::move(call));
  RaiseAlarm();
}

void Quota::RaiseAlarm() {
  if (raising_ || alarms_.Stands({alarm::Type::kNoSpace, self_})) return;
  raising_ = true;
  log::Warn("the data exceeds the space quota; raising the NOSPACE alarm",
            {{"store", store_name_}, {"bytes", bytes_}, {"quota-backend-bytes", limit_}});
  etcdserverpb::AlarmRequest request;
  request.set_action(etcdserverpb::AlarmRequest::ACTIVATE);
  request.set_memberid(self_.value);
  request.set_alarm(etcdserverpb::NOSPACE);
  std::string command;
  etcd::EncodeCommand(CommandKind::kAlarm, request.SerializeAsString(), &command);
  replica_.Propose(
      command, executor_.Now() + request_timeout_, [this](const Result<std::string>& raised) {
        if (!raised.ok()) {
          log::Warn("the NOSPACE alarm could not be raised", {{"error", raised.status()}});
        }
        raising_ = false;
        Measure();
        for (http::UnaryCall& refused : std::exchange(refused_, {})) {
          refused.Fail(EtcdError(Reason::kNoSpace));
        }
      });
}

}  // namespace cairn::etcd
