#include "src/services/zookeeper/admin/json.h"

#include "src/base/text.h"

namespace cairn::zookeeper::figures {

log::Field Json(std::string_view key, const std::string& json) {
  log::Field field(key, json);
  field.raw = true;
  return field;
}

// One field a line, and blanks around the colon, because health checks search ZooKeeper's text.
std::string Object(const Fields& fields) {
  std::string text;
  for (const log::Field& f : fields) {
    text += (text.empty() ? "\n  " : ",\n  ") + Quoted(f.key) + " : ";
    for (const char c : f.raw ? f.value : Quoted(f.value)) {
      text += c;
      if (c == '\n') text += "  ";
    }
  }
  return "{" + text + (text.empty() ? " }" : "\n}");
}

std::string Array(const std::vector<std::string>& items) {
  return items.empty() ? "[ ]" : "[ " + Join(items, ", ") + " ]";
}

AdminPage Success(std::string_view name, Fields fields) {
  fields.insert(fields.end(), {{"command", name}, Json("error", "null")});
  return {200, Object(fields)};
}

AdminPage Failure(int status, std::string_view name, std::string_view why) {
  return {status, Object({{"command", name}, {"error", why}})};
}

}  // namespace cairn::zookeeper::figures
