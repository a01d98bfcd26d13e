// How `cairn job` calls /_cairn/jobs.
#pragma once

#include <memory>
#include <span>
#include <string>

#include "proto/cairn/jobs.pb.h"
#include "src/services/s3/link/gateway_link.h"

namespace cairn::jobs {

using s3::GatewayLink;
using s3::RequestBody;

// As GatewayLink::Make, but the link knows the answers of the API too.
Result<std::unique_ptr<GatewayLink>> MakeApiLink(const env::Env& env,
                                                 std::span<const std::string> environment,
                                                 GatewayLink::Options options);
// GatewayLink::Call for `path` below /_cairn/jobs. The answer may have trouble.
Result<jobspb::Answer> CallApi(GatewayLink& link, std::string method, const std::string& path,
                               s3::NamedValues query = {}, const RequestBody& body = {});

}  // namespace cairn::jobs
