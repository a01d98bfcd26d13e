#include "src/operations/activity/show.h"

#include <absl/strings/str_cat.h>
#include <absl/time/time.h>

#include <algorithm>
#include <array>
#include <vector>

#include "src/base/invalid.h"
#include "src/base/json.h"
#include "src/cluster/monitor/screen.h"
#include "src/cluster/monitor/words.h"
#include "src/services/frontend/config/values.h"

namespace cairn::activity {
namespace {

using monitor::Printable;
using traffic::Figures;

// By traffic::View.
constexpr std::array<std::string_view, 5> kViewNames = {"user", "client", "service", "target",
                                                        "request"};
constexpr std::array kViewHeadings = {"USER", "CLIENT", "SERVICE", "TARGET"};

double Millis(int64_t nanos, uint64_t count = 1) {
  return static_cast<double>(nanos) / 1e6 / static_cast<double>(std::max<uint64_t>(count, 1));
}
std::string MillisText(int64_t nanos, uint64_t count = 1) {
  return monitor::Rounded(Millis(nanos, count)) + " ms";
}

std::vector<std::string> CellsOf(std::string name, const Figures& f, double seconds) {
  const auto rate = [seconds](uint64_t n) { return static_cast<double>(n) / seconds; };
  const auto bytes = [&](uint64_t n) { return monitor::Size(static_cast<uint64_t>(rate(n))); };
  const auto time = [&f](int64_t nanos, uint64_t count) {
    return f.requests == 0 || nanos == 0 ? "-" : MillisText(nanos, count);
  };
  return {std::move(name),
          monitor::Rounded(rate(f.requests)),
          monitor::Rounded(rate(f.errors)),
          bytes(f.received),
          bytes(f.sent),
          time(f.took, f.requests),
          time(f.slowest, 1),
          time(f.waited, f.requests)};
}

JsonObject& AddFigures(JsonObject& json, const Figures& f) {
  return json.Number("requests", f.requests)
      .Number("errors", f.errors)
      .Number("received_bytes", f.received)
      .Number("sent_bytes", f.sent)
      .Raw("mean_ms", absl::StrCat(Millis(f.took, f.requests)))
      .Raw("slowest_ms", absl::StrCat(Millis(f.slowest)))
      .Raw("waited_ms", absl::StrCat(Millis(f.waited, f.requests)));
}

uint64_t BytesOf(const traffic::Event& r) { return r.received + r.sent + r.earlier_bytes; }

}  // namespace

Result<traffic::Poll> ReadPoll(const std::function<std::string(std::string_view name)>& get) {
  const std::string by = get("by"), slower = get("slower");
  const auto* const view = std::ranges::find(kViewNames, by.empty() ? "user" : by);
  if (view == kViewNames.end())
    return Invalid(Quoted(by) + " is no view; write user, client, service or target");
  const std::optional<env::Duration> least = config::ParseDuration(slower.empty() ? "0" : slower);
  if (!least || *least < env::Duration(0))
    return Invalid(Quoted(slower) + " is no duration; write it as 100ms or 2s");
  traffic::Filter filter{get("user"), get("service"), get("target"), get("failed") == "true",
                         least->count()};
  if (!filter.service.empty() && std::ranges::count(traffic::kServiceNames, filter.service) == 0) {
    return Invalid(Quoted(filter.service) +
                   " is no service; write etcd, zookeeper, s3, mount, sqlite or jobs");
  }
  return traffic::Poll{.view = static_cast<traffic::View>(view - kViewNames.begin()),
                       .filter = std::move(filter)};
}

std::string TopScreen(const traffic::Findings& found, traffic::View view) {
  const double seconds = std::max(Millis(found.span) / 1000, 0.001);
  std::string screen;
  for (const std::string& gap : found.gaps) screen += Printable(gap) + ".\n";
  // They come first, because a terminal cuts the end off.
  if (!found.locks.empty()) {
    std::vector<std::vector<std::string>> locks = {{"LOCK", "HOLDER", "WAITERS"}};
    for (const auto& [name, lock] : found.locks) {
      locks.push_back({Printable(name), lock.holder.empty() ? "-" : Printable(lock.holder),
                       monitor::Grouped(lock.waiters)});
    }
    screen += monitor::Table(locks) + "\n";
  }
  if (found.rows.empty()) return screen + "No requests in " + monitor::Rounded(seconds) + " s.\n";
  std::vector<std::vector<std::string>> rows = {{kViewHeadings.at(static_cast<size_t>(view)),
                                                 "REQUESTS/S", "ERRORS/S", "IN/S", "OUT/S", "MEAN",
                                                 "SLOWEST", "WAITED"}};
  for (const auto& [name, figures] : found.SortedRows())
    rows.push_back(CellsOf(name.empty() ? "(no login)" : Printable(name), figures, seconds));
  if (found.others.weight() > 0) rows.push_back(CellsOf("(others)", found.others, seconds));
  return screen + monitor::Table(rows);
}

std::string TraceLine(const traffic::Line& line) {
  const traffic::Event r = line.request();
  std::string text =
      absl::FormatTime("%H:%M:%E3S ", absl::FromUnixNanos(line.unix_nanos), absl::LocalTimeZone());
  text += line.member + ' ' + traffic::ClientName(r.user, r.client) + ": ";
  text.append(r.call) += ' ';
  const bool has_path = r.service == traffic::Service::kZooKeeper;
  text += traffic::Spelled(r.service, has_path ? "" : r.target);
  if (!r.key.empty()) text += ' ' + Quoted(r.key);
  text += ", " + monitor::Size(BytesOf(r)) + ", " + MillisText(r.took);
  if (r.waited > 0) text += " (waited " + MillisText(r.waited) + ")";
  if (!r.error.empty()) text.append(", failed: ").append(r.error);
  return Printable(text) + '\n';
}

std::string ToJson(const traffic::Line& line) {
  const traffic::Event r = line.request();
  return JsonObject()
      .Number("time_ms", line.unix_nanos / 1'000'000)
      .Text("member", line.member)
      .Text("service", traffic::kServiceNames[static_cast<size_t>(r.service)])
      .Text("call", r.call)
      .Text("user", r.user)
      .Text("client", r.client)
      .Text("target", traffic::Spelled(r.service, r.target))
      .Text("key", r.key)
      .Number("bytes", BytesOf(r))
      .Raw("took_ms", absl::StrCat(Millis(r.took)))
      .Raw("waited_ms", absl::StrCat(Millis(r.waited)))
      .Text("error", r.error)
      .End();
}

std::string ToJson(const traffic::Findings& found, traffic::View view) {
  JsonObject json, others;
  json.Text("by", kViewNames[static_cast<size_t>(view)])
      .Raw("seconds", absl::StrCat(Millis(found.span) / 1000))
      .Texts("gaps", found.gaps);
  std::vector<std::string> items, locks;
  if (view == traffic::View::kTrace) {
    for (const traffic::Line& line : found.lines) items.push_back(ToJson(line));
    return json.List("lines", items).Number("lost_lines", found.lost_lines).End();
  }
  for (const auto& [name, figures] : found.SortedRows())
    items.push_back(AddFigures(JsonObject().Text("name", name), figures).End());
  for (const auto& [name, lock] : found.locks) {
    locks.push_back(JsonObject()
                        .Text("name", name)
                        .Text("holder", lock.holder)
                        .Number("waiters", lock.waiters)
                        .End());
  }
  return json.List("rows", items)
      .Raw("others", AddFigures(others, found.others).End())
      .List("locks", locks)
      .End();
}

}  // namespace cairn::activity
