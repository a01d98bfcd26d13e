#include "src/operations/users/limits.h"

#include <optional>
#include <utility>
#include <vector>

#include "src/base/invalid.h"
#include "src/base/text.h"
#include "src/cluster/monitor/words.h"
#include "src/services/frontend/config/values.h"
#include "src/services/frontend/traffic/calls.h"

namespace cairn::users {
namespace {

// Bytes move in pieces of about 1 MiB. At a lower rate, clients would give up between two of them.
constexpr int64_t kLeastBytesLimit = 100'000;

std::optional<int64_t> ParseRate(std::string_view text, bool of_bytes) {
  text = Trim(text);
  if (text == "none") return 0;
  if (text.ends_with("/s")) text.remove_suffix(2);
  const std::optional<int64_t> rate =
      of_bytes ? config::ParseSize(text) : config::ParseInteger(text);
  return rate >= (of_bytes ? kLeastBytesLimit : 1) ? rate : std::nullopt;
}

client::Printed ShowLimits(const frontend::Invocation& call, frontend::RootClient& cluster) {
  Result<auth::Limits> limits = cluster.Ask(traffic::kLimitsCall);
  if (!limits.ok()) return limits.status();
  if (!call.operands.empty())
    std::erase_if(*limits, [&](const auto& each) { return each.first != call.operands[0]; });
  if (call.On("json")) return client::JsonList("limits", ListLimits(*limits).objects());
  return limits->empty() ? "no limits\n" : ListLimits(*limits).Table();
}

}  // namespace

Result<auth::LimitChange> ParseLimit(std::string user, std::string_view requests,
                                     std::string_view bytes) {
  auth::LimitChange change{std::move(user)};
  if (!requests.empty() && !(change.requests = ParseRate(requests, false)))
    return Invalid(Quoted(requests) +
                   " is no limit of requests; give a whole number from 1 on, or none");
  if (!bytes.empty() && !(change.bytes = ParseRate(bytes, true)))
    return Invalid(Quoted(bytes) +
                   " is no limit of bytes; give a size from 100kB on, such as 20MB, or none");
  return change;
}

std::string DescribeLimit(const auth::Limit& limit) {
  std::vector<std::string> parts;
  if (limit.requests > 0) parts.push_back(monitor::Counted(limit.requests, "request", "requests"));
  if (limit.bytes > 0) parts.push_back(monitor::Size(limit.bytes));
  return parts.empty() ? "none" : monitor::Listed(parts) + " a second";
}

client::Listing ListLimits(const auth::Limits& limits) {
  client::Listing listing({"USER", "REQUESTS", "BYTES"});
  for (const auto& [user, limit] : limits) {
    listing.Add({{monitor::Printable(user), Quoted(user)},
                 limit.requests > 0 ? client::CountCell(limit.requests) : client::QuotaCell(0),
                 client::QuotaCell(limit.bytes)});
  }
  return listing;
}

Result<int> RunLimit(const frontend::Invocation& call) {
  const bool changes = call.Has("requests") || call.Has("bytes");
  if (changes && call.operands.empty()) return Invalid("name the user whose limit this is");
  const Result<auth::LimitChange> change =
      ParseLimit(changes ? call.operands[0] : "", call.Get("requests"), call.Get("bytes"));
  if (!change.ok()) return change.status();
  const auto cluster = call.connect();
  if (!cluster.ok()) return cluster.status();
  if (!changes) return client::Finish(ShowLimits(call, **cluster));
  const Result<auth::Limit> limit = (*cluster)->Ask(traffic::kSetLimitCall, *change);
  if (!limit.ok()) return client::Failed(limit.status());
  if (call.On("json"))
    return client::Finish(
        client::JsonList("limits", ListLimits({{change->user, *limit}}).objects()));
  return client::Finish("the limit of " + monitor::Printable(change->user) + " is " +
                        DescribeLimit(*limit) + "\n");
}

}  // namespace cairn::users
