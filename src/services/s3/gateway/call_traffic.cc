// The part of Call that waits for its user's limit and turn, and tells the meter of the request.
#include <string>
#include <utility>

#include "src/services/s3/gateway/call.h"
#include "src/services/s3/gateway/operations.h"

namespace cairn::s3 {

void Call::AwaitTurn(const KnownSecret& known, env::Task then) {
  if (!known.user.empty()) return AwaitTurn(known.user, std::move(then));
  AwaitTurn("key:" + std::string(credentials_.access_key), std::move(then));
}

void Call::AwaitTurn(std::string_view user, env::Task then) {
  pass_.SetUser(user);
  if (pass_.QueueIsFull())
    return Fail(ErrorCode::kSlowDown,
                "too many requests of this user wait for its limit; try again");
  if (pass_.MayGo({.requests = 1}, traffic::Work::kRequest)) return then();
  pass_.Then(Guard(std::move(then)));
}

bool Call::MayMoveMore() {
  const uint64_t bytes = moved_.received + moved_.sent;
  if (bytes == 0) return !pass_.waits();
  if (pass_.watched()) TellMeter(0);
  moved_ = {.earlier = moved_.earlier + bytes};
  return pass_.MayGo({.bytes = bytes}, traffic::Work::kBulk);
}

void Call::TellMeter(int status) {
  if (status != 0) pass_.Pay({.bytes = moved_.received + moved_.sent});
  const bool own = request_.bucket == "_cairn";
  const bool probe = request_.bucket == "minio" && operation_ == kNoOperation;
  if (!pass_.watched() || probe || (own && FindOwnPath() == nullptr)) return;
  std::string_view error = audited_.error;
  if (status >= 400 && error.empty()) error = "the transfer was broken off";
  pass_.Record({.service = own ? traffic::Service::kJobs : traffic::Service::kS3,
                .call = operation_ != kNoOperation ? RowOf(operation_).name : audited_.method,
                .client = audited_.peer,
                .target = own ? std::string_view() : request_.bucket,
                .key = request_.key,
                .error = error,
                .received = moved_.received,
                .sent = moved_.sent,
                .earlier_bytes = moved_.earlier,
                .took = (context_.executor.NowExact() - began_).count(),
                .ended = status != 0});
}

}  // namespace cairn::s3
