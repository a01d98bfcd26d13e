// The messages between clients and copies (docs/reference/formats/pair.md).
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace cairn::primary {

// The values are those of HTTP.
enum class Outcome : uint16_t {
  kAnswered = 200,
  kBadRequest = 400,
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
};

std::string Encode(const Passed& passed);
std::string Encode(const Reply& reply);
// Nothing if the bytes are malformed.
std::optional<Passed> DecodePassed(std::string_view bytes);
std::optional<Reply> DecodeReply(std::string_view bytes);

}  // namespace cairn::primary
