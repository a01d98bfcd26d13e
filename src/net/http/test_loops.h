// For tests: the same tests run a second time with CAIRN_TEST_LOOPS=2, on that many connection loops.
#pragma once

#include <cstdlib>
#include <memory>
#include <string>

#include "src/net/http/loops/loop_server.h"

namespace cairn::http::testing {

inline size_t TestLoops() {
  const char* const count = std::getenv("CAIRN_TEST_LOOPS");
  return count == nullptr ? 0 : std::stoul(count);
}

template <class Loops>
std::unique_ptr<Server> NewTestServer(Loops source, const Options& options) {
  if (TestLoops() == 0) return Server::Create(source.env(), options);
  return *LoopServer::Create({&source, TestLoops()}, options);
}

}  // namespace cairn::http::testing
