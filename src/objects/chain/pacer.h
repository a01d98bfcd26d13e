// Pacer: background work on a disk leaves its clients twice the time that they have lately used. It
// always keeps PortOptions::background_share.
//
// Steps book their bytes before they begin. The pacer learns what a byte costs from those that end.
#pragma once

#include <algorithm>
#include <array>
#include <chrono>
#include <cmath>
#include <cstdint>

#include "src/objects/chain/port.h"

namespace cairn::objects {

class Pacer {
 public:
  explicit Pacer(const Port& port) : port_(port) {}

  // Clients use the disk while it has any of their blocks to read or to write.
  void BeginClient(uint32_t blocks) { SetClientBlocks(client_blocks_ + blocks); }
  void EndClient(uint32_t blocks) { SetClientBlocks(client_blocks_ - blocks); }
  void EndClientRead(env::Time began, uint32_t blocks) {
    EndClient(blocks);
    NoteEnd(began);
  }

  // When a step of this size may begin. It waits only once, so none starves.
  env::Time Book(uint32_t blocks) {
    const double clients = ClientShare();
    if (clients <= kNegligibleShare) return now();
    const double share = std::max(1 - 2 * clients, port_.options.background_share);
    const env::Time begin = std::clamp(booked_, now(), now() + kLongestPause);
    booked_ = begin + std::chrono::duration_cast<env::Duration>(
                          Seconds(spent_.count() * blocks / moved_blocks_ / share));
    return begin;
  }
  // A step has ended. The time that it has waited behind earlier work is not its own.
  void Charge(env::Time began, uint32_t blocks) {
    env::Time served = began;
    for (const Job& job : ended_)
      served = job.began <= began ? std::max(served, job.ended) : served;
    const double kept = std::exp(-static_cast<double>(blocks) / kRememberedBlocks);
    spent_ = spent_ * kept + (now() - served);
    moved_blocks_ = moved_blocks_ * kept + blocks;
    NoteEnd(began);
  }

 private:
  using Seconds = std::chrono::duration<double>;
  struct Job {
    env::Time began, ended;
  };

  static constexpr double kNegligibleShare = 0.1;
  static constexpr double kRememberedBlocks = 4096;
  // Well below the time after which a reader gives up.
  static constexpr env::Duration kLongestPause = env::seconds(3);

  env::Time now() const { return port_.executor.Now(); }
  void NoteEnd(env::Time began) { ended_[next_ended_++ % ended_.size()] = {began, now()}; }
  // A moving average over about a second.
  double ClientShare() const {
    const double kept = std::exp(-Seconds(now() - changed_).count());
    return client_share_ * kept + (client_blocks_ > 0 ? 1 - kept : 0);
  }
  void SetClientBlocks(uint32_t blocks) {
    if ((blocks > 0) != (client_blocks_ > 0)) {
      client_share_ = ClientShare();
      changed_ = now();
    }
    client_blocks_ = blocks;
  }

  const Port& port_;
  uint32_t client_blocks_ = 0;
  double client_share_ = 0;  // as of `changed_`
  env::Time changed_;
  env::Time booked_;  // all steps so far are paid for then
  // Sums over the last steps. They begin with a small one on a hard disk.
  Seconds spent_{0.001};
  double moved_blocks_ = 50;
  std::array<Job, 128> ended_{};  // the last ones
  size_t next_ended_ = 0;
};

}  // namespace cairn::objects
