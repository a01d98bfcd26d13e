#include "src/services/s3/gateway/cors.h"

#include <absl/strings/ascii.h>

#include <algorithm>
#include <array>
#include <string>
#include <utility>
#include <vector>

#include "src/base/quoted.h"
#include "src/base/text.h"
#include "src/services/s3/gateway/settings.h"
#include "src/services/s3/protocol/encoding.h"
#include "src/services/s3/protocol/limits.h"

namespace cairn::s3 {
namespace {

using CorsTexts = google::protobuf::RepeatedPtrField<std::string>;

constexpr auto kCorsMethods =
    std::to_array<std::string_view>({"GET", "HEAD", "PUT", "POST", "DELETE"});

// A pattern has one '*' at most. Case does not count.
bool AnyPatternCovers(const CorsTexts& patterns, std::string_view sent) {
  const std::string text = absl::AsciiStrToLower(std::string(sent));
  return std::ranges::any_of(patterns, [&](const std::string& written) {
    const std::string pattern = absl::AsciiStrToLower(written);
    const size_t star = pattern.find('*');
    if (star == std::string::npos) return text == pattern;
    return text.size() + 1 >= pattern.size() && text.starts_with(pattern.substr(0, star)) &&
           text.ends_with(pattern.substr(star + 1));
  });
}

std::string Listed(const CorsTexts& texts) {
  return Join(std::vector<std::string>(texts.begin(), texts.end()), ", ");
}

// Empty if the rule does not allow the request.
NamedValues FieldsOfRule(const catalogpb::CorsRule& rule, const Request& request) {
  const bool preflight = request.raw.method == "OPTIONS";
  const std::string_view origin = request.Header("origin").value_or("");
  const std::string_view method =
      preflight ? request.Header("access-control-request-method").value_or("") : request.raw.method;
  const std::string_view headers =
      preflight ? request.Header("access-control-request-headers").value_or("") : "";
  const auto allowed = [&](std::string_view name) {
    return Trim(name).empty() || AnyPatternCovers(rule.headers(), Trim(name));
  };
  if (!AnyPatternCovers(rule.origins(), origin) ||
      std::ranges::count(rule.methods(), method) == 0 ||
      !std::ranges::all_of(Split(headers, ','), allowed)) {
    return {};
  }
  const bool anybody = std::ranges::count(rule.origins(), "*") > 0;
  NamedValues fields = {{"Access-Control-Allow-Origin", anybody ? "*" : std::string(origin)},
                        {"Access-Control-Allow-Methods", Listed(rule.methods())}};
  if (!anybody) fields.emplace_back("Access-Control-Allow-Credentials", "true");
  if (!headers.empty()) fields.emplace_back("Access-Control-Allow-Headers", headers);
  if (!rule.exposed().empty()) {
    fields.emplace_back("Access-Control-Expose-Headers", Listed(rule.exposed()));
  }
  if (rule.has_max_age()) {
    fields.emplace_back("Access-Control-Max-Age", std::to_string(rule.max_age()));
  }
  return fields;
}

catalogpb::CorsRule RuleForAllRequests(const std::vector<std::string>& origins) {
  catalogpb::CorsRule rule;
  rule.mutable_origins()->Add(origins.begin(), origins.end());
  for (const std::string_view method : kCorsMethods) rule.add_methods(std::string(method));
  rule.add_headers("*");
  // Browsers ignore the * for a request with credentials, and an upload in parts needs the ETag.
  rule.add_exposed("ETag");
  rule.add_exposed("*");
  return rule;
}

MaybeError ReadCorsElement(const XmlElement& element, catalogpb::CorsRule* rule) {
  const std::string text(Trim(element.text));
  if (element.name == "AllowedOrigin" || element.name == "AllowedHeader") {
    if (std::ranges::count(text, '*') > 1) {
      return Error{ErrorCode::kInvalidRequest, Quoted(text) + " may have only one *"};
    }
    element.name == "AllowedOrigin" ? rule->add_origins(text) : rule->add_headers(text);
  } else if (element.name == "AllowedMethod") {
    if (std::ranges::count(kCorsMethods, text) == 0) {
      return Error{ErrorCode::kInvalidRequest, "AllowedMethod is GET, HEAD, PUT, POST or DELETE"};
    }
    rule->add_methods(text);
  } else if (element.name == "ExposeHeader") {
    rule->add_exposed(text);
  } else if (element.name == "ID" && text.size() <= kMaxRuleIdBytes) {
    rule->set_id(text);
  } else if (const uint64_t seconds = ParseNumber(text).value_or(UINT64_MAX);
             element.name == "MaxAgeSeconds" && seconds <= INT32_MAX) {
    rule->set_max_age(static_cast<uint32_t>(seconds));
  } else {
    return Error{ErrorCode::kMalformedXML, "a CORSRule cannot have this " + element.name};
  }
  return std::nullopt;
}

}  // namespace

void ApplyCors(Call& call, absl::AnyInvocable<void(NamedValues)> then) {
  const Request& request = call.request();
  const bool preflight = request.raw.method == "OPTIONS";
  if (preflight && !(request.Header("origin") && request.Header("access-control-request-method"))) {
    return call.Fail(ErrorCode::kInvalidRequest,
                     "OPTIONS needs Origin and Access-Control-Request-Method");
  }
  catalogpb::Read read;
  read.set_bucket(request.bucket);
  read.set_get_cors(true);
  call.Read(std::move(read), [&call, preflight, then = std::move(then)](const auto& reply) mutable {
    NamedValues fields;
    for (const catalogpb::CorsRule& rule : reply.setting().cors()) {
      if (fields.empty()) fields = FieldsOfRule(rule, call.request());
    }
    const std::vector<std::string>& origins = call.context().options.cors_origins;
    if (reply.setting().cors().empty() && !origins.empty())
      fields = FieldsOfRule(RuleForAllRequests(origins), call.request());
    if (preflight && fields.empty()) {
      return call.Fail(ErrorCode::kAccessForbidden,
                       "no CORS rule of the bucket allows this origin, method and headers");
    }
    then(std::move(fields));
  });
}

MaybeError ReadCorsRules(const XmlElement& root, catalogpb::Setting* setting) {
  if (root.children.empty() || root.children.size() > kMaxCorsRules) {
    return Error{ErrorCode::kMalformedXML, "there must be 1 to 100 elements CORSRule"};
  }
  for (const XmlElement& written : root.children) {
    catalogpb::CorsRule& rule = *setting->add_cors();
    for (const XmlElement& element : written.children) {
      if (auto error = ReadCorsElement(element, &rule)) return error;
    }
    if (rule.origins().empty() || rule.methods().empty()) {
      return Error{ErrorCode::kMalformedXML, "a CORSRule needs AllowedOrigin and AllowedMethod"};
    }
  }
  return std::nullopt;
}

void WriteCorsRules(const catalogpb::Setting& setting, XmlWriter& xml) {
  for (const catalogpb::CorsRule& rule : setting.cors()) {
    xml.Open("CORSRule");
    if (!rule.id().empty()) xml.Text("ID", rule.id());
    for (const std::string& text : rule.headers()) xml.Text("AllowedHeader", text);
    for (const std::string& text : rule.methods()) xml.Text("AllowedMethod", text);
    for (const std::string& text : rule.origins()) xml.Text("AllowedOrigin", text);
    for (const std::string& text : rule.exposed()) xml.Text("ExposeHeader", text);
    if (rule.has_max_age()) xml.Number("MaxAgeSeconds", rule.max_age());
    xml.Close();
  }
}

}  // namespace cairn::s3
