// Strangers: who has used a store through this member without being a user. `cairn user close` shows
// them, because they will be locked out. They are kept in memory only.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "src/base/fields.h"
#include "src/env/executor.h"
#include "src/env/guarded.h"
#include "src/env/timer.h"
#include "src/services/frontend/call.h"

namespace cairn::frontend {

struct Stranger {
  std::string store{};  // as in the map of stores, so also a volume, a file system or "zookeeper"
  std::string host{};
  std::string certificate{};  // its common name; may be empty
  uint64_t seconds_ago = 0;   // of the last use
};
void Fields(auto& io, Is<Stranger> auto& v) { io(v.store, v.host, v.certificate, v.seconds_ago); }

struct StrangerList {
  std::vector<Stranger> strangers{};  // by store, and then the latest first
  uint64_t seconds = 0;               // all members that answered have watched for so long
  bool more = false;                  // there were too many, so some are forgotten
  std::vector<std::string> silent{};  // the members that did not answer
};
void Fields(auto& io, Is<StrangerList> auto& v) { io(v.strangers, v.seconds, v.more, v.silent); }

// An empty request asks for the strangers of all members.
inline constexpr Call<std::string, StrangerList> kStrangersCall{"/cairnpb.Audit/Strangers",
                                                                Permission::kRoot, OnlyReads};

class Strangers {
 public:
  static constexpr size_t kMostOfAStore = 64, kMost = 4096;

  // While it lives, it gets the calls of Note. A process has only one.
  explicit Strangers(env::Executor& executor);
  Strangers(const Strangers&) = delete;
  Strangers& operator=(const Strangers&) = delete;
  ~Strangers();

  // On any loop. `peer` has a port. A repetition within the same second costs one hash.
  static void Note(std::string_view store, std::string_view peer, std::string_view certificate);
  StrangerList List() const;

 private:
  using Client = std::pair<std::string, std::string>;  // host and certificate
  struct Seen {
    std::map<std::string, std::map<Client, env::Time>> stores;
    size_t count = 0;
    bool more = false;
  };
  void Add(std::string_view store, Client client);

  const env::Executor& executor_;
  const env::Time began_;
  std::atomic<size_t> second_ = 0;  // spares Note a look at the clock
  env::Timer tick_;
  std::array<std::atomic<size_t>, 1024> recent_ = {};
  mutable env::Guarded<Seen> seen_;
};

// Adds the list of another member, and sorts.
void Merge(const StrangerList& other, StrangerList* all);

}  // namespace cairn::frontend
