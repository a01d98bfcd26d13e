#include "src/operations/logs/log_line.h"

#include <algorithm>
#include <array>
#include <ctime>
#include <vector>

#include "src/base/text.h"

namespace cairn::logging {
namespace {

// By log::Level.
constexpr std::array<const char*, 4> kLowerNames = {"debug", "info", "warn", "error"};
constexpr std::array<const char*, 4> kUpperNames = {"DEBUG", "INFO", "WARN", "ERROR"};

bool SaysNothing(const log::Field& field, const LogNames::Self& self) {
  return (field.key == "left-out" && field.value == "0") ||
         (field.key == "member" && field.value == self.id);
}

// A "member-id" is always that of this member.
std::string NameIn(const log::Field& field, const LogNames& names) {
  return field.raw || field.key == "member-id" ? "" : names.Find(field.value);
}

// "key":value pairs with commas between.
std::string JsonFields(std::span<const log::Field> fields, const LogNames& names) {
  const LogNames::Self self = names.self();
  std::vector<std::string> pairs;
  const auto add_known = [&pairs](std::string_view key, const std::string& value) {
    if (!value.empty()) pairs.push_back(Quoted(key) + ':' + Quoted(value));
  };
  for (const log::Field& field : fields) {
    if (SaysNothing(field, self)) continue;
    pairs.push_back(Quoted(field.key) + ':' + (field.raw ? field.value : Quoted(field.value)));
    add_known(std::string(field.key) + "-name", NameIn(field, names));
  }
  add_known("local-member-name", self.name);
  add_known("local-member-id", self.id);
  return Join(pairs, ",");
}

// Text from other machines must neither begin a line of its own nor command the terminal.
std::string Harmless(std::string_view text) {
  const bool plain = std::ranges::none_of(text, [](unsigned char c) { return c < ' '; });
  return plain && IsUtf8(text) ? std::string(text) : Quoted(text);
}

std::string Word(std::string_view text) {
  const bool one = !text.empty() && text.find_first_of(" \"") == std::string_view::npos;
  return one ? Harmless(text) : Quoted(text);
}

std::string TextLine(const LogEvent& event, const LogNames& names) {
  const LogNames::Self self = names.self();
  std::string level = kUpperNames[static_cast<size_t>(event.level)];
  level.resize(6, ' ');
  std::string line = Timestamp(event.unix_nanos, 3) + ' ' + level + Word(self.name);
  if (!self.id.empty()) line += '(' + self.id + ')';
  line += ' ' + Harmless(event.message);
  for (const log::Field& field : event.fields) {
    if (SaysNothing(field, self)) continue;
    const std::string name = NameIn(field, names);
    line += "  " + std::string(field.key) + '=';
    line += name.empty() ? Word(field.value) : Word(name) + '(' + field.value + ')';
  }
  return line + '\n';
}

}  // namespace

std::string FormatLogLine(config::LogFormat format, const LogEvent& event, const LogNames& names) {
  if (format == config::LogFormat::kText) return TextLine(event, names);
  const auto level = static_cast<size_t>(event.level);
  const std::string time = Timestamp(event.unix_nanos, 6);
  const std::string fields = JsonFields(event.fields, names);
  if (format == config::LogFormat::kJson) {
    return "{\"level\":" + Quoted(kLowerNames[level]) + ",\"ts\":" + Quoted(time) +
           ",\"msg\":" + Quoted(event.message) + (fields.empty() ? "" : ',' + fields) + "}\n";
  }
  return time + '\t' + kUpperNames[level] + '\t' + Harmless(event.message) +
         (fields.empty() ? "" : "\t{" + fields + '}') + '\n';
}

std::string Timestamp(int64_t unix_nanos, size_t digits) {
  constexpr int64_t kNanosPerSecond = 1'000'000'000;
  const std::time_t seconds = unix_nanos / kNanosPerSecond;
  std::tm utc{};
  gmtime_r(&seconds, &utc);
  char buffer[32];
  std::string text(buffer, std::strftime(buffer, sizeof buffer, "%Y-%m-%dT%H:%M:%S", &utc));
  if (digits > 0) {
    // The 1 in front keeps the leading zeros.
    text += '.' + std::to_string(kNanosPerSecond + unix_nanos % kNanosPerSecond).substr(1, digits);
  }
  return text + 'Z';
}

}  // namespace cairn::logging
