// The calls behind `cairn status` and `cairn raft`. Their requests may carry a login, because a token
// would need a majority. So their handlers check the permission themselves.
#pragma once

#include "src/services/frontend/call.h"

namespace cairnpb {
class Logs;
class LogsRequest;
class Report;
class ReportRequest;
}  // namespace cairnpb

namespace cairn::frontend {

inline constexpr Serving kAlways{.members = Serving::kStoppedToo, .needs_leader = false};
inline constexpr Call<cairnpb::ReportRequest, cairnpb::Report> kReportCall{
    "/cairnpb.Monitor/GetReport", Permission::kUser, OnlyReads, kAlways};
inline constexpr Call<cairnpb::LogsRequest, cairnpb::Logs> kLogsCall{
    "/cairnpb.Raft/GetLogs", Permission::kUser, OnlyReads, kAlways};

}  // namespace cairn::frontend
