// The JSON form of reports and samples. Unlike the gateway's, which must be etcd's, it is made for
// scripts: numbers are numbers, every field is there, and an unknown value is null.
#pragma once

#include <google/protobuf/message.h>

#include <string>

namespace cairn::monitor {

// One line. Enumerators are names in lower case.
std::string ToJson(const google::protobuf::Message& message);

}  // namespace cairn::monitor
