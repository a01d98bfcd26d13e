// The messages between clients and copies (docs/reference/formats/records.md#pairs).
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "src/base/fields.h"

namespace cairn::primary {

// The values are those of HTTP.
enum class Outcome : uint16_t {
  kAnswered = 200,
  kBadRequest = 400,
  kNoLogin = 401,
  kForbidden = 403,
  kTooLarge = 413,
  kNotPrimary = 421,  // only between copies
  kKeyReused = 422,
  kTooMany = 429,
  kFailed = 500,  // the program has crashed or hung; the request has no effect
  kUnavailable = 503,
  kUnknown = 504,  // the only error after which the request may have an effect
};

struct Reply {
  Outcome outcome = Outcome::kUnknown;
  std::string text = {};  // without a line break
};
void Fields(auto& io, Is<Reply> auto& v) {
  io(v.outcome, v.text);
  const auto status = static_cast<uint16_t>(v.outcome);
  io.Check(status == 200 || (status >= 400 && status <= 599));
}

// Nothing if the program may get this line. Otherwise it might take it for two, or give away its
// state.
std::optional<Reply> ObjectionTo(std::string_view input, std::string_view save_line);

// Asks only whether the copy is that primary.
inline constexpr char kProbePath[] = "/cairn.Pair/Probe";
inline constexpr char kPassPath[] = "/cairn.Pair/Pass";

struct Passed {
  std::string_view name = {};
  int64_t revision = 0;  // of the reign that it is meant for
  std::string_view key = {};
  std::string_view input = {};
  std::string_view login = {};  // the client's USER:PASSWORD
};
void Fields(auto& io, Is<Passed> auto& v) {
  io(v.name, v.revision, v.key, v.input);
  io.Tail(!v.login.empty(), v.login);
}

}  // namespace cairn::primary
