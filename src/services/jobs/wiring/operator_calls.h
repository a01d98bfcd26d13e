// The operator's calls, which reach the jobs of all accounts. Each takes a jobspb::Inquiry without a
// caller, gives a jobspb::Answer, and may be repeated.
#pragma once

#include <vector>

#include "src/services/common/service.h"

namespace cairn::jobs {

inline constexpr char kInquireCall[] = "/cairnpb.Jobs/Inquire";
inline constexpr char kKillCall[] = "/cairnpb.Jobs/Kill";  // it answers with the job after that

std::vector<frontend::RootCall> OperatorCalls(member::HostView& host);

}  // namespace cairn::jobs
