#include "src/env/posix/network.h"

#include <string>
#include <utility>
#include <vector>

#include "src/env/posix/address.h"
#include "src/env/posix/stream.h"
#include "src/env/worker.h"

namespace cairn::env::posix {

PosixNetwork::~PosixNetwork() = default;

Result<std::unique_ptr<Listener>> PosixNetwork::Listen(const Address& address,
                                                       AcceptHandler accept) {
  auto parsed = ParseAddress(address);
  if (!parsed.ok()) return parsed.status();
  std::vector<SocketAddress> candidates = ResolveAtOnce(*parsed, /*to_listen=*/true);
  if (candidates.empty()) {
    auto resolved = ResolveName(*parsed);
    if (!resolved.ok()) return resolved.status();
    candidates = *std::move(resolved);
  }
  return ListenOnAll(loop_, listeners_, address, candidates, std::move(accept));
}

std::unique_ptr<Stream> PosixNetwork::Connect(const Address& address) {
  auto stream = std::make_unique<SocketStream>(loop_, address.text);
  auto parsed = ParseAddress(address);
  if (!parsed.ok()) {
    stream->Fail(parsed.status());
    return stream;
  }
  std::vector<SocketAddress> candidates = ResolveAtOnce(*parsed, /*to_listen=*/false);
  if (!candidates.empty()) {
    stream->Dial(std::move(candidates));
    return stream;
  }
  Lookup& lookup = lookups_[parsed->host + " " + parsed->port];
  // A lookup still in progress is slow, and may finish too late for a caller with a deadline. Use
  // the previous result.
  const bool slow = lookup.under_way;
  if (!slow) Begin(*parsed, lookup);
  if (slow && !lookup.last.empty()) {
    stream->Dial(lookup.last);
  } else {
    lookup.waiting.emplace_back(stream.get(), stream->token());
  }
  return stream;
}

void PosixNetwork::Begin(const ParsedAddress& address, Lookup& lookup) {
  if (lookup.worker == nullptr) lookup.worker = loop_.NewWorker("resolver", Priority::kOrdinary);
  lookup.under_way = true;
  const auto resolved = [this, &lookup](const Result<std::vector<SocketAddress>>& found) {
    lookup.under_way = false;
    if (found.ok()) lookup.last = *found;
    for (const auto& [to, token] : std::exchange(lookup.waiting, {})) {
      if (!loop_.IsRegistered(token)) continue;  // destroyed while it waited
      found.ok() ? to->Dial(lookup.last) : to->Fail(found.status());
    }
  };
  OnWorker(
      *lookup.worker, [address] { return ResolveName(address); }, resolved);
}

}  // namespace cairn::env::posix
