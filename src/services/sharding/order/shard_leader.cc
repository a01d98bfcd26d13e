#include "src/services/sharding/order/shard_leader.h"

#include <algorithm>
#include <utility>

#include "src/base/mutation.h"
#include "src/base/slots.h"
#include "src/replication/replica/errors.h"
#include "src/services/frontend/quota.h"
#include "src/services/sharding/order/gate_command.h"
#include "src/services/sharding/order/member_calls.h"

namespace cairn::sharding {
namespace {

constexpr env::Duration kPauseAfterError = env::milliseconds(10);
// Each try looks at all waiting commands.
constexpr env::Duration kRestWithoutBudget = env::milliseconds(10);
// Measuring may take a lock.
constexpr env::Duration kBetweenMeasurements = env::milliseconds(100);

bool IsOfKind(std::string_view command, command::Kind kind) {
  return !command.empty() && command.front() == static_cast<char>(kind);
}

bool MayChangeUsers(const Item& item) {
  return item.kind == Item::Kind::kOpen ||
         (item.kind == Item::Kind::kCommand && !IsOfKind(item.body, command::Kind::kCompact));
}

// A replica that has stopped leads no more, and another copy can take the command.
Status ForCaller(const Status& status) {
  const bool stopped = status.reason() == Reason::kStopped && !status.outcome_unknown();
  return stopped ? Refuse(Refusal::kStale) : status;
}

}  // namespace

void Answer(Reply& reply, const Result<std::string>& answer) {
  if (answer.ok()) return reply.Send(*answer);
  const Status why = ForCaller(answer.status());
  RefusalOf(why) == Refusal::kStale ? reply.Decline() : reply.Fail(why);
}

ShardLeader::ShardLeader(member::KeyStoreCopy& group, ShardMachine& machine, Calls& calls,
                         NodeId self)
    : group_(group),
      machine_(machine),
      replica_(group.replica()),
      executor_(group.env().executor),
      calls_(calls),
      self_(self),
      election_timeout_(group.election_timeout()),
      poll_(executor_, [this] { Poll(); }) {
  calls.Handle(group.id(), kSubmitCall, [this](const Request& request, Reply reply) {
    Submit(request.body, request.deadline,
           [reply = std::move(reply)](const Result<std::string>& result) mutable {
             Answer(reply, result);
           });
  });
  calls.Handle(group.id(), kProposeCall, [this](const Request& request, Reply reply) {
    // Here Refusal::kStale is the import's own answer.
    replica_.Propose(request.body, request.deadline,
                     [reply = std::move(reply)](const Result<std::string>& result) mutable {
                       reply.Finish(result);
                     });
  });
  calls.Handle(group.id(), kCloseCall, [this](const Request& request, Reply reply) {
    Close(static_cast<int64_t>(WireReader(request.body).Varint()), request.deadline,
          [reply = std::move(reply)](const Result<LogIndex>& index) mutable {
            if (!index.ok()) return Answer(reply, index.status());
            reply.Send(codec::Encode(*index));
          });
  });
  group.replica_observers().Add(this, [this] { poll_.Request(); });
  machine.observers().Add(this, [this] {
    parts_changed_ = true;
    if (term_) poll_.Request();
  });
  poll_.Request();
}

ShardLeader::~ShardLeader() {
  machine_.observers().Remove(this);
  group_.replica_observers().Remove(this);
}

// ---- Commands

void ShardLeader::Submit(std::string_view command, env::Time deadline, Done done) {
  if (IsOfKind(command, kRelease)) return Release(command, deadline, std::move(done));
  if (commands_.size() - free_.size() == kMostTicketRevisions ||
      !replica_.HasRoomFor(bytes_ + command.size())) {
    return executor_.AtTurnEnd(
        [done = std::move(done)]() mutable { done(replica::TooManyRequests()); });
  }
  const Slot slot = TakeSlot(commands_, free_);
  Command& taken = commands_[slot];
  taken.leases_unchecked = command.starts_with(kLeasesUnchecked);
  if (taken.leases_unchecked) command.remove_prefix(1);
  taken.bytes = arena_.Copy(command);
  taken.deadline = deadline;
  taken.done = std::move(done);
  bytes_ += command.size();
  if (IsOfKind(command, kPrepare)) {
    auto footprint = std::make_unique<Footprint>();
    if (ReadFootprint(taken.bytes.view(), footprint.get())) {
      parts_[*footprint->part] = slot;
      taken.footprint = std::move(footprint);
    }
  }
  const bool joins = MUTATION("shard-write-joins-earlier-ticket") && asking_;
  (joins ? asked_ : waiting_).push_back(slot);
  if (!asking_) poll_.Request();
}

// A part that is still here would be stored after its release, and block others until the horizon.
void ShardLeader::Release(std::string_view command, env::Time deadline, Done done) {
  WireReader body(command.substr(1));
  if (const auto part = parts_.find(codec::Take<TryId>(body)); part != parts_.end()) {
    commands_[part->second].released = parts_changed_ = true;
    poll_.Request();
  }
  replica_.Propose(command, deadline, std::move(done));
}

void ShardLeader::Finish(Slot slot, Result<std::string> reply) {
  Command& command = commands_[slot];
  if (command.footprint && command.footprint->part) parts_.erase(*command.footprint->part);
  bytes_ -= command.bytes.size();
  command.footprint = nullptr;
  command.released = false;
  command.bytes = {};
  free_.push_back(slot);
  Done done = std::move(command.done);  // it may submit, which moves the slots
  done(std::move(reply));
}

void ShardLeader::FinishAll(std::vector<Slot>& slots, Refusal why) {
  for (const Slot slot : std::exchange(slots, {})) Finish(slot, Refuse(why));
}

bool ShardLeader::MaybeDrop(Slot slot) {
  const Command& command = commands_[slot];
  if (!command.released && command.deadline > executor_.Now()) return false;
  Finish(slot, command.released ? Refuse(Refusal::kYield) : replica::TimedOut());
  return true;
}

// ---- The turn's work

bool ShardLeader::InTerm(Term term) const {
  return term_ == term && replica_.term() == term && Leads(group_, self_);
}

// Commands in the log stay. Each is either applied, or refused because of its term.
void ShardLeader::OnRole() {
  if (term_ && !InTerm(*term_)) {
    term_.reset();
    if (std::exchange(asking_, false)) Settle(first_ticket_ + unsettled_.size() - 1);
    listening_ = false;
    proposed_item_ = 0;
    FinishAll(asked_, Refusal::kStale);
    FinishAll(blocked_, Refusal::kStale);
  }
  if (!term_ && Leads(group_, self_)) term_ = replica_.term();
}

void ShardLeader::Poll() {
  OnRole();
  AnswerCloses();
  const bool sealed = machine_.phase() == ShardMachine::Phase::kSealed;
  if (!term_ || sealed) {
    const Refusal why = sealed ? Refusal::kMoved : Refusal::kStale;
    FinishAll(blocked_, why);
    FinishAll(waiting_, why);
  }
  if (!term_ || asking_) return;
  const env::Time now = executor_.Now();
  if (now < pause_until_) return Later(pause_until_);
  if (now >= rest_until_ && !sealed) Ask();
  if (now < rest_until_) Later(rest_until_);
  if (!asking_ && !listening_) Listen();
}

void ShardLeader::Later(env::Time time) {
  timer_.At(time, [this] { poll_.Request(); });
}

// ---- Tickets and items

TicketQuestion ShardLeader::NewQuestion() {
  if (executor_.Now() >= measure_at_) {
    measure_at_ = executor_.Now() + kBetweenMeasurements;
    data_bytes_ = frontend::DataBytes(group_.store().stats());
  }
  proposed_item_ = std::max(proposed_item_, machine_.item());
  return {
      group_.id(), 0, proposed_item_, {machine_.item(), machine_.oldest_part(), data_bytes_}, {}};
}

void ShardLeader::Ask() {
  if (std::exchange(parts_changed_, false)) Unblock();
  const env::Time now = executor_.Now();
  size_t kept = 0;
  // By index, because callbacks may submit more.
  for (size_t i = 0; i < waiting_.size(); ++i) {
    const Slot slot = waiting_[i];
    if (MaybeDrop(slot)) continue;
    if (budget_.MaybeSpend(commands_[slot].bytes.size(), now)) {
      asked_.push_back(slot);
    } else {
      waiting_[kept++] = slot;
    }
  }
  waiting_.resize(kept);
  if (kept > 0) rest_until_ = now + kRestWithoutBudget;
  if (asked_.empty()) return;
  TicketQuestion question = NewQuestion();
  question.count = static_cast<uint32_t>(asked_.size());
  for (const Slot slot : asked_) {
    const size_t before = question.leases.size();
    LeasesOf(commands_[slot].bytes.view(), &question.leases);
    commands_[slot].names_leases = question.leases.size() > before;
  }
  std::ranges::sort(question.leases);
  question.leases.erase(std::unique(question.leases.begin(), question.leases.end()),
                        question.leases.end());
  asking_ = true;
  unsettled_.push_back(1);
  calls_.Call({group_.record().owner, kTicketCall, Place::kLeader, /*repeatable=*/true},
              codec::Encode(question), executor_.Now() + election_timeout_,
              lifetime_.Guard([this, term = *term_](const Result<std::string_view>& answer) {
                if (InTerm(term)) OnTicket(answer);
              }));
}

void ShardLeader::Listen() {
  listening_ = true;
  const TicketQuestion question = NewQuestion();
  const auto heard = [this, term = *term_,
                      after = question.after](const Result<std::string_view>& answer) {
    if (!InTerm(term)) return;
    listening_ = false;
    parts_changed_ = true;  // for the deadlines of blocked commands
    poll_.Request();
    const std::optional<Ticket> ticket = answer.ok() ? codec::Parse<Ticket>(*answer) : std::nullopt;
    if (!ticket) pause_until_ = executor_.Now() + kPauseAfterError;
    // An open question may get lower revisions than these items have.
    if (ticket && !asking_ && after <= proposed_item_) ProposeItems(*ticket);
  };
  calls_.Call({group_.record().owner, kTicketCall, Place::kLeader, /*repeatable=*/true},
              codec::Encode(question), executor_.Now() + election_timeout_, lifetime_.Guard(heard));
}

void ShardLeader::OnTicket(const Result<std::string_view>& answer) {
  const uint64_t number = first_ticket_ + unsettled_.size() - 1;
  const std::optional<Ticket> ticket = answer.ok() ? codec::Parse<Ticket>(*answer) : std::nullopt;
  if (ticket) ProposeItems(*ticket);
  asking_ = false;
  poll_.Request();
  if (ticket && ticket->first != 0) {
    Stamp stamp{*term_, ticket->first, ticket->item, ticket->root_index};
    for (const Slot slot : asked_) {
      commands_[slot].ticket = number;
      ProposeStamped(slot, *ticket, stamp);
      ++stamp.revision;
    }
  } else if (RefusalOf(answer.status()) == Refusal::kMoved || IsGroupGone(answer.status())) {
    FinishAll(asked_, Refusal::kMoved);
  } else {
    if (!ticket) pause_until_ = executor_.Now() + kPauseAfterError;
    waiting_.insert(waiting_.begin(), asked_.begin(), asked_.end());
  }
  asked_.clear();
  Settle(number);
}

void ShardLeader::ProposeItems(const Ticket& ticket) {
  for (const std::string_view command : ticket.items) {
    const std::optional<Item> item =
        command.empty() ? std::nullopt : codec::Parse<Item>(command.substr(1));
    if (!item || item->revision <= proposed_item_) continue;
    proposed_item_ = item->revision;
    if (MayChangeUsers(*item)) users_item_ = item->revision;
    replica_.Propose(command, env::Time::Never(), [this](const Result<std::string>& reply) {
      if (reply.ok()) return;
      proposed_item_ = 0;
      pause_until_ = executor_.Now() + kPauseAfterError;
      poll_.Request();
    });
  }
}

// An entry has no deadline, because closes must wait for it for as long as it may be applied.
void ShardLeader::ProposeStamped(Slot slot, const Ticket& ticket, Stamp& stamp) {
  const Command& command = commands_[slot];
  if (command.leases_unchecked && command.names_leases && !IsOfRoot(command)) {
    return Finish(slot, Status(StatusCode::kPermissionDenied, Reason::kPermissionDenied,
                               "the keys of the command's leases must be checked first"));
  }
  if (command.footprint) {
    const Refusal obstacle = command.released ? Refusal::kYield : QueueObstacle(command);
    if (obstacle == Refusal::kYield) return Finish(slot, Refuse(obstacle));
    if (obstacle == Refusal::kBlocked) return Block(slot);
  }
  stamp.leases.clear();
  if (command.names_leases) {
    LeasesOf(command.bytes.view(), &stamp.leases);
    std::erase_if(stamp.leases,
                  [&](int64_t id) { return !std::ranges::binary_search(ticket.leases, id); });
  }
  EncodeStamped(stamp, command.bytes.view(), &stamped_);
  ++unsettled_.back();
  replica_.Propose(stamped_, env::Time::Never(),
                   [this, slot](Result<std::string> reply) { OnApplied(slot, std::move(reply)); });
}

// The command is applied right after its ticket's items, or not at all. Those that are not applied yet
// have passed ProposeItems. So unless one of them changes the users, it will meet the present ones.
bool ShardLeader::IsOfRoot(const Command& command) const {
  if (machine_.item() < users_item_) return false;
  const auth::Directory& users = group_.directory();
  if (!users.enabled()) return true;
  const std::optional<etcd::GuardedCommand> inner = InnerCommand(command.bytes.view());
  return inner &&
         users.MayAdminister({std::string(inner->guard.user), inner->guard.user_since}).ok();
}

void ShardLeader::OnApplied(Slot slot, Result<std::string> reply) {
  Settle(commands_[slot].ticket);
  if (reply.ok()) return Finish(slot, std::move(reply));
  const Refusal refusal = RefusalOf(ForCaller(reply.status()));
  if (refusal == Refusal::kBlocked) return Block(slot);
  if (refusal != Refusal::kStale) return Finish(slot, std::move(reply));
  waiting_.push_back(slot);
  poll_.Request();
}

void ShardLeader::Settle(uint64_t ticket) {
  if (--unsettled_[ticket - first_ticket_] > 0) return;
  for (; !unsettled_.empty() && unsettled_.front() == 0; ++first_ticket_) unsettled_.pop_front();
  if (!closes_.empty()) poll_.Request();
}

// ---- Commands that wait for parts

void ShardLeader::Block(Slot slot) {
  Command& command = commands_[slot];
  if (!command.footprint) {
    command.footprint = std::make_unique<Footprint>();
    ReadFootprint(command.bytes.view(), command.footprint.get());
  }
  blocked_.push_back(slot);
  parts_changed_ = true;
  poll_.Request();
}

// They go first in the next ticket.
void ShardLeader::Unblock() {
  for (const Slot slot : std::exchange(blocked_, {})) {
    if (MaybeDrop(slot)) continue;
    Refusal obstacle = machine_.Obstacle(*commands_[slot].footprint);
    if (obstacle == Refusal::kNone) obstacle = QueueObstacle(commands_[slot]);
    if (obstacle == Refusal::kYield) {
      Finish(slot, Refuse(obstacle));
    } else {
      (obstacle == Refusal::kNone ? asked_ : blocked_).push_back(slot);
    }
  }
}

// New parts must not starve a blocked command. A part that waits behind a write also waits for the
// parts in that write's way. So it may do that only if it is older than they are.
Refusal ShardLeader::QueueObstacle(const Command& command) const {
  const Footprint& own = *command.footprint;
  Refusal obstacle = Refusal::kNone;
  if (!own.part) return obstacle;
  for (const Slot slot : blocked_) {
    const Footprint& ahead = *commands_[slot].footprint;
    if (!Conflict(own, ahead) || (ahead.part && *own.part < *ahead.part)) continue;
    if (ahead.part) return Refusal::kYield;
    const Footprint in_its_place{own.part, {}, ahead.writes, {}, ahead.request_id};
    if (machine_.Obstacle(in_its_place) == Refusal::kYield) return Refusal::kYield;
    obstacle = Refusal::kBlocked;
  }
  return obstacle;
}

// ---- Closes

void ShardLeader::Close(int64_t item, env::Time deadline, Closed done) {
  if (!Leads(group_, self_)) {
    return executor_.AtTurnEnd(
        [done = std::move(done)]() mutable { done(Refuse(Refusal::kStale)); });
  }
  closes_.push_back({++last_close_, item, first_ticket_ + unsettled_.size(), deadline,
                     std::move(done), MUTATION("shard-read-unconfirmed")});
  poll_.Request();
  replica_.ReadIndex(
      deadline, [this, term = replica_.term(), number = last_close_](const Status& read) {
        const auto close = std::ranges::lower_bound(closes_, number, {}, &Closing::number);
        if (close == closes_.end() || close->number != number) return;
        poll_.Request();
        close->confirmed = read.ok() && replica_.term() == term && Leads(group_, self_);
        if (close->confirmed) return;
        Closed failed = std::move(close->done);
        closes_.erase(close);
        failed(read.reason() == Reason::kTimedOut ? read : Refuse(Refusal::kStale));
      });
}

void ShardLeader::AnswerCloses() {
  if (closes_.empty()) return;
  const ShardMachine::Phase phase = machine_.phase();
  const auto outcome = [&](const Closing& close) -> std::optional<Result<LogIndex>> {
    if (phase == ShardMachine::Phase::kSealed && !MUTATION("shard-sealed-closes"))
      return Refuse(Refusal::kMoved);
    if (!term_) return Refuse(Refusal::kStale);
    const bool fed = machine_.item() >= close.item || MUTATION("shard-read-skips-feed");
    const bool settled = first_ticket_ >= close.tickets || MUTATION("shard-read-skips-gate");
    if (close.confirmed && fed && settled) {
      if (phase == ShardMachine::Phase::kImporting) return Refuse(Refusal::kMoved);
      return group_.store().applied().index;
    }
    if (close.deadline <= executor_.Now()) return replica::TimedOut();
    return std::nullopt;
  };
  std::vector<std::pair<Closed, Result<LogIndex>>> answers;
  for (Closing& close : closes_) {
    if (auto result = outcome(close))
      answers.emplace_back(std::exchange(close.done, nullptr), *std::move(result));
  }
  std::erase_if(closes_, [](const Closing& close) { return !close.done; });
  for (auto& [done, result] : answers) done(std::move(result));
}

}  // namespace cairn::sharding
