#include "src/net/tls/connection.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "src/base/check.h"
#include "src/base/mutation.h"

namespace cairn::tls {
namespace {

constexpr size_t kRecordBytes = 16 << 10;  // the most that TLS allows
// How much is sealed before it is given to the network. Small batches cost more system calls, and
// wake the receiver more often. But a client that does not read keeps up to one batch in memory. So
// they are large only while all connections together keep little.
constexpr size_t kSmallBatchBytes = 64 << 10;
constexpr size_t kLargeBatchBytes = 256 << 10;
constexpr size_t kLittlePendingBytes = 512 << 10;
constexpr env::Duration kHandshakesPerTurn = env::milliseconds(2);
// How long the rest of a closed connection may take to be sent, for each small batch in it.
constexpr env::Duration kClosingTimeout = env::seconds(30);
// How long a refused client may take to read the alert, and how many of them may do so.
constexpr env::Duration kAlertTimeout = env::seconds(1);
constexpr size_t kMostClosing = 64;

// The first bytes of records: an alert, a handshake.
bool BeginsTls(std::string_view bytes) { return bytes[0] == 0x15 || bytes[0] == 0x16; }

bool IsAboutCertificate(int alert) {
  return (alert >= SSL_AD_BAD_CERTIFICATE && alert <= SSL_AD_CERTIFICATE_UNKNOWN) ||
         alert == SSL_AD_UNKNOWN_CA;
}

// In TLS 1.2, OpenSSL tells a client without a certificate "handshake failure", which sends people
// looking at ciphers. etcd says "bad certificate". That alert is not encrypted yet.
void BlameMissingCertificate(std::string* sealed) {
  constexpr std::string_view kHandshakeFailure("\x15\x03\x03\x00\x02\x02\x28", 7);
  if (ERR_GET_REASON(ERR_peek_error()) == SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE &&
      *sealed == kHandshakeFailure) {
    sealed->back() = SSL_AD_BAD_CERTIFICATE;
  }
}

// The bytes of many pieces, one record at a time.
class Records {
 public:
  Records(std::span<const std::string_view> pieces, std::span<char> joined)
      : pieces_(pieces), joined_(joined) {}

  // Copies only if the next bytes lie in several pieces. Empty at the end.
  std::string_view Next() {
    SkipEmpty();
    if (pieces_.empty()) return {};
    if (pieces_.size() == 1 || Left().size() >= kRecordBytes) return Take(kRecordBytes);
    size_t size = 0;
    while (!pieces_.empty() && size < joined_.size()) {
      const std::string_view part = Take(joined_.size() - size);
      std::memcpy(joined_.data() + size, part.data(), part.size());
      size += part.size();
      SkipEmpty();
    }
    return {joined_.data(), size};
  }

 private:
  std::string_view Left() const { return pieces_.front().substr(offset_); }
  std::string_view Take(size_t most) {
    const std::string_view part = Left().substr(0, most);
    offset_ += part.size();
    return part;
  }
  void SkipEmpty() {
    while (!pieces_.empty() && Left().empty()) {
      pieces_ = pieces_.subspan(1);
      offset_ = 0;
    }
  }

  std::span<const std::string_view> pieces_;
  std::span<char> joined_;
  size_t offset_ = 0;  // in the first piece
};

}  // namespace

Shared::Shared(env::Executor& e, Credentials& credentials, uint64_t key_bytes)
    : executor(e), review(e, credentials), bytes_per_key(key_bytes), bury_(e, [this] {
        std::erase_if(closing_, [](const auto& connection) { return connection->done(); });
      }) {}

Shared::~Shared() { closing_.clear(); }

void Shared::Bury(std::unique_ptr<Connection> connection) {
  closing_.push_back(std::move(connection));
  bury_.Request();
}

bool Shared::MayWaitForClose() const { return closing_.size() < kMostClosing; }

bool Shared::MayShakeHands() {
  const env::Time now = executor.Now();
  if (now != turn_) spent_ = env::Duration(0);
  turn_ = now;
  return spent_ < kHandshakesPerTurn;
}

Connection::Connection(Shared& shared, std::shared_ptr<const Context> context,
                       std::unique_ptr<env::Stream> stream, Role role, const std::string& host)
    : shared_(shared),
      context_(std::move(context)),
      role_(role),
      peer_name_(stream->PeerName()),
      stream_(std::move(stream)),
      ssl_(context_->NewSession(&refusal_, host)) {
  BIO* bio = BIO_new(Method());
  BIO_set_data(bio, this);
  BIO_set_init(bio, 1);
  SSL_set_bio(ssl_.get(), bio, bio);
}

Connection::~Connection() { DropPending(); }

const BIO_METHOD* Connection::Method() {
  static const BIO_METHOD* const method = [] {
    BIO_METHOD* made = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "cairn stream");
    BIO_meth_set_read(made, ReadSealed);
    BIO_meth_set_write(made, WriteSealed);
    BIO_meth_set_ctrl(made, [](BIO*, int command, long, void*) -> long {
      return command == BIO_CTRL_FLUSH ? 1 : 0;
    });
    return made;
  }();
  return method;
}

int Connection::ReadSealed(BIO* bio, char* into, int size) {
  std::string_view& input = static_cast<Connection*>(BIO_get_data(bio))->input_;
  BIO_clear_retry_flags(bio);
  if (input.empty()) {
    BIO_set_retry_read(bio);
    return -1;
  }
  const size_t taken = input.copy(into, static_cast<size_t>(size));
  input.remove_prefix(taken);
  return static_cast<int>(taken);
}

int Connection::WriteSealed(BIO* bio, const char* bytes, int size) {
  static_cast<Connection*>(BIO_get_data(bio))
      ->shared_.sealed.append(bytes, static_cast<size_t>(size));
  return size;
}

void Connection::Accept(Greeted greeted) {
  greeted_ = std::move(greeted);
  stream_->Start(this);
}

void Connection::Start(env::StreamHandler* handler) {
  CHECK(handler_ == nullptr && handler != nullptr, "a stream is started once");
  handler_ = handler;
  if (role_ == Role::kDials) return stream_->Start(this);
  if (using_) return;  // the rest of the input follows there
  Later();
}

void Connection::OnData(std::string_view bytes) {
  if (state_ == State::kClosing) return;
  if (!std::exchange(heard_, true)) plain_ = !BeginsTls(bytes);
  if (unread_.empty()) return Use(bytes);
  unread_.append(bytes);
}

void Connection::Use(std::string_view bytes) {
  input_ = bytes;
  using_ = true;
  more_ = false;
  if (state_ == State::kHandshake) ShakeHands();
  if (state_ == State::kOpen) ReadRecords();
  using_ = false;
  unread_.assign(input_);
  input_ = {};
  UpdateReading();
}

void Connection::Later() {
  timer_.Soon([this] {
    if (state_ == State::kEnded) return End(std::exchange(broken_, OkStatus()));
    const std::string bytes = std::exchange(unread_, {});
    Use(bytes);
  });
}

void Connection::UpdateReading() {
  if (stream_ == nullptr) return;
  const bool wanted = state_ == State::kHandshake || (state_ == State::kOpen && reading_) ||
                      (state_ == State::kClosing && refused_);
  const bool on = wanted && !more_;
  if (on != std::exchange(stream_reading_, on)) stream_->SetReading(on);
}

void Connection::ShakeHands() {
  if (!shared_.MayShakeHands()) {
    more_ = true;
    return Later();
  }
  const env::Time begin = shared_.executor.NowExact();
  ERR_clear_error();
  const int result = SSL_do_handshake(ssl_.get());
  const int error = SSL_get_error(ssl_.get(), result);
  BlameMissingCertificate(&shared_.sealed);
  Flush();
  shared_.ShookHands(shared_.executor.NowExact() - begin);
  if (error == SSL_ERROR_WANT_READ) return;
  refused_ = result != 1 && role_ == Role::kAccepts && !plain_;
  const bool good = result == 1 && context_->StillValid(ssl_.get(), &refusal_);
  if (good && PeerCertificate() != nullptr && SSL_get_verify_mode(ssl_.get()) != SSL_VERIFY_NONE)
    reviewed_ = shared_.review.Add({this, context_->trust()});
  FinishHandshake(good ? OkStatus() : WhyBroken());
}

void Connection::FinishHandshake(const Status& result) {
  state_ = result.ok() ? State::kOpen : State::kEnded;
  if (role_ == Role::kAccepts) {
    Greeted greeted = std::move(greeted_);
    return greeted(result);
  }
  if (!result.ok()) return End(result);
  handler_->OnConnected();
  const bool room = state_ == State::kOpen && pending_.empty();
  if (room && std::exchange(wants_writable_, false)) handler_->OnWritable();
}

bool Connection::MaybeDistrust(const Context& current) {
  if (state_ != State::kOpen || current.StillTrusts(ssl_.get(), &refusal_)) return false;
  broken_ = {StatusCode::kUnavailable, "the certificate of \"" + refusal_.subject +
                                           "\" is no longer trusted: " + refusal_.reason};
  state_ = State::kEnded;
  more_ = false;
  DropPending();
  stream_.reset();
  if (handler_ != nullptr) Later();
  return true;
}

void Connection::ReadRecords() {
  while (state_ == State::kOpen) {
    if (!reading_ || handler_ == nullptr) {
      more_ = true;
      return;
    }
    std::span<char> buffer = handler_->NextBuffer();
    if (buffer.empty()) buffer = shared_.opened;
    size_t size = 0;
    const int error = OpenRecords(buffer, &size);
    Flush();  // the answer to a key update
    const bool ended = error != SSL_ERROR_NONE && error != SSL_ERROR_WANT_READ;
    const Status why = ended && error != SSL_ERROR_ZERO_RETURN ? WhyBroken() : OkStatus();
    if (size > 0) handler_->OnData({buffer.data(), size});
    if (error == SSL_ERROR_WANT_READ) return;
    if (ended && state_ == State::kOpen) return End(why);
  }
}

int Connection::OpenRecords(std::span<char> buffer, size_t* size) {
  ERR_clear_error();
  while (*size < buffer.size()) {
    size_t read = 0;
    const int result = SSL_read_ex(ssl_.get(), buffer.data() + *size, buffer.size() - *size, &read);
    if (result != 1) return SSL_get_error(ssl_.get(), result);
    *size += read;
    // Asking once more only to hear that nothing is left costs as much as a small record.
    if (input_.empty() && SSL_has_pending(ssl_.get()) == 0) return SSL_ERROR_WANT_READ;
  }
  return SSL_ERROR_NONE;
}

size_t Connection::Write(std::span<const std::string_view> pieces) {
  size_t wanted = 0;
  for (const std::string_view piece : pieces) wanted += piece.size();
  if (state_ == State::kEnded) return wanted;
  size_t taken = 0;
  if (state_ == State::kOpen) {
    // A socket reports room late. Servers write again to tell a slow reader from a stalled one.
    SendPending();
    const bool roomy =
        shared_.pending_bytes < kLittlePendingBytes || MUTATION("tls-batches-stay-large");
    const size_t batch = roomy ? kLargeBatchBytes : kSmallBatchBytes;
    Records records(pieces, shared_.joined);
    // They see progress only in what is taken, and must not wait for the end of a large batch.
    while (taken < wanted && (pending_.empty() || drained_bytes_ >= kSmallBatchBytes)) {
      drained_bytes_ = 0;
      const std::string_view record = records.Next();
      if (!Seal(record)) return wanted;
      taken += record.size();
      // A short rest, such as the head of a frame leaves, is not worth a call of its own.
      if (shared_.sealed.size() >= batch && wanted - taken >= kRecordBytes) Flush();
    }
    Flush();
  }
  if (taken < wanted) wants_writable_ = true;
  return taken;
}

bool Connection::Seal(std::string_view bytes) {
  if (sealed_bytes_ >= shared_.bytes_per_key && SSL_version(ssl_.get()) == TLS1_3_VERSION) {
    SSL_key_update(ssl_.get(), SSL_KEY_UPDATE_NOT_REQUESTED);
    sealed_bytes_ = 0;
  }
  sealed_bytes_ += bytes.size();
  ERR_clear_error();
  size_t written = 0;
  if (SSL_write_ex(ssl_.get(), bytes.data(), bytes.size(), &written) == 1) return true;
  broken_ = WhyBroken();
  state_ = State::kEnded;
  Flush();  // the buffer is shared, so nothing may stay in it
  Later();
  return false;
}

void Connection::Flush() {
  std::string& sealed = shared_.sealed;
  if (sealed.empty()) return;
  if (stream_ != nullptr) {
    const std::string_view all = sealed;
    const size_t taken = pending_.empty() ? stream_->Write({&all, 1}) : 0;
    pending_.append(all.substr(taken));
    CountPending();
  }
  sealed.clear();
}

void Connection::SendPending() {
  if (pending_.empty() || stream_ == nullptr) return;
  const std::string_view all = pending_;
  const size_t taken = stream_->Write({&all, 1});
  if (!MUTATION("tls-batch-hides-progress")) drained_bytes_ += taken;
  pending_.erase(0, taken);
  if (pending_.empty()) DropPending();
}

// The memory stays until all is sent, so it counts until then.
void Connection::CountPending() {
  const size_t bytes = pending_.empty() ? 0 : pending_.capacity();
  shared_.pending_bytes += bytes;
  shared_.pending_bytes -= std::exchange(counted_bytes_, bytes);
}

void Connection::DropPending() {
  std::string().swap(pending_);
  CountPending();
}

void Connection::OnWritable() {
  SendPending();
  if (!pending_.empty()) return;
  if (state_ == State::kClosing) {
    if (refused_) return;
    stream_.reset();
    shared_.RequestBurial();
  } else if (state_ == State::kOpen && handler_ != nullptr &&
             std::exchange(wants_writable_, false)) {
    handler_->OnWritable();
  }
}

// The protocols above know the lengths of their messages, so a missing close_notify hides nothing.
void Connection::OnClosed(const Status& why) {
  DropPending();
  const State before = state_;
  if (before == State::kClosing) {
    stream_.reset();
    shared_.RequestBurial();
    return;
  }
  if (before == State::kEnded) return;
  if (before == State::kHandshake) {
    if (!why.ok()) return FinishHandshake(why);
    const bool silent = role_ == Role::kAccepts && !heard_;
    return FinishHandshake({silent ? StatusCode::kCancelled : StatusCode::kUnavailable,
                            "closed by the other side during the TLS handshake" +
                                std::string(heard_ ? "" : "; does it speak TLS there?")});
  }
  state_ = State::kEnded;
  if (handler_ != nullptr) return End(why);
  broken_ = why;
}

Status Connection::WhyBroken() {
  const int reason = ERR_GET_REASON(ERR_peek_error());
  if (reason == SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE) refusal_ = context_->NoneGiven();
  const bool blamed = IsAboutCertificate(reason - SSL_AD_REASON_OFFSET);
  const bool unknown = reason - SSL_AD_REASON_OFFSET == SSL_AD_CERTIFICATE_UNKNOWN;
  const std::string error = TakeError();
  if (!refusal_.reason.empty()) {
    Reason cause = Reason::kTlsMismatch;
    if (refusal_.flag.ends_with("trusted-ca-file")) cause = Reason::kUnknownCa;
    if (refusal_.by_dates) cause = Reason::kCertificateDates;
    return {StatusCode::kUnauthenticated, cause,
            "refused the certificate of \"" + refusal_.subject + "\": " + refusal_.reason + "; " +
                refusal_.flag + " decides"};
  }
  if (plain_) {
    return {StatusCode::kUnavailable, Reason::kTlsMismatch,
            role_ == Role::kAccepts
                ? "the other side speaks no TLS; this address needs https://"
                : "the other side speaks no TLS; its address needs http://, or TLS must be on"};
  }
  const bool missing = reason - SSL_AD_REASON_OFFSET == SSL_AD_CERTIFICATE_REQUIRED;
  return {
      StatusCode::kUnavailable, blamed || missing ? Reason::kTlsMismatch : Reason::kNone,
      "TLS failed: " + error +
          (blamed ? "; the other side refuses our certificate, and its log says why" : "") +
          (unknown ? ". A cluster from `cairn init` admits one that was made by hand only after "
                     "`cairn cert record FILE`"
                   : "")};
}

void Connection::End(const Status& why) {
  state_ = State::kEnded;
  handler_->OnClosed(why);
}

void Connection::SetReading(bool on) {
  if (on == std::exchange(reading_, on) || using_) return;
  if (on && more_) return Later();
  UpdateReading();
}

bool Connection::PeerHasClosed() const {
  return stream_ == nullptr || (SSL_get_shutdown(ssl_.get()) & SSL_RECEIVED_SHUTDOWN) != 0 ||
         stream_->PeerHasClosed();
}

void Connection::Close() {
  timer_.Cancel();
  if (reviewed_) shared_.review.Remove(*reviewed_);
  reviewed_.reset();
  handler_ = nullptr;
  greeted_ = nullptr;
  const bool heard_end = (SSL_get_shutdown(ssl_.get()) & SSL_RECEIVED_SHUTDOWN) != 0;
  if (stream_ != nullptr && (state_ == State::kOpen || heard_end)) {
    ERR_clear_error();
    SSL_shutdown(ssl_.get());
    Flush();
  }
  state_ = State::kClosing;
  // If the client's bytes stayed unread, the system would send a reset instead of the alert. So
  // they are read and dropped until the client closes.
  refused_ = refused_ && stream_ != nullptr && shared_.MayWaitForClose();
  if (pending_.empty() && !refused_) {
    stream_.reset();
    return;
  }
  more_ = false;
  UpdateReading();
  const auto batches = std::max(1, static_cast<int>(pending_.size() / kSmallBatchBytes));
  const env::Duration timeout = refused_ ? kAlertTimeout : batches * kClosingTimeout;
  timer_.After(timeout, [this] {
    stream_.reset();
    shared_.RequestBurial();
  });
}

}  // namespace cairn::tls
