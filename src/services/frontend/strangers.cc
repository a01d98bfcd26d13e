#include "src/services/frontend/strangers.h"

#include <algorithm>
#include <functional>
#include <set>
#include <tuple>

namespace cairn::frontend {
namespace {

constexpr size_t kMostCertificateBytes = 256;

Strangers* g_strangers = nullptr;

uint64_t WholeSeconds(env::Duration time) { return static_cast<uint64_t>(time / env::seconds(1)); }

}  // namespace

Strangers::Strangers(env::Executor& executor)
    : executor_(executor), began_(executor.Now()), tick_(executor) {
  tick_.Every(env::seconds(1), [this] { ++second_; });
  g_strangers = this;
}

Strangers::~Strangers() { g_strangers = nullptr; }

void Strangers::Note(std::string_view store, std::string_view peer, std::string_view certificate) {
  Strangers* const self = g_strangers;
  if (self == nullptr || peer.empty()) return;
  const std::string_view host = peer.substr(0, peer.rfind(':'));
  const std::hash<std::string_view> hash;
  const size_t who = (hash(store) * 31 + hash(host)) * 31 + hash(certificate);
  const size_t stamp = who + self->second_.load(std::memory_order_relaxed);
  std::atomic<size_t>& recent = self->recent_[who % self->recent_.size()];
  if (recent.load(std::memory_order_relaxed) == stamp) return;
  recent.store(stamp, std::memory_order_relaxed);
  self->Add(store, Client(host, certificate.substr(0, kMostCertificateBytes)));
}

// A store's clients push out only each other.
void Strangers::Add(std::string_view store, Client client) {
  const auto seen = seen_.Lock();
  const auto at = seen->stores.try_emplace(std::string(store)).first;
  auto& clients = at->second;
  if (!clients.insert_or_assign(std::move(client), executor_.NowExact()).second) return;
  if (clients.size() <= kMostOfAStore && seen->count < kMost) {
    ++seen->count;
    return;
  }
  seen->more = true;
  clients.erase(std::ranges::min_element(clients, {}, [](const auto& c) { return c.second; }));
  if (clients.empty()) seen->stores.erase(at);
}

StrangerList Strangers::List() const {
  const auto seen = seen_.Lock();
  const env::Time now = executor_.NowExact();  // under the lock, so that no use is later
  StrangerList list{.seconds = WholeSeconds(now - began_), .more = seen->more};
  for (const auto& [store, clients] : seen->stores) {
    for (const auto& [client, last] : clients)
      list.strangers.push_back({store, client.first, client.second, WholeSeconds(now - last)});
  }
  return list;
}

void Merge(const StrangerList& other, StrangerList* all) {
  all->seconds = std::min(all->seconds, other.seconds);
  all->more = all->more || other.more;
  std::vector<Stranger>& list = all->strangers;
  list.insert(list.end(), other.strangers.begin(), other.strangers.end());
  std::ranges::sort(list, {}, [](const Stranger& s) { return std::tie(s.store, s.seconds_ago); });
  std::set<std::string> seen;
  std::erase_if(list, [&seen](const Stranger& s) {
    return !seen.insert(codec::Encode(s.store, s.host, s.certificate)).second;
  });
}

}  // namespace cairn::frontend
