// JsonObject: writes an object of JSON without blanks, with its fields in the order of the calls.
#pragma once

#include <absl/strings/escaping.h>

#include <concepts>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/text.h"

namespace cairn {

class JsonObject {
 public:
  JsonObject& Raw(std::string_view name, std::string_view json) {
    text_.append(text_.size() > 1 ? "," : "").append(Quoted(name)).append(":").append(json);
    return *this;
  }
  JsonObject& Text(std::string_view name, std::string_view text) { return Raw(name, Quoted(text)); }
  JsonObject& Bytes(std::string_view name, std::string_view bytes) {  // in base64
    return Raw(name, '"' + absl::Base64Escape({bytes.data(), bytes.size()}) + '"');
  }
  JsonObject& Bool(std::string_view name, bool on) { return Raw(name, on ? "true" : "false"); }
  // JavaScript rounds above 2^53, so give ids as text.
  JsonObject& Number(std::string_view name, std::integral auto number) {
    return Raw(name, std::to_string(number));
  }
  JsonObject& List(std::string_view name, const std::vector<std::string>& jsons) {
    return Raw(name, '[' + Join(jsons, ",") + ']');
  }
  JsonObject& Texts(std::string_view name, const auto& texts) {
    std::vector<std::string> jsons;
    jsons.reserve(texts.size());
    for (const auto& text : texts) jsons.push_back(Quoted(text));
    return List(name, jsons);
  }
  std::string End() const { return text_ + '}'; }

 private:
  std::string text_ = "{";
};

}  // namespace cairn
