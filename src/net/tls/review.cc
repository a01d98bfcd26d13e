#include "src/net/tls/review.h"

#include "src/base/log.h"
#include "src/net/tls/connection.h"
#include "src/net/tls/credentials.h"

namespace cairn::tls {
namespace {

constexpr env::Duration kBetweenReviews = env::seconds(1);
constexpr env::Duration kReviewSlice = env::milliseconds(2);

}  // namespace

void Review::Begin() {
  if (timer_.waiting()) return;
  timer_.After(kBetweenReviews, [this] { Run(); });
}

// A handshake that began before a change of the files may end after it.
Review::Place Review::Add(const Entry& entry) {
  const bool behind = !entries_.empty() && entry.trust < entries_.back().trust;
  return entries_.insert(behind ? entries_.begin() : entries_.end(), entry);
}

void Review::Run() {
  const env::Time end = executor_.NowExact() + kReviewSlice;
  env::Duration pause = kBetweenReviews;
  while (!entries_.empty()) {
    Entry& entry = entries_.front();
    Connection& connection = *entry.connection;
    const auto context = credentials_.For(connection.role(), executor_);
    if (entry.trust == context->trust()) break;
    entry.trust = context->trust();
    entries_.splice(entries_.end(), entries_, entries_.begin());
    if (connection.MaybeDistrust(*context)) {
      if (const auto left_out = log_limit_.Allow(executor_.Now())) {
        log::Info("closed a connection, because its certificate is no longer trusted",
                  {{"remote-addr", connection.PeerName()},
                   {"subject", connection.refusal().subject},
                   {"reason", connection.refusal().reason},
                   {"left-out", *left_out}});
      }
    }
    if (executor_.NowExact() < end) continue;
    pause = kReviewSlice;
    break;
  }
  timer_.At(executor_.NowExact() + pause, [this] { Run(); });
}

}  // namespace cairn::tls
