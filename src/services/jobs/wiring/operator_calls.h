// The operator's calls, which reach the jobs of all accounts. Their requests name no caller. They may
// be repeated.
#pragma once

#include "src/services/frontend/call.h"
#include "src/services/frontend/service.h"

namespace jobspb {
class Answer;
class Inquiry;
}  // namespace jobspb

namespace cairn::jobs {

inline constexpr frontend::Call<jobspb::Inquiry, jobspb::Answer> kInquireCall{
    "/cairnpb.Jobs/Inquire", frontend::Permission::kRoot, frontend::OnlyReads};
// It answers with the job after that.
inline constexpr frontend::Call<jobspb::Inquiry, jobspb::Answer> kKillCall{
    "/cairnpb.Jobs/Kill", frontend::Permission::kRoot, frontend::AlwaysChanges};

void AddOperatorCalls(member::HostView& host, frontend::CallTable& table);

}  // namespace cairn::jobs
