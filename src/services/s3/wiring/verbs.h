// The parts that the verbs of `cairn key`, `bucket`, `disk`, `node` and `objects` have in common.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/status.h"
#include "src/services/common/command.h"
#include "src/services/s3/wiring/calls.h"

namespace cairn::s3 {

using frontend::RootClient;
using Rows = std::vector<std::vector<std::string>>;

// The words after a command's verb.
struct Arguments {
  std::vector<std::string> names;
  std::map<std::string, std::string, std::less<>> flags;

  std::string Flag(std::string_view name) const {
    const auto found = flags.find(name);
    return found == flags.end() ? "" : found->second;
  }
};

// The text for stdout. InvalidArgument: the command line is wrong.
using Printed = Result<std::string>;

template <class Reply>
Result<Reply> ParsedReply(const Result<std::string>& bytes) {
  if (!bytes.ok()) return bytes.status();
  Reply reply;
  if (reply.ParseFromString(*bytes)) return reply;
  return Status(StatusCode::kInternal, "the member's answer is malformed");
}

// Sends a change once, to a member that has just answered a read.
template <class Reply>
Result<Reply> Change(RootClient& cluster, const char* path, const std::string& request) {
  if (const auto found = cluster.Ask(calls::kFigures, ""); !found.ok()) return found.status();
  Result<Reply> reply = ParsedReply<Reply>(cluster.Tell(path, request));
  const StatusCode code = reply.status().code();
  if (code != StatusCode::kUnavailable && code != StatusCode::kDeadlineExceeded) return reply;
  return Status(code, reply.status().message() + "; the change may still be made");
}

}  // namespace cairn::s3
