// A report as text for a terminal.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "proto/cairn/monitor.pb.h"

namespace cairn::monitor {

inline constexpr size_t kScreenColumns = 80;

// Lines of at most kScreenColumns. No value in the report can control the terminal.
std::string Screen(const cairnpb::Report& report, bool colour);
// For `cairn status --all`. Empty for the report of a member of 0.5.0.
std::string PromisesScreen(const cairnpb::Report& report, bool colour);

// Aligns the columns. Scripts read tables too, so nothing is shortened.
std::string Table(const std::vector<std::vector<std::string>>& rows);
// For `cairn disk ls`.
std::string DisksScreen(const cairnpb::Objects& objects);
// For `cairn store`.
std::string StoresScreen(const google::protobuf::RepeatedPtrField<cairnpb::Store>& stores);
std::string StoreScreen(const cairnpb::Store& store, int64_t now_ms);

}  // namespace cairn::monitor
