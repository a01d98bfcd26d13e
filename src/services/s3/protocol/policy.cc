// CheckFormPolicy of form.h.
#include <absl/strings/ascii.h>

#include <algorithm>
#include <array>
#include <boost/json/parse.hpp>
#include <set>

#include "src/base/quoted.h"
#include "src/base/text.h"
#include "src/services/s3/protocol/checksums.h"
#include "src/services/s3/protocol/encoding.h"
#include "src/services/s3/protocol/form.h"
#include "src/services/s3/protocol/times.h"

namespace cairn::s3 {
namespace {

namespace json = boost::json;

constexpr auto kFieldsBesidePolicy =
    std::to_array<std::string_view>({"awsaccesskeyid", "policy", "signature", "x-amz-signature"});

Error BadPolicy(const std::string& why) {
  return {ErrorCode::kInvalidPolicyDocument, "the form's policy is not valid: " + why};
}

Error AgainstPolicy(const std::string& why) {
  return {ErrorCode::kAccessDenied, "the form's policy does not allow this: " + why};
}

// Libraries write some values as numbers.
std::optional<std::string> TextOfJson(const json::value& value) {
  if (const json::string* text = value.if_string()) return std::string(text->data(), text->size());
  if (const int64_t* number = value.if_int64()) return std::to_string(*number);
  return std::nullopt;
}

class PolicyConditions {
 public:
  PolicyConditions(const NamedValues& fields, SizeRange* sizes) : fields_(fields), sizes_(sizes) {}

  MaybeError Check(const json::value& condition) {
    if (const json::object* pairs = condition.if_object(); pairs != nullptr && !pairs->empty()) {
      for (const auto& pair : *pairs) {
        const auto wanted = TextOfJson(pair.value());
        if (!wanted) return BadPolicy("a condition's value must be a string");
        if (auto error = Compare(std::string(pair.key()), *wanted, false)) return error;
      }
      return {};
    }
    std::vector<std::string> words;
    if (const json::array* list = condition.if_array(); list != nullptr && list->size() == 3) {
      for (const json::value& word : *list) {
        if (auto text = TextOfJson(word)) words.push_back(*std::move(text));
      }
    }
    if (words.size() != 3) return BadPolicy("a condition must be a pair, or a list of three");
    absl::AsciiStrToLower(words.data());
    if (words[0] == "content-length-range") return Limit(words[1], words[2]);
    if ((words[0] != "eq" && words[0] != "starts-with") || !words[1].starts_with('$')) {
      return BadPolicy("a condition needs eq or starts-with, and then a $field");
    }
    return Compare(words[1].substr(1), words[2], words[0] != "eq");
  }

  MaybeError CheckAllNamed() const {
    for (const auto& [name, value] : fields_) {
      if (named_.contains(name) || name.starts_with("x-ignore-") ||
          name.starts_with(kChecksumPrefix) || std::ranges::count(kFieldsBesidePolicy, name) > 0) {
        continue;
      }
      return AgainstPolicy("no condition names the field " + Quoted(name));
    }
    return {};
  }

 private:
  MaybeError Compare(std::string name, std::string_view wanted, bool as_prefix) {
    absl::AsciiStrToLower(&name);
    const std::string_view value = FindValue(fields_, name).value_or("");
    bool holds = as_prefix ? value.starts_with(wanted) : value == wanted;
    // A browser obeys the last type of a list.
    if (as_prefix && name == "content-type") {
      for (const std::string_view type : Split(value, ',')) holds &= Trim(type).starts_with(wanted);
    }
    named_.insert(name);
    if (holds) return {};
    return AgainstPolicy(Quoted(name) + (as_prefix ? " must begin with " : " must be ") +
                         Quoted(wanted));
  }

  MaybeError Limit(std::string_view least_text, std::string_view most_text) {
    const auto least = ParseNumber(least_text), most = ParseNumber(most_text);
    if (!least || !most) return BadPolicy("content-length-range needs two numbers from 0 on");
    *sizes_ = {std::max(sizes_->least, *least), std::min(sizes_->most, *most)};
    return {};
  }

  const NamedValues& fields_;
  SizeRange* const sizes_;
  std::set<std::string> named_;
};

}  // namespace

MaybeError CheckFormPolicy(const NamedValues& fields, int64_t now, SizeRange* sizes) {
  std::string encoded(FindValue(fields, "policy").value_or(""));
  std::erase_if(encoded, [](char c) { return c == '\r' || c == '\n'; });
  boost::system::error_code failure;
  json::parse_options lenient;
  lenient.allow_trailing_commas = true;  // as in Amazon's examples
  const json::value policy = json::parse(FromBase64(encoded).value_or(""), failure, {}, lenient);
  const json::object* parts = policy.if_object();
  if (failure || parts == nullptr) return BadPolicy("it must be a JSON object in base64");
  const json::value* expiration = parts->if_contains("expiration");
  const json::value* conditions = parts->if_contains("conditions");
  const auto end = expiration ? ParseXmlTime(TextOfJson(*expiration).value_or("")) : std::nullopt;
  if (!end) return BadPolicy("it needs an expiration such as 2026-01-02T03:04:05Z");
  if (conditions == nullptr || !conditions->is_array()) return BadPolicy("it needs conditions");
  if (now > *end) return AgainstPolicy("it has expired at " + HttpTime(*end));
  PolicyConditions checker(fields, sizes);
  for (const json::value& condition : conditions->get_array()) {
    if (MaybeError error = checker.Check(condition)) return error;
  }
  return checker.CheckAllNamed();
}

}  // namespace cairn::s3
