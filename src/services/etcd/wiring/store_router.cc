#include "src/services/etcd/wiring/store_router.h"

#include <algorithm>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "src/base/proto.h"
#include "src/base/quoted.h"

namespace cairn::etcd {
namespace {

constexpr std::string_view kPlainText = "text/plain; charset=utf-8";

std::unique_ptr<http::LocalCall> NotNow() { return nullptr; }

// Answers /health or /readyz with the gRPC health of the copy that would get a client's calls.
class HealthByDetour final : public http::AnswerMaker, private http::LocalReceiver {
 public:
  HealthByDetour(http::Server& server, const http::HttpRequest& request, http::HttpCall call)
      : call_(call), json_(request.path == "/health") {
    check_ = server
                 .StartLocal({.path = "/grpc.health.v1.Health/Check",
                              .peer = request.peer,
                              .site = request.site},
                             this)
                 .value();
    check_->Send({});
  }

 private:
  size_t OnMessage(std::string message) override {
    std::string serving;
    ProtoWriter(&serving).Varint(1, 1);
    serves_ = message == serving;
    return 0;
  }
  void OnBegin(uint64_t) override {}
  size_t OnPiece(std::string) override { return 0; }
  size_t unsent_bytes() const override { return 0; }
  void OnDone(const Status& status) override {
    const std::string failure = serves_ ? "" : status.ok() ? "RAFT NO LEADER" : status.message();
    if (json_) return ReplyHealth(failure, call_);
    call_.Reply(serves_ ? 200 : 503, kPlainText,
                serves_ ? "ok\n" : "[-]store failed: " + failure + "\n");
  }

  http::HttpCall call_;
  const bool json_;
  bool serves_ = false;
  std::unique_ptr<http::LocalCall> check_;
};

}  // namespace

StoreRouter::StoreRouter(env::Executor& executor, member::HostView& host, http::Server& http,
                         StoreApis& apis, NodeId self, env::Duration patience)
    : executor_(executor),
      host_(host),
      http_(http),
      apis_(apis),
      self_(self),
      patience_(patience),
      relay_(executor, host.sender(), http.options(), *this),
      tokens_(executor, relay_, apis, self),
      detour_(executor, *this, {patience, http.options().connection_budget_bytes}),
      to_copies_(executor, copy_guide_, {patience, http.options().connection_budget_bytes}),
      sites_(executor, http,
             {std::bind_front(&relay::Detour::Unary, &detour_),
              std::bind_front(&relay::Detour::Stream, &detour_),
              std::bind_front(&StoreRouter::ServeHttp, this)}) {
  host.SetFrameHandler(relay::kRequestsFrame, relay::kAnswersFrame,
                       [this](NodeId from, uint8_t kind, const SharedBytes& payload) {
                         relay_.OnFrame(from, kind, payload.view());
                       });
}

StoreRouter::~StoreRouter() {
  host_.SetFrameHandler(relay::kRequestsFrame, relay::kAnswersFrame, nullptr);
}

StoreApi* StoreRouter::Find(GroupId group) {
  const auto found = apis_.find(group);
  return found == apis_.end() ? nullptr : &found->second;
}

StoreRouter::Started StoreRouter::Lead(const http::CallInfo& info, relay::Search& search,
                                       http::FollowingReceiver* receiver) {
  if (info.site.empty() || info.site == placement::kDefaultStore)
    return Take(kFirstGroup, info, receiver);
  const placement::StoreRecord* const store = host_.stores().Find(info.site);
  if (search.group && (store == nullptr || store->began_in() != *search.group))
    return NoSuchStore(info.site);
  if (store == nullptr) return Inquire(info.site, search);
  if (!placement::HasEtcdApi(store->kind)) {
    // The call came before the site that stands in front of this store.
    if (http::Site* const front = sites_.Find(store->name)) return front->Take(info, receiver);
    if (fronted_kinds_.contains(store->kind)) return NotNow();
    return Status(StatusCode::kFailedPrecondition,
                  "cairn: the store " + Quoted(info.site) + " is for clients of " + store->kind);
  }
  return LeadToCopy(*store, info, search, receiver);
}

StoreRouter::Started StoreRouter::CopyGuide::Lead(const http::CallInfo& info, relay::Search& search,
                                                  http::FollowingReceiver* receiver) {
  const placement::StoreMap& map = router_.host_.stores();
  const placement::StoreRecord* const store =
      search.group ? map.Find(*search.group) : map.Find(info.site);
  if (store == nullptr) return NoSuchStore(info.site);
  return router_.LeadToCopy(*store, info, search, receiver);
}

StoreRouter::Started StoreRouter::LeadToCopy(const placement::StoreRecord& store,
                                             const http::CallInfo& info, relay::Search& search,
                                             http::FollowingReceiver* receiver) {
  search.group = store.group;
  Started here = Take(store.group, info, receiver);
  if (!here.ok() || *here != nullptr) return here;
  const bool opens = host_.StatusOf(store.group).stage == member::CopyStatus::Stage::kOpening;
  StoreApi* const api = Find(store.group);
  if ((opens && !store.moving()) || (api != nullptr && api->serves())) return NotNow();
  search.member = Choose(store, search.member);
  if (search.member == kNobody) return NotNow();
  return relay_.Start(search.member, store.group, info, search.streaming, receiver);
}

// This member may not have heard of a new store yet.
StoreRouter::Started StoreRouter::Inquire(std::string_view name, relay::Search& search) {
  if (!placement::CheckName(name).ok()) return NoSuchStore(name);
  if (search.inquiry == nullptr) {
    search.inquiry = std::make_shared<std::optional<Status>>();
    host_.admin().Refresh(executor_.Now() + patience_,
                          [inquiry = search.inquiry](const Status& status) { *inquiry = status; });
  }
  if (!search.inquiry->has_value()) return NotNow();
  if ((*search.inquiry)->ok()) return NoSuchStore(name);
  search.inquiry = nullptr;
  return NotNow();
}

NodeId StoreRouter::Choose(const placement::StoreRecord& store, NodeId failed) {
  NodeId& chosen = chosen_[store.group];
  if (chosen != failed && store.IsHolder(chosen)) return chosen;
  std::vector<NodeId> others = store.holders;
  std::erase(others, self_);
  if (others.empty()) return kNobody;
  const size_t next =
      chosen == kNobody
          ? self_.value + store.group.value
          : static_cast<size_t>(std::ranges::upper_bound(others, chosen) - others.begin());
  return chosen = others[next % others.size()];
}

void StoreRouter::OnStoresChanged() {
  std::erase_if(chosen_,
                [this](const auto& each) { return host_.stores().Find(each.first) == nullptr; });
}

StoreRouter::Started StoreRouter::Take(GroupId group, const http::CallInfo& info,
                                       http::FollowingReceiver* receiver) {
  StoreApi* const api = Find(group);
  const bool waits = api != nullptr
                         ? api->awaits_leader()
                         : host_.StatusOf(group).stage == member::CopyStatus::Stage::kOpening;
  if (waits) host_.Hurry(group);
  if (api == nullptr) return NotNow();
  if (!api->serves() && !IsLastResort(api->group())) return NotNow();
  // An old state might not know the caller, or what that user may read.
  if (api->serves() && !info.resumed.empty() && !api->caught_up()) return NotNow();
  if (!api->fronted()) return api->site().Take(info, receiver);
  http::CallInfo named = info;
  named.site = api->group().name();
  return api->site().Take(named, receiver);
}

// Nobody can repair or readmit the only copy. It can still say what is wrong, or give a backup.
bool StoreRouter::IsLastResort(member::GroupMember& group) const {
  return (!group.damage().ok() || group.rejoining()) &&
         group.record().holders == std::vector{self_};
}

// After a start, a copy takes over no calls from another one.
bool StoreRouter::MayBegin(const member::GroupMember& group) {
  return (!group.record().moving() && !chosen_.contains(group.id())) || tokens_.Fetched(group.id());
}

void StoreRouter::ServeHttp(const http::HttpRequest& request, http::HttpCall call) {
  if (request.site.empty()) return call.Reply(503, kPlainText, "this member has stopped\n");
  if (request.path.starts_with("/status/call/"))  // the console reaches all stores
    return call.Reply(403, "application/json", R"({"error":"this address is for one store"})");
  // These are about the process.
  if (request.site == placement::kDefaultStore || request.method == "OPTIONS" ||
      request.path == "/version" || request.path.starts_with("/livez")) {
    http::HttpRequest plain = request;
    plain.site = {};
    return sites_.ServeHttp(plain, call);
  }
  if (request.path == "/health" || request.path.starts_with("/readyz")) {
    const placement::StoreRecord* const store = host_.stores().Find(request.site);
    StoreApi* const root = store != nullptr ? Find(store->group) : nullptr;
    http::Site* const front = sites_.Find(request.site);
    if (root != nullptr && front != nullptr && root->fronted() && root->serves()) {
      // A root's own checks know the alarms. It gets the store's name for this request.
      root->site().SetServing(true);
      sites_.ServeHttp(request, call);
      return front->SetServing(true);
    }
    if (IsGet(request, call)) call.Attach(std::make_unique<HealthByDetour>(http_, request, call));
    return;
  }
  const bool known = host_.stores().Find(request.site) != nullptr;
  call.Reply(404, kPlainText,
             known ? "no replica of this store serves on this member\n"
                   : NoSuchStore(request.site).message() + "\n");
}

}  // namespace cairn::etcd
