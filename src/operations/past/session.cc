#include "src/operations/past/session.h"

#include <algorithm>
#include <iterator>

namespace cairn::past {

Result<PastReply> Session::Send(const Name& name, PastQuery query) const {
  query.name = name.Text();
  query.user = user_;
  Result<PastReply> reply = ask_(query);
  if (reply.ok() && !reply->warning.empty()) tell_(reply->warning);
  return reply;
}

Result<ItemVersion> Session::Find(const Name& name, int64_t at_ms) const {
  const Result<PastReply> reply = Send(name, {.verb = PastQuery::Verb::kFind, .at_ms = at_ms});
  if (!reply.ok()) return reply.status();
  if (reply->versions.empty()) return frontend::MalformedAnswer();
  return reply->versions.front();
}

Result<std::vector<ItemVersion>> Session::Versions(const Name& name, int64_t at_ms) const {
  std::vector<ItemVersion> all;
  do {
    const auto reply = Send(name, {.verb = PastQuery::Verb::kVersions, .at_ms = at_ms});
    if (!reply.ok()) return reply.status();
    // The same bytes may go on into the next page.
    if (!all.empty() && !reply->versions.empty() && !all.back().item.is_folder &&
        all.back().item.stamp == reply->versions.front().item.stamp)
      all.pop_back();
    all.insert(all.end(), reply->versions.begin(), reply->versions.end());
    at_ms = reply->next_ms;
  } while (at_ms != 0);
  return all;
}

Result<std::vector<Item>> Session::List(const Name& name, const Origin& origin) const {
  std::vector<Item> all;
  for (std::optional<std::string> next = ""; next;) {
    auto reply = Send(name, {.verb = PastQuery::Verb::kList, .origin = origin, .from = *next});
    if (!reply.ok()) return reply.status();
    std::ranges::move(reply->page.items, std::back_inserter(all));
    next = std::move(reply->page.next);
  }
  return all;
}

// It also asks for an empty file, because only a read checks the permission for it.
Status Session::Read(const Name& name, const Origin& origin, const Item& item, Take take) const {
  uint64_t offset = 0;
  do {
    const auto reply =
        Send(name, {.verb = PastQuery::Verb::kRead, .origin = origin, .offset = offset});
    if (!reply.ok()) return reply.status();
    const ItemBytes& read = reply->read;
    if (read.stamp != item.stamp)
      return {StatusCode::kAborted, Quoted(name.Text()) + " has changed meanwhile; try again"};
    const uint64_t left = item.size - offset;
    if (read.zeros > left || read.bytes.size() > left - read.zeros ||
        (left > 0 && read.zeros == 0 && read.bytes.empty()))
      return frontend::MalformedAnswer();
    if (Status s = take(offset + read.zeros, read.bytes); !s.ok()) return s;
    offset += read.zeros + read.bytes.size();
  } while (offset < item.size);
  return OkStatus();
}

}  // namespace cairn::past
