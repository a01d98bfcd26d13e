// Clients: each client's last number and answer, so that a repeated command is applied once
// (dissertation 6.3). It is part of the replicated state. docs/reference/formats/disk.md#ready-node
// has the bytes.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "src/base/status.h"
#include "src/base/types.h"

namespace cairn::node {

// A command in the log, with its client and number.
struct Envelope {
  uint64_t client = 0;  // 0: none
  uint64_t number = 0;
  std::string_view command = {};

  static Envelope NewClient() { return {.client = 0, .number = 1}; }
  bool is_new_client() const { return client == 0 && number != 0; }

  std::string Encode() const;
  static Envelope Decode(std::string_view entry);
};

// The same on all nodes, for ever. Only tests change them.
struct ClientLimits {
  size_t clients = 65'536;
  size_t answer_bytes = 16 << 20;
};

class Clients {
 public:
  explicit Clients(ClientLimits limits) : limits_(limits) {}

  bool empty() const { return clients_.empty(); }
  // A client's id is the index of the entry that has made it. So a forgotten id never comes back.
  void Add(LogIndex index);
  // The answer for a command that must not be applied. An error is Aborted. nullopt: apply it.
  std::optional<Result<std::string>> Judge(const Envelope& envelope) const;
  void OnApplied(LogIndex index, const Envelope& envelope, std::string answer);

  // Empty if there is no client.
  std::string Encode() const;
  // Replaces all clients. False: the bytes are malformed.
  bool Decode(std::string_view bytes);

 private:
  struct Client {
    uint64_t number = 0;
    LogIndex used = {};
    std::optional<std::string> answer = {};  // nullopt: forgotten
  };

  void Insert(uint64_t id, Client client);
  void Erase(uint64_t id);
  void ForgetAnswer(Client& client);

  const ClientLimits limits_;
  std::map<uint64_t, Client> clients_;
  std::map<LogIndex, uint64_t> by_use_;
  std::map<LogIndex, uint64_t> with_answer_;  // those whose answers take room
  size_t answer_bytes_ = 0;
};

}  // namespace cairn::node
