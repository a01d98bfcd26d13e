#include "src/services/frontend/client/output.h"

#include <absl/strings/ascii.h>

#include <algorithm>
#include <cstdio>

#include "src/base/json.h"
#include "src/base/text.h"
#include "src/cluster/monitor/screen.h"
#include "src/cluster/monitor/words.h"
#include "src/env/posix/question.h"

namespace cairn::client {

int Failed(const Status& why) {
  return frontend::Complain(monitor::Printable(why.message()), frontend::kFailed);
}

Result<int> Finish(const Printed& printed) {
  if (printed.status().code() == StatusCode::kInvalidArgument) return printed.status();
  if (!printed.ok()) return Failed(printed.status());
  if (std::fputs(printed->c_str(), stdout) >= 0 && std::fflush(stdout) == 0) return 0;
  return frontend::Complain("it is done, but its output cannot be written", frontend::kFailed);
}

Status Confirm(const frontend::Invocation& call, const std::string& question,
               const std::function<Printed()>& show) {
  if (call.On("yes") || !env::posix::CanAsk()) return OkStatus();
  // A thing that is too broken to be shown must still be removable.
  const Printed shown = show ? show() : std::string();
  if (shown.status().code() == StatusCode::kNotFound) return shown.status();
  std::fflush(stdout);
  if (shown.ok()) std::fputs(shown->c_str(), stderr);
  if (env::posix::Agrees(question)) return OkStatus();
  return {StatusCode::kCancelled, "nothing was changed"};
}

Status ConfirmAlways(const frontend::Invocation& call, const std::string& question) {
  if (call.On("yes") || env::posix::CanAsk()) return Confirm(call, question);
  return {StatusCode::kCancelled, "nothing was changed; give --yes to do it"};
}

void Listing::Add(const std::vector<Cell>& cells) {
  std::vector<std::string> texts;
  JsonObject object;
  for (const Cell& cell : cells) {
    std::string name = absl::AsciiStrToLower(rows_.front().at(texts.size()));
    std::ranges::replace(name, '-', '_');
    object.Raw(name, cell.json);
    texts.push_back(cell.text);
  }
  rows_.push_back(std::move(texts));
  objects_.push_back(object.End());
}

std::string Listing::Table() const { return monitor::Table(rows_); }

Listing::Cell CountCell(uint64_t count) { return {monitor::Grouped(count), std::to_string(count)}; }
Listing::Cell SizeCell(uint64_t bytes) { return {monitor::Size(bytes), std::to_string(bytes)}; }
Listing::Cell QuotaCell(uint64_t bytes) {
  return bytes == 0 ? Listing::Cell("none", "null") : SizeCell(bytes);
}

std::string JsonList(std::string_view name, const std::vector<std::string>& objects) {
  return JsonObject().List(name, objects).End() + "\n";
}

}  // namespace cairn::client
