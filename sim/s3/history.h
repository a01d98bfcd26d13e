// KeyHistory: what clients did to each key. A content counts as one value of a register.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "sim/checkers/linearizability.h"
#include "src/base/checksum.h"

namespace cairn::sim::bucket {

class KeyHistory {
 public:
  // Call it before a client may have written `content`.
  Value Register(std::string_view content) {
    return values_.try_emplace(Checksum(content), values_.size() + 1).first->second;
  }
  // Nothing: nobody wrote that.
  std::optional<Value> Find(std::string_view content) const {
    const auto found = values_.find(Checksum(content));
    return found == values_.end() ? std::nullopt : std::optional(found->second);
  }

  uint64_t Now() { return ++moment_; }

  // Leave out what certainly failed. An operation that is `known` returns now.
  void Add(const std::string& key, RegisterOp op) {
    std::vector<RegisterOp>& ops = keys_[key];
    op.number = ops.size();
    if (op.known) op.returned = Now();
    ops.push_back(op);
  }
  void AddRead(const std::string& key, uint64_t invoked, Value value) {
    Add(key, {.kind = RegisterOp::Kind::kRead, .known = true, .read = value, .invoked = invoked});
  }

  // No operation may be open.
  void Check(Violations& violations) const {
    for (const auto& [key, ops] : keys_) {
      size_t stuck = 0;
      const Verdict verdict = CheckRegister(ops, kMaxSearchSteps, &stuck);
      if (verdict == Verdict::kGaveUp) {
        violations.Report("linearizability", "the search for an order of " + key + " gave up");
      } else if (verdict == Verdict::kNotLinearizable) {
        violations.Report("linearizability", "no order of " + key + " explains operation " +
                                                 std::to_string(stuck) + ", which read " +
                                                 std::to_string(ops[stuck].read) + " and wrote " +
                                                 std::to_string(ops[stuck].argument));
      }
    }
  }

 private:
  uint64_t moment_ = 0;
  std::map<uint64_t, Value> values_;  // by the content's checksum
  std::map<std::string, std::vector<RegisterOp>> keys_;
};

}  // namespace cairn::sim::bucket
