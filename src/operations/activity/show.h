// The commands and the console use these to parse filters, and to format findings as text or JSON.
#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "src/base/status.h"
#include "src/services/frontend/traffic/watches.h"

namespace cairn::activity {

// `get` gives the text of by, user, service, target, failed and slower, which may be empty. The view
// "trace" is spelled by=request.
Result<traffic::Poll> ReadPoll(const std::function<std::string(std::string_view name)>& get);

std::string TopScreen(const traffic::Findings& found, traffic::View view);
std::string TraceLine(const traffic::Line& line);

// These two have no line break.
std::string ToJson(const traffic::Findings& found, traffic::View view);
std::string ToJson(const traffic::Line& line);

}  // namespace cairn::activity
