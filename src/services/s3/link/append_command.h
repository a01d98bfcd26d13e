// `cairn objects append`: appends the lines of stdin to an object, each exactly once.
#pragma once

#include <span>
#include <string>

namespace cairn::s3 {

// `arguments` follow the verb. Returns the exit status.
int AppendLines(std::span<const std::string> arguments, std::span<const std::string> environment);

}  // namespace cairn::s3
