#include "sim/rights/operator.h"

#include <fmt/format.h>

#include "proto/etcd/rpc.pb.h"
#include "src/base/proto.h"
#include "src/store/auth/rights.h"

namespace cairn::sim::rights {
namespace {

constexpr char kRole[] = "staff", kFrom[] = "/cairn/", kTo[] = "/cairn0";

}  // namespace

std::string MessageOf(std::initializer_list<std::string_view> fields) {
  std::string message;
  uint32_t number = 0;
  for (const std::string_view field : fields) ProtoWriter(&message).Bytes(++number, field);
  return message;
}

std::string TokenIn(std::string_view answer) {
  etcdserverpb::AuthenticateResponse response;
  return response.ParseFromString(std::string(answer)) ? response.token() : "";
}

Operator::Operator(env::sim::Process& process, Judge& judge) : process_(process), judge_(judge) {
  steps_ = {{"Auth/UserAdd", MessageOf({"root", kPassword})},
            {"Auth/UserGrantRole", MessageOf({"root", "root"})},
            {"Auth/UserAdd", MessageOf({kUser, kPassword})},
            {"Auth/AuthEnable", ""},
            {"Auth/Authenticate", MessageOf({"root", kPassword})},
            {"/cairnpb.Users/SetClosed", std::string(auth::kClosedMessage)}};
  Grant();
  Try();
}

void Operator::Grant() {
  authpb::Permission all;
  all.set_permtype(authpb::Permission::READWRITE);
  all.set_key(kFrom);
  all.set_range_end(kTo);
  steps_.push_back({"Auth/RoleAdd", MessageOf({kRole})});
  steps_.push_back({"Auth/UserGrantRole", MessageOf({kUser, kRole})});
  steps_.push_back({"Auth/RoleGrantPermission", MessageOf({kRole, all.SerializeAsString()})});
}

void Operator::RevokeForAWhile() {
  steps_.push_back(OneOf<Step>(
      process_.random(), {{"Auth/RoleDelete", MessageOf({kRole}), true},
                          {"Auth/UserRevokeRole", MessageOf({kUser, kRole}), true},
                          {"Auth/RoleRevokePermission", MessageOf({kRole, kFrom, kTo}), true}}));
  Grant();
  Try();
}

void Operator::RemoveUser() {
  steps_.push_back({"Auth/UserDelete", MessageOf({kUser}), true});
  Try();
}

// With the request's id, a late copy of a step cannot undo the next one.
void Operator::Try() {
  const Step& step = steps_.front();
  if (!step.revokes) judge_.OnGranting();
  connection_.emplace(
      process_, process_.random().Below(judge_.options.members), token_,
      Connection::Metadata{{"cairn-request-id", fmt::format("{:032x}", done_ + 1)}});
  connection_->Call(step.method, step.request, env::seconds(2),
                    std::bind_front(&Operator::OnAnswer, this));
}

void Operator::OnAnswer(const Status& status, std::string_view answer) {
  const Step& step = steps_.front();
  env::Duration pause = env::milliseconds(status.ok() ? 0 : 50);
  if (status.ok() || status.message().ends_with("already exists") ||
      (step.method == "Auth/AuthEnable" && status.message().ends_with("user name is empty"))) {
    if (step.method == "Auth/Authenticate") token_ = TokenIn(answer);
    if (step.revokes) {
      judge_.OnRevoked();
      pause = env::sim::Upto(process_.random(), env::seconds(2));
    }
    steps_.pop_front();
    ++done_;
  }
  if (!idle()) process_.Schedule(process_.Now() + pause, [this] { Try(); });
}

}  // namespace cairn::sim::rights
