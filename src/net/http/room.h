// Room: decides when a call may make more of its answer, and keeps the calls that wait in fair queues.
// docs/internals/loop.md#room-for-answers has the reasons.
//
// A call waits for one of three things, and none of them waits for one that comes later in this list.
// So there is no deadlock.
//
//  1. Its own client, which has not taken what the call has sent.
//  2. Memory for its next message. Only unsent bytes use that, and clients free it by reading.
//  3. A reservation: memory for the work on a large answer. Calls free it by ending.
//
// Clients that read nothing could block all this. So a queue that stands still ends their calls.
//
// A Room belongs to one loop. It runs no handler itself.
#pragma once

#include <absl/functional/any_invocable.h>

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <list>
#include <map>
#include <memory>
#include <utility>

#include "src/base/memory_pool.h"
#include "src/base/status.h"
#include "src/env/timer.h"

namespace cairn::http {

// Any call may have this much unsent, whatever the others hold. The limit on calls bounds the sum.
inline constexpr size_t kShortAnswer = 1 << 10;
// Messages up to this size have memory that larger ones cannot take.
inline constexpr size_t kSmallMessage = 32 << 10;

// For a call that Room::Client::Refuses. `wrote`: it may have changed data.
Status NoRoomForAnswer(bool wrote);
// For a call that has stalled while others wait for its memory.
Status ClientHasStalled();

class Room {
  // What calls queue for. A review serves the queues in this order.
  enum Need : uint8_t {
    kSmall,      // a small message that can leave at once
    kBulk,       // any other that can, or that belongs to a unary call
    kLingering,  // a stream's message that exceeds its window, so the client may leave it here
    kGrowth,     // a larger reservation
    kWork,       // a first reservation
    kNeeds,
  };
  struct Entry;

 public:
  static constexpr uint64_t kAllCalls = 0;

  struct Usage {
    size_t unsent = 0;  // of all clients
    size_t limit = 0;
    size_t client_limit = 0;
  };
  // The state of the call that asks.
  struct Flow {
    size_t unsent = 0;
    size_t window = 0;  // how much its client would take now
    bool streaming = false;
  };
  enum class Verdict : uint8_t {
    kGo,
    kAwaitClient,  // the caller must wake the call when nothing of it is unsent
    kQueued,       // Client::Wake follows
  };

  // A connection. It names its calls by any numbers except kAllCalls.
  class Client {
   public:
    // `room` must outlive it. If that is null, only Refuses and Forget may be called.
    explicit Client(Room* room) : room_(room), number_(room != nullptr ? ++room->clients_ : 0) {}
    Client(const Client&) = delete;
    Client& operator=(const Client&) = delete;
    virtual ~Client();

    Verdict AskToSend(uint64_t call, const Flow& flow, size_t bytes) {
      if (flow.unsent + bytes <= kShortAnswer && entries_ == 0) return Verdict::kGo;
      return room_->AskToSend(*this, call, flow, bytes);
    }
    // Raises the call's reservation to `bytes`. False: Wake follows when that has happened.
    bool AskToReserve(uint64_t call, size_t bytes) {
      return room_->AskToReserve(*this, call, bytes);
    }
    // The last resort against data that nobody has asked room for. True: the call must fail.
    bool Refuses(size_t bytes) {
      return bytes > kShortAnswer && room_ != nullptr && room_->Refuses(*this, bytes);
    }
    // The call has ended.
    void Forget(uint64_t call) {
      if (entries_ > 0) room_->Forget(*this, call);
    }

   private:
    friend class Room;
    struct Queue {
      std::list<Entry*> calls;
      std::list<Client*>::iterator place;  // in its Line, if there are calls
      env::Time moved;
    };

    // The unsent bytes of all its calls.
    virtual size_t HeldBytes() const = 0;
    // These two must act in a later task, because the Room is walking through its queues.
    virtual void Wake(uint64_t call) = 0;
    // Ends the call, or all, if the client has taken nothing of it for this long.
    virtual void EndStalledLater(uint64_t call, env::Duration time) = 0;

    bool Waits(Need need) const { return queues_ != nullptr && !(*queues_)[need].calls.empty(); }

    Room* const room_;
    const uint64_t number_;
    size_t entries_ = 0, promised_ = 0, reserved_ = 0;
    std::unique_ptr<std::array<Queue, kNeeds>> queues_;  // most clients never wait
  };

  // `end_stalled` is like Client::EndStalledLater, for everybody who holds a part of Usage::unsent.
  Room(env::Executor& executor, MemoryPool::Share counters, absl::AnyInvocable<Usage()> usage,
       absl::AnyInvocable<void(env::Duration)> end_stalled);

  // The lanes of a server count their reservations together. `sum` must outlive this object.
  void ShareReservations(std::atomic<size_t>* sum) { all_reserved_ = sum; }
  // Call this when Usage::unsent may have fallen.
  void OnFreed() {
    if (waiting_ > 0) review_.Request();
  }
  bool anyone_waits() const { return waiting_ > 0; }

 private:
  // A call that waits, has been woken, or has a reservation.
  struct Entry {
    Client* client = nullptr;
    uint64_t call = 0;
    Need need = kNeeds;  // kNeeds: it is in no queue
    std::list<Entry*>::iterator place = {};
    size_t wanted = 0;
    size_t promised = 0;  // kept free until the woken call asks again
    env::Time promised_at = {};
    size_t reserved = 0;
  };
  // The clients take turns, with one call each.
  struct Line {
    std::list<Client*> clients;
    bool blocked = false;  // by the memory of all, not by one client's share
    env::Time moved;
  };
  enum class Fit : uint8_t { kYes, kNotForThisClient, kNo };
  // Some eighths of the memory. Of these, `factor` times as much must be free as the client holds.
  struct Share {
    size_t eighths, factor;
  };

  Verdict AskToSend(Client& client, uint64_t call, const Flow& flow, size_t bytes);
  bool AskToReserve(Client& client, uint64_t call, size_t bytes);
  bool Refuses(const Client& client, size_t bytes);
  void Forget(Client& client, uint64_t call);

  static Share ShareOf(Need need);
  static Fit FitOf(const Usage& usage, Share share, size_t held, size_t bytes);
  Fit FitOfMessage(const Client& client, Share share, size_t bytes);
  Fit FitOfReservation(const Entry& entry, size_t bytes);
  bool MayRunAhead(const Client& client, const Flow& flow, size_t bytes);
  // Whether a newcomer would pass nobody.
  bool IsFirst(const Client& client, Need need) const {
    return !client.Waits(need) && !lines_[need].blocked;
  }

  Entry* Find(const Client& client, uint64_t call);
  Entry& EntryOf(Client& client, uint64_t call);
  void Enqueue(Entry& entry, Need need, size_t bytes);
  void Dequeue(Entry& entry);
  void SetPromised(Entry& entry, size_t bytes);
  void SetReserved(Entry& entry, size_t bytes);
  // These two give the memory if it fits.
  Fit TryReserve(Entry& entry, size_t bytes);
  Fit TryGrant(Entry& entry);
  void Review();
  void Serve(Need need);
  void OnTick();
  void EndStalled(Need need);

  env::Executor& executor_;
  const MemoryPool::Share counters_;
  absl::AnyInvocable<Usage()> usage_;
  absl::AnyInvocable<void(env::Duration)> end_stalled_;
  uint64_t clients_ = 0;
  std::map<std::pair<uint64_t, uint64_t>, Entry> entries_;  // by client and call
  std::array<Line, kNeeds> lines_;
  size_t waiting_ = 0, promised_ = 0, reserved_ = 0;
  std::atomic<size_t>* all_reserved_ = nullptr;
  // Calls that all wait for larger reservations would wait for ever. So this one grows uncounted.
  const Entry* overdrawn_ = nullptr;
  env::Time next_sweep_;
  env::Time next_relief_;  // a moment after stalled calls were last ended for other clients
  env::Timer timer_{executor_};
  env::TurnTask review_;
};

}  // namespace cairn::http
