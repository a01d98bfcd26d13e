// PairClient: sends one request after the other to any copy, each over an HTTP connection of its own.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "sim/counts.h"
#include "sim/primary/chain.h"
#include "src/env/sim/process.h"

namespace cairn::sim::pair {

class PairClient final : private env::StreamHandler {
 public:
  struct Options {
    size_t copies;
    env::Duration think_time_max;
    env::Duration timeout;
  };

  // It adds to `tries` and `counts`.
  PairClient(env::sim::Process& process, Options options, std::vector<Try>& tries, Counts& counts);

  // From now on, it only asks for the list, until it has it.
  void AskForList() { lists_ = true; }
  const std::optional<std::string>& list() const { return list_; }

 private:
  void Choose();
  void Send();
  void OnConnected() override { OnWritable(); }
  void OnWritable() override;
  void OnData(std::string_view bytes) override { received_ += bytes; }
  void OnClosed(const Status&) override { Finish(); }
  void Finish();

  env::sim::Process& process_;
  const Options options_;
  std::vector<Try>& tries_;
  Counts& counts_;
  bool lists_ = false;
  std::optional<std::string> list_;
  uint64_t made_ = 0;
  std::vector<std::string> answered_;  // inputs with a key

  std::string input_;  // also the key, if it has one
  bool keyed_ = false;
  env::Time begun_;
  std::unique_ptr<env::Stream> stream_;
  std::string unsent_;
  std::string received_;
  env::TimerId timer_;
};

}  // namespace cairn::sim::pair
