#include "src/net/relay/bridge.h"

#include <algorithm>
#include <array>

#include "src/env/loops.h"
#include "src/net/http/local_call.h"

namespace cairn::relay {
namespace {

// The other end keeps about this much of the requests that have got no answer.
constexpr size_t kUnconfirmedBytes = 16 << 10;

// A plain HTTP request crosses as a stream that has no path and sends no message. These parts of it
// are in CallInfo::resumed.
template <class Request>
auto TextsOf(Request& request) {
  return std::array{&request.site, &request.method, &request.path, &request.query, &request.body};
}

class BridgedRequest final : public http::AnswerMaker, public http::FollowingReceiver {
 public:
  explicit BridgedRequest(http::HttpCall call) : call_(call) {}

  void Start(OutgoingCalls& link, const http::HttpRequest& request) {
    std::string texts;
    for (const std::string_view* text : TextsOf(request)) WireWriter(&texts).String(*text);
    const http::CallInfo info{.path = {},
                              .peer = request.peer,
                              .common_name = request.common_name,
                              .metadata = request.metadata,
                              .resumed = texts};
    auto started = link.Start(kFirstGroup, info, /*streaming=*/true, this);
    if (!started.ok()) return OnDone(started.status());
    there_ = *std::move(started);
  }
  void OnDrained() override { there_->Drained(); }

 private:
  size_t OnMessage(std::string message) override {
    if (std::exchange(begun_, true)) return call_.Send(std::move(message));
    const auto head = http::HttpHead::Decode(message);
    head.body ? call_.Reply(head.status, head.type, std::string(*head.body))
              : call_.Begin(head.status, head.type);
    return 0;
  }
  void OnBegin(uint64_t) override {}
  size_t OnPiece(std::string) override { return 0; }
  size_t unsent_bytes() const override { return call_.unsent_bytes(); }
  void OnDone(const Status& status) override {
    if (!begun_) return call_.Reply(503, "text/plain; charset=utf-8", status.message() + "\n");
    status.ok() ? call_.End() : call_.Break();
  }
  void OnSuspended(http::Suspended) override {
    OnDone({StatusCode::kUnavailable, "the store has moved; ask again"});
  }

  http::HttpCall call_;
  bool begun_ = false;
  std::unique_ptr<http::LocalCall> there_;
};

}  // namespace

// The incoming end of a link.
class Bridge::Arrivals final : private Destination {
 public:
  // Answers may go on through one link to a member, which must hold those of all loops. Those that
  // come from a member have waited for room there.
  Arrivals(Bridge& bridge, Way way)
      : bridge_(bridge),
        member_(way.second),
        link_(bridge.executor_, kNobody, /*id=*/0, bridge.SenderOf(way, /*requests=*/false),
              bridge.options_, *this,
              member_ == kNobody ? std::max<size_t>(bridge.all_->size() / 2, 1) : 1) {
    link_.ShareClock();
  }

  void OnFrame(std::string_view frame) {
    link_.OnFrame(frame);
    unconfirmed_bytes_ += frame.size();
    if (unconfirmed_bytes_ < kUnconfirmedBytes) return;
    unconfirmed_bytes_ = 0;
    link_.ConfirmRequests();
  }

 private:
  Started Take(GroupId group, const http::CallInfo& info,
               http::FollowingReceiver* receiver) override {
    if (info.path.empty()) {
      return std::unique_ptr<http::LocalCall>(http::LocalSession::Start(
          bridge_.executor_, bridge_.options_, bridge_.http_method_, info, receiver));
    }
    if (member_ == kNobody) return bridge_.stores_.Take(group, info, receiver);
    return bridge_.relay().Start(member_, group, info, bridge_.sites_.IsStream(info.path),
                                 receiver);
  }
  void OnNote(NodeId, GroupId, std::string_view) override {}

  Bridge& bridge_;
  const NodeId member_;
  size_t unconfirmed_bytes_ = 0;
  IncomingCalls link_;
};

Bridge::Bridge(env::Executor& executor, transport::Sender& sender, http::Sites& sites,
               Destination& stores, Bridge* main)
    : executor_(executor),
      sites_(sites),
      stores_(stores),
      all_(main != nullptr ? main->all_ : std::make_shared<std::vector<Bridge*>>()) {
  CHECK(lane_ == all_->size(), "make the bridges in the order of their lanes");
  all_->push_back(this);
  if (main == nullptr) relay_.emplace(executor, sender, options_, stores);
  http_method_.stats.stream = true;
  http_method_.stream = [this](const http::CallInfo& info, http::StreamCall call) {
    http::HttpRequest request;
    request.peer = info.peer;
    request.common_name = info.common_name;
    request.metadata = info.metadata;
    WireReader reader(info.resumed);
    for (std::string_view* text : TextsOf(request)) *text = reader.String();
    sites_.ServeHttp(request, http::HttpCall(call.ref()));
    return std::unique_ptr<http::StreamHandler>();
  };
}

Bridge::~Bridge() = default;

Bridge::Started Bridge::Start(NodeId member, GroupId group, const http::CallInfo& info,
                              bool streaming, http::FollowingReceiver* receiver) {
  executor_.AssertCurrent();
  if (relay_) return relay_->Start(member, group, info, streaming, receiver);
  return LinkOf({env::kMainLoop, member}).Start(group, info, streaming, receiver);
}

void Bridge::SendNote(NodeId member, GroupId group, std::string note) {
  Bridge& main = *all_->front();
  env::Dispatch(executor_, main.executor_,
                main.lifetime_.Guard([&main, member, group, text = std::move(note)] {
                  main.relay().SendNote(member, group, text);
                }));
}

Bridge::Started Bridge::StartOn(env::Lane loop, GroupId group, const http::CallInfo& info,
                                http::FollowingReceiver* receiver) {
  return LinkOf({loop, kNobody}).Start(group, info, sites_.IsStream(info.path), receiver);
}

void Bridge::ServeOn(env::Lane loop, const http::HttpRequest& request, http::HttpCall call) {
  if (call.cancelled()) return;
  auto made = std::make_unique<BridgedRequest>(call);
  BridgedRequest& bridged = *made;
  call.Attach(std::move(made));
  bridged.Start(LinkOf({loop, kNobody}), request);
}

OutgoingCalls& Bridge::LinkOf(Way way) {
  executor_.AssertCurrent();
  if (const auto found = outgoing_.find(way); found != outgoing_.end()) return found->second;
  OutgoingCalls& link = outgoing_
                            .try_emplace(way, executor_, /*id=*/0, SenderOf(way, /*requests=*/true),
                                         options_.metadata, options_.connection_budget_bytes)
                            .first->second;
  link.ShareClock();
  return link;
}

Link::SendFrame Bridge::SenderOf(Way way, bool requests) {
  return [&to = *all_->at(way.first), back = Way(lane_, way.second), requests](std::string frame) {
    to.executor_.Post(to.lifetime_.Guard([&to, back, requests, bytes = std::move(frame)] {
      to.OnFrame(back, requests, std::string_view(bytes).substr(sizeof(uint64_t)));  // after the id
    }));
    return true;
  };
}

void Bridge::OnFrame(Way way, bool requests, std::string_view frame) {
  if (!requests) return outgoing_.at(way).OnFrame(frame);
  std::unique_ptr<Arrivals>& arrivals = incoming_[way];
  if (arrivals == nullptr) arrivals = std::make_unique<Arrivals>(*this, way);
  arrivals->OnFrame(frame);
}

}  // namespace cairn::relay
