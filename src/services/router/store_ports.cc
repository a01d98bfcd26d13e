#include "src/services/router/store_ports.h"

#include <utility>

#include "src/base/log.h"

namespace cairn::router {
namespace {

constexpr env::Duration kBetweenListenAttempts = env::seconds(1);

}  // namespace

StorePorts::StorePorts(member::HostView& main, http::Server& http, UrlsOf urls_of)
    : host_(main), http_(http), urls_of_(std::move(urls_of)) {
  host_.AddObserver(this);
  FollowSoon();
}

StorePorts::~StorePorts() { host_.RemoveObserver(this); }

void StorePorts::Stop() {
  stopped_ = true;
  timer_.Cancel();
}

uint16_t StorePorts::OpenPortOf(const std::string& store) const {
  const auto ports = published_.Lock();
  const auto found = ports->find(store);
  if (found == ports->end() || !found->second.failure.empty()) return 0;
  return found->second.number;
}

void StorePorts::FollowSoon() {
  if (!stopped_) timer_.Soon([this] { Follow(); });
}

// It closes first, because a port may have gone from one store to another.
void StorePorts::Follow() {
  const placement::StoreMap& map = host_.stores();
  Ports ports;
  for (const auto& [name, port] : all()) {
    const placement::StoreRecord* const store = map.Find(name);
    if (store != nullptr && store->port == port.number) {
      ports.emplace(name, port);
    } else if (port.listens) {
      http_.StopListeningFor(name);
      log::Info("closed the port of a store", {{"store", name}, {"port", port.number}});
    }
  }
  for (const auto& [group, store] : map.all()) {
    if (store.port == 0) continue;
    const auto [at, is_new] = ports.try_emplace(store.name, Port{store.port});
    Port& port = at->second;
    if (!is_new && port.failure.empty()) continue;
    const Status opened = Open(store.name, port);
    if (is_new && !opened.ok()) {
      log::Warn("the port of a store cannot be opened; will retry",
                {{"store", store.name}, {"error", opened}});
    }
    port.failure = opened.message();
    if (!opened.ok()) timer_.After(kBetweenListenAttempts, [this] { Follow(); });
  }
  *published_.Lock() = std::move(ports);
}

Status StorePorts::Open(const std::string& store, Port& port) {
  const Result<std::vector<membership::Url>> urls = urls_of_(store, port.number);
  if (!urls.ok()) return urls.status();
  for (const membership::Url& url : *urls) {
    const Result<env::Address> bound = http_.ListenFor(store, url.ToAddress());
    if (bound.ok()) continue;
    http_.StopListeningFor(store);
    return bound.status();
  }
  port.listens = !urls->empty();
  for (const membership::Url& url : *urls)
    log::Info("serving a store", {{"store", store}, {"address", url.ToAddress().text}});
  return OkStatus();
}

}  // namespace cairn::router
