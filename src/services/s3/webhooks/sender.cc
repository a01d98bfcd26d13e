#include "src/services/s3/webhooks/sender.h"

#include <absl/strings/str_cat.h>
#include <absl/strings/str_replace.h>

#include <algorithm>
#include <functional>
#include <utility>

#include "src/base/checksum.h"
#include "src/base/mutation.h"
#include "src/cluster/apply/fence.h"
#include "src/cluster/background/proposal.h"
#include "src/cluster/member/host_view.h"
#include "src/net/tls/network.h"
#include "src/objects/catalog/commands.h"
#include "src/objects/catalog/events.h"
#include "src/objects/catalog/records.h"
#include "src/objects/ledger/ledger.h"
#include "src/services/s3/gateway/event_json.h"

namespace cairn::s3 {
namespace {

constexpr size_t kWindowEvents = 128;
// A receiver that keeps up gets one connection. With a backlog, keys are spread over more.
constexpr size_t kMostConnections = 8, kEventsForAConnection = 4;
// One entry confirms the events of this long. A new leader posts them again.
constexpr env::Duration kBetweenTrims = env::seconds(1);
constexpr env::Duration kTrimTimeout = env::seconds(5);
// Only the end of a pass clears earlier failures from the status.
constexpr env::Duration kLongestSenderPass = env::seconds(2);

Status NotLeadingFiles() { return {StatusCode::kUnavailable, "this member no longer leads"}; }

}  // namespace

member::StoreCopy* EventStore::Led() const {
  member::StoreCopy* files = node.store();
  const bool leads = files != nullptr && files->replica().leader() == node.host().self();
  return leads ? files : nullptr;
}

env::Future<Status> EventStore::Trim(const catalogpb::EventChange::Trim& trim) const {
  member::StoreCopy* files = Led();
  if (files == nullptr) {
    env::Future<Status> refused;
    refused.Setter()(NotLeadingFiles());
    return refused;
  }
  catalogpb::Batch batch;
  batch.set_strict_rights(true);
  catalogpb::Write& write = *batch.add_writes();
  write.mutable_caller()->set_is_operator(true);
  *write.mutable_events()->mutable_trim() = trim;
  return background::Propose(files->replica(), objects::EncodeBatch(batch),
                             env.executor.Now() + kTrimTimeout);
}

WebhookSender::WebhookSender(const EventStore& store, background::Runner& runner,
                             const catalogpb::EventQueue& queue)
    : store_(store),
      webhook_(queue.webhook()),
      record_(objects::kWebhookQueues + webhook_.name()),
      queue_(queue),
      job_(runner, kWebhookJob + webhook_.name(), "events",
           std::bind_front(&WebhookSender::Pass, this)) {}

bool WebhookSender::IsFor(const catalogpb::EventQueue& queue) const {
  return queue.id() == queue_.id() &&
         queue.webhook().SerializeAsString() == webhook_.SerializeAsString();
}

env::Routine<Status> WebhookSender::Pass(background::Job& job) {
  // The job takes a pass that never waits for no proof that the trouble is over.
  if (failed_) co_await env::NextTurn(store_.env.executor);
  // The site that takes writes also posts the events.
  if (store_.Led() != nullptr && apply::IsFenced(store_.Led()->store())) co_return OkStatus();
  const env::Time until = Now() + kLongestSenderPass;
  Status status = Refill();
  const bool was_full = objects::IsFull(queue_);
  while (status.ok() && Now() < until && (IsTrimDue() || !window_.empty())) {
    if (IsTrimDue()) {
      status = co_await TrimConfirmed();
    } else {
      status = co_await PostWindow();
    }
    if (status.ok()) status = Refill();
  }
  if (status.ok() && was_full) {
    status = {StatusCode::kResourceExhausted, "the receiver does not keep up"};
    job.PauseFor({});
  }
  failed_ = !status.ok();
  co_return failed_ ? Explained(status) : status;
}

// Reads the queue again, whose front the operator, its limit or another sender may have moved.
Status WebhookSender::Refill() {
  member::StoreCopy* files = store_.Led();
  if (files == nullptr) return NotLeadingFiles();
  objects::CatalogRecords records(files->store(), /*waits=*/true);
  const catalogpb::EventQueue& present = records.EventQueueAt(record_);
  if (present.id() != queue_.id()) return {StatusCode::kNotFound, "the webhook was removed"};
  queue_ = present;
  for (; !window_.empty() && (window_.front().confirmed || next_ < queue_.begin()); ++next_)
    window_.pop_front();
  next_ = std::max(next_, queue_.begin());
  if (next_ == queue_.end()) return OkStatus();
  // A backup that is restored for a test must not call the receivers of the real cluster.
  if (objects::IsFrozen(objects::ReadLedgerState(files->store()),
                        store_.node.host().cluster().id)) {
    return {StatusCode::kFailedPrecondition,
            "after a restore or a recovery, none is posted until `cairn objects resume`; in a "
            "trial cluster, run `cairn webhook rm` first"};
  }
  while (window_.size() < kWindowEvents && next_ + window_.size() < queue_.end()) {
    catalogpb::Event event;
    if (!records.Find(objects::catalog_keys::Event(queue_.id(), next_ + window_.size()), &event))
      return records.failure().ok() ? objects::DamagedCatalog() : records.failure();
    window_.push_back({std::move(event), false});
  }
  return OkStatus();
}

// Confirmed events count towards the limit until they are trimmed.
bool WebhookSender::IsTrimDue() const {
  const uint64_t confirmed = next_ - queue_.begin();
  return confirmed > 0 &&
         (confirmed >= objects::kTrimmedAtOnce || Now() - trimmed_ >= kBetweenTrims ||
          objects::LengthOf(queue_) >= objects::LimitOf(webhook_) / 2);
}

env::Future<Status> WebhookSender::TrimConfirmed() {
  trimmed_ = Now();
  catalogpb::EventChange::Trim trim;
  trim.set_name(record_);
  trim.mutable_to()->set_queue(queue_.id());
  trim.mutable_to()->set_position(MUTATION("s3-events-trimmed-unconfirmed") ? queue_.end() : next_);
  return store_.Trim(trim);
}

Status WebhookSender::OpenLinks() {
  if (!links_.empty()) return OkStatus();
  Result<Receiver> receiver = ReceiverOf(webhook_);
  if (!receiver.ok()) return receiver.status();
  receiver_ = *std::move(receiver);
  if (receiver_.server.tls()) {
    tls::Settings settings;
    settings.ca_file = webhook_.ca_file();
    settings.protocols = {"http/1.1"};
    auto network = tls::Wrap(store_.env, settings);
    if (!network.ok()) return network.status();
    tls_ = *std::move(network);
  }
  while (links_.size() < kMostConnections) {
    links_.emplace_back(store_.env.executor, tls_ ? *tls_ : store_.env.network, receiver_,
                        store_.timeout);
  }
  return OkStatus();
}

// All connections finish before the next window, in which a key may have another connection.
env::Routine<Status> WebhookSender::PostWindow() {
  Status failure = OpenLinks();
  if (!failure.ok()) co_return failure;
  const size_t connections =
      std::clamp<size_t>(window_.size() / kEventsForAConnection, 1, kMostConnections);
  env::RoutineSet<size_t> running;
  for (size_t connection = 0; connection < connections; ++connection)
    running.Start(connection, PostOnConnection(connection, connections, &failure));
  co_await running.AllEnded();
  co_return failure;
}

env::Routine<> WebhookSender::PostOnConnection(size_t connection, size_t connections,
                                               Status* failure) {
  for (Waiting& waiting : window_) {
    if (waiting.confirmed || Checksum(waiting.event.key()) % connections != connection) continue;
    const std::string body = WebhookBodyOf(waiting.event, store_.region);
    const Status posted = co_await links_[connection].Post(body);
    waiting.confirmed = posted.ok();
    if (posted.ok()) {
      job_.Advance();
      continue;
    }
    *failure = posted;
    if (!MUTATION("s3-event-overtakes-failed-one")) break;
  }
}

Status WebhookSender::Explained(const Status& failure) const {
  std::string text = absl::StrCat(objects::LengthOf(queue_), " of at most ",
                                  objects::LimitOf(webhook_), " events wait");
  if (objects::IsFull(queue_))
    text += webhook_.drops() ? ", so the oldest are dropped" : ", so changes get 503";
  const std::string why =
      absl::StrReplaceAll(failure.message(), {{"--trusted-ca-file", "--receiver-ca"}});
  return {failure.code(), text + ": " + why};
}

}  // namespace cairn::s3
