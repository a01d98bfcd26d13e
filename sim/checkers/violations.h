// Violations: collects what the checkers find. A run ends at its first violation.
#pragma once

#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace cairn::sim {

struct Violation {
  std::string checker;
  std::string what;
};

class Violations {
 public:
  Violations() = default;
  // Also reports to `all`, with `prefix` before each text.
  Violations(Violations& all, std::string prefix) : all_(&all), prefix_(std::move(prefix)) {}

  void Report(std::string_view checker, std::string what) {
    if (all_ != nullptr) all_->Report(checker, prefix_ + what);
    found_.push_back({std::string(checker), std::move(what)});
  }
  bool empty() const { return found_.empty(); }
  const std::vector<Violation>& found() const { return found_; }

 private:
  Violations* all_ = nullptr;
  std::string prefix_;
  std::vector<Violation> found_;
};

}  // namespace cairn::sim
