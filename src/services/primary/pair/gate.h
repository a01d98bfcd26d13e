// Gate: lets a request through only if the store is open, or the request's user may write the key
// Keys::requests.
//
// The store itself decides: the gate deletes that key as the client's user. No verdict is kept. Each
// request waits for a check that begins after its arrival, so a revocation counts at once. Requests
// with the same login share a check.
#pragma once

#include <absl/functional/any_invocable.h>

#include <cstddef>
#include <map>
#include <memory>
#include <string>

#include "src/services/primary/pair/requests.h"
#include "src/services/primary/store.h"

namespace cairn::primary {

class Gate {
 public:
  using Admit = absl::AnyInvocable<void(Request)>;

  // The references outlive it.
  Gate(Store& store, const PairOptions& options);
  Gate(const Gate&) = delete;
  Gate& operator=(const Gate&) = delete;
  // Drops the requests that wait.
  ~Gate();

  // Either `admit` gets the request, or its `done` gets a refusal, perhaps inside this call.
  void Check(Request request, Admit admit);

 private:
  class Caller;

  Store& store_;
  const PairOptions& options_;
  std::map<std::string, std::unique_ptr<Caller>> callers_;  // by Request::login
  size_t waiting_ = 0;
  size_t waiting_bytes_ = 0;
};

}  // namespace cairn::primary
