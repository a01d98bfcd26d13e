#include "src/services/mount/gateway/link_traffic.h"

#include <variant>

#include "src/services/mount/gateway/item_names.h"

namespace cairn::mount {
namespace {

// Smaller requests need no turn, because a mount has few of them open.
constexpr size_t kBulkRequestBytes = 64 << 10;
constexpr size_t kMostRemembered = 4096;

}  // namespace

LinkTraffic::LinkTraffic(env::Executor& executor, traffic::Meter* meter, traffic::Turns& turns,
                         std::string client, std::function<void()> resume)
    : executor_(executor),
      pass_(executor, meter, &turns),
      client_(std::move(client)),
      resume_(std::move(resume)) {}

void LinkTraffic::Identify(std::string_view user, std::string file_system) {
  pass_.SetUser(user);
  file_system_ = std::move(file_system);
}

void LinkTraffic::SetUrgent(bool urgent) {
  urgent_ = urgent;
  if (!urgent || !paused()) return;
  pass_.Hurry();
  std::function<void()>{resume_}();
}

void LinkTraffic::Pay(traffic::Cost cost) {
  if (urgent_ || paused()) return pass_.Pay(cost);
  const bool bulk = cost.bytes >= kBulkRequestBytes;
  if (pass_.MayGo(cost, bulk ? traffic::Work::kBulk : traffic::Work::kSlight)) return;
  pass_.ForgoRefund();
  pass_.Then(resume_);
}

void LinkTraffic::OnChange(const wire::Change& change, size_t bytes) {
  Pay({1, bytes});
  if (!pass_.watched()) return;
  Remember(Kind::kChange, change.number,
           {CallOfItem(change.item), KeyOfItem(change.item), bytes, executor_.Now()});
}

void LinkTraffic::OnRead(const wire::Read& read) { Pay({1, read.length}); }

void LinkTraffic::OnReadEnded(const wire::Read& read, env::Time began, bool failed) {
  if (!pass_.watched()) return;
  Tell({.call = "Read",
        .key = std::to_string(read.ino.value),
        .error = failed ? "the bytes cannot be read" : "",
        .sent = failed ? 0 : read.length},
       began);
}

void LinkTraffic::OnRequest(const wire::Frame& frame) {
  const auto remember = [this](Kind kind, uint64_t number, std::string_view call, Ino ino) {
    if (pass_.watched())
      Remember(kind, number, {call, std::to_string(ino.value), 0, executor_.Now()});
  };
  if (const auto* list = std::get_if<wire::List>(&frame)) {
    Pay({.requests = 1});
    remember(Kind::kList, list->call, "List", list->directory);
  } else if (const auto* request = std::get_if<wire::LockRequest>(&frame)) {
    // It never waits, because it must stay in order with the releases.
    pass_.Pay({.requests = 1});
    if (request->locks.empty()) return;
    const Ino first = request->locks.front().id.ino;
    remember(Kind::kLock, first.value, "Lock", first);
  }
}

void LinkTraffic::OnAnswer(const wire::Frame& frame) {
  if (open_.empty()) return;
  if (const auto* confirmed = std::get_if<wire::Confirmed>(&frame)) {
    End(Kind::kChange, 0, confirmed->number);
  } else if (const auto* listed = std::get_if<wire::Listed>(&frame)) {
    End(Kind::kList, listed->call, listed->call);
  } else if (const auto* granted = std::get_if<wire::Granted>(&frame)) {
    End(Kind::kLock, granted->id.ino.value, granted->id.ino.value);
  }
}

// A request that finds no room still counts, but without its time.
void LinkTraffic::Remember(Kind kind, uint64_t number, Open open) {
  const bool full = open_.size() >= kMostRemembered;
  open_.emplace(std::pair(kind, number), std::move(open));
  if (full) End(kind, number, number);
}

void LinkTraffic::End(Kind kind, uint64_t first, uint64_t last) {
  const auto from = open_.lower_bound({kind, first}), to = open_.upper_bound({kind, last});
  for (auto at = from; at != to; ++at) {
    const Open& open = at->second;
    Tell({.call = open.call, .key = open.key, .received = open.bytes}, open.began);
  }
  open_.erase(from, to);
}

void LinkTraffic::Tell(traffic::Event event, env::Time began) {
  event.service = traffic::Service::kMount;
  event.client = client_;
  event.target = file_system_;
  event.took = (executor_.NowExact() - began).count();
  pass_.Record(event);
}

}  // namespace cairn::mount
