// A file of YAML or JSON, read whole or not at all.
//
// YAML::Load drops parts of a file without an error. For example, if only the first line is
// indented, the others become a second document, which it ignores. So read every new kind of file
// with this. The members' configuration file has a reader of its own, because it must accept what
// etcd and older releases accept.
#pragma once

#include <yaml-cpp/yaml.h>

#include <string>
#include <string_view>

#include "src/base/status.h"

namespace cairn::config {

// A null node if the file has no value. An error begins like those of FaultAt.
Result<YAML::Node> ParseYamlDocument(std::string_view text);

// InvalidArgument, as "line 3: WHY".
Status FaultAt(const YAML::Mark& mark, const std::string& why);

}  // namespace cairn::config
