// /_cairn/jobs on S3's gateway. Requests are signed as S3's are, with a key that has `jobs`. Each
// answer of the API is a jobspb::Answer, and has a `trouble` unless its status is 200.
//
//     POST   /_cairn/jobs[?bundle=N]                a jobspb::Submission, and then N bytes of
//                                                   shipped files; answers with the job
//     GET    /_cairn/jobs                           the account's jobs
//     GET    /_cairn/jobs/ID[?wait]                 one job; `wait` holds it for a moment
//     GET    /_cairn/jobs/ID/tasks[?first=N]        up to 1,000 tasks
//     GET    /_cairn/jobs/ID/log?task=N&attempt=N   the stderr of an attempt
//     DELETE /_cairn/jobs/ID                        kills the job; answers with it
//
// Each request may be repeated, also at another gateway.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "src/services/s3/gateway/gateway.h"

namespace cairn::jobs {

inline constexpr std::string_view kApiPath = "/_cairn/jobs";
// The Content-Type of its answers. The gateway's own errors are XML.
inline constexpr std::string_view kApiContentType = "application/x-protobuf";

struct ApiOptions {
  // A job fails when machines or the network have set one of its tasks back so often.
  uint32_t max_machine_failures = 12;
  // Each holds the names of its inputs in memory. Further ones get 503.
  size_t max_submissions = 4;
};

// For s3::GatewayOptions::own_paths.
s3::OwnPath ApiPath(const ApiOptions& options);

}  // namespace cairn::jobs
