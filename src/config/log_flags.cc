#include "src/config/log_flags.h"

#include <absl/strings/ascii.h>
#include <yaml-cpp/yaml.h>

#include "src/base/text.h"
#include "src/services/frontend/config/values.h"

namespace cairn::config {
namespace {

constexpr int64_t kLargestNumber = 1'000'000;

// Returns why the key is ignored, or nothing.
std::string ReadKey(const std::string& key, const std::string& value, LogRotation* rotation) {
  if (key == "compress" || key == "localtime") {
    if (ParseBool(value) == false) return "";
    return key == "compress" ? "use logrotate to compress files" : "names of files have UTC";
  }
  if (key != "maxsize" && key != "maxage" && key != "maxbackups") {
    return "the keys are maxsize, maxage and maxbackups";
  }
  const std::optional<int64_t> number = ParseInteger(value);
  if (!number || *number < 0 || *number > kLargestNumber) {
    return "give a number from 0 to " + std::to_string(kLargestNumber);
  }
  if (key == "maxsize" && *number > 0) rotation->max_bytes = static_cast<uint64_t>(*number) << 20;
  if (key == "maxage") rotation->max_age_days = static_cast<uint32_t>(*number);
  if (key == "maxbackups") rotation->max_backups = static_cast<uint32_t>(*number);
  return "";
}

// JSON is also YAML.
YAML::Node Parse(std::string_view json) {
  try {
    return YAML::Load(std::string(json));
  } catch (const YAML::Exception&) {
    return {};
  }
}

}  // namespace

LogRotation ReadLogRotation(std::string_view json, std::vector<std::string>* warnings) {
  LogRotation rotation;
  if (Trim(json).empty()) return rotation;
  const YAML::Node object = Parse(json);
  if (!object.IsMap()) {
    warnings->emplace_back(
        R"(--log-rotation-config-json is ignored; give an object such as {"maxsize": 100})");
    return rotation;
  }
  for (const auto& item : object) {
    const std::string key = absl::AsciiStrToLower(item.first.Scalar());
    const std::string why = ReadKey(key, item.second.Scalar(), &rotation);
    if (why.empty()) continue;
    warnings->push_back("--log-rotation-config-json: " + Quoted(key) + " is ignored; " + why);
  }
  return rotation;
}

}  // namespace cairn::config
