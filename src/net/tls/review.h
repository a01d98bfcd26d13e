// Review: ends the open connections of one loop whose other side is no longer trusted.
//
// Once a second, it asks for the current files. If the authorities or a list of revocations have
// changed, it judges each connection again, in slices so that the loop's other work does not wait.
// A network has it if it listens, or is one of peers.
#pragma once

#include <cstdint>
#include <list>

#include "src/env/log_limit.h"
#include "src/env/timer.h"

namespace cairn::tls {

class Connection;
class Credentials;

class Review {
 public:
  struct Entry {
    Connection* connection;
    uint64_t trust;  // Context::trust of its last judgement
  };
  using Place = std::list<Entry>::iterator;

  Review(env::Executor& executor, Credentials& credentials)
      : executor_(executor), credentials_(credentials) {}

  // Until then it does nothing, so a mere client reads its files only when it dials.
  void Begin();
  Place Add(const Entry& entry);
  void Remove(Place place) { entries_.erase(place); }

 private:
  void Run();

  env::Executor& executor_;
  Credentials& credentials_;
  std::list<Entry> entries_;  // those that the current files have judged come last
  env::Timer timer_{executor_};
  env::LogLimit log_limit_;
};

}  // namespace cairn::tls
