// The program of a simulated pair, and the check of its answers.
//
// Its state is the list of all inputs, and a hash over them, their times and its random numbers. It
// answers "PLACE HASH-BEFORE HASH-AFTER". So any two answers show whether they come from one history.
#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "sim/checkers/violations.h"
#include "src/services/primary/pair/program.h"
#include "src/services/primary/pair/requests.h"

namespace cairn::sim::pair {

inline constexpr std::string_view kSaveLine = "SAVE";
// Its answer is the list.
inline constexpr std::string_view kListLine = "list";
// Inputs that begin like this get no answer.
inline constexpr std::string_view kCrash = "crash";
inline constexpr std::string_view kHang = "hang";

using Slowest = std::function<env::Duration()>;
// `saves`: the first line is the state. An answer takes up to `slowest()`.
primary::StartProgram ChainProgram(env::Executor& executor, bool saves, const Slowest& slowest);

// One request of a client. Tries with the same input have the same key, or there is only one.
struct Try {
  std::string input;
  env::Time begun;
  env::Time ended = {};
  primary::Reply reply = {};
};

// `text`: the answer to kListLine, after all tries.
void CheckTries(const std::vector<Try>& tries, std::string_view text, Violations& violations);

}  // namespace cairn::sim::pair
