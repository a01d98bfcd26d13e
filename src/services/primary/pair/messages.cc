#include "src/services/primary/pair/messages.h"

#include "src/base/text.h"
#include "src/base/wire.h"
#include "src/services/primary/pair/options.h"

namespace cairn::primary {

std::optional<Reply> ObjectionTo(std::string_view input, std::string_view save_line) {
  if (input.size() > kMaxInputBytes) {
    return Reply{Outcome::kTooLarge,
                 "a request has at most " + std::to_string(kMaxInputBytes) + " bytes"};
  }
  // Node also ends a line at U+2028 and U+2029. In C, a zero byte ends a text.
  const auto has = [input](std::string_view part) { return input.find(part) != input.npos; };
  if (has("\n") || has("\r") || has({"\0", 1}) || has("\xe2\x80\xa8") || has("\xe2\x80\xa9") ||
      !IsUtf8(input)) {
    return Reply{Outcome::kBadRequest,
                 "a request is one line of UTF-8 text, without line breaks or zero bytes"};
  }
  if (!save_line.empty() && Trim(input) == Trim(save_line))
    return Reply{Outcome::kBadRequest, "this line is reserved for checkpoints"};
  return std::nullopt;
}

std::string Encode(const Passed& passed) {
  std::string bytes;
  WireWriter writer(&bytes);
  writer.String(passed.name);
  writer.Varint(static_cast<uint64_t>(passed.revision));
  writer.String(passed.key);
  writer.String(passed.input);
  return bytes;
}

std::string Encode(const Reply& reply) {
  std::string bytes;
  WireWriter writer(&bytes);
  writer.Varint(static_cast<uint64_t>(reply.outcome));
  writer.String(reply.text);
  return bytes;
}

std::optional<Passed> DecodePassed(std::string_view bytes) {
  WireReader reader(bytes);
  const Passed passed{reader.String(), static_cast<int64_t>(reader.Varint()), reader.String(),
                      reader.String()};
  return reader.done() ? std::optional(passed) : std::nullopt;
}

std::optional<Reply> DecodeReply(std::string_view bytes) {
  WireReader reader(bytes);
  const uint64_t status = reader.Varint();
  const std::string_view text = reader.String();
  if (!reader.done() || (status != 200 && (status < 400 || status > 599))) return std::nullopt;
  return Reply{static_cast<Outcome>(status), std::string(text)};
}

}  // namespace cairn::primary
