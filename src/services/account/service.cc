#include "src/services/account/service.h"

#include <memory>
#include <utility>

#include "src/base/invalid.h"
#include "src/base/lifetime.h"
#include "src/cluster/apply/file_rights.h"
#include "src/services/account/cert_command.h"
#include "src/services/account/own_keys.h"
#include "src/services/common/client/own_calls.h"
#include "src/services/etcd/wiring/etcd_front_end.h"
#include "src/services/etcd/wiring/user_copies.h"
#include "src/services/s3/wiring/key_calls.h"
#include "src/store/auth/own_password.h"
#include "src/store/auth/signed_on.h"

namespace cairn::account {
namespace {

// auth::kOwnPassword.
constexpr version::Version kOwnPasswordVersion = version::kSixth;

// Like etcd::RootMethod, for any user.
class OwnMethod {
 public:
  using Handler = std::function<void(const OwnCall&)>;

  OwnMethod(etcd::StoreApi& api, const char* path, Handler handler)
      : api_(api), handler_(std::move(handler)) {
    api.services().methods().HandleUnary(path, this, &OwnMethod::Call);
  }

 private:
  void Call(const http::CallInfo& info, std::string_view message, http::UnaryCall call) {
    const Result<etcd::CallerPtr> caller = api_.services().callers().Of(info);
    if (!caller.ok()) return call.Fail(caller.status());
    const etcd::Methods& methods = api_.services().methods();
    OwnCall own;
    own.peer = info.peer;
    own.deadline = methods.Deadline(info);
    methods.AfterCatchUp(
        info, message, call,
        [this, who = *caller, own](std::string_view bytes, http::UnaryCall& held) mutable {
          if (Status s = Identify(who, &own); !s.ok()) return held.Fail(s);
          own.request = bytes;
          own.answer = [held](Result<std::string> reply) mutable {
            reply.ok() ? held.ReplyToWrite(*std::move(reply)) : held.Fail(reply.status());
          };
          handler_(own);
        });
  }

  Status Identify(const etcd::CallerPtr& who, OwnCall* own) const {
    const etcd::Callers& callers = api_.services().callers();
    if (Status s = callers.IsSomebody(who); !s.ok()) return s;
    own->root = callers.MayAdminister(who).ok();
    if (!callers.enabled()) return OkStatus();
    const auth::Directory& users = api_.group().directory();
    const auth::User* const user = users.FindUser(who->name);
    // A certificate may have any name.
    if (user == nullptr) return etcd::EtcdError(Reason::kPermissionDenied);
    own->user = who->name;
    own->user_id = users.closed() ? user->id : 0;
    own->signed_on = !auth::SignOnSecret(user).empty();
    return OkStatus();
  }

  etcd::StoreApi& api_;
  const Handler handler_;
};

// The calls about the user itself. It ends with the API.
class OwnUser {
 public:
  OwnUser(env::Executor& executor, etcd::EtcdFrontEnd& clients, etcd::StoreApi& api)
      : executor_(executor),
        clients_(clients),
        api_(api),
        whoami_(api, client::kWhoamiCall, std::bind_front(&OwnUser::Whoami, this)),
        password_(api, client::kOwnPasswordCall, std::bind_front(&OwnUser::ChangePassword, this)) {}

 private:
  const auth::Directory& users() const { return api_.group().directory(); }

  void Whoami(const OwnCall& call) const {
    call.answer(
        codec::Encode(client::Identity{call.user, call.root, call.signed_on,
                                       apply::KeysOpenFiles(users(), api_.group().versions())}));
  }

  Status CheckHasPassword(const OwnCall& call) const {
    const char* why = nullptr;
    if (call.user.empty()) {
      why = "authentication is off, so nobody is logged in; use `cairn user passwd NAME`";
    } else if (call.signed_on) {
      why = "you have signed on with a provider; change your password there";
    } else if (users().FindUser(call.user)->no_password) {
      why = "you were added with --no-password, and cannot get one";
    }
    return why != nullptr ? Status(StatusCode::kFailedPrecondition, why)
                          : api_.group().versions().Check(kOwnPasswordVersion);
  }

  // A token or a certificate does not suffice: whoever finds one must not get the account for good.
  void ChangePassword(const OwnCall& call) {
    const auto change = codec::Parse<client::PasswordChange>(call.request);
    if (!change) return call.answer(Invalid("the request is malformed"));
    if (change->new_password.empty()) return call.answer(Invalid("the new password is empty"));
    if (Status s = CheckHasPassword(call); !s.ok()) return call.answer(s);
    auto checked = [this, call, next = change->new_password](const Result<auth::Caller>& who) {
      if (who.status().reason() == Reason::kAuthFailed)
        return call.answer(Status(StatusCode::kPermissionDenied, "the old password is wrong"));
      if (!who.ok()) return call.answer(etcd::ToEtcdError(who.status()));
      api_.login().HashPassword(
          next, lifetime_.Guard([this, call, since = who->since](const Result<std::string>& hash) {
            if (!hash.ok()) return call.answer(etcd::ToEtcdError(hash.status()));
            Propose({call.user, since, *hash}, call);
          }));
    };
    api_.login().CheckPassword(call.user, change->old_password, lifetime_.Guard(checked));
  }

  void Propose(const auth::OwnPassword& change, const OwnCall& call) {
    auto applied = [this, call](const Result<std::string>& reply) {
      call.Audit("Users/ChangeOwnPassword", {}, reply.status());
      if (!reply.ok()) return call.answer(etcd::ToEtcdError(reply.status()));
      if (!users().closed()) return call.answer(std::string());
      // The old password must work in no store afterwards. The client must still be there to read
      // which one is missing.
      clients_.user_copies().Await(call.deadline - (call.deadline - executor_.Now()) / 8,
                                   [answer = call.answer](const Status& copied) {
                                     answer(copied.ok() ? Result(std::string()) : copied);
                                   });
    };
    api_.services().methods().proposer().Propose(auth::OwnPasswordCommand(change), call.deadline,
                                                 lifetime_.Guard(applied));
  }

  env::Executor& executor_;
  etcd::EtcdFrontEnd& clients_;
  etcd::StoreApi& api_;
  OwnMethod whoami_, password_;
  Lifetime lifetime_;
};

class Accounts final : public frontend::Running {
 public:
  explicit Accounts(const frontend::Process& process)
      : executor_(process.env.executor), clients_(process.clients), keys_(process) {
    clients_.ExtendFirst([this](etcd::StoreApi& api) {
      api.Keep(std::make_shared<OwnUser>(executor_, clients_, api));
      for (const auto& [path, handler] : {std::pair(+s3::kListKeysCall, &OwnKeys::List),
                                          std::pair(+s3::kAddOwnKeyCall, &OwnKeys::Add),
                                          std::pair(+s3::kRemoveOwnKeyCall, &OwnKeys::Remove)}) {
        api.Keep(std::make_shared<OwnMethod>(api, path, std::bind_front(handler, &keys_)));
      }
    });
  }

  void Describe(cairnpb::Vitals*) const override {}

 private:
  env::Executor& executor_;
  etcd::EtcdFrontEnd& clients_;
  OwnKeys keys_;
};

}  // namespace

frontend::Service AsService() {
  return {.commands = {CertCommand()},
          .configure = frontend::WithoutFlags({.start = frontend::Start<Accounts>})};
}

}  // namespace cairn::account
