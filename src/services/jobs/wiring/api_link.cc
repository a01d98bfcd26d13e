#include "src/services/jobs/wiring/api_link.h"

#include <optional>
#include <utility>

#include "src/services/jobs/api/api.h"
#include "src/services/jobs/records/calls.h"

namespace cairn::jobs {
namespace {

bool IsOfApi(const s3::ClientAnswer& answer) {
  return answer.Header("content-type") == kApiContentType;
}

std::optional<Status> JudgeApiAnswer(const s3::ClientAnswer& answer) {
  if (!IsOfApi(answer)) return std::nullopt;
  if (answer.status < 500) return OkStatus();
  const Result<jobspb::Answer> decoded = DecodeAnswer(answer.body);
  if (!decoded.ok()) return decoded.status();
  return Status(StatusCode::kUnavailable, decoded->trouble().message());
}

}  // namespace

Result<std::unique_ptr<GatewayLink>> MakeApiLink(const env::Env& env,
                                                 std::span<const std::string> environment,
                                                 GatewayLink::Options options) {
  options.key_command = "cairn key add NAME --jobs";
  options.judge = JudgeApiAnswer;
  return GatewayLink::Make(env, environment, std::move(options));
}

Result<jobspb::Answer> CallApi(GatewayLink& link, std::string method, const std::string& path,
                               s3::NamedValues query, const RequestBody& body) {
  Result<s3::ClientAnswer> answer =
      link.Call({std::move(method), std::string(kApiPath) + path, std::move(query)}, body);
  if (!answer.ok()) return answer.status();
  if (IsOfApi(*answer)) return DecodeAnswer(std::move(answer->body));
  return Status(StatusCode::kFailedPrecondition, "AWS_ENDPOINT_URL is not a gateway of Cairn");
}

}  // namespace cairn::jobs
