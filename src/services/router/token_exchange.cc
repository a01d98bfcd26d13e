#include "src/services/router/token_exchange.h"

#include <iterator>
#include <string>

namespace cairn::router {
namespace {

constexpr env::Duration kFetchPollInterval = env::milliseconds(5);
// Calls may wait meanwhile, and a member that is down never answers.
constexpr env::Duration kTokensTimeout = env::milliseconds(500);

}  // namespace

void TokenExchange::Tell(GroupId group) {
  etcd::StoreApi& api = apis_.at(group);
  if (api.login().tokens() == 0) return;
  const std::string tokens = api.login().ExportTokens();
  for (const NodeId member : api.group().record().holders) {
    if (member != self_) members_.SendNote(member, group, tokens);
  }
}

bool TokenExchange::Fetched(GroupId group) {
  if (fetches_.empty()) timer_.Soon([this] { Poll(); });
  return fetches_[group].done;
}

void TokenExchange::Poll() {
  for (auto at = fetches_.begin(); at != fetches_.end();) {
    const auto api = apis_.find(at->first);
    const bool wanted = api != apis_.end() && api->second.group().serves();
    if (wanted) Advance(api->second, at->second);
    at = wanted && !at->second.done ? std::next(at) : fetches_.erase(at);
  }
  if (!fetches_.empty()) timer_.After(kFetchPollInterval, [this] { Poll(); });
}

void TokenExchange::Advance(etcd::StoreApi& api, Fetch& fetch) {
  // An old state may not know that there are users, or may have another secret.
  if (!api.caught_up()) return;
  if (!fetch.until) {
    fetch.until = executor_.Now() + kTokensTimeout;
    for (const NodeId member : api.group().record().holders) {
      if (member == self_ || !api.services().callers().enabled()) continue;
      fetch.awaited.insert(member);
      members_.SendNote(member, api.group().id(), {});
    }
  }
  fetch.done = fetch.awaited.empty() || executor_.Now() >= *fetch.until;
  if (fetch.done) api.Review();
}

void TokenExchange::OnNote(NodeId from, GroupId group, std::string_view note) {
  const auto api = apis_.find(group);
  if (api == apis_.end()) return;
  auth::Login& login = api->second.login();
  if (note.empty()) return members_.SendNote(from, group, login.ExportTokens());
  login.ImportTokens(note);
  if (const auto fetch = fetches_.find(group); fetch != fetches_.end())
    fetch->second.awaited.erase(from);
}

}  // namespace cairn::router
