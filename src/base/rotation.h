// Rotation: a client's position in a list of endpoints, which it tries in turn. It stays with one until
// that fails. retry.h says how long to pause, and when to give up.
#pragma once

#include <cstddef>
#include <vector>

namespace cairn {

template <class Endpoint>
class Rotation {
 public:
  // `endpoints` outlives it. The list may change, but must not be empty at any other call.
  explicit Rotation(const std::vector<Endpoint>& endpoints, size_t first = 0)
      : endpoints_(endpoints), position_(first) {}

  size_t size() const { return endpoints_.size(); }
  size_t index() const { return position_ % endpoints_.size(); }
  const Endpoint& current() const { return endpoints_[index()]; }

  void Advance() { ++position_; }
  void CountFailure() { ++failures_; }
  void FailOver() {
    CountFailure();
    Advance();
  }
  void ResetFailures() { failures_ = 0; }
  void Restart() { position_ = failures_ = 0; }

  size_t failures() const { return failures_; }
  // A round has as many failures as there are endpoints.
  size_t failed_rounds() const { return failures_ / endpoints_.size(); }
  bool round_ended() const { return failures_ > 0 && failures_ % endpoints_.size() == 0; }

 private:
  const std::vector<Endpoint>& endpoints_;
  size_t position_;
  size_t failures_ = 0;
};

}  // namespace cairn
