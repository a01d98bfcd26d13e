#include "src/services/zookeeper/client/client.h"

#include <algorithm>
#include <utility>

namespace cairn::zookeeper {
namespace {

void AppendFrame(std::string* to, int32_t xid, const Call& call) {
  JuteWriter w(to);
  w.Count(kRequestHeaderBytes + call.body.size());
  w.Int(xid);
  w.Int(static_cast<int32_t>(call.op));
  w.Bytes(call.body);
}

Call Authenticate(std::string_view digest) {
  Call call{Op::kAuth};
  JuteWriter w(&call.body);
  w.Int(0);
  w.String("digest");
  w.String(digest);
  return call;
}

}  // namespace

Client::Client(const env::Env& env, Options options)
    : env_(env),
      options_(std::move(options)),
      timeout_(options_.session_timeout),
      flush_(env.executor, [this] { Flush(); }) {
  CHECK(!options_.servers.empty());
  Dial();
}

void Client::Send(const Call& call, Done done) {
  last_xid_ = last_xid_ % INT32_MAX + 1;
  AppendFrame(connected_ ? &output_ : &waiting_, last_xid_, call);
  pending_.push_back({last_xid_, std::move(done),
                      WatchSet::AsksForWatch(call) ? std::make_unique<Call>(call) : nullptr});
  flush_.Request();
}

void Client::Dial() {
  input_.clear();
  heard_ = env_.executor.Now();
  stream_ = env_.network.Connect(servers_.current());
  stream_->Start(this);
  TickAt(GiveUpAt());
}

void Client::OnConnected() {
  JuteWriter w(&output_);
  const size_t frame = w.BeginFrame();
  const auto timeout_ms = static_cast<int32_t>(options_.session_timeout / env::milliseconds(1));
  Write(w, ConnectRequest{last_zxid_, timeout_ms, session_, password_});
  w.EndFrame(frame);
  Flush();
}

void Client::OnClosed(const Status& why) {
  if (why.ok()) return Drop("the server has closed the connection");
  IsRefusedByServer(why) ? Reject(why.message()) : Drop(why.message());
}

void Client::Drop(const std::string& why, StatusCode code) {
  trouble_.Note(servers_.index(), {code, servers_.current().text + ": " + why});
  servers_.Advance();
  stream_.reset();
  output_.clear();
  TickAt(env_.executor.Now() + (connected_ ? env::Duration(0) : options_.retry_pause));
  if (std::exchange(connected_, false)) FailPending(Error::kConnectionLoss);
}

void Client::FailPending(Error error) {
  std::deque<Pending> failed = std::exchange(pending_, {});
  waiting_.clear();
  options_.on_state(error == Error::kSessionExpired ? State::kExpired : State::kDisconnected);
  for (Pending& call : failed) call.done({.error = error});
}

void Client::OnData(std::string_view bytes) {
  // After a pause of this process, these bytes no longer show that the session is alive.
  if (env_.executor.Now() >= GiveUpAt()) return Tick();
  heard_ = env_.executor.Now();
  input_.append(bytes);
  std::string_view rest = input_;
  while (stream_ != nullptr && rest.size() >= sizeof(int32_t)) {
    const size_t size = static_cast<uint32_t>(JuteReader(rest).Int());
    if (size > (connected_ ? options_.max_reply_bytes : 1024)) {
      return Reject("the answer is too long, or not in ZooKeeper's protocol");
    }
    if (rest.size() < sizeof(int32_t) + size) break;
    const JuteReader frame(rest.substr(sizeof(int32_t), size));
    rest.remove_prefix(sizeof(int32_t) + size);
    connected_ ? OnReply(frame) : OnHandshake(frame);
  }
  input_.erase(0, input_.size() - rest.size());
}

void Client::OnHandshake(JuteReader reader) {
  const ConnectResponse response = ReadConnectResponse(reader);
  if (!reader.ok()) return Reject("the answer is not in ZooKeeper's protocol");
  if (response.timeout_ms <= 0) {
    session_ = 0;
    watches_ = {};
    Drop("the session has expired");
    return FailPending(Error::kSessionExpired);
  }
  connected_ = true;
  session_ = response.session;
  password_ = response.password;
  timeout_ = env::milliseconds(response.timeout_ms);
  for (const std::string& digest : options_.digests)
    AppendFrame(&output_, kAuthXid, Authenticate(digest));
  if (const auto renewal = watches_.Renewal(last_zxid_))
    AppendFrame(&output_, kSetWatchesXid, *renewal);
  output_ += std::exchange(waiting_, {});
  flush_.Request();
  Tick();
  options_.on_state(State::kConnected);
}

void Client::OnReply(JuteReader reader) {
  const ReplyHeader header = ReadReplyHeader(reader);
  if (header.xid == kEventXid) {
    const EventType type{reader.Int()};
    reader.Int();
    const std::string path(reader.String());
    if (!reader.ok()) return Drop("an event is malformed");
    watches_.Fired(type, path);
    return options_.on_event(type, path);
  }
  if (header.xid < 0) {
    if (header.error == Error::kOk) return;
    return Reject("the server has refused the session with error " +
                  std::to_string(static_cast<int32_t>(header.error)));
  }
  if (!reader.ok() || pending_.empty() || pending_.front().xid != header.xid) {
    return Drop("a reply is malformed or out of order");
  }
  trouble_ = {};
  Pending call = std::move(pending_.front());
  pending_.pop_front();
  last_zxid_ = std::max(last_zxid_, header.zxid);
  if (call.watching != nullptr) watches_.Answered(*call.watching, header.error);
  call.done({header.error, header.zxid, reader.rest()});
}

void Client::Flush() {
  if (output_.empty()) return;
  const std::string_view bytes = output_;
  output_.erase(0, stream_->Write({&bytes, 1}));
  sent_ = env_.executor.Now();
}

env::Time Client::GiveUpAt() const {
  // All servers get their turn within one timeout.
  return heard_ + (connected_ ? timeout_ * 2 / 3 : timeout_ / std::ssize(options_.servers));
}

void Client::Tick() {
  if (stream_ == nullptr) return Dial();
  const env::Time now = env_.executor.Now();
  if (now >= GiveUpAt()) return Drop("the server does not answer");
  if (!connected_) return TickAt(GiveUpAt());
  if (now >= sent_ + timeout_ / 3) {
    AppendFrame(&output_, kPingXid, {Op::kPing});
    Flush();
  }
  TickAt(std::min(GiveUpAt(), sent_ + timeout_ / 3));
}

void Client::TickAt(env::Time at) {
  timer_.At(at, [this] { Tick(); });
}

}  // namespace cairn::zookeeper
