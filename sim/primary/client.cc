#include "sim/primary/client.h"

#include <fmt/format.h>

#include <array>

#include "sim/primary/copies.h"

namespace cairn::sim::pair {
namespace {

// Anything but a whole answer leaves the outcome unknown.
primary::Reply ParseReply(const std::string& text) {
  const size_t head = text.find("\r\n\r\n");
  if (head == std::string::npos || text.size() == head + 4 || text.back() != '\n') return {};
  return {static_cast<primary::Outcome>(std::stoi(text.substr(9, 3))),
          text.substr(head + 4, text.size() - head - 5)};
}

}  // namespace

PairClient::PairClient(env::sim::Process& process, Options options, std::vector<Try>& tries,
                       Counts& counts)
    : process_(process), options_(options), tries_(tries), counts_(counts) {
  Send();
}

void PairClient::Choose() {
  Random& random = process_.random();
  keyed_ = random.Chance(0.7);
  if (keyed_ && !answered_.empty() && random.Chance(0.15)) {
    input_ = answered_[random.Below(answered_.size())];
    ++counts_["repeated requests"];
    return;
  }
  const std::string_view poison = random.Chance(0.5) ? kCrash : kHang;
  input_ =
      fmt::format("{}{}-{}", random.Chance(0.004) ? poison : "", process_.host().index(), ++made_);
}

void PairClient::Send() {
  if (lists_) {
    input_ = kListLine;
    keyed_ = false;
  }
  if (input_.empty()) Choose();
  begun_ = process_.Moment();
  received_.clear();
  unsent_ = fmt::format("POST / HTTP/1.0\r\n{}Content-Length: {}\r\n\r\n{}",
                        keyed_ ? "Idempotency-Key: " + input_ + "\r\n" : "", input_.size(), input_);
  stream_ = process_.env().network.Connect({CopyAddress(process_.random().Below(options_.copies))});
  stream_->Start(this);
  timer_ = process_.Schedule(process_.Now() + options_.timeout, [this] { Finish(); });
}

void PairClient::OnWritable() {
  const std::array<std::string_view, 1> pieces = {unsent_};
  if (!unsent_.empty()) unsent_.erase(0, stream_->Write(pieces));
}

void PairClient::Finish() {
  process_.Cancel(timer_);
  stream_.reset();
  const primary::Reply reply = ParseReply(received_);
  const bool answered = reply.outcome == primary::Outcome::kAnswered;
  const bool failed = reply.outcome == primary::Outcome::kFailed;
  if (input_ != kListLine) {
    tries_.push_back({input_, begun_, process_.Moment(), reply});
  } else if (answered) {
    list_ = reply.text;
    return;
  }
  ++counts_[answered ? "answers" : failed ? "failed requests" : "tries without an answer"];
  if (keyed_ && (answered || failed)) answered_.push_back(input_);
  if (!keyed_ || answered || failed) input_.clear();
  process_.Schedule(process_.Now() + env::sim::Upto(process_.random(), options_.think_time_max),
                    [this] { Send(); });
}

}  // namespace cairn::sim::pair
