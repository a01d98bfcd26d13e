// Progress: what a running task shares with other threads. Any thread may call any method.
#pragma once

#include <atomic>

namespace cairn::jobs {

class Progress {
 public:
  // Rises from 0 to 1.
  double fraction() const { return fraction_.load(std::memory_order_relaxed); }
  void set_fraction(double fraction) { fraction_.store(fraction, std::memory_order_relaxed); }

  // The task soon ends its programs, removes its files and returns Cancelled.
  void Cancel() { cancelled_.store(true, std::memory_order_relaxed); }
  bool cancelled() const { return cancelled_.load(std::memory_order_relaxed); }

 private:
  std::atomic<double> fraction_ = 0;
  std::atomic<bool> cancelled_ = false;
};

}  // namespace cairn::jobs
