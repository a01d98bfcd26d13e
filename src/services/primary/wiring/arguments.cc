#include "src/services/primary/wiring/arguments.h"

#include <utility>

#include "src/base/invalid.h"
#include "src/base/quoted.h"
#include "src/services/common/config/values.h"

namespace cairn::primary {

Result<env::Duration> ReadTime(const frontend::Invocation& call, std::string_view flag) {
  const std::string text = call.Get(flag);
  std::optional<env::Duration> time = config::ParseDuration(text);
  if (!time) time = config::ParseDuration(text + "s");
  if (time && *time >= env::milliseconds(10) && *time <= std::chrono::hours(24)) return *time;
  return Invalid("--" + std::string(flag) + "=" + Quoted(text) +
                 " is not a time from 10ms to 24h, such as 10s");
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
