#include "src/services/sharding/order/questions.h"

#include "src/base/wire.h"

namespace cairn::sharding {
namespace {

void PutSigned(WireWriter& to, int64_t number) { to.Varint(static_cast<uint64_t>(number)); }
int64_t TakeSigned(WireReader& from) { return static_cast<int64_t>(from.Varint()); }

void PutAll(WireWriter& to, const std::vector<int64_t>& numbers) {
  to.Varint(numbers.size());
  for (const int64_t number : numbers) PutSigned(to, number);
}

std::vector<int64_t> TakeAll(WireReader& from) {
  std::vector<int64_t> numbers;
  for (uint64_t left = from.Varint(); left > 0 && from.ok(); --left)
    numbers.push_back(TakeSigned(from));
  return numbers;
}

}  // namespace

std::string Encode(const TicketQuestion& question) {
  std::string bytes;
  WireWriter to(&bytes);
  to.Varint(question.shard.value);
  to.Varint(question.count);
  PutSigned(to, question.after);
  PutSigned(to, question.report.item);
  PutSigned(to, question.report.oldest_part);
  to.Varint(question.report.bytes);
  PutAll(to, question.leases);
  return bytes;
}

// The items of a braced list are evaluated in order.
std::optional<TicketQuestion> DecodeTicketQuestion(std::string_view bytes) {
  WireReader from(bytes);
  TicketQuestion question{GroupId(from.Varint()),
                          static_cast<uint32_t>(from.Varint()),
                          TakeSigned(from),
                          {TakeSigned(from), TakeSigned(from), from.Varint()},
                          TakeAll(from)};
  if (!from.ok() || question.count > kMostTicketRevisions) return std::nullopt;
  return question;
}

std::string Encode(const Ticket& ticket) {
  std::string bytes;
  WireWriter to(&bytes);
  PutSigned(to, ticket.first);
  PutSigned(to, ticket.item);
  to.Varint(ticket.root_index.value);
  PutAll(to, ticket.leases);
  for (const std::string_view item : ticket.items) to.String(item);
  return bytes;
}

std::optional<Ticket> DecodeTicket(std::string_view bytes) {
  WireReader from(bytes);
  Ticket ticket{TakeSigned(from), TakeSigned(from), LogIndex(from.Varint()), TakeAll(from), {}};
  while (!from.rest().empty()) ticket.items.push_back(from.String());
  if (!from.ok()) return std::nullopt;
  return ticket;
}

std::string Encode(const NowAnswer& answer) {
  std::string bytes;
  WireWriter to(&bytes);
  PutSigned(to, answer.revision);
  PutSigned(to, answer.users_changed);
  PutSigned(to, answer.compacted);
  to.String(answer.list);
  PutAll(to, answer.items);
  return bytes;
}

std::optional<NowAnswer> DecodeNowAnswer(std::string_view bytes) {
  WireReader from(bytes);
  NowAnswer answer{TakeSigned(from), TakeSigned(from), TakeSigned(from), from.String(),
                   TakeAll(from)};
  if (!from.ok()) return std::nullopt;
  return answer;
}

std::string EncodeNumber(int64_t number) {
  std::string bytes;
  WireWriter to(&bytes);
  PutSigned(to, number);
  return bytes;
}

}  // namespace cairn::sharding
