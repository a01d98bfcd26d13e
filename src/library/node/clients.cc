#include "src/library/node/clients.h"

#include <utility>

#include "src/base/wire.h"

namespace cairn::node {
namespace {

// A plain command is logged as it is, so an envelope begins with bytes that were drawn at random.
constexpr std::string_view kEnvelopeMagic =
    "\xc4\x1e\x9b\x72\xf0\x5d\x83\x36\xa9\xe7\x0b\x64\xd2\x8f\x47\xbc";

}  // namespace

std::string Envelope::Encode() const {
  if (number == 0 && !command.starts_with(kEnvelopeMagic)) return std::string(command);
  std::string entry(kEnvelopeMagic);
  WireWriter to(&entry);
  to.U64(client);
  to.U64(number);
  to.Bytes(command);
  return entry;
}

Envelope Envelope::Decode(std::string_view entry) {
  if (!entry.starts_with(kEnvelopeMagic)) return {.command = entry};
  WireReader from(entry.substr(kEnvelopeMagic.size()));
  const Envelope envelope{from.U64(), from.U64(), from.rest()};
  return from.ok() ? envelope : Envelope{.command = entry};
}

void Clients::Add(LogIndex index) {
  if (clients_.size() == limits_.clients) Erase(by_use_.begin()->second);
  Insert(index.value, {.used = index});
}

std::optional<Result<std::string>> Clients::Judge(const Envelope& envelope) const {
  const auto refuse = [&](const std::string& why) {
    return Status(StatusCode::kAborted, "client " + std::to_string(envelope.client) + why);
  };
  const auto found = clients_.find(envelope.client);
  if (found == clients_.end()) {
    return refuse(
        " is unknown or forgotten: call NewClient. An earlier try of this command may "
        "have been applied");
  }
  const Client& client = found->second;
  if (envelope.number > client.number) return std::nullopt;
  if (envelope.number < client.number) {
    return refuse(" has gone on to number " + std::to_string(client.number) +
                  ": send one command at a time, with rising numbers");
  }
  if (!client.answer) return refuse(" has had this command applied, but its answer is forgotten");
  return *client.answer;
}

void Clients::OnApplied(LogIndex index, const Envelope& envelope, std::string answer) {
  Erase(envelope.client);
  Client client{envelope.number, index};
  if (answer.size() <= limits_.answer_bytes) client.answer = std::move(answer);
  Insert(envelope.client, std::move(client));
  while (answer_bytes_ > limits_.answer_bytes) {
    ForgetAnswer(clients_.at(with_answer_.begin()->second));
  }
}

void Clients::Insert(uint64_t id, Client client) {
  by_use_[client.used] = id;
  if (client.answer && !client.answer->empty()) {
    with_answer_[client.used] = id;
    answer_bytes_ += client.answer->size();
  }
  clients_[id] = std::move(client);
}

void Clients::Erase(uint64_t id) {
  auto erased = clients_.extract(id);
  ForgetAnswer(erased.mapped());
  by_use_.erase(erased.mapped().used);
}

void Clients::ForgetAnswer(Client& client) {
  if (with_answer_.erase(client.used) > 0) answer_bytes_ -= client.answer->size();
  client.answer.reset();
}

std::string Clients::Encode() const {
  std::string bytes;
  WireWriter to(&bytes);
  for (const auto& [id, client] : clients_) {
    to.Varint(id);
    to.Varint(client.number);
    to.Varint(client.used.value);
    to.U8(client.answer ? 1 : 0);
    if (client.answer) to.String(*client.answer);
  }
  return bytes;
}

bool Clients::Decode(std::string_view bytes) {
  while (!empty()) Erase(clients_.begin()->first);
  for (WireReader from(bytes); !from.done();) {
    const uint64_t id = from.Varint();
    Client client{from.Varint(), LogIndex(from.Varint())};
    if (from.U8() != 0) client.answer = from.String();
    if (!from.ok() || clients_.contains(id) || by_use_.contains(client.used)) return false;
    Insert(id, std::move(client));
  }
  return true;
}

}  // namespace cairn::node
