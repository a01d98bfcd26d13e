#include "src/services/sharding/order/callee.h"

#include <utility>

#include "src/cluster/member/host_view.h"
#include "src/env/lanes.h"

namespace cairn::sharding {
namespace {

// A caller that lets this much pile up gets no more long answers.
constexpr uint64_t kMostAnswerBacklog = 128 << 20;
constexpr size_t kShortAnswer = 4 << 10;

// Ends one reply's share of the path. Returns the link, or null if that is gone.
CallLink* Leave(ReplyPath*& path) {
  ReplyPath* const left = std::exchange(path, nullptr);
  if (left == nullptr) return nullptr;
  env::Enter(left->lane);
  CallLink* const link = left->link;
  if (--left->replies == 0 && link == nullptr) delete left;
  return link;
}

Status UnknownKind() {
  return {StatusCode::kUnimplemented, Reason::kOther,
          "this member does not know this kind of call"};
}

}  // namespace

Reply::Reply(ReplyPath* path, uint64_t call) : path_(path), call_(call) { ++path->replies; }

Reply& Reply::operator=(Reply&& other) noexcept {
  if (this == &other) return *this;
  if (path_ != nullptr) Drop();
  path_ = std::exchange(other.path_, nullptr);
  call_ = other.call_;
  return *this;
}

void Reply::Send(std::string_view answer) {
  CallLink* const link = Leave(path_);
  if (link == nullptr) return;
  if (answer.size() <= kShortAnswer || link->shared_backlog() <= kMostAnswerBacklog)
    return link->Write(record::kAnswer, call_, answer);
  link->WriteStatus(record::kFailed, call_, AnswerLost());
}

void Reply::Fail(const Status& why) {
  if (CallLink* const link = Leave(path_)) link->WriteStatus(record::kFailed, call_, why);
}

void Reply::Finish(const Result<std::string>& answer) {
  answer.ok() ? Send(*answer) : Fail(answer.status());
}

void Reply::Decline() {
  if (CallLink* const link = Leave(path_)) link->Write(record::kDeclined, call_);
}

void Reply::Drop() { Fail(AnswerLost()); }

bool Leads(member::GroupMember& group, NodeId self) {
  return group.replica().leader() == self && (group.serves() || group.replica().health().ok());
}

class Callee::Incoming final : public CallLink {
 public:
  Incoming(Callee& callee, NodeId from, uint64_t id, SendFrame send)
      : CallLink(callee.executor_, from, id, std::move(send)), callee_(callee) {}
  Incoming(const Incoming&) = delete;
  Incoming& operator=(const Incoming&) = delete;
  ~Incoming() override {
    path_->link = nullptr;
    if (path_->replies == 0) delete path_;
  }

  ReplyPath* path() const { return path_; }
  // It declines all further calls, and ends once the open ones have had time for their answers.
  void Retire() { retired_ = true; }
  bool retired() const { return retired_; }

 private:
  void OnRecord(relay::Record kind, uint64_t call, WireReader& body) override {
    if (kind == record::kCall || kind == record::kOpen)
      return callee_.Take(*this, kind, call, body);
    if (kind == record::kWhere) return callee_.SayWhere(*this, GroupId(call));
    OnStreamRecord(kind, call, body);
  }
  void OnBroken() override { EndStreams(); }
  void OnTick() override {
    if (std::exchange(ends_, retired_)) Break();
  }
  bool HasCalls() const override { return path_->replies > 0 || has_streams(); }

  Callee& callee_;
  ReplyPath* const path_ = new ReplyPath{callee_.lane_, this};
  bool retired_ = false, ends_ = false;
};

Callee::Callee(env::Executor& executor, member::HostView& host, Groups& groups)
    : executor_(executor),
      host_(host),
      self_(host.self()),
      lane_(executor.lane()),
      groups_(groups),
      sweep_(executor, [this] { Sweep(); }) {}

Callee::~Callee() = default;

std::unique_ptr<relay::Link> Callee::MakeLink(NodeId from, uint64_t id,
                                              relay::Link::SendFrame send) {
  return std::make_unique<Incoming>(*this, from, id, std::move(send));
}

void Callee::OnClosing(GroupId group) {
  for (const Served& served : served_[group])
    served.stream->Finish({StatusCode::kUnavailable, Reason::kStopped, "the copy has closed"});
  served_.erase(group);
}

// The random id of an older member's link may look like a label. Then it needs another link.
Callee::Group* Callee::Find(Incoming& link, GroupId group) {
  const auto found = groups_.find(group);
  if (found == groups_.end()) return nullptr;
  if (lane_ != env::kMainLoop && found->second.member->lane() != lane_) link.Retire();
  return link.retired() ? nullptr : &found->second;
}

void Callee::Take(Incoming& link, relay::Record kind, uint64_t call, WireReader& body) {
  Group* const group = Find(link, GroupId(body.Varint()));
  const uint64_t what = body.Varint();
  const bool to_leader = body.Varint() != 0;
  const auto timeout_ms = static_cast<uint32_t>(body.Varint());
  if (!body.ok()) return link.Break();
  if (group == nullptr || !(to_leader ? Leads(*group->member, self_) : group->member->serves()))
    return link.Write(record::kDeclined, call);
  const Request request{
      link.peer(), body.rest(),
      timeout_ms == 0 ? env::Time::Never() : executor_.Now() + env::milliseconds(timeout_ms)};
  if (what < group->calls.size()) {
    if (kind == record::kCall && group->calls[what])
      return group->calls[what](request, Reply(link.path(), call));
    const auto handler = group->streams.find(static_cast<CallKind>(what));
    if (kind == record::kOpen && handler != group->streams.end())
      return Accept(*group, handler->second, link, call, request);
  }
  link.WriteStatus(record::kFailed, call, UnknownKind());
}

void Callee::Accept(Group& group, StreamHandler& handler, CallLink& link, uint64_t call,
                    const Request& request) {
  link.Write(record::kAccepted, call);
  Served& served = served_[group.member->id()].emplace_back();
  served.stream = std::make_unique<StreamEnd>(lane_, nullptr, [this] { sweep_.Request(); });
  served.stream->Attach(link, call);
  served.server = handler(request, *served.stream);
  CHECK(served.server != nullptr || served.stream->ended());
  served.stream->SetReceiver(served.server.get());
}

void Callee::Sweep() {
  for (auto& [id, all] : served_)
    all.remove_if([](const Served& served) { return served.stream->ended(); });
}

// It stops all lanes, and each caller asks many times a second.
void Callee::Hurry(GroupId id) {
  if (executor_.Now() >= hurry_again_) {
    hurry_again_ = executor_.Now() + relay::Link::kTick;
    hurried_.clear();
  }
  if (lane_ == env::kMainLoop || hurried_.insert(id).second) host_.Hurry(id);
}

void Callee::SayWhere(Incoming& link, GroupId id) {
  const Group* const group = Find(link, id);
  if (group == nullptr || group->member->replica().leader() == kNobody) Hurry(id);
  if (group == nullptr) return;
  member::GroupMember& copy = *group->member;
  const uint64_t term = Leads(copy, self_) ? copy.replica().term().value : 0;
  if (term == 0 && !copy.serves()) return;
  link.Write(record::kHere, id.value,
             relay::Head().Varint(term).Varint(copy.serves() ? 1 : 0).view());
}

}  // namespace cairn::sharding
