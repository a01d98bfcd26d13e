#include "src/services/primary/wiring/arguments.h"

#include <utility>

#include "src/base/invalid.h"
#include "src/base/quoted.h"
#include "src/services/frontend/config/values.h"

namespace cairn::primary {

Result<env::Duration> ReadTime(const frontend::Invocation& call, std::string_view flag) {
  const std::string text = call.Get(flag);
  const bool days = text.ends_with('d') && text.find_first_not_of("0123456789.") == text.size() - 1;
  const int scale = days ? 24 : 1, most_days = flag == "once-per" ? 365 : 1;
  auto time = config::ParseDuration(days ? text.substr(0, text.size() - 1) + "h" : text);
  if (!time) time = config::ParseDuration(text + "s");
  if (time && *time <= std::chrono::hours(24) * most_days / scale &&
      *time * scale >= env::milliseconds(10))
    return *time * scale;
  return Invalid("--" + std::string(flag) + "=" + Quoted(text) + " is not a time from 10ms to " +
                 std::to_string(most_days) + "d, such as 10s");
}

Result<Arguments> ReadArguments(const frontend::Invocation& call) {
  auto cluster = client::ReadOptions(call);
  if (!cluster.ok()) return cluster.status();
  cluster->store = call.Get("store");
  const Result<env::Duration> lease_time = ReadTime(call, "ttl");
  if (!lease_time.ok()) return lease_time.status();
  const std::string path = call.Variable("PATH");
  return Arguments{*std::move(cluster), path.empty() ? "/usr/local/bin:/usr/bin:/bin" : path,
                   std::chrono::ceil<env::seconds>(*lease_time)};
}

int CannotStart(const Status& why) {
  const bool missing = why.code() == StatusCode::kNotFound;
  return frontend::Complain(why.message(), missing ? kNoSuchProgram : kCannotExecute);
}

void TellUser(const std::string& line) { frontend::Complain(line, 0); }

}  // namespace cairn::primary
