#include "src/services/volumes/api/recent_writers.h"

#include <utility>

namespace cairn::volumes {

void RecentWriters::Inherit(const WriterList& listed, env::Time now) {
  awaited_ = listed;
  for (const auto& [session, first_tag] : listed)
    writers_[session] = {.first_tag = first_tag, .active = now, .listed = true};
}

bool RecentWriters::Report(Ticket ticket) {
  const auto found = awaited_.find(ticket.session);
  if (found == awaited_.end() || ticket.tag < found->second) return false;
  awaited_.erase(found);
  return awaited_.empty();
}

void RecentWriters::Note(Ticket stream, env::Time now) {
  Writer& writer = writers_[stream.session];
  if (stream.tag > writer.first_tag) {
    writer = {.first_tag = stream.tag};
    changed_ = true;
  }
  writer.active = now;
  writer.left = false;
}

void RecentWriters::Keep(Ticket ticket, env::Time now) {
  Note({ticket.session, writers_.contains(ticket.session) ? 0 : ticket.tag}, now);
}

void RecentWriters::Leave(Ticket ticket) {
  const auto found = writers_.find(ticket.session);
  if (found != writers_.end() && ticket.tag >= found->second.first_tag) found->second.left = true;
}

bool RecentWriters::MaybeDrop(env::Duration idle, env::Time now) {
  const size_t dropped = std::erase_if(writers_, [&](const auto& writer) {
    return writer.second.left || now - writer.second.active >= idle;
  });
  changed_ = changed_ || dropped > 0;
  return dropped > 0;
}

std::optional<WriterList> RecentWriters::TakeChange() {
  if (proposed_ || !std::exchange(changed_, false)) return std::nullopt;
  WriterList& list = proposed_.emplace();
  for (const auto& [session, writer] : writers_) list[session] = writer.first_tag;
  return list;
}

void RecentWriters::OnProposed(bool applied) {
  const WriterList list = std::exchange(proposed_, std::nullopt).value_or(WriterList());
  if (!applied) {
    changed_ = true;
    return;
  }
  for (auto& [session, writer] : writers_) {
    const auto found = list.find(session);
    writer.listed = found != list.end() && found->second >= writer.first_tag;
  }
}

bool RecentWriters::IsListed(uint64_t session) const {
  const auto found = writers_.find(session);
  return found != writers_.end() && found->second.listed;
}

}  // namespace cairn::volumes
