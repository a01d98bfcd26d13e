#include "src/services/s3/webhooks/dispatcher.h"

#include <algorithm>
#include <functional>
#include <utility>
#include <vector>

#include "src/cluster/member/host_view.h"
#include "src/objects/catalog/events.h"
#include "src/objects/ledger/records.h"
#include "src/objects/node/store_kind.h"

namespace cairn::s3 {
namespace {

constexpr env::Duration kTickWithSenders = env::milliseconds(50);
constexpr env::Duration kTickWithoutSenders = env::seconds(1);
constexpr env::Duration kStreamQueueTime = env::seconds(60);

}  // namespace

EventDispatcher::EventDispatcher(EventStore store)
    : store_(std::move(store)),
      runner_(store_.env.executor, std::string(objects::kStoreName), kTickWithoutSenders,
              [this] { FollowWebhooks(); }),
      clear_streams_(runner_, "clear the events of streams", "",
                     std::bind_front(&EventDispatcher::ClearStreams, this),
                     [this] { return store_.Led() != nullptr; }) {
  runner_.ReportTo(store_.node.host().board());
}

void EventDispatcher::FollowWebhooks() {
  std::vector<catalogpb::EventQueue> queues;
  if (member::StoreCopy* files = store_.Led()) {
    queues = objects::ReadWebhooks(files->store());
  } else {
    streams_.clear();
  }
  std::erase_if(senders_, [&queues](const auto& named) {
    return std::ranges::none_of(queues, std::bind_front(&WebhookSender::IsFor, &named.second));
  });
  for (const catalogpb::EventQueue& queue : queues)
    senders_.try_emplace(queue.webhook().name(), store_, runner_, queue);
  runner_.SetTick(senders_.empty() ? kTickWithoutSenders : kTickWithSenders);
}

// Removes the events that the last pass has seen, and the queues that nobody has renewed since.
// So no date is involved, and a wrong clock ends no stream.
env::Routine<Status> EventDispatcher::ClearStreams(background::Job& job) {
  job.PauseFor(kStreamQueueTime);
  const Queues before = std::exchange(streams_, {});
  store_.Led()->store().VisitSystem(objects::kStreamQueues,
                                    [this](std::string_view key, std::string_view value) {
                                      catalogpb::EventQueue queue;
                                      if (objects::ParseRecord(value, &queue))
                                        streams_.emplace(key, std::move(queue));
                                    });
  for (const auto& named : before) {
    const auto present = streams_.find(named.first);
    const catalogpb::EventQueue& old = named.second;
    if (present == streams_.end() || present->second.id() != old.id()) continue;
    catalogpb::EventChange::Trim trim;
    trim.set_name(named.first);
    trim.mutable_to()->set_queue(old.id());
    trim.mutable_to()->set_position(old.end());
    trim.set_renewals(old.renewals());
    uint64_t at = present->second.begin();
    const uint64_t end = present->second.renewals() == old.renewals() ? at + 1 : old.end();
    for (; at < end; at += objects::kTrimmedAtOnce) {
      const Status trimmed = co_await store_.Trim(trim);
      if (!trimmed.ok()) co_return trimmed;
    }
  }
  co_return OkStatus();
}

}  // namespace cairn::s3
