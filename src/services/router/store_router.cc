#include "src/services/router/store_router.h"

#include <absl/strings/str_split.h>

#include <algorithm>
#include <functional>
#include <list>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "src/base/proto.h"
#include "src/base/quoted.h"
#include "src/env/guarded.h"
#include "src/net/http/admission.h"

namespace cairn::router {
namespace {

constexpr std::string_view kPlainText = "text/plain; charset=utf-8";
// A loop that takes longer to say whether it has room gets no further large requests meanwhile.
constexpr env::Duration kVerdictTimeout = env::milliseconds(100);

std::unique_ptr<http::LocalCall> NotNow() { return nullptr; }

// The alarms that fail this request on a member with a replica.
std::vector<alarm::Type> AlarmsThatCount(const http::HttpRequest& request) {
  const std::vector<std::string> parameters = absl::StrSplit(std::string(request.query), '&');
  const auto is_excluded = [&](const std::string& name) {
    return std::ranges::count(parameters, "exclude=" + name) > 0;
  };
  if (request.path != "/health") {
    const bool checks = request.path == "/readyz" || request.path == "/readyz/" ||
                        request.path == "/readyz/data_corruption";
    if (!checks || is_excluded("data_corruption")) return {};
    return {alarm::Type::kCorrupt};
  }
  std::vector types = {alarm::Type::kNoSpace, alarm::Type::kCorrupt, alarm::Type::kFenced};
  std::erase_if(types, [&](alarm::Type type) { return is_excluded(alarm::Name(type)); });
  return types;
}

// Answers /health or /readyz with the gRPC health of the copy that would get a client's calls.
class HealthByForwarder final : public http::AnswerMaker {
 public:
  HealthByForwarder(http::Routes& server, const http::HttpRequest& request, http::HttpCall call)
      : call_(call), json_(request.path == "/health") {
    for (const alarm::Type type : AlarmsThatCount(request))
      checks_.emplace_back(*this, etcd::HealthNameOf(type), "ALARM " + alarm::Name(type));
    checks_.emplace_back(*this, "", "RAFT NO LEADER");
    open_ = checks_.size();
    for (Check& check : checks_) check.Start(server, request);
  }

 private:
  class Check final : public http::LocalReceiver {
   public:
    Check(HealthByForwarder& owner, std::string service, std::string failure)
        : owner_(owner), service_(std::move(service)), failure_(std::move(failure)) {}

    void Start(http::Routes& server, const http::HttpRequest& request) {
      call_ = server
                  .StartLocal({.path = "/grpc.health.v1.Health/Check",
                               .peer = request.peer,
                               .site = request.site},
                              this)
                  .value();
      std::string message;
      ProtoWriter(&message).BytesAlways(1, service_);
      call_->Send(std::move(message));
    }
    const std::string& failure() const { return failure_; }  // empty: it has passed

   private:
    size_t OnMessage(std::string message) override {
      std::string serving;
      ProtoWriter(&serving).Varint(1, 1);
      if (message == serving) failure_.clear();
      return 0;
    }
    void OnBegin(uint64_t) override {}
    size_t OnPiece(std::string) override { return 0; }
    size_t unsent_bytes() const override { return 0; }
    void OnDone(const Status& status) override {
      // A member of 0.5.0 does not tell its alarms.
      const bool untold = status.code() == StatusCode::kNotFound && !service_.empty();
      if (!status.ok()) failure_ = untold ? "" : status.message();
      owner_.OnChecked();
    }

    HealthByForwarder& owner_;
    const std::string service_;
    std::string failure_;
    std::unique_ptr<http::LocalCall> call_;
  };

  void OnChecked() {
    if (--open_ > 0) return;
    std::string failure;
    for (const Check& check : checks_) {
      if (failure.empty()) failure = check.failure();
    }
    if (json_) return etcd::ReplyHealth(failure, call_);
    call_.Reply(failure.empty() ? 200 : 503, kPlainText,
                failure.empty() ? "ok\n" : "[-]store failed: " + failure + "\n");
  }

  http::HttpCall call_;
  const bool json_;
  std::list<Check> checks_;
  size_t open_ = 0;
};

}  // namespace

struct StoreRouter::Shared {
  std::vector<StoreRouter*> routers;  // by lane; complete before the loops start
  // Calls keep going to the same member, which knows their tokens and never shows an older state.
  env::Guarded<std::map<GroupId, NodeId>> chosen;
  env::Guarded<std::set<GroupId>> serving;  // named stores
};

StoreRouter::StoreRouter(member::HostView& host, http::Server& http, etcd::StoreApis& apis,
                         env::Duration timeout, StoreRouter* main)
    : host_(host),
      apis_(apis),
      timeout_(timeout),
      shared_(main != nullptr ? main->shared_ : std::make_shared<Shared>()),
      sites_(executor_, http,
             {std::bind_front(&relay::CallForwarder::Unary, &forwarder_),
              std::bind_front(&relay::CallForwarder::Stream, &forwarder_),
              std::bind_front(&StoreRouter::ServeHttp, this),
              std::bind_front(&StoreRouter::MayEnter, this)},
             main != nullptr ? &main->sites_ : nullptr),
      bridge_(executor_, host.sender(), sites_, *this, main != nullptr ? &main->bridge_ : nullptr),
      tokens_(executor_, bridge_, apis, self_),
      forwarder_(executor_, *this, {timeout, http.options().connection_budget_bytes}),
      to_copies_(executor_, copy_guide_, {timeout, http.options().connection_budget_bytes}) {
  shared_->routers.push_back(this);
  if (main != nullptr) return;
  host.SetFrameHandler(relay::kRequestsFrame, relay::kAnswersFrame,
                       [this](NodeId from, uint8_t kind, const SharedBytes& payload) {
                         bridge_.relay().OnFrame(from, kind, payload.view());
                       });
}

StoreRouter::~StoreRouter() {
  if (lane_ == env::kMainLoop)
    host_.SetFrameHandler(relay::kRequestsFrame, relay::kAnswersFrame, nullptr);
}

etcd::StoreApi* StoreRouter::Find(GroupId group) {
  const auto found = apis_.find(group);
  return found == apis_.end() ? nullptr : &found->second;
}

StoreRouter::Started StoreRouter::Lead(const http::CallInfo& info, relay::Search& search,
                                       http::FollowingReceiver* receiver) {
  if (info.site.empty() || info.site == placement::kDefaultStore)
    return Take(kFirstGroup, info, receiver);
  const placement::StoreRecord* const store = host_.stores().Find(info.site);
  if (search.group && (store == nullptr || store->began_in() != *search.group))
    return etcd::NoSuchStore(info.site);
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
  if (store == nullptr) return etcd::NoSuchStore(info.site);
  return router_.LeadToCopy(*store, info, search, receiver);
}

StoreRouter::Started StoreRouter::LeadToCopy(const placement::StoreRecord& store,
                                             const http::CallInfo& info, relay::Search& search,
                                             http::FollowingReceiver* receiver) {
  search.group = store.group;
  Started here = Take(store.group, info, receiver);
  if (!here.ok() || *here != nullptr) return here;
  if ((Opens(store.group) && !store.moving()) || Serves(store.group)) return NotNow();
  search.member = Choose(store, search.member);
  if (search.member == kNobody) return NotNow();
  return bridge_.Start(search.member, store.group, info, search.streaming, receiver);
}

// This member may not have heard of a new store yet.
StoreRouter::Started StoreRouter::Inquire(std::string_view name, relay::Search& search) {
  if (!placement::CheckName(name).ok()) return etcd::NoSuchStore(name);
  if (search.inquiry == nullptr) {
    search.inquiry = std::make_shared<std::optional<Status>>();
    host_.admin().Refresh(executor_.Now() + timeout_,
                          [inquiry = search.inquiry](const Status& status) { *inquiry = status; });
  }
  if (!search.inquiry->has_value()) return NotNow();
  if ((*search.inquiry)->ok()) return etcd::NoSuchStore(name);
  search.inquiry = nullptr;
  return NotNow();
}

NodeId StoreRouter::Choose(const placement::StoreRecord& store, NodeId failed) {
  const auto all = shared_->chosen.Lock();
  NodeId& chosen = (*all)[store.group];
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
  if (lane_ != env::kMainLoop) return;
  const placement::StoreMap& map = host_.stores();
  const auto removed = [&map](const auto& each) {
    return each.first != kFirstGroup && map.Find(each.first) == nullptr;
  };
  std::erase_if(*shared_->chosen.Lock(), removed);
  std::erase_if(verdicts_, removed);
}

StoreRouter::Started StoreRouter::Take(GroupId group, const http::CallInfo& info,
                                       http::FollowingReceiver* receiver) {
  const env::Lane home = host_.LaneOf(group);
  if (home == lane_) return TakeHere(group, info, receiver);
  // That loop decides. If it declines, the call comes back as suspended.
  if (Serves(group) || IsOnlyCopy(group)) return bridge_.StartOn(home, group, info, receiver);
  if (Opens(group)) host_.Prioritize(group);
  return NotNow();
}

StoreRouter::Started StoreRouter::TakeHere(GroupId group, const http::CallInfo& info,
                                           http::FollowingReceiver* receiver) {
  etcd::StoreApi* const api = Find(group);
  if (api != nullptr ? api->awaits_leader() : Opens(group)) host_.Prioritize(group);
  if (api == nullptr) return NotNow();
  // Nobody can repair or readmit the only copy. It can still say what is wrong, or give a backup.
  const auto is_last_resort = [&copy = api->group(), this] {
    return (!copy.damage().ok() || copy.repair_status().rejoining) &&
           copy.record().holders == std::vector{self_};
  };
  if (!api->serves() && !is_last_resort()) return NotNow();
  // An old state might not know the caller, or what that user may read.
  if (api->serves() && !info.resumed.empty() && !api->caught_up()) return NotNow();
  if (!api->fronted()) return api->site().Take(info, receiver);
  http::CallInfo named = info;
  named.site = api->group().name();
  return api->site().Take(named, receiver);
}

bool StoreRouter::Serves(GroupId group) {
  if (host_.LaneOf(group) != lane_)
    return group == kFirstGroup || shared_->serving.Lock()->contains(group);
  const etcd::StoreApi* const api = Find(group);
  return api != nullptr && api->serves();
}

bool StoreRouter::Opens(GroupId group) const {
  return host_.StatusOf(group).stage == member::CopyStatus::Stage::kOpening;
}

bool StoreRouter::IsOnlyCopy(GroupId group) const {
  const placement::StoreRecord* const store = host_.stores().Find(group);
  return store != nullptr && store->holders.size() == 1 && store->IsHolder(self_);
}

// After a start, a copy takes over no calls from another one.
bool StoreRouter::MayBegin(const member::StoreCopy& group) {
  const bool takes_over = group.record().moving() || shared_->chosen.Lock()->contains(group.id());
  if (takes_over && !tokens_.Fetched(group.id())) return false;
  PublishServing(group.id(), true);
  return true;
}

void StoreRouter::OnLeaving(GroupId group) {
  tokens_.Tell(group);
  PublishServing(group, false);
}

// This follows the tokens through the main loop, so that no call reaches another member before them.
void StoreRouter::PublishServing(GroupId group, bool on) {
  env::Dispatch(executor_, host_.On(env::kMainLoop).executor(), [shared = shared_, group, on] {
    const auto serving = shared->serving.Lock();
    serving->erase(group);
    if (on) serving->insert(group);
  });
}

void StoreRouter::OnNote(NodeId from, GroupId group, std::string_view note) {
  StoreRouter& home = *shared_->routers[host_.LaneOf(group)];
  env::Dispatch(executor_, home.host_.executor(), [&home, from, group, text = std::string(note)] {
    home.tokens_.OnNote(from, group, text);
  });
}

std::optional<GroupId> StoreRouter::FindOnOtherLoop(std::string_view site) const {
  GroupId group = kFirstGroup;
  if (!site.empty() && site != placement::kDefaultStore) {
    const placement::StoreRecord* const store = host_.stores().Find(site);
    if (store == nullptr) return std::nullopt;
    group = store->group;
    if (host_.StatusOf(group).stage != member::CopyStatus::Stage::kOpen) return std::nullopt;
  }
  return host_.LaneOf(group) != lane_ ? std::optional(group) : std::nullopt;
}

// The admission cannot wait for another loop. So a request gets the verdict on the one before it. One
// that has to wait is reviewed every few milliseconds.
Status StoreRouter::MayEnter(std::string_view site, size_t bytes) {
  const std::optional<GroupId> group = FindOnOtherLoop(site);
  if (!group) return OkStatus();
  Verdict& verdict = verdicts_[*group];
  if (verdict.asked != env::Time::Never())
    return executor_.Now() - verdict.asked < kVerdictTimeout ? verdict.room
                                                             : http::NoMemoryForRequest();
  verdict.asked = executor_.Now();
  const StoreRouter& home = *shared_->routers[host_.LaneOf(*group)];
  env::Ask<Status>(
      host_.executor(), home.host_.executor(),
      [&home, name = std::string(site), bytes] { return home.sites_.MayEnter(name, bytes); },
      [this, id = *group](Status room) { verdicts_[id] = {std::move(room)}; });
  return verdict.room;
}

void StoreRouter::ServeHttp(const http::HttpRequest& request, http::HttpCall call) {
  if (const std::optional<GroupId> group = FindOnOtherLoop(request.site))
    return bridge_.ServeOn(host_.LaneOf(*group), request, call);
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
  if (request.path == "/health" || request.path.starts_with("/readyz"))
    return ServeHealth(request, call);
  const bool known = host_.stores().Find(request.site) != nullptr;
  call.Reply(404, kPlainText,
             known ? "no replica of this store serves on this member\n"
                   : etcd::NoSuchStore(request.site).message() + "\n");
}

void StoreRouter::ServeHealth(const http::HttpRequest& request, http::HttpCall call) {
  const placement::StoreRecord* const store = host_.stores().Find(request.site);
  etcd::StoreApi* const root = store != nullptr ? Find(store->group) : nullptr;
  // A root's own checks know the alarms.
  if (root != nullptr && root->fronted() && root->serves() && sites_.Find(request.site) != nullptr)
    return root->site().ServeHttp(request, call);
  if (etcd::IsGet(request, call))
    call.Attach(std::make_unique<HealthByForwarder>(sites_, request, call));
}

}  // namespace cairn::router
