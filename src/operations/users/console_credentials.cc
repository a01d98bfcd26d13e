#include "src/operations/users/console_credentials.h"

#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include "src/base/invalid.h"
#include "src/cluster/monitor/words.h"
#include "src/objects/catalog/commands.h"
#include "src/objects/catalog/limits.h"
#include "src/services/etcd/wiring/console_calls.h"
#include "src/services/frontend/client/own_calls.h"
#include "src/services/objects/calls.h"
#include "src/services/s3/wiring/key_calls.h"
#include "src/services/s3/wiring/key_command.h"

namespace cairn::console {
namespace {

// `key` is its name, and `place` is BUCKET[/PREFIX], or empty for no limit.
Result<catalogpb::AccessKey> AccessKeyOfForm(const ConsoleRequest& request) {
  const std::string name = request.Get("key"), place = request.Get("place");
  if (name.empty() || name.size() > objects::kMaxNameBytes || monitor::Printable(name) != name)
    return Invalid("the name must be short and printable");
  catalogpb::AccessKey key;
  key.set_name(name);
  key.set_read_only(request.Number("read_only") != 0);
  if (place.empty()) return key;
  const std::string bucket = place.substr(0, place.find('/'));
  if (bucket.empty() || bucket.find_first_of("*:, ") != std::string::npos || place.ends_with('*'))
    return Invalid(Quoted(place) + " is not a place; write one BUCKET or BUCKET/PREFIX, without *");
  catalogpb::Grant& grant = *key.add_grants();
  grant.set_bucket(bucket);
  if (bucket != place) grant.set_prefix(place.substr(bucket.size() + 1));
  return key;
}

std::string SecretAsJson(const catalogpb::AccessKey& key) {
  return JsonObject().Text("exports", s3::ExportsOfKey(key)).End();
}

Status StatusOfKeyWrite(const Result<catalogpb::WriteReply>& reply) {
  if (!reply.ok()) return reply.status();
  switch (reply->outcome()) {
    case catalogpb::OK:
      return OkStatus();
    case catalogpb::ALREADY_EXISTS:
      return {StatusCode::kAlreadyExists, "a key with this name exists already"};
    case catalogpb::NO_SUCH_ACCESS_KEY:
      return {StatusCode::kNotFound, "this key does not exist"};
    case catalogpb::NO_SUCH_USER:
      return Invalid("there is no such user, or the cluster is not closed");
    case catalogpb::NO_SPACE:
      return Invalid("there are too many keys, or the store `files` is full");
    default:
      return Invalid("it is refused: " + catalogpb::Outcome_Name(reply->outcome()));
  }
}

class CredentialCalls {
 public:
  CredentialCalls(http::Routes& server, env::Executor& executor)
      : server_(server), executor_(executor) {}

  // One page of the keys that the user may see: those of `target`, or those that fit `filter`.
  ConsoleAnswer ListKeys(const ConsoleRequest& request) const {
    constexpr size_t kRows = 200;
    const frontend::Empty nothing;
    const Result<s3::KeyList> list = co_await Call(request, s3::kListKeysCall, nothing);
    if (!list.ok()) co_return list.status();
    const std::string user = request.Get("target"), filter = request.Get("filter");
    const std::string after = request.Get("after");
    std::vector<std::string> rows;
    size_t count = 0;
    for (const s3::KeyRow& key : list->keys) {
      const bool fits = (key.name + '\n' + key.id + '\n' + key.user).find(filter) != filter.npos;
      if (key.name <= after || !fits || (!user.empty() && key.user != user)) continue;
      if (++count > kRows) continue;
      JsonObject row;
      row.Text("name", key.name).Text("id", key.id).Text("account", key.account);
      row.Text("user", key.user).Text("may", key.may).Text("where", key.where);
      rows.push_back(row.Number("created_ms", key.created_ms).End());
    }
    co_return JsonObject().List("keys", rows).Number("more", count - rows.size()).End();
  }

  // For the user `target`, or else for the default account.
  ConsoleAnswer AddKey(const ConsoleRequest& request) const {
    Result<catalogpb::AccessKey> key = AccessKeyOfForm(request);
    if (!key.ok()) co_return key.status();
    key->set_account("default");
    key->set_user(request.Get("target"));
    s3::DrawIdAndSecret(executor_, &*key);
    catalogpb::Write write;
    *write.mutable_add_access_key() = *key;
    const auto answer = co_await Call(request, objects::calls::kWrite, write);
    if (Status s = StatusOfKeyWrite(answer); !s.ok()) co_return s;
    co_return SecretAsJson(*key);
  }

  // The `id` tells the key from a later namesake. Its name is the `key`, so that the audit log has it.
  ConsoleAnswer RemoveKey(const ConsoleRequest& request) const {
    const frontend::Empty nothing;
    const Result<s3::KeyList> list = co_await Call(request, s3::kListKeysCall, nothing);
    if (!list.ok()) co_return list.status();
    const auto found = std::ranges::find(list->keys, request.Get("id"), &s3::KeyRow::id);
    if (found == list->keys.end() || found->name != request.Get("key"))
      co_return Status(StatusCode::kNotFound, "this key does not exist");
    catalogpb::Write write;
    write.set_remove_access_key(found->id);
    const auto answer = co_await Call(request, objects::calls::kWrite, write);
    if (Status s = StatusOfKeyWrite(answer); !s.ok()) co_return s;
    co_return JsonObject().End();
  }

  ConsoleAnswer AddOwnKey(const ConsoleRequest& request) const {
    Result<catalogpb::AccessKey> key = AccessKeyOfForm(request);
    if (!key.ok()) co_return key.status();
    const Result<catalogpb::AccessKey> made = co_await Call(request, s3::kAddOwnKeyCall, *key);
    if (!made.ok()) co_return made.status();
    co_return SecretAsJson(*made);
  }

  ConsoleAnswer RemoveOwnKey(const ConsoleRequest& request) const {
    const std::string name = request.Get("key");
    const auto answer = co_await Call(request, s3::kRemoveOwnKeyCall, name);
    if (!answer.ok()) co_return answer.status();
    co_return JsonObject().End();
  }

  ConsoleAnswer ChangeOwnPassword(const ConsoleRequest& request) const {
    const client::PasswordChange change{request.Get("old"), request.Get("password")};
    const auto answer = co_await Call(request, client::kOwnPasswordCall, change);
    // The password is changed, but some store lacks it yet.
    if (!answer.ok() && answer.status().code() != StatusCode::kAborted) co_return answer.status();
    co_return JsonObject().Text("warning", answer.status().message()).End();
  }

 private:
  template <class Request, class Answer>
  env::Routine<Result<Answer>> Call(const ConsoleRequest& request,
                                    const frontend::Call<Request, Answer>& call,
                                    const Request& message) const {
    const auto calling =
        etcd::CallAsUser(server_, executor_, request, call.path, frontend::Serialize(message));
    const Result<std::string> bytes = co_await calling;
    co_return frontend::ParseAnswer<Answer>(bytes);
  }

  http::Routes& server_;
  env::Executor& executor_;
};

}  // namespace

void AddCredentialCalls(http::Routes& server, ConsoleCalls& calls) {
  constexpr ConsoleCall kAccessKeys{"access-keys", "target filter after", Level::kUser,
                                    audit::Kind::kAccess};
  constexpr ConsoleCall kAccessKeysAdd{"access-keys/add", "target key place read_only",
                                       Level::kRoot, audit::Kind::kChange};
  constexpr ConsoleCall kAccessKeysDelete{"access-keys/delete", "key id", Level::kRoot,
                                          audit::Kind::kChange};
  constexpr ConsoleCall kMeAccessKey{"me/access-key", "key place read_only", Level::kUser,
                                     audit::Kind::kChange};
  constexpr ConsoleCall kMeRmAccessKey{"me/rm-access-key", "key", Level::kUser,
                                       audit::Kind::kChange};
  constexpr ConsoleCall kMePassword{"me/password", "old password", Level::kUser,
                                    audit::Kind::kChange};

  const CredentialCalls own(server, calls.host.executor());
  calls.Add(kAccessKeys, std::bind_front(&CredentialCalls::ListKeys, own));
  calls.Add(kAccessKeysAdd, std::bind_front(&CredentialCalls::AddKey, own));
  calls.Add(kAccessKeysDelete, std::bind_front(&CredentialCalls::RemoveKey, own));
  calls.Add(kMeAccessKey, std::bind_front(&CredentialCalls::AddOwnKey, own));
  calls.Add(kMeRmAccessKey, std::bind_front(&CredentialCalls::RemoveOwnKey, own));
  calls.Add(kMePassword, std::bind_front(&CredentialCalls::ChangeOwnPassword, own));
}

}  // namespace cairn::console
