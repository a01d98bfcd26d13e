#include "src/zookeeper/api/connection.h"

#include <algorithm>
#include <utility>

#include "src/base/log.h"
#include "src/zookeeper/api/wall_clock.h"

namespace cairn::zookeeper {
namespace {

// Reading stops while this many bytes of requests wait; the second limit is for short memory.
constexpr size_t kWaitingRequestBytes = 1 << 20, kLeastWaitingBytes = 4 << 10;
// A connection that has no session by then is closed.
constexpr env::Duration kHandshakePatience = env::seconds(10);

}  // namespace

Connection::Connection(Connections& all, uint64_t id, std::unique_ptr<env::Stream> stream)
    : all_(all),
      id_(id),
      stream_(std::move(stream)),
      peer_(stream_->PeerName()),
      accepted_(all.executor_.Now()),
      facts_{.peer = peer_,
             .encrypted = stream_->IsEncrypted(),
             .established_ms = UnixMillis(all.executor_)},
      inbox_(all.options_.max_frame_bytes) {}

void Connection::OnData(std::string_view bytes) {
  if (!open()) return;
  const uint64_t before = inbox_.received();
  if (!inbox_.Add(bytes, all_.executor_.Now())) return OnUnframed();
  facts_.traffic.received += inbox_.received() - before;
  all_.traffic_.received += inbox_.received() - before;
  if (conversation_ == nullptr && !inbox_.empty()) {
    conversation_ = all_.handlers_.converse(*this);
    if (conversation_ == nullptr) return Close();
  }
  if (conversation_ != nullptr) conversation_->OnHeard();
  Send();
}

// Read as a length, four letters are larger than any frame.
void Connection::OnUnframed() {
  const std::string_view word = inbox_.unframed().substr(0, sizeof(int32_t));
  const auto is_letter = [](char c) { return c >= 'a' && c <= 'z'; };
  if (inbox_.received() > 0 || !std::ranges::all_of(word, is_letter)) {
    all_.Warn("its request is larger than jute.maxbuffer, or it speaks another protocol", peer_,
              all_.options_.max_frame_bytes);
    return Close();
  }
  output_ = all_.handlers_.word(word);
  // Tools such as nc end their side right behind the word. Reading that would close the stream.
  reading_ = false;
  stream_->SetReading(false);
  Finish();
}

void Connection::OnWritable() {
  blocked_since_.reset();
  if (open() && conversation_ != nullptr) conversation_->OnHeard();
  Wake();
}

void Connection::OnTick() {
  if (stage_ == Stage::kClosed) return;
  const env::Time now = all_.executor_.Now();
  if (facts_.session == 0) {
    if (now - accepted_ > (lingers() ? Connections::kTick : kHandshakePatience)) Close();
    return;
  }
  if (blocked_since_ && now - *blocked_since_ > env::milliseconds(facts_.timeout_ms)) {
    return Close();
  }
  // Its pings wait unread in the socket, and that is not the client's fault.
  if (open() && !reading_ && !blocked_since_) conversation_->OnHeard();
  conversation_->OnTick();
  inbox_.Shrink();
  if (output_.empty()) output_.shrink_to_fit();
  Account();
}

void Connection::Send() {
  Wake();
  Account();
  if (all_.bytes_ > all_.options_.memory_bytes) all_.FreeMemory();
}

bool Connection::short_of_output() const {
  return all_.output_bytes_ > all_.options_.memory_bytes / 4;
}

void Connection::Wake() {
  if (std::exchange(woken_, true)) return;
  all_.woken_.push_back(this);
  all_.turn_end_.Request();
}

void Connection::WorkLater() {
  if (std::exchange(work_posted_, true)) return;
  all_.executor_.Post([this, alive = std::weak_ptr(conversation_)] {
    if (alive.expired()) return;
    work_posted_ = false;
    conversation_->Work();
  });
}

void Connection::Account() {
  size_t bytes = inbox_.bytes() + output_.capacity() + (conversation_ ? conversation_->bytes() : 0);
  if (stage_ == Stage::kClosed) bytes = 0;
  all_.bytes_ += bytes - std::exchange(charged_, bytes);
  const size_t output = stage_ == Stage::kClosed ? 0 : output_.size();
  all_.output_bytes_ += output - std::exchange(charged_output_, output);
}

void Connection::Answered(size_t count) {
  const env::Duration latency = all_.executor_.Now() - inbox_.arrival();
  facts_.traffic.AddAnswers(count, latency);
  all_.traffic_.AddAnswers(count, latency);
  facts_.last_reply_ms =
      facts_.established_ms + (all_.executor_.Now() - accepted_) / env::milliseconds(1);
  inbox_.Pop(count);
}

void Connection::CountUnasked() {
  ++facts_.traffic.sent;
  ++all_.traffic_.sent;
}

void Connection::Finish() {
  if (open()) stage_ = Stage::kFinishing;
  Send();
}

void Connection::Close() {
  stage_ = Stage::kClosed;
  written_ = 0;
  Recycle(output_);
  Account();
  Wake();
}

void Connection::OnTurnEnd() {
  if (stage_ == Stage::kClosed) return;
  const bool was_congested = congested();
  Flush();
  if (stage_ == Stage::kFinishing && output_.empty() && !lingers()) return Close();
  if (was_congested && !congested()) WorkLater();
  const bool short_of_memory = all_.bytes_ > all_.options_.memory_bytes / 2;
  const bool wanted =
      inbox_.frames().size() < (short_of_memory ? kLeastWaitingBytes : kWaitingRequestBytes);
  if (open() && std::exchange(reading_, wanted) != wanted) stream_->SetReading(wanted);
  Account();
}

void Connection::Flush() {
  if (output_.empty() || blocked_since_ || (conversation_ && !conversation_->MaySend())) return;
  const std::string_view rest = std::string_view(output_).substr(written_);
  written_ += stream_->Write({&rest, 1});
  if (written_ == output_.size()) {
    written_ = 0;
    return Recycle(output_);
  }
  blocked_since_ = all_.executor_.Now();
  if (written_ > output_.size() / 2) output_.erase(0, std::exchange(written_, 0));
}

// ---- Connections ----

Connections::Connections(env::Executor& executor, const Options& options, Handlers handlers)
    : executor_(executor),
      options_(options),
      handlers_(std::move(handlers)),
      turn_end_(executor, [this] { OnTurnEnd(); }) {}

Connections::~Connections() { executor_.Cancel(tick_); }

void Connections::Accept(std::unique_ptr<env::Stream> stream) {
  auto made = std::make_unique<Connection>(*this, ++last_id_, std::move(stream));
  Connection& connection = *made;
  if (size() >= options_.max_connections) {
    return Warn("there are too many connections; raise the limit of open files", connection.peer_,
                options_.max_connections);
  }
  size_t& of_host = by_host_[std::string(connection.host())];
  if (const size_t most = options_.max_connections_per_address; most != 0 && of_host >= most) {
    return Warn("its address has too many connections; raise maxClientCnxns", connection.peer_,
                most);
  }
  ++of_host;
  by_id_.emplace(last_id_, std::move(made));
  if (tick_ == env::TimerId()) OnTick();
  connection.stream_->Start(&connection);
}

void Connections::OnTick() {
  tick_ = {};
  if (by_id_.empty()) return;
  tick_ = executor_.Schedule(executor_.Now() + kTick, [this] { OnTick(); });
  for (const auto& [id, connection] : by_id_) connection->OnTick();
}

// No connection wakes another one here.
void Connections::OnTurnEnd() {
  for (Connection* connection : woken_) {
    connection->OnTurnEnd();
    connection->woken_ = false;
    if (connection->stage_ == Connection::Stage::kClosed) Destroy(*connection);
  }
  woken_.clear();
}

void Connections::Destroy(Connection& connection) {
  const auto host = by_host_.find(std::string(connection.host()));
  if (--host->second == 0) by_host_.erase(host);
  by_id_.erase(by_id_.find(connection.id_));
}

void Connections::EndConversations() {
  OnTurnEnd();  // replies that are ready still leave
  for (const auto& [id, connection] : by_id_) {
    if (connection->conversation_ != nullptr) connection->Close();
  }
  OnTurnEnd();
}

void Connections::FreeMemory() {
  while (bytes_ > options_.memory_bytes) {
    Connection* largest = by_id_.begin()->second.get();
    for (const auto& [id, connection] : by_id_) {
      if (connection->charged_ > largest->charged_) largest = connection.get();
    }
    Warn(
        "the memory for clients is used up, and this one has the most requests, replies or watches",
        largest->peer_, options_.memory_bytes);
    largest->Close();
  }
}

void Connections::Visit(absl::FunctionRef<bool(Connection&)> visit) const {
  for (const auto& [id, connection] : by_id_) {
    connection->facts_.queued = connection->inbox_.received() - connection->inbox_.popped();
    if (!visit(*connection)) return;
  }
}

void Connections::Warn(std::string_view why, std::string_view peer, size_t limit) {
  const std::optional<uint64_t> left_out = warnings_.Allow(executor_.Now());
  if (!left_out) return;
  log::Warn("closed the connection of a ZooKeeper client",
            {{"reason", why}, {"client", peer}, {"limit", limit}, {"left-out", *left_out}});
}

}  // namespace cairn::zookeeper
