// OpenStreams: the open streams of one service. They share it with the service, which they may
// outlive.
#pragma once

#include <cstdint>
#include <map>

namespace cairn::etcd {

template <class Service, class Stream>
struct OpenStreams {
  Service* service;                       // null when it is gone
  std::map<uint64_t, Stream*> open = {};  // in order of arrival
  uint64_t last = 0;                      // the number of the last stream

  // `visit` may end streams. That removes them from the map, immediately or later.
  template <class Visit>
  void ForEach(Visit visit) {
    for (auto at = open.begin(); at != open.end();) {
      const uint64_t number = at->first;
      visit(*at->second);
      at = open.upper_bound(number);
    }
  }
};

}  // namespace cairn::etcd
