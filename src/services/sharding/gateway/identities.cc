#include "src/services/sharding/gateway/identities.h"

#include <utility>

#include "src/base/wire.h"
#include "src/services/etcd/wiring/store_api.h"

namespace cairn::sharding {
namespace {

constexpr env::Duration kIdentityLife = env::seconds(1);
constexpr size_t kMostIdentityBytes = 4 << 20;

class IdentityService {
 public:
  explicit IdentityService(etcd::StoreApi& root)
      : callers_(root.services().callers()), store_(root.group().store()) {
    root.services().methods().HandleUnary(Identities::kPath, this, &IdentityService::Identify,
                                          etcd::Methods::Needs::kWorking);
  }

 private:
  void Identify(const http::CallInfo& info, std::string_view, http::UnaryCall call) {
    const Result<etcd::CallerPtr> caller = callers_.Of(info);
    if (!caller.ok()) return call.Fail(caller.status());
    // A watch must go on when authentication is switched on later.
    const auth::Caller certified{callers_.UserOf(info.common_name)};
    std::string answer = etcd::BeginState(*caller != nullptr ? caller->get() : &certified);
    WireWriter writer(&answer);
    writer.U8(!callers_.MayAdminister(*caller).ok());
    writer.Varint(static_cast<uint64_t>(store_.revision()));
    call.Reply(std::move(answer));
  }

  const etcd::Callers& callers_;
  const mvcc::Store& store_;
};

}  // namespace

void Identities::Serve(etcd::StoreApi& root) { root.Keep(std::make_shared<IdentityService>(root)); }

std::optional<Identity> Identities::Find(const http::CallInfo& info) const {
  if (info.known != nullptr) [[unlikely]]
    return Identity{std::static_pointer_cast<const auth::Caller>(info.known), /*limited=*/true};
  const std::string_view token = etcd::TokenOf(info);
  if (token.empty() && info.common_name.empty()) return Identity();
  const auto& known = known_[!token.empty()];
  const auto found = known.find(token.empty() ? info.common_name : token);
  if (found == known.end() || found->second.until <= executor_.Now()) return std::nullopt;
  return found->second.identity;
}

etcd::CallerPtr Identities::Last(const http::CallInfo& info) const {
  const std::string_view token = etcd::TokenOf(info);
  const auto& known = known_[!token.empty()];
  const auto found = known.find(token.empty() ? info.common_name : token);
  return found != known.end() ? found->second.identity.caller : nullptr;
}

void Identities::Ask(const http::CallInfo& info, Done done) {
  const std::string_view token = etcd::TokenOf(info);
  const std::string proof(token.empty() ? info.common_name : token);
  Question& question = questions_[!token.empty()][proof];
  question.waiting.push_back(std::move(done));
  if (question.call != nullptr) return;
  question.call = std::make_unique<etcd::InnerCall>(executor_, root_);
  question.call->Start(etcd::CallOrigin(info), kPath, {},
                       std::bind_front(&Identities::OnAnswer, this, proof, !token.empty()));
}

void Identities::OnAnswer(const std::string& proof, bool token, const Result<std::string>& answer) {
  Question question = std::move(questions_[token].extract(proof).mapped());
  Result<Identity> identity = Identity();
  if (answer.ok()) {
    etcd::Resumed state(*answer);
    identity =
        Identity{state.caller, state.rest.U8() != 0, static_cast<int64_t>(state.rest.Varint())};
    if (!known_[token].contains(proof))
      known_bytes_ += proof.size() + answer->size() + sizeof(Known);
    if (known_bytes_ > kMostIdentityBytes) {
      for (auto& known : known_) known.clear();
      known_bytes_ = 0;
    }
    known_[token][proof] = {*identity, executor_.Now() + kIdentityLife};
  } else {
    identity = answer.status();
  }
  for (Done& done : question.waiting) done(identity);
}

}  // namespace cairn::sharding
