#include "src/net/http/client/http1_client.h"

#include <utility>

namespace cairn::http {

void Http1Client::Send(std::unique_ptr<env::Stream> stream, Request request, Done done) {
  reader_ = AnswerReader(request.answer);
  request_ = std::move(request);
  done_ = std::move(done);
  read_ = 0;
  heard_ = false;
  moved_ = executor_.NowExact();
  if (stream == nullptr) return OnWritable();
  connected_ = false;
  stream_ = std::move(stream);
  stream_->Start(this);
}

void Http1Client::Close() {
  timer_.Cancel();
  stream_.reset();
  done_ = nullptr;
}

void Http1Client::CloseAfter(env::Duration time) {
  timer_.At(executor_.NowExact() + time, [this] {
    Finish({StatusCode::kDeadlineExceeded, "it does not answer in time"});
  });
}

void Http1Client::OnConnected() {
  connected_ = true;
  OnWritable();
}

void Http1Client::OnWritable() {
  std::string& unsent = request_.bytes;
  while (done_ && !sent()) {
    // The first piece goes out with the head.
    if (read_ < request_.body_bytes && (unsent.empty() || read_ == 0)) {
      const std::string piece = request_.read_body(read_);
      if (piece.empty()) return;
      unsent += piece;
      read_ += piece.size();
    }
    const std::string_view bytes = unsent;
    unsent.erase(0, stream_->Write({&bytes, 1}));
    moved_ = executor_.NowExact();
    if (!unsent.empty()) return;
  }
}

// Bytes beyond an answer end the connection, so that they cannot pass for the next answer.
void Http1Client::OnData(std::string_view bytes) {
  if (!done_) return stream_.reset();
  heard_ = true;
  moved_ = executor_.NowExact();
  const bool exact = reader_.Feed(bytes) == bytes.size();
  if (reader_.too_large())
    return Finish({StatusCode::kResourceExhausted, "its answer is too large"});
  if (reader_.failed()) return Finish({StatusCode::kUnknown, "its answer is not HTTP"});
  if (reader_.done()) Finish(OkStatus(), exact && sent() && reader_.keeps_alive());
}

void Http1Client::OnClosed(const Status& why) {
  if (why.ok() && reader_.unsized()) return Finish(OkStatus());
  Finish({StatusCode::kUnavailable, why.ok() ? Reason::kClosedByServer : why.reason(),
          why.ok() ? "it has closed the connection" : why.message()});
}

void Http1Client::Finish(const Status& outcome, bool keeps_connection) {
  if (!keeps_connection) stream_.reset();
  if (done_) std::exchange(done_, nullptr)(outcome);
}

}  // namespace cairn::http
