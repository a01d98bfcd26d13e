#include "src/operations/common/volume_history.h"

#include <chrono>
#include <utility>

#include "src/base/invalid.h"
#include "src/base/quoted.h"
#include "src/services/frontend/client/blocking_client.h"
#include "src/services/frontend/config/values.h"
#include "src/services/frontend/etcd/errors.h"

namespace cairn::volumes {

Result<env::Duration> ReadLength(const std::string& text) {
  constexpr env::Duration kLongest = std::chrono::hours(24 * 365 * 10);
  const bool days = text.ends_with('d');
  const auto length = config::ParseDuration(days ? text.substr(0, text.size() - 1) + "h" : text);
  if (!length || *length < env::Duration(0) || *length > kLongest / (days ? 24 : 1))
    return Invalid(Quoted(text) + " is not a length of time, such as 500ms, 12h or 7d");
  return *length * (days ? 24 : 1);
}

Result<uint64_t> ReadKeepMs(const std::string& text) {
  const Result<env::Duration> keep = ReadLength(text);
  if (!keep.ok()) return keep.status();
  if (*keep < kLeastKeep) return Invalid("the history must be at least 5m long");
  return static_cast<uint64_t>(*keep / env::milliseconds(1));
}

std::string LengthInWords(uint64_t ms) {
  const std::pair<uint64_t, const char*> units[] = {
      {86'400'000, "d"}, {3'600'000, "h"}, {60'000, "m"}, {1000, "s"}};
  for (const auto& [unit, suffix] : units) {
    if (ms % unit == 0) return std::to_string(ms / unit) + suffix;
  }
  return std::to_string(ms) + "ms";
}

Result<Kept> KeepHistory(client::Options options, const std::string& volume, uint64_t keep_ms) {
  options.store = volume;
  return client::BlockingClient(std::move(options), {FinalErrorInVolume}).Ask(kKeepCall, keep_ms);
}

std::optional<Status> FinalErrorInVolume(const Status& why) {
  if (why.code() == StatusCode::kPermissionDenied || etcd::IsEtcdError(why, Reason::kUserEmpty))
    return Status(why.code(), "this needs the volume's role root; log in with --user");
  return why.code() == StatusCode::kUnimplemented ? std::nullopt : client::FinalUnlessOutage(why);
}

}  // namespace cairn::volumes
