// CheckFormPolicy of form.h.
#include <absl/strings/ascii.h>

#include <algorithm>
#include <array>
#include <boost/json/parse.hpp>
#include <cmath>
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

// Programs compute limits such as 1e7 or 0.5 * 1024, and their JSON then has a fraction or an exponent.
std::optional<double> SizeOfJson(const json::value& value) {
  if (const json::string* text = value.if_string()) {
    const std::optional<uint64_t> number = ParseNumber({text->data(), text->size()});
    return number ? std::optional(static_cast<double>(*number)) : std::nullopt;
  }
  if (!value.is_number() || value.to_number<double>() < 0) return std::nullopt;
  return std::min(value.to_number<double>(), 1e18);  // above any file, and within 64 bits
}

// The members of the object in the valid JSON `text`. The parser keeps only the last of each name.
size_t CountOuterMembers(std::string_view text) {
  size_t count = 0;
  int depth = 0;
  bool in_string = false;
  for (size_t i = 0; i < text.size(); ++i) {
    const char c = text[i];
    if (c == '\\') ++i;
    if (c == '"') in_string = !in_string;
    if (in_string) continue;
    if (c == '{') ++depth;
    if (c == '}') --depth;
    if (c == ':' && depth == 1) ++count;
  }
  return count;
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
    if (!condition.is_array() || condition.get_array().size() != 3) {
      return BadPolicy("a condition must be a pair, or a list of three");
    }
    const json::array& words = condition.get_array();
    const std::string kind = absl::AsciiStrToLower(TextOfJson(words[0]).value_or(""));
    if (kind == "content-length-range") return Limit(words[1], words[2]);
    const std::string field = TextOfJson(words[1]).value_or("");
    const std::optional<std::string> wanted = TextOfJson(words[2]);
    if ((kind != "eq" && kind != "starts-with") || !field.starts_with('$') || !wanted) {
      return BadPolicy("a condition needs eq or starts-with, a $field, and a string");
    }
    return Compare(field.substr(1), *wanted, kind != "eq");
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
    std::string why =
        Quoted(name) + (as_prefix ? " must begin with " : " must be ") + Quoted(wanted);
    if (wanted.find(kFileNameVariable) != std::string_view::npos)
      why += ", but it has the file's name by now; sign starts-with and the text before the name";
    return AgainstPolicy(why);
  }

  MaybeError Limit(const json::value& from, const json::value& to) {
    const std::optional<double> least = SizeOfJson(from), most = SizeOfJson(to);
    if (!least || !most) return BadPolicy("content-length-range needs two numbers from 0 on");
    *sizes_ = {std::max(sizes_->least, static_cast<uint64_t>(std::ceil(*least))),
               std::min(sizes_->most, static_cast<uint64_t>(*most))};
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
  const std::string text = FromBase64(encoded).value_or("");
  const json::value policy = json::parse(text, failure, {}, lenient);
  const json::object* parts = policy.if_object();
  if (failure || parts == nullptr) return BadPolicy("it must be a JSON object in base64");
  // Some SDKs do not escape a user's text, which could then replace the conditions by its own.
  if (CountOuterMembers(text) != parts->size()) return BadPolicy("it has a name twice");
  const json::value* expiration = parts->if_contains("expiration");
  const json::value* conditions = parts->if_contains("conditions");
  const auto end_ms =
      expiration ? ParseXmlMillis(TextOfJson(*expiration).value_or("")) : std::nullopt;
  if (!end_ms) return BadPolicy("it needs an expiration such as 2026-01-02T03:04:05Z");
  if (conditions == nullptr || !conditions->is_array()) return BadPolicy("it needs conditions");
  if (now > *end_ms / 1000) return AgainstPolicy("it has expired at " + HttpTime(*end_ms / 1000));
  PolicyConditions checker(fields, sizes);
  for (const json::value& condition : conditions->get_array()) {
    if (MaybeError error = checker.Check(condition)) return error;
  }
  return checker.CheckAllNamed();
}

}  // namespace cairn::s3
