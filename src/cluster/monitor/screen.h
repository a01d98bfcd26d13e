// A report as text for a terminal.
#pragma once

#include <cstddef>
#include <string>

#include "proto/cairn/monitor.pb.h"

namespace cairn::monitor {

inline constexpr size_t kScreenColumns = 80;

// Lines of at most kScreenColumns. No value in the report can control the terminal.
std::string Screen(const cairnpb::Report& report, bool colour);

// For `cairn store`. Scripts read these too, so nothing in their tables is shortened.
std::string StoresScreen(const google::protobuf::RepeatedPtrField<cairnpb::Store>& stores);
std::string StoreScreen(const cairnpb::Store& store, int64_t now_ms);

}  // namespace cairn::monitor
