#include "src/services/jobs/spec/key_ranges.h"

#include <charconv>
#include <optional>

#include "src/base/quoted.h"
#include "src/services/jobs/spec/words.h"

namespace cairn::jobs {
namespace {

constexpr size_t kMaxKeyRanges = 100;

bool TakeKeyNumber(std::string_view& text, uint32_t least, uint32_t& number) {
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  text.remove_prefix(end - text.data());
  return error == std::errc() && number >= least && number <= INT32_MAX;
}

bool TakeMark(std::string_view& text, char mark) {
  if (!text.starts_with(mark)) return false;
  text.remove_prefix(1);
  return true;
}

void TakeKeyLetters(std::string_view& text, KeyRange& range) {
  for (; text.starts_with('n') || text.starts_with('r'); text.remove_prefix(1))
    (text[0] == 'n' ? range.numeric : range.reverse) = true;
}

// F[.C][nr][,F[.C][nr]]
std::optional<KeyRange> ParseKeyRange(std::string_view text) {
  KeyRange range;
  if (!TakeKeyNumber(text, 1, range.first_field)) return std::nullopt;
  if (TakeMark(text, '.') && !TakeKeyNumber(text, 1, range.first_byte)) return std::nullopt;
  TakeKeyLetters(text, range);
  if (TakeMark(text, ',')) {
    if (!TakeKeyNumber(text, range.first_field, range.last_field)) return std::nullopt;
    if (TakeMark(text, '.') && !TakeKeyNumber(text, 0, range.last_byte)) return std::nullopt;
    TakeKeyLetters(text, range);
  }
  if (!text.empty()) return std::nullopt;
  return range;
}

}  // namespace

Result<std::vector<KeyRange>> ParseKeyRanges(std::string_view options) {
  // Scripts often leave a pair of quotes around the whole value.
  if (options.size() >= 2 && options.front() == options.back() &&
      (options.front() == '"' || options.front() == '\''))
    options = options.substr(1, options.size() - 2);
  const std::vector<CommandWord> words = SplitCommand(options).words;
  std::vector<KeyRange> ranges;
  KeyRange whole;
  for (size_t i = 0; i < words.size(); ++i) {
    std::string_view text = words[i].text;
    bool understood = TakeMark(text, '-') && !text.empty();
    if (understood) TakeKeyLetters(text, whole);
    if (understood && TakeMark(text, 'k')) {
      if (text.empty() && i + 1 < words.size()) text = words[++i].text;
      const std::optional<KeyRange> range = ParseKeyRange(text);
      understood = range.has_value();
      if (understood) ranges.push_back(*range);
    } else {
      understood = understood && text.empty();
    }
    if (!understood) {
      return Status(StatusCode::kInvalidArgument,
                    Quoted(words[i].text) +
                        " is not -n, -r or -kFIELD[.BYTE][nr][,FIELD[.BYTE][nr]], counted from 1");
    }
  }
  if (ranges.size() > kMaxKeyRanges)
    return Status(StatusCode::kInvalidArgument, "it has over 100 ranges");
  if (ranges.empty() && (whole.numeric || whole.reverse)) ranges.emplace_back();
  for (KeyRange& range : ranges) {
    if (range.numeric || range.reverse) continue;
    range.numeric = whole.numeric;
    range.reverse = whole.reverse;
  }
  return ranges;
}

}  // namespace cairn::jobs
