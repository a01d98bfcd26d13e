#include "src/services/console/calls.h"

#include <algorithm>
#include <charconv>
#include <utility>

#include "src/base/hex.h"
#include "src/store/auth/rights.h"

namespace cairn::console {

bool ConsoleRequest::Parse(std::string_view form) {
  constexpr int kMostParameters = 16;
  if (std::ranges::count(form, '&') >= kMostParameters) return false;
  for (const std::string_view field : Split(form, '&')) {
    const std::string_view name = field.substr(0, field.find('='));
    const auto value = PercentUnescaped(field.substr(std::min(name.size() + 1, field.size())),
                                        /*plus_is_blank=*/true);
    if (!value) return false;
    parameters[std::string(name)] += *value;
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
                        std::function<Result<std::string>(member::StoreCopy&)> read) {
  const placement::StoreRecord* const record = host.stores().Find(name);
  if (record == nullptr || record->kind != kind)
    co_return Status(StatusCode::kNotFound, Quoted(name) + " does not exist");
  const env::Future<Result<std::string>> answered;
  member::StoreHandle(host, record->group).Read(deadline, std::move(read), answered.Setter());
  co_return co_await answered;
}

}  // namespace cairn::console
