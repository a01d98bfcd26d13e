#include "sim/objects/caller.h"

#include <fmt/format.h>

#include <utility>

#include "sim/options.h"

namespace cairn::sim::bucket {

std::vector<std::string> Elements(std::string_view xml, std::string_view name) {
  const std::string open = fmt::format("<{}>", name);
  std::vector<std::string> texts;
  for (size_t at = xml.find(open); at != std::string_view::npos; at = xml.find(open, at)) {
    at += open.size();
    texts.emplace_back(xml.substr(at, xml.find('<', at) - at));
  }
  return texts;
}

Caller::Caller(env::sim::Process& process, std::string_view access_key,
               env::Address (*gateway_of)(size_t member))
    : process_(process),
      gateway_of_(gateway_of),
      signer_({.host = "cairn",
               .access_key = std::string(access_key),
               .secret = std::string(kSecret)}) {}

void Caller::Call(s3::ClientRequest request, std::string_view body, const Manner& manner,
                  Answered answered) {
  s3::BodyOptions how{.form = s3::BodyForm::kUnsigned, .chunk_bytes = 8192};
  if (request.method == "PUT" && !body.empty()) {
    how.form = OneOf(process_.random(), {s3::BodyForm::kSha256, s3::BodyForm::kUnsigned,
                                         s3::BodyForm::kUnsignedChunksAndTrailer});
  }
  unsent_ = signer_.Message(std::move(request), body, process_.UnixNanos() / 1'000'000'000, how);
  unsent_.resize(unsent_.size() - manner.withheld_bytes);
  reusable_ = manner.withheld_bytes == 0;
  reader_.emplace();
  answered_ = std::move(answered);
  timeout_ =
      process_.Schedule(process_.Now() + manner.deaf_for + manner.timeout, [this] { Finish(); });

  if (stream_ != nullptr && member_ == manner.member) {
    OnWritable();
  } else {
    member_ = manner.member;
    stream_ = process_.env().network.Connect(gateway_of_(member_));
    stream_->Start(this);
  }
  if (manner.deaf_for == env::Duration(0)) return;
  stream_->SetReading(false);
  listen_ =
      process_.Schedule(process_.Now() + manner.deaf_for, [this] { stream_->SetReading(true); });
}

void Caller::OnWritable() {
  const std::string_view rest = unsent_;
  if (!rest.empty()) unsent_.erase(0, stream_->Write({&rest, 1}));
}

void Caller::OnData(std::string_view bytes) {
  if (!reader_) return stream_.reset();
  reader_->Feed(bytes);
  CHECK(!reader_->failed(), "a gateway's answer is not HTTP");
  if (reader_->done()) Finish();
}

void Caller::OnClosed(const Status&) {
  stream_.reset();
  if (reader_) Finish();
}

void Caller::Finish() {
  process_.Cancel(timeout_);
  process_.Cancel(listen_);
  s3::ClientAnswer answer = reader_->done() ? std::move(reader_->answer()) : s3::ClientAnswer();
  reader_.reset();
  if (!reusable_ || !unsent_.empty() || answer.status == 0 ||
      answer.Header("connection") == "close") {
    stream_.reset();
  }
  unsent_.clear();
  process_.Post([then = std::move(answered_), whole = std::move(answer)] { then(whole); });
}

}  // namespace cairn::sim::bucket
