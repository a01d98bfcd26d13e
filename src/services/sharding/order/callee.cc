#include "src/services/sharding/order/callee.h"

#include <set>
#include <utility>

#include "src/cluster/member/host_view.h"
#include "src/services/sharding/order/link_labels.h"

namespace cairn::sharding {
namespace {

// A caller that lets this much pile up gets no more long answers.
constexpr uint64_t kMostAnswerBacklog = 128 << 20;
constexpr size_t kShortAnswer = 4 << 10;

// Ends one reply's share of the path. Returns the link, or null if that is gone.
CallLink* Leave(ReplyPath*& path) {
  ReplyPath* const left = std::exchange(path, nullptr);
  if (left == nullptr) return nullptr;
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

bool Leads(member::StoreCopy& group, NodeId self) {
  return group.replica().leader() == self && (group.serves() || group.replica().health().ok());
}

// A call's fate is unknown once either link has broken, so they break together.
class Callee::Branch final : public relay::Link {
 public:
  Branch(env::Executor& executor, uint64_t id, SendFrame send, ReplyPath& trunk)
      : Link(executor, id, std::move(send)), trunk_(trunk) {}

  void Pass(relay::Record kind, uint64_t call, std::string_view body) {
    if (kind == record::kOpen) streams_.insert(call);
    if (kind == record::kFinish) streams_.erase(call);
    Write(kind, call, body);
  }
  bool HasStream(uint64_t call) const { return streams_.contains(call); }

 private:
  void OnRecord(relay::Record kind, uint64_t call, WireReader& body) override {
    if (kind == record::kAnswer) return Reply(&trunk_, call).Send(body.rest());
    if (kind == record::kFinish || kind == record::kFailed || kind == record::kDeclined)
      streams_.erase(call);
    trunk_.link->Write(kind, call, body.rest());
  }
  void OnBroken() override { trunk_.link->Break(); }
  bool HasCalls() const override { return true; }

  ReplyPath& trunk_;
  std::set<uint64_t> streams_;
};

class Callee::Incoming final : public CallLink {
 public:
  Incoming(Callee& callee, NodeId from, uint64_t id, SendFrame send)
      : CallLink(callee.executor_, from, id, std::move(send)), callee_(callee), id_(id) {}
  Incoming(const Incoming&) = delete;
  Incoming& operator=(const Incoming&) = delete;
  ~Incoming() override {
    if (!branches_.empty()) callee_.branched_.erase({peer(), id_});
    path_->link = nullptr;
    if (path_->replies == 0) delete path_;
  }

  ReplyPath* path() const { return path_; }
  // False: the group belongs to this loop.
  bool PassOn(GroupId group, relay::Record kind, uint64_t call, std::string_view body) {
    const env::Lane lane = callee_.labels_.LaneOf(group);
    if (lane == callee_.lane_) [[likely]]
      return false;
    const auto send = [this, lane](std::string frame) {
      callee_.pass_(lane, peer(), std::move(frame));
      return true;
    };
    if (branches_.empty()) callee_.branched_[{peer(), id_}] = this;
    Branch& branch =
        branches_.try_emplace(lane, callee_.executor_, id_, send, *path_).first->second;
    branch.Pass(kind, call, body);
    return true;
  }
  void OnBranchFrame(env::Lane lane, std::string_view frame) {
    if (const auto found = branches_.find(lane); found != branches_.end())
      found->second.OnFrame(frame);
  }

 private:
  void OnRecord(relay::Record kind, uint64_t call, WireReader& body) override {
    if (kind == record::kCall || kind == record::kOpen)
      return callee_.Take(*this, kind, call, body);
    if (kind == record::kWhere) return callee_.SayWhere(*this, GroupId(call));
    for (auto& [lane, branch] : branches_) {
      if (branch.HasStream(call)) return branch.Pass(kind, call, body.rest());
    }
    OnStreamRecord(kind, call, body);
  }
  void OnBroken() override {
    EndStreams();
    for (auto& [lane, branch] : branches_) branch.Break();
  }
  void OnTick() override {
    for (auto& [lane, branch] : branches_) branch.Tick();
  }
  bool HasCalls() const override { return path_->replies > 0 || has_streams(); }

  Callee& callee_;
  const uint64_t id_;
  ReplyPath* const path_ = new ReplyPath{this};
  std::map<env::Lane, Branch> branches_;
};

Callee::Callee(member::HostView& host, const LinkLabels& labels, PassFrame pass)
    : host_(host),
      executor_(host.executor()),
      self_(host.self()),
      lane_(host.lane()),
      labels_(labels),
      pass_(std::move(pass)),
      sweep_(executor_, [this] { Sweep(); }) {}

Callee::~Callee() = default;

std::unique_ptr<relay::Link> Callee::MakeLink(NodeId from, uint64_t id,
                                              relay::Link::SendFrame send) {
  return std::make_unique<Incoming>(*this, from, id, std::move(send));
}

void Callee::OnBranchFrame(env::Lane lane, NodeId caller, std::string_view frame) {
  WireReader reader(frame);
  const auto trunk = branched_.find({caller, reader.U64()});
  if (trunk != branched_.end()) trunk->second->OnBranchFrame(lane, reader.rest());
}

void Callee::OnOpened(member::StoreCopy& group) {
  CHECK(labels_.LaneOf(group.id()) == lane_, "calls would not find this group");
  groups_[group.id()].member = &group;
}

void Callee::OnClosing(GroupId group) {
  for (const Served& served : served_[group])
    served.stream->Finish({StatusCode::kUnavailable, Reason::kStopped, "the copy has closed"});
  served_.erase(group);
  groups_.erase(group);
}

Callee::Group* Callee::Find(GroupId group) {
  const auto found = groups_.find(group);
  return found == groups_.end() ? nullptr : &found->second;
}

void Callee::Take(Incoming& link, relay::Record kind, uint64_t call, WireReader& body) {
  const std::string_view whole = body.rest();
  const GroupId id(body.Varint());
  if (link.PassOn(id, kind, call, whole)) return;
  Group* const group = Find(id);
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
  served.stream = std::make_unique<StreamEnd>(nullptr, [this] { sweep_.Request(); });
  served.stream->Attach(link, call);
  served.server = handler(request, *served.stream);
  CHECK(served.server != nullptr || served.stream->ended());
  served.stream->SetReceiver(served.server.get());
}

void Callee::Sweep() {
  for (auto& [id, all] : served_)
    all.remove_if([](const Served& served) { return served.stream->ended(); });
}

void Callee::SayWhere(Incoming& link, GroupId id) {
  if (link.PassOn(id, record::kWhere, id.value, {})) return;
  const Group* const group = Find(id);
  if (group == nullptr || group->member->replica().leader() == kNobody) host_.Prioritize(id);
  if (group == nullptr) return;
  member::StoreCopy& copy = *group->member;
  const uint64_t term = Leads(copy, self_) ? copy.replica().term().value : 0;
  if (term == 0 && !copy.serves()) return;
  link.Write(record::kHere, id.value,
             relay::Head().Varint(term).Varint(copy.serves() ? 1 : 0).view());
}

}  // namespace cairn::sharding
