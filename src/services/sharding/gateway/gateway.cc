#include "src/services/sharding/gateway/gateway.h"

#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "src/services/frontend/call_audit.h"
#include "src/services/frontend/call_meter.h"
#include "src/services/sharding/gateway/job.h"
#include "src/services/sharding/gateway/kv_calls.h"
#include "src/services/sharding/gateway/root_calls.h"
#include "src/services/sharding/gateway/watch_call.h"

namespace cairn::sharding {

Gateway::Gateway(const member::HostView& host, router::EtcdFrontEnd& front_end, ShardedStore& store,
                 Calls& calls, const etcd::HeaderBase& header, OwnWrites own_writes)
    : router_(front_end.router()),
      name_(store.name()),
      clients_(router_.sites(), name_),
      root_(router_.sites(), name_),
      identities_(host.executor(), root_),
      context_{.executor = host.executor(),
               .store = store,
               .calls = calls,
               .limits = front_end.limits(),
               .budgets = *front_end.budgets(),
               .header = header,
               .clients = clients_,
               .root = root_,
               .identities = identities_,
               .slices = std::make_shared<frontend::SliceQueue>(host.executor()),
               .own_writes = std::move(own_writes)} {
  ServeKeys(host, front_end.meter());
  ServeRoot();
  clients_.HandleHttp("/", std::bind_front(&router::StoreRouter::ServeHttp, &router_));
  clients_.SetServing(true);
}

Gateway::~Gateway() {
  clients_.SetObserver(nullptr);
  clients_.SetGate({});
  clients_.Close(etcd::NoSuchStore(name_));
  while (!context_.jobs.empty()) std::shared_ptr(context_.jobs.back())->Over();
  context_.slices->Close();
}

void Gateway::EndStreams() {
  for (const std::shared_ptr<Job>& job : std::vector(context_.jobs)) job->Stop();
}

void Gateway::ServeKeys(const member::HostView& host, traffic::Meter* meter) {
  const auto own = std::ref(context_);
  const auto write = [&](command::Kind kind) {
    return std::bind_front(TakeWrite, own, std::cref(host), kind);
  };
  clients_.HandleUnary("/etcdserverpb.KV/Range", std::bind_front(TakeRange, own));
  clients_.HandleStream("/etcdserverpb.KV/RangeStream", std::bind_front(TakeRangeStream, own));
  clients_.HandleUnary("/etcdserverpb.KV/Put", write(command::Kind::kPut));
  clients_.HandleUnary("/etcdserverpb.KV/DeleteRange", write(command::Kind::kDeleteRange));
  clients_.HandleUnary("/etcdserverpb.KV/Txn", write(command::Kind::kTxn));
  clients_.HandleStream("/etcdserverpb.Watch/Watch", std::bind_front(TakeWatch, own));
  // Large requests wait outside while many are on their way to the shards.
  clients_.SetGatekeeper([budgets = &context_.budgets](std::string_view, size_t bytes) {
    const etcd::IndexBudget& held = *budgets->held;
    return held.used == 0 || held.used + bytes <= held.limit / 4
               ? OkStatus()
               : etcd::EtcdError(Reason::kTooManyRequests);
  });
  const auto is_open = [suffix = "@" + name_](const http::CallInfo& info) {
    return etcd::TokenOf(info).empty() && !info.common_name.ends_with(suffix);
  };
  const auto identify = [this](const http::CallInfo& info) {
    const etcd::CallerPtr caller = identities_.Last(info);
    return frontend::AuditedStore::Who{caller != nullptr ? caller->name : ""};
  };
  const frontend::AuditedStore audited{name_, frontend::AuditedStore::Part::kGateway, is_open,
                                       identify};
  frontend::AuditCalls(clients_, audited);
  frontend::MeterHooks hooks;
  hooks.may_be_lock = [](std::string_view) { return true; };  // only the key's shard knows
  hooks.knows_caller = [this](const http::CallInfo& info) {
    return identities_.Find(info).has_value();
  };
  hooks.learn_caller = [this](const http::CallInfo& info, env::Task then) {
    identities_.Ask(info, [go_on = std::move(then)](const Result<Identity>&) mutable { go_on(); });
  };
  frontend::MeterCalls(clients_, host.executor(), meter, audited, std::move(hooks));
}

void Gateway::ServeRoot() {
  for (const std::string_view path : RootMethods()) {
    clients_.HandleUnary(std::string(path), std::bind_front(TakeForRoot, std::ref(context_)));
    PassUnary(root_, path);
  }
  clients_.HandleStream(std::string(kKeepAlivePath),
                        std::bind_front(TakeKeepAlive, std::ref(context_)));
  PassStream(root_, kKeepAlivePath);
  PassUnary(root_, Identities::kPath);
  for (const char* path :
       {"/v3lockpb.Lock/Lock", "/v3lockpb.Lock/Unlock", "/v3electionpb.Election/Campaign",
        "/v3electionpb.Election/Proclaim", "/v3electionpb.Election/Leader",
        "/v3electionpb.Election/Resign", "/etcdserverpb.Cluster/MemberAdd",
        "/etcdserverpb.Cluster/MemberRemove", "/etcdserverpb.Cluster/MemberUpdate",
        "/etcdserverpb.Cluster/MemberPromote", "/grpc.health.v1.Health/Check"}) {
    PassUnary(clients_, path);
  }
  for (const char* path : {"/v3electionpb.Election/Observe", "/etcdserverpb.Maintenance/Snapshot",
                           "/grpc.health.v1.Health/Watch"}) {
    PassStream(clients_, path);
  }
  for (const char* path : {"/etcdserverpb.Maintenance/Hash", "/etcdserverpb.Maintenance/HashKV"}) {
    clients_.HandleUnary(path, [](const http::CallInfo&, std::string_view, http::UnaryCall call) {
      call.Fail(
          {StatusCode::kFailedPrecondition,
           "cairn: a sharded store has no hash, because no member needs to have all of its keys; "
           "the copies of each shard compare theirs by themselves"});
    });
  }
}

// A lock's own calls know their user, and have no token.
http::CallInfo Gateway::ForRoot(const http::CallInfo& info, std::string* state) const {
  http::CallInfo passed = info;
  passed.site = name_;
  if (info.known != nullptr)
    passed.resumed = *state = etcd::BeginState(static_cast<const auth::Caller*>(info.known.get()));
  return passed;
}

void Gateway::PassUnary(http::Site& site, std::string_view path) {
  site.HandleUnary(std::string(path), [this](const http::CallInfo& info, std::string_view message,
                                             http::UnaryCall call) {
    std::string state;
    router_.to_copies().Unary(ForRoot(info, &state), message, call);
  });
}

void Gateway::PassStream(http::Site& site, std::string_view path) {
  site.HandleStream(std::string(path), [this](const http::CallInfo& info, http::StreamCall call) {
    std::string state;
    return router_.to_copies().Stream(ForRoot(info, &state), call);
  });
}

}  // namespace cairn::sharding
