// KeyIndex: finds access keys by their names and ids, without a search through all of them.
#pragma once

#include <cstddef>
#include <map>
#include <string>
#include <vector>

#include "proto/cairn/objects.pb.h"

namespace cairn::declare {

class KeyIndex {
 public:
  // `place` is the caller's number for the key.
  void Add(const catalogpb::AccessKey& key, size_t place) {
    places_.emplace(key.name(), place);
    if (key.id() != key.name()) places_.emplace(key.id(), place);
  }

  // The places of all keys whose name or id is the name or id of this one.
  std::vector<size_t> Like(const catalogpb::AccessKey& key) const {
    std::vector<size_t> found;
    for (const std::string& word : {key.name(), key.id()}) {
      for (auto [at, end] = places_.equal_range(word); at != end; ++at) found.push_back(at->second);
    }
    return found;
  }

 private:
  std::multimap<std::string, size_t> places_;
};

}  // namespace cairn::declare
