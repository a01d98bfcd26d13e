#include "src/net/http/room.h"

#include <algorithm>

namespace cairn::http {
namespace {

// A call may queue as much as its window, up to these limits, and a little more. So the next bytes
// are ready when the client opens its window.
constexpr size_t kUnaryAheadBytes = 256 << 10;
constexpr size_t kStreamAheadBytes = 1 << 20;
constexpr size_t kBeyondWindowBytes = 64 << 10;
// Other lanes and other services free memory without an event here.
constexpr env::Duration kRoomTick = env::milliseconds(50);
constexpr env::Duration kBetweenSweeps = env::milliseconds(500);
// A woken call may no longer have anything to send.
constexpr env::Duration kPromiseLasts = env::milliseconds(500);
// How long a stalled call may hold up others. The next in line may be paused too, so the time is
// shorter soon after calls were ended, and when the memory is nearly gone.
constexpr env::Duration kStallTimeout = env::seconds(10);
constexpr env::Duration kShortStallTimeout = env::seconds(2);
// A tick that is this late shows that the member itself has stood still.
constexpr env::Duration kLateTick = env::seconds(1);

// One huge message, or a limit that has fallen, must not shut out clients that hold next to nothing.
bool IsModest(const Room::Usage& usage, size_t held, size_t bytes) {
  return held + bytes <= kSmallMessage && usage.unsent <= 2 * usage.limit;
}

// Reservations have this much in addition to the limit. It is a third of a server's budget, where one
// client may hold half. A relay's link has only that half as its limit, but works for as many clients.
size_t MostReserved(const Room::Usage& usage) {
  return std::max(usage.limit, 2 * std::min(usage.limit, usage.client_limit)) / 3;
}

}  // namespace

// RESOURCE_EXHAUSTED would mean that nothing has happened.
Status NoRoomForAnswer(bool wrote) {
  return {wrote ? StatusCode::kUnavailable : StatusCode::kResourceExhausted,
          "the answer does not fit into this connection's limit for unsent data: read answers "
          "faster, or ask for less at a time"};
}

Status ClientHasStalled() {
  return {StatusCode::kUnavailable,
          "the client does not read this call, and others wait for its memory; call again"};
}

Room::Client::~Client() {
  while (entries_ > 0) Forget(room_->entries_.lower_bound({number_, 0})->second.call);
}

Room::Room(env::Executor& executor, MemoryPool::Share counters, absl::AnyInvocable<Usage()> usage,
           absl::AnyInvocable<void(env::Duration)> end_stalled)
    : executor_(executor),
      counters_(counters),
      usage_(std::move(usage)),
      end_stalled_(std::move(end_stalled)),
      review_(executor, [this] { Review(); }) {}

// ---- What fits

// The longer a message may stay, the earlier it stops. So it leaves memory to those that move.
Room::Share Room::ShareOf(Need need) {
  if (need == kSmall) return {.eighths = 7, .factor = 1};
  if (need == kBulk) return {.eighths = 6, .factor = 2};
  return {.eighths = 4, .factor = 4};
}

// A huge message counts as an eighth. Otherwise it would wait until everybody else is idle.
Room::Fit Room::FitOf(const Usage& usage, Share share, size_t held, size_t bytes) {
  const size_t most = usage.limit / 8 * share.eighths;
  const size_t used = usage.unsent + std::min(bytes, usage.limit / 8);
  if (used > most) return Fit::kNo;
  const bool fair =
      held * share.factor <= most - used && held <= usage.client_limit / 8 * share.eighths;
  return fair ? Fit::kYes : Fit::kNotForThisClient;
}

Room::Fit Room::FitOfMessage(const Client& client, Share share, size_t bytes) {
  Usage usage = usage_();
  usage.unsent += promised_;
  return FitOf(usage, share, client.HeldBytes() + client.promised_, bytes);
}

// A client gets about a fifth of the memory for reservations.
Room::Fit Room::FitOfReservation(const Entry& entry, size_t bytes) {
  if (reserved_ == 0) return Fit::kYes;  // so that no lane depends on another one
  const size_t most = MostReserved(usage_());
  const size_t all = all_reserved_ != nullptr ? all_reserved_->load() : reserved_;
  const size_t used = all - entry.reserved + 2 * bytes;
  if (used > most) return Fit::kNo;
  const bool fair = 4 * (entry.client->reserved_ - entry.reserved) <= most - used;
  return fair ? Fit::kYes : Fit::kNotForThisClient;
}

// Running ahead only gains speed, so it is the first thing to stop when memory is short.
bool Room::MayRunAhead(const Client& client, const Flow& flow, size_t bytes) {
  const size_t window =
      std::min(flow.window, flow.streaming ? kStreamAheadBytes : kUnaryAheadBytes);
  const size_t unsent = flow.unsent + bytes;
  if (unsent <= std::min(window, kSmallMessage))
    return IsFirst(client, kSmall) && FitOfMessage(client, ShareOf(kSmall), bytes) == Fit::kYes;
  return (flow.unsent < window || unsent <= window + kBeyondWindowBytes) &&
         FitOfMessage(client, {.eighths = 2, .factor = 8}, bytes) == Fit::kYes;
}

// ---- For calls

Room::Verdict Room::AskToSend(Client& client, uint64_t call, const Flow& flow, size_t bytes) {
  Entry* const known = Find(client, call);
  const bool promised = known != nullptr && known->promised > 0;
  if (promised) {
    SetPromised(*known, 0);
    OnFreed();
  }
  if (flow.unsent + bytes <= kShortAnswer) return Verdict::kGo;
  if (flow.unsent > 0 && !promised)
    return MayRunAhead(client, flow, bytes) ? Verdict::kGo : Verdict::kAwaitClient;
  Need need = bytes <= kSmallMessage ? kSmall : kBulk;
  if (bytes > flow.window) need = flow.streaming ? kLingering : kBulk;
  if (need == kSmall && IsModest(usage_(), client.HeldBytes(), bytes)) return Verdict::kGo;
  if (promised) {
    // Calls that were woken with this one may have sent much more than they had estimated.
    if (FitOf(usage_(), ShareOf(need), client.HeldBytes(), 0) == Fit::kYes) return Verdict::kGo;
  } else if (IsFirst(client, need) && FitOfMessage(client, ShareOf(need), bytes) == Fit::kYes) {
    return Verdict::kGo;
  }
  Enqueue(EntryOf(client, call), need, bytes);
  return Verdict::kQueued;
}

bool Room::AskToReserve(Client& client, uint64_t call, size_t bytes) {
  Entry& entry = EntryOf(client, call);
  if (bytes <= entry.reserved || &entry == overdrawn_) return true;
  const Need need = entry.reserved > 0 ? kGrowth : kWork;
  if (IsFirst(client, need) && TryReserve(entry, bytes) == Fit::kYes) return true;
  Enqueue(entry, need, bytes);
  return false;
}

// Calls that ask stop well below both limits. But relayed calls ask at other members, which do not see
// what waits here. So all together may exceed the limit by half.
bool Room::Refuses(const Client& client, size_t bytes) {
  const Usage usage = usage_();
  const size_t held = client.HeldBytes();
  // Such data waits in no queue that could stand still, so the memory must be freed from here.
  if (usage.unsent > usage.limit / 8 * 7 && executor_.Now() >= next_relief_) {
    next_relief_ = executor_.Now() + kBetweenSweeps;
    end_stalled_(kShortStallTimeout);
  }
  const bool within = usage.unsent <= usage.limit / 2 * 3 && held <= usage.client_limit;
  if (within || IsModest(usage, held, bytes)) return false;
  counters_.CountRefusal();
  return true;
}

void Room::Forget(Client& client, uint64_t call) {
  Entry* const entry = Find(client, call);
  if (entry == nullptr) return;
  Dequeue(*entry);
  SetPromised(*entry, 0);
  SetReserved(*entry, 0);
  if (overdrawn_ == entry) overdrawn_ = nullptr;
  entries_.erase({client.number_, call});
  --client.entries_;
  OnFreed();
}

// ---- The queues

Room::Entry* Room::Find(const Client& client, uint64_t call) {
  if (client.entries_ == 0) return nullptr;
  const auto found = entries_.find({client.number_, call});
  return found == entries_.end() ? nullptr : &found->second;
}

Room::Entry& Room::EntryOf(Client& client, uint64_t call) {
  const auto [place, added] =
      entries_.try_emplace({client.number_, call}, Entry{.client = &client, .call = call});
  if (added) ++client.entries_;
  return place->second;
}

void Room::Enqueue(Entry& entry, Need need, size_t bytes) {
  entry.wanted = bytes;
  if (entry.need == need) return;  // it keeps its place
  Dequeue(entry);
  Client& client = *entry.client;
  if (client.queues_ == nullptr)
    client.queues_ = std::make_unique<std::array<Client::Queue, kNeeds>>();
  Client::Queue& queue = (*client.queues_)[need];
  Line& line = lines_[need];
  if (line.clients.empty()) line.moved = executor_.Now();
  if (queue.calls.empty()) {
    queue.moved = executor_.Now();
    queue.place = line.clients.insert(line.clients.end(), &client);
  }
  entry.need = need;
  entry.place = queue.calls.insert(queue.calls.end(), &entry);
  ++waiting_;
  counters_.CountWait();
  review_.Request();
}

void Room::Dequeue(Entry& entry) {
  const Need need = std::exchange(entry.need, kNeeds);
  if (need == kNeeds) return;
  Client::Queue& queue = (*entry.client->queues_)[need];
  Line& line = lines_[need];
  queue.calls.erase(entry.place);
  if (queue.calls.empty()) line.clients.erase(queue.place);
  if (line.clients.empty()) line.blocked = false;
  --waiting_;
}

void Room::SetPromised(Entry& entry, size_t bytes) {
  const size_t change = bytes - std::exchange(entry.promised, bytes);
  entry.client->promised_ += change;
  promised_ += change;
}

void Room::SetReserved(Entry& entry, size_t bytes) {
  const size_t change = bytes - std::exchange(entry.reserved, bytes);
  entry.client->reserved_ += change;
  reserved_ += change;
  if (all_reserved_ != nullptr && change != 0) *all_reserved_ += change;
}

Room::Fit Room::TryReserve(Entry& entry, size_t bytes) {
  const Fit fit = FitOfReservation(entry, bytes);
  if (fit == Fit::kYes) {
    SetReserved(entry, bytes);
  } else if (entry.reserved > 0 && overdrawn_ == nullptr) {
    overdrawn_ = &entry;
    return Fit::kYes;
  }
  return fit;
}

Room::Fit Room::TryGrant(Entry& entry) {
  if (entry.need >= kGrowth) return TryReserve(entry, entry.wanted);
  const Fit fit = FitOfMessage(*entry.client, ShareOf(entry.need), entry.wanted);
  if (fit != Fit::kYes) return fit;
  SetPromised(entry, entry.wanted);
  entry.promised_at = executor_.Now();
  return fit;
}

void Room::Review() {
  for (const Need need : {kSmall, kBulk, kLingering, kGrowth, kWork}) Serve(need);
  if (waiting_ == 0 || timer_.waiting()) return;
  const env::Time due = executor_.Now() + kRoomTick;
  timer_.At(due, [this, due] {
    // No client could read meanwhile, so all get time to show that they do.
    if (executor_.Now() - due >= kLateTick) next_sweep_ = executor_.Now() + kShortStallTimeout;
    OnTick();
  });
}

// Others pass a client that has used up its share. Nobody passes a call for which all lack memory.
void Room::Serve(Need need) {
  Line& line = lines_[need];
  for (size_t passed = 0; passed < line.clients.size();) {
    Client& client = *line.clients.front();
    Client::Queue& queue = (*client.queues_)[need];
    Entry& entry = *queue.calls.front();
    const Fit fit = TryGrant(entry);
    line.blocked = fit == Fit::kNo;
    if (line.blocked) return;
    line.moved = executor_.Now();
    line.clients.splice(line.clients.end(), line.clients, queue.place);
    passed = fit == Fit::kYes ? 0 : passed + 1;
    if (fit != Fit::kYes) continue;
    queue.moved = executor_.Now();
    Dequeue(entry);
    client.Wake(entry.call);
  }
}

void Room::OnTick() {
  Review();
  const env::Time now = executor_.Now();
  if (now < next_sweep_) return;
  next_sweep_ = now + kBetweenSweeps;
  for (auto& [key, entry] : entries_) {
    if (now - entry.promised_at >= kPromiseLasts) SetPromised(entry, 0);
  }
  for (const Need need : {kSmall, kBulk, kLingering, kGrowth, kWork}) EndStalled(need);
}

// A client may pause for as long as it holds nobody up.
void Room::EndStalled(Need need) {
  const env::Time now = executor_.Now();
  const Line& line = lines_[need];
  const bool again = next_relief_ != env::Time() && now < next_relief_ + kStallTimeout;
  const env::Duration timeout = again ? kShortStallTimeout : kStallTimeout;
  const bool stands = line.blocked && now - line.moved >= timeout;
  if (stands) next_relief_ = now + kBetweenSweeps;
  const auto awaits_own_share = [&](const Client* client) {
    return !line.blocked && client->Waits(need) &&
           now - (*client->queues_)[need].moved >= kStallTimeout;
  };
  if (need < kGrowth) {
    if (stands) end_stalled_(timeout);
    for (Client* client : line.clients) {
      if (awaits_own_share(client)) client->EndStalledLater(kAllCalls, kStallTimeout);
    }
    return;
  }
  if (!stands && std::ranges::none_of(line.clients, awaits_own_share)) return;
  for (const auto& [key, entry] : entries_) {
    // A call that has to grow beyond its client's share waits for the overdrawn one.
    const bool holds_up =
        stands || awaits_own_share(entry.client) || (need == kGrowth && &entry == overdrawn_);
    if (holds_up && entry.reserved > 0)
      entry.client->EndStalledLater(entry.call, stands ? timeout : kStallTimeout);
  }
}

}  // namespace cairn::http
