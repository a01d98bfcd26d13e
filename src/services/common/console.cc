#include "src/services/common/console.h"

#include <absl/strings/escaping.h>

#include <algorithm>
#include <charconv>
#include <utility>

#include "src/store/auth/rights.h"

namespace cairn::frontend {

bool ConsoleRequest::Parse(std::string_view form) {
  constexpr int kMostParameters = 16;
  if (std::ranges::count(form, '&') >= kMostParameters) return false;
  for (const std::string_view field : Split(form, '&')) {
    const std::string_view name = field.substr(0, field.find('='));
    std::string& value = parameters[std::string(name)];
    for (size_t i = name.size() + 1; i < field.size(); ++i) {
      auto byte = static_cast<uint8_t>(field[i] == '+' ? ' ' : field[i]);
      if (field[i] == '%') {
        const char* const digits = field.data() + i + 1;
        i += 2;
        if (i >= field.size() || std::from_chars(digits, digits + 2, byte, 16).ptr != digits + 2)
          return false;
      }
      value += static_cast<char>(byte);
    }
  }
  return true;
}

std::string ConsoleRequest::Get(std::string_view name) const {
  const auto found = parameters.find(name);
  return found != parameters.end() ? found->second : "";
}

uint64_t ConsoleRequest::Number(std::string_view name) const {
  const std::string text = Get(name);
  uint64_t number = 0;
  std::from_chars(text.data(), text.data() + text.size(), number);
  return number;
}

auth::Caller ConsoleRequest::InStores() const {
  return user_id != 0 ? auth::Caller{auth::ClusterUser(user.name), user.since} : auth::Caller();
}

Status NoRight(std::string_view what) {
  return {StatusCode::kPermissionDenied, std::string("you have no permission to ").append(what)};
}

ConsoleAnswer ReadStore(member::HostView& host, std::string name, std::string_view kind,
                        env::Time deadline,
                        std::function<Result<std::string>(member::GroupMember&)> read) {
  const placement::StoreRecord* const record = host.stores().Find(name);
  if (record == nullptr || record->kind != kind)
    co_return Status(StatusCode::kNotFound, Quoted(name) + " does not exist");
  const env::Future<Result<std::string>> answered;
  member::StoreHandle(host, record->group).Read(deadline, std::move(read), answered.Setter());
  co_return co_await answered;
}

JsonObject& JsonObject::Raw(std::string_view name, std::string_view json) {
  text_.append(text_.size() > 1 ? ",\"" : "\"").append(name).append("\":").append(json);
  return *this;
}

JsonObject& JsonObject::Bytes(std::string_view name, std::string_view bytes) {
  return Raw(name, '"' + absl::Base64Escape({bytes.data(), bytes.size()}) + '"');
}

}  // namespace cairn::frontend
