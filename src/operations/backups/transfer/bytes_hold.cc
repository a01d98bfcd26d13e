#include "src/operations/backups/transfer/bytes_hold.h"

#include "src/operations/backups/repository/upkeep.h"

namespace cairn::backup {
namespace {

constexpr env::Duration kBetweenRenewals = env::seconds(60);

}  // namespace

BytesHold::BytesHold(Cluster& cluster, uint64_t id, const std::optional<Place::Object>& object)
    : cluster_(cluster) {
  request_.set_id(id);
  request_.set_seconds(kLongestSilenceSeconds);
  if (!object) return;
  request_.set_bucket(object->bucket);
  request_.set_key(object->key);
}

BytesHold::~BytesHold() {
  if (!holds()) return;
  request_.set_seconds(0);
  request_.set_renews(false);
  (void)Ask();
}

Result<blockspb::HoldReply> BytesHold::Begin() {
  Result<blockspb::HoldReply> held = Ask();
  request_.set_renews(held.ok());
  return held;
}

Status BytesHold::Renew() {
  const Status held = Ask().status();
  if (held.ok()) return held;
  return {held.code(), "the cluster no longer keeps the bytes for this backup: " + held.message()};
}

Status BytesHold::RenewIfDue() {
  return holds() && cluster_.Now() - renewed_ > kBetweenRenewals ? Renew() : OkStatus();
}

Result<blockspb::HoldReply> BytesHold::Ask() {
  renewed_ = cluster_.Now();
  Result<blockspb::HoldReply> reply = cluster_.Ask(frontend::kHoldBlocksCall, request_);
  if (reply.ok()) old_trash_ = reply->old_trash();
  return reply;
}

}  // namespace cairn::backup
