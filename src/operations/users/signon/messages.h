// Clients, members and providers ask each other with forms, and answer with JSON.
#pragma once

#include <boost/json/parse.hpp>
#include <boost/json/value.hpp>
#include <string>
#include <string_view>
#include <utility>

#include "src/base/quoted.h"
#include "src/services/s3/protocol/encoding.h"
#include "src/services/s3/protocol/request.h"

namespace cairn::signon {

// On the client port: docs/operating/sign-on.md#routes.
inline constexpr std::string_view kRoutes = "/status/sign-on/";
inline constexpr const char* kFormType = "application/x-www-form-urlencoded";

using Form = s3::NamedValues;
using Json = boost::json::object;

inline std::string Escaped(std::string_view text) {
  return s3::PercentEncoded(text, s3::UrlPart::kQuery);
}

inline std::string EncodeForm(const Form& form) {
  std::string text;
  for (const auto& [name, value] : form)
    text.append(text.empty() ? "" : "&").append(name).append("=").append(Escaped(value));
  return text;
}

// These return an empty value for what is malformed or missing.
inline Form ParseForm(std::string_view text) {
  Form form;
  if (s3::ParseQuery(text, &form)) form.clear();
  return form;
}
inline Json ParseJson(std::string_view text) {
  boost::system::error_code failure;
  boost::json::value value = boost::json::parse({text.data(), text.size()}, failure);
  return value.is_object() ? std::move(value.get_object()) : Json();
}
inline std::string TextOf(const Form& form, std::string_view name) {
  return std::string(s3::FindValue(form, name).value_or(""));
}
inline std::string TextOf(const boost::json::value* value) {
  if (value == nullptr || !value->is_string()) return {};
  return {value->get_string().data(), value->get_string().size()};
}
inline std::string TextOf(const Json& object, const char* name) {
  return TextOf(object.if_contains(name));
}

// For a message: a text that a client or a provider has chosen.
inline std::string Excerpt(std::string_view text, size_t most_bytes = 100) {
  return Quoted(text.substr(0, most_bytes)) + (text.size() > most_bytes ? "..." : "");
}

// The error in a provider's answer or redirect (RFC 6749). Only its description tells an expired
// secret from a wrong one.
inline std::string ProvidersReason(const auto& answer) {
  const std::string description = TextOf(answer, "error_description");
  return Excerpt(TextOf(answer, "error")) +
         (description.empty() ? "" : ": " + Excerpt(description, 600));
}

}  // namespace cairn::signon
