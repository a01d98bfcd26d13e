#include "src/services/etcd/wiring/console_calls.h"

#include <array>
#include <memory>
#include <utility>
#include <vector>

#include "proto/etcd/rpc.pb.h"
#include "src/base/log.h"
#include "src/services/etcd/api/calls/resumed.h"
#include "src/services/etcd/wiring/store_api.h"
#include "src/services/frontend/etcd/errors.h"
#include "src/services/frontend/etcd/metadata.h"

namespace cairn::etcd {
namespace {

class BoundedAnswer final : public http::LocalReceiver {
 public:
  explicit BoundedAnswer(env::Executor& executor) : executor_(executor) {}

  size_t OnMessage(std::string message) override { return OnPiece(std::move(message)); }
  void OnBegin(uint64_t) override {}
  size_t OnPiece(std::string piece) override {
    constexpr size_t kMostBytes = 4 << 20;
    if (bytes.size() + piece.size() <= kMostBytes) {
      bytes += piece;
    } else {
      OnDone({StatusCode::kResourceExhausted, "this is too large for the console; use etcdctl"});
    }
    return 0;
  }
  size_t unsent_bytes() const override { return 0; }
  // The call must not be destroyed in here.
  void OnDone(const Status& status) override {
    executor_.Post([set = ended.Setter(), status] { set(status); });
  }

  std::string bytes;
  const env::Future<Status> ended;

 private:
  env::Executor& executor_;
};

env::Routine<Result<std::string>> CallLocally(http::Routes& server, env::Executor& executor,
                                              const console::ConsoleRequest& request,
                                              http::CallInfo& info, std::string message) {
  const std::array<std::string, kMetadataNames.size()> metadata;
  info.metadata = metadata;
  info.peer = request.peer;
  info.deadline = request.deadline;
  BoundedAnswer answer(executor);
  const auto call = server.StartLocal(info, &answer);
  if (!call.ok()) co_return call.status();
  (*call)->Send(message);
  const Status status = co_await answer.ended;
  if (!status.ok()) co_return status;
  co_return std::move(answer.bytes);
}

class KeyCalls {
 public:
  KeyCalls(member::HostView& host, http::Routes& server) : host_(host), server_(server) {}

  // The first keys from `key` to `end`. Without `end`, that key with its value.
  console::ConsoleAnswer Read(const console::ConsoleRequest& request) const {
    constexpr int64_t kPage = 200;
    etcdserverpb::RangeRequest range;
    range.set_key(request.Get("key"));
    range.set_range_end(request.Get("end"));
    range.set_keys_only(!range.range_end().empty());
    range.set_limit(kPage);
    etcdserverpb::RangeResponse found;
    const Status status = co_await Call(request, "/etcdserverpb.KV/Range", range, found);
    if (!status.ok()) co_return status;
    std::vector<std::string> rows;
    for (const auto& kv : found.kvs()) {
      JsonObject row;
      row.Bytes("key", kv.key()).Bytes("value", kv.value()).Number("version", kv.version());
      row.Number("created", kv.create_revision()).Number("revision", kv.mod_revision());
      if (kv.lease() != 0) row.Text("lease", log::Hex(static_cast<uint64_t>(kv.lease())));
      rows.push_back(row.End());
    }
    co_return JsonObject().List("keys", rows).Bool("more", found.more()).End();
  }

  // Only if the key still has the `revision` that the user has seen.
  console::ConsoleAnswer Change(bool deletes, const console::ConsoleRequest& request) const {
    etcdserverpb::TxnRequest txn;
    etcdserverpb::Compare& seen = *txn.add_compare();
    seen.set_key(request.Get("key"));
    seen.set_target(etcdserverpb::Compare::MOD);
    seen.set_mod_revision(static_cast<int64_t>(request.Number("revision")));
    if (deletes) {
      txn.add_success()->mutable_request_delete_range()->set_key(seen.key());
    } else {
      etcdserverpb::PutRequest& put = *txn.add_success()->mutable_request_put();
      put.set_key(seen.key());
      put.set_value(request.Get("value"));
      put.set_ignore_lease(seen.mod_revision() != 0);
    }
    etcdserverpb::TxnResponse outcome;
    const Status status = co_await Call(request, "/etcdserverpb.KV/Txn", txn, outcome);
    if (!status.ok()) co_return status;
    if (outcome.succeeded()) co_return JsonObject().End();
    co_return Status(StatusCode::kAborted,
                     seen.mod_revision() == 0
                         ? "this key exists already"
                         : "the key has changed meanwhile; load the page again");
  }

 private:
  env::Routine<Status> Call(const console::ConsoleRequest& request, const char* path,
                            const google::protobuf::Message& message,
                            google::protobuf::Message& reply) const {
    const std::string store = request.Get("target");
    const bool named = store != placement::kDefaultStore;
    const placement::StoreRecord* const record = host_.stores().Find(store);
    if (named && (record == nullptr || record->is_shard())) co_return NoSuchStore(store);
    const auth::Caller user = named ? request.InStores() : request.user;
    const std::string state = BeginState(&user);  // unlike `known`, it reaches other members
    http::CallInfo info;
    info.path = path;
    info.known = Resumed(state).caller;
    info.resumed = state;
    if (named) info.site = store;
    const Result<std::string> answer =
        co_await CallLocally(server_, host_.executor(), request, info, message.SerializeAsString());
    const Status status = answer.status();
    if (IsEtcdError(status, Reason::kUserEmpty))
      co_return console::NoRight("use this store, which has users of its own");
    if (status.code() == StatusCode::kPermissionDenied ||
        status.code() == StatusCode::kUnauthenticated) {
      co_return console::NoRight("do this here");
    }
    CHECK(!status.ok() || reply.ParseFromString(*answer), "our own answers are well-formed");
    co_return status;
  }

  member::HostView& host_;
  http::Routes& server_;
};

}  // namespace

env::Routine<Result<std::string>> CallAsUser(http::Routes& server, env::Executor& executor,
                                             const console::ConsoleRequest& request,
                                             std::string path, std::string message) {
  // With `known`, it would count as a part of another call, and get no line.
  const std::string state = BeginState(&request.user);
  http::CallInfo info;
  info.path = path;
  info.resumed = state;
  co_return co_await CallLocally(server, executor, request, info, std::move(message));
}

void AddKeyCalls(http::Routes& server, console::ConsoleCalls& calls) {
  constexpr console::ConsoleCall kKeys{"keys", "target key end", console::Level::kRead,
                                       audit::Kind::kAccess};
  constexpr console::ConsoleCall kKeysPut{"keys/put", "target key revision value",
                                          console::Level::kWrite, audit::Kind::kChange};
  constexpr console::ConsoleCall kKeysDelete{"keys/delete", "target key revision",
                                             console::Level::kWrite, audit::Kind::kChange};

  const KeyCalls keys(calls.host, server);
  calls.Add(kKeys, std::bind_front(&KeyCalls::Read, keys));
  calls.Add(kKeysPut, std::bind_front(&KeyCalls::Change, keys, false));
  calls.Add(kKeysDelete, std::bind_front(&KeyCalls::Change, keys, true));
}

}  // namespace cairn::etcd
