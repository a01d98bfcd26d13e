// When a client tries again, and what it says when it gives up. A Rotation tells it where to try.
// Nothing here has a clock or a network, so clients with any transport share it.
//
// Only a request that may run twice is tried again. The caller decides that, and which errors are
// final.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "src/base/status.h"

namespace cairn {

// Whether the other side is dead, silent or not ready. Any other error is a refusal.
inline bool IsOutage(const Status& error) {
  return error.code() == StatusCode::kUnavailable || error.code() == StatusCode::kDeadlineExceeded;
}

// Whether certificates or the settings of TLS are wrong. Waiting rarely mends that.
inline bool IsRefusedByTls(const Status& error) {
  return error.reason() == Reason::kUnknownCa || error.reason() == Reason::kCertificateDates ||
         error.reason() == Reason::kTlsMismatch;
}

// The other side is there, and says no.
inline bool IsRefusedByServer(const Status& error) {
  return !IsOutage(error) || IsRefusedByTls(error);
}

// A round tries each endpoint once, without pauses.
struct RetryRule {
  using Duration = std::chrono::nanoseconds;
  static constexpr Duration kForever = Duration::max();

  size_t rounds = 1;    // these run in any case, one right after the other
  Duration timeout{0};  // further attempts begin for this long
  // Between further rounds. It doubles after each.
  Duration first_pause = std::chrono::milliseconds(250);
  Duration longest_pause = first_pause;

  // The pause before the next attempt, after `failures` in a row. Nothing: give up.
  std::optional<Duration> PauseAfter(size_t failures, size_t endpoints,
                                     Duration waited = {}) const {
    const size_t failed_rounds = failures / endpoints;
    if (failed_rounds < rounds) return Duration(0);
    if (waited >= timeout) return std::nullopt;
    if (failures % endpoints != 0) return Duration(0);
    const int doubled = 1 << std::min<size_t>(failed_rounds - rounds, 16);
    return std::min(first_pause * doubled, longest_pause);
  }
};

// One error for each endpoint, because the last alone could blame a member that was removed long ago.
// A refusal tells more than an outage, so it comes first, and no later outage replaces it.
class EndpointErrors {
 public:
  void Note(size_t endpoint, Status error) {
    Status& kept = errors_[endpoint];
    if (kept.ok() || !IsRefusedByServer(kept) || IsRefusedByServer(error)) kept = std::move(error);
  }
  bool empty() const { return errors_.empty(); }
  // If so, advice about members that are down would mislead.
  bool refused() const {
    return std::ranges::any_of(errors_,
                               [](const auto& each) { return IsRefusedByServer(each.second); });
  }

  // The different messages, with semicolons.
  std::string Text() const {
    std::vector<std::string> said;
    std::string text;
    for (const bool refusals : {true, false}) {
      for (const auto& [endpoint, error] : errors_) {
        if (IsRefusedByServer(error) != refusals || std::ranges::count(said, error.message()) > 0)
          continue;
        text += (said.empty() ? "" : "; ") + error.message();
        said.push_back(error.message());
      }
    }
    return text;
  }
  // Unavailable, with that text. It IsRefusedByTls if one of the errors is.
  Status Sum() const {
    Reason reason = Reason::kNone;
    for (const auto& [endpoint, error] : errors_) {
      if (IsRefusedByTls(error)) reason = error.reason();
    }
    return {StatusCode::kUnavailable, reason, Text()};
  }

 private:
  std::map<size_t, Status> errors_;
};

}  // namespace cairn
