// StorePorts: opens and closes a member's listeners as the map of stores says. Every member listens for
// every store that has a port, because any of them relays. It lives on the main loop.
//
// A port that is taken never stops the member, which tries again each second. So members on one machine
// stand in for each other, and a store gets the port of an etcd as soon as that has stopped.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "src/cluster/member/group_observer.h"
#include "src/cluster/member/host_view.h"
#include "src/cluster/membership/url.h"
#include "src/env/guarded.h"
#include "src/env/timer.h"
#include "src/net/http/server.h"

namespace cairn::router {

class StorePorts final : private member::GroupObserver {
 public:
  struct Port {
    uint16_t number = 0;
    std::string failure = {};  // empty: it is open
    bool listens = false;      // false too if the store has other addresses on this member
  };
  // By the name of the store, which outlasts its groups.
  using Ports = std::map<std::string, Port>;
  using UrlsOf =
      std::function<Result<std::vector<membership::Url>>(const std::string& store, uint16_t port)>;

  // Make it before the loops start. It opens nothing before their first turn, so the member's other
  // listeners get their ports first. The references must outlive it.
  StorePorts(member::HostView& main, http::Server& http, UrlsOf urls_of);
  StorePorts(const StorePorts&) = delete;
  StorePorts& operator=(const StorePorts&) = delete;
  ~StorePorts();

  // It changes nothing any more. Call this before the server shuts down.
  void Stop();

  // Any loop may call these.
  Ports all() const { return *published_.Lock(); }
  // 0: the store has none, or it cannot be opened.
  uint16_t OpenPortOf(const std::string& store) const;

 private:
  void OnOpened(member::StoreCopy& /*group*/) override {}
  void OnClosing(member::StoreCopy& /*group*/) override {}
  void OnStoresChanged() override { FollowSoon(); }

  void FollowSoon();
  void Follow();
  // At all of its addresses, or at none.
  Status Open(const std::string& store, Port& port);

  member::HostView& host_;
  http::Server& http_;
  const UrlsOf urls_of_;
  bool stopped_ = false;
  mutable env::Guarded<Ports> published_;
  env::Timer timer_{host_.executor()};
};

}  // namespace cairn::router
