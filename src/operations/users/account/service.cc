#include "src/operations/users/account/service.h"

#include <memory>
#include <utility>

#include "src/base/invalid.h"
#include "src/cluster/apply/file_rights.h"
#include "src/env/routine.h"
#include "src/operations/users/account/cert_command.h"
#include "src/operations/users/account/own_keys.h"
#include "src/services/frontend/client/own_calls.h"
#include "src/services/router/etcd_front_end.h"
#include "src/services/router/user_copies.h"
#include "src/store/auth/own_password.h"

namespace cairn::account {
namespace {

// The calls about the user itself. It ends with the API.
class OwnUser {
 public:
  OwnUser(env::Executor& executor, router::EtcdFrontEnd& clients, etcd::StoreApi& api)
      : executor_(executor), clients_(clients), api_(api) {
    Serve(client::kWhoamiCall, &OwnUser::Whoami);
    Serve(client::kOwnPasswordCall, &OwnUser::ChangePassword);
  }

 private:
  using PasswordCall = frontend::Incoming<client::kOwnPasswordCall>;

  const auth::Directory& users() const { return api_.group().directory(); }

  // `handler` takes the CallingUser and the call.
  template <class Declared, class Method>
  void Serve(const Declared& declared, Method handler) {
    api_.services().Serve(frontend::Bind(declared, [this, handler](const auto& call) {
      const Result<CallingUser> me = UserOfCall(users(), call);
      me.ok() ? (this->*handler)(*me, call) : call.Fail(me.status());
    }));
  }

  void Whoami(const CallingUser& me, const frontend::Incoming<client::kWhoamiCall>& call) const {
    call.Answer(client::Identity{me.user, me.root, me.signed_on,
                                 apply::KeysOpenFiles(users(), api_.group().versions())});
  }

  Status CheckHasPassword(const CallingUser& me) const {
    const char* why = nullptr;
    if (me.user.empty()) {
      why = "authentication is off, so nobody is logged in; use `cairn user passwd NAME`";
    } else if (me.signed_on) {
      why = "you have signed on with a provider; change your password there";
    } else if (users().FindUser(me.user)->no_password) {
      why = "you were added with --no-password, and cannot get one";
    }
    return why != nullptr ? Status(StatusCode::kFailedPrecondition, why) : OkStatus();
  }

  // A token or a certificate does not suffice: whoever finds one must not get the account for good.
  void ChangePassword(const CallingUser& me, const PasswordCall& call) {
    if (call.request.new_password.empty()) return call.Fail(Invalid("the new password is empty"));
    if (Status s = CheckHasPassword(me); !s.ok()) return call.Fail(s);
    changes_.Start(++last_change_, ReplacePassword(me, call));
  }

  env::Routine<> ReplacePassword(CallingUser me, PasswordCall call) {
    const env::Future<Result<auth::Caller>> check;
    api_.login().CheckPassword(me.user, call.request.old_password, check.Setter());
    const Result<auth::Caller> who = co_await check;
    if (who.status().reason() == Reason::kAuthFailed)
      co_return call.Fail(Status(StatusCode::kPermissionDenied, "the old password is wrong"));
    if (!who.ok()) co_return call.Fail(etcd::ToEtcdError(who.status()));

    const env::Future<Result<std::string>> hashing, proposal;
    api_.login().HashPassword(call.request.new_password, hashing.Setter());
    const Result<std::string> hash = co_await hashing;
    if (!hash.ok()) co_return call.Fail(etcd::ToEtcdError(hash.status()));

    api_.services().methods().proposer().Propose(
        auth::OwnPasswordCommand({me.user, who->since, *hash}), call.deadline, proposal.Setter());
    const Result<std::string> reply = co_await proposal;
    me.Audit("Users/ChangeOwnPassword", {}, reply.status());
    if (!reply.ok()) co_return call.Fail(etcd::ToEtcdError(reply.status()));
    if (!users().closed()) co_return call.Answer(frontend::Empty());
    // The old password must work in no store afterwards. The client must still be there to read
    // which one is missing.
    clients_.user_copies().Await(call.deadline - (call.deadline - executor_.Now()) / 8,
                                 [call](const Status& copied) {
                                   copied.ok() ? call.Answer(frontend::Empty()) : call.Fail(copied);
                                 });
  }

  env::Executor& executor_;
  router::EtcdFrontEnd& clients_;
  etcd::StoreApi& api_;
  uint64_t last_change_ = 0;
  env::RoutineSet<uint64_t> changes_;
};

class Accounts final : public frontend::Running {
 public:
  explicit Accounts(const frontend::Process& process)
      : executor_(process.env.executor), clients_(process.clients), keys_(process) {
    clients_.ExtendFirst([this](etcd::StoreApi& api) {
      api.Keep(std::make_shared<OwnUser>(executor_, clients_, api));
    });
  }

  void Describe(cairnpb::Vitals*) const override {}

 private:
  env::Executor& executor_;
  router::EtcdFrontEnd& clients_;
  OwnKeys keys_;
};

}  // namespace

frontend::Service AsService() {
  return {.commands = {CertCommand()},
          .configure = frontend::WithoutFlags({.start = frontend::Start<Accounts>})};
}

}  // namespace cairn::account
