// Outcome: the result of work for a request that reads the store. There are two kinds of failure.
// Confusing them would make the members differ.
//
// - Refused: the log alone decides this, so every member refuses the request in the same way. The
//   client gets the error.
// - Store failed: this member cannot read its files. The effect of the entry is unknown, and the
//   replica stops.
//
// A status code does not tell them apart, so the caller must name the kind.
#pragma once

#include <utility>

#include "src/base/check.h"
#include "src/base/status.h"

namespace cairn::etcd {

class [[nodiscard]] Outcome {
 public:
  Outcome() = default;  // done
  static Outcome Refused(Status why) { return {std::move(why), false}; }
  static Outcome StoreFailed(Status why) { return {std::move(why), true}; }
  // Refused if `status` is an error.
  static Outcome DoneOrRefused(Status status) { return {std::move(status), Unchecked{}}; }

  bool ok() const { return status_.ok(); }
  bool store_failed() const { return store_failed_; }
  // Why it failed. This is also the client's error for a request that only reads.
  const Status& status() const { return status_; }

 private:
  struct Unchecked {};
  Outcome(Status why, bool store_failed) : status_(std::move(why)), store_failed_(store_failed) {
    CHECK(!status_.ok());
  }
  Outcome(Status status, Unchecked) : status_(std::move(status)) {}

  Status status_;
  bool store_failed_ = false;
};

}  // namespace cairn::etcd
