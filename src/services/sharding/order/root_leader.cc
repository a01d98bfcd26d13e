#include "src/services/sharding/order/root_leader.h"

#include <algorithm>
#include <utility>

#include "src/base/log.h"
#include "src/base/mutation.h"
#include "src/cluster/background/report.h"
#include "src/services/sharding/order/member_calls.h"
#include "src/services/sharding/order/shard_gate.h"
#include "src/services/sharding/state/parts.h"

namespace cairn::sharding {
namespace {

// Each election wastes the rest of a block. After a restore, that must not carry the revisions past
// the clock, which gains a million a second (src/cluster/apply/skip.h).
constexpr int64_t kBlockRevisions = 1 << 20;
constexpr size_t kMostItemBytes = 1 << 20;  // in one answer
constexpr int kTicksInElectionTimeout = 4;
// In a closed cluster, a new store gets its shards at the first tick after its users have come.
constexpr env::Duration kLongestTickOfNewRoot = env::milliseconds(250);
constexpr uint8_t kSplitOrigin = 1;

// The map has given the first shards the groups after the root's.
std::vector<Shard> FirstShards(const placement::StoreRecord& root) {
  WireReader origin(root.origin);
  if (origin.U8() != kSplitOrigin) return {};
  std::vector<Shard> shards = {{GroupId(root.group.value + 1), {}}};
  while (!origin.rest().empty()) {
    const std::string key(origin.String());
    shards.back().bounds.end = key;
    shards.push_back({GroupId(shards.back().group.value + 1), {key, ""}});
  }
  return shards;
}

}  // namespace

std::string OriginOf(std::span<const std::string> split_at) {
  return codec::Encode(codec::Fixed(kSplitOrigin), codec::Rest(split_at));
}

RootLeader::RootLeader(member::KeyStoreCopy& group, RootMachine& machine, Calls& calls, NodeId self)
    : group_(group),
      machine_(machine),
      replica_(group.replica()),
      executor_(group.env().executor),
      self_(self),
      election_timeout_(group.election_timeout()),
      poll_(executor_, [this] { Poll(); }) {
  calls.Handle(group.id(), kTicketCall, std::bind_front(&RootLeader::TakeTicket, this));
  calls.Handle(group.id(), kNowCall, std::bind_front(&RootLeader::TakeNow, this));
  calls.Handle(group.id(), kCommitCall, [this](const Request& request, Reply reply) {
    Propose(request.body, request.deadline,
            [reply = std::move(reply)](const Result<std::string>& answer) mutable {
              Answer(reply, answer);
            });
  });
  group.SetDutyLog(this);
  group.replica_observers().Add(this, [this] { poll_.Request(); });
  machine.observers().Add(this, [this] {
    feeds_changed_ = true;
    if (lead_) poll_.Request();
  });
  poll_.Request();
}

RootLeader::~RootLeader() {
  machine_.observers().Remove(this);
  group_.replica_observers().Remove(this);
  group_.SetDutyLog(nullptr);
}

// ---- Terms and revisions

bool RootLeader::InTerm(Term term) const {
  return lead_ && lead_->term == term && replica_.term() == term && Leads(group_, self_);
}

void RootLeader::OnRole() {
  if (lead_ && !InTerm(lead_->term)) {
    for (Question& question : lead_->questions) question.reply.Decline();
    for (auto& [shard, listener] : lead_->listeners) listener.reply.Decline();
    lead_.reset();
    tick_.Cancel();
  }
  if (lead_ || !Leads(group_, self_)) return;
  lead_ = Lead{replica_.term()};
  Tick();
}

bool RootLeader::CanDraw(int64_t count) const {
  return lead_ && lead_->next > 0 && lead_->next + count - 1 <= lead_->last && InTerm(lead_->term);
}

int64_t RootLeader::Draw(int64_t count) {
  const int64_t first = std::exchange(lead_->next, lead_->next + count);
  lead_->used = lead_->next - 1;
  Reserve();
  return first;
}

// The reply also proves that all entries of earlier terms are applied.
void RootLeader::Reserve() {
  if (lead_->reserving || lead_->last - lead_->next >= kBlockRevisions / 2) return;
  // The revisions must lie above those of the plain store.
  if (machine_.list().shards.empty() && group_.record().began_in() != group_.id()) return;
  lead_->reserving = true;
  const auto reserved = [this, term = lead_->term](const Result<std::string>& reply) {
    if (!InTerm(term)) return;
    lead_->reserving = false;
    const std::optional<Block> block = reply.ok() ? codec::Parse<Block>(*reply) : std::nullopt;
    if (!block) return;
    if (lead_->next == 0) lead_->began = group_.store().applied().index;
    if (block->first != lead_->last + 1) {
      lead_->next =
          MUTATION("shard-root-reuses-numbers") ? group_.store().revision() + 1 : block->first;
      lead_->since = lead_->next;
      lead_->used = lead_->next - 1;
    }
    lead_->last = block->last;
    CreateShards();
  };
  replica_.Propose(ReserveCommand(lead_->term, kBlockRevisions), env::Time::Never(), reserved);
}

// An entry has no deadline, because answers must wait for it for as long as it may be applied.
void RootLeader::Propose(std::string_view command, env::Time deadline, Done done) {
  if (!CanDraw(1)) {
    return executor_.AtTurnEnd(
        [done = std::move(done)]() mutable { done(Refuse(Refusal::kStale)); });
  }
  if (!RootNeedsStamp(command)) return replica_.Propose(command, deadline, std::move(done));
  if (command.starts_with(static_cast<char>(kCommit))) {
    const std::optional<Commit> commit = DecodeCommit(command.substr(1));
    if (commit) lead_->horizon.NoteCommit(commit->prepared);
  }
  std::vector<int64_t> leases = LeasesToEnd(command);
  std::string narrowed;
  if (const auto shards = ShardsWith(leases))
    command = narrowed = EndLeasesCommand(*shards, command);
  const Term term = lead_->term;
  const int64_t revision = Draw(1);
  EncodeStamped({term, revision}, command, &stamped_);
  lead_->unsettled.push_back(revision);
  replica_.Propose(stamped_, env::Time::Never(),
                   [this, term, revision, leases = std::move(leases),
                    done = std::move(done)](Result<std::string> reply) mutable {
                     if (lead_ && lead_->term == term) {
                       lead_->unsettled.erase(std::ranges::find(lead_->unsettled, revision));
                       if (reply.ok()) ForgetEnded(leases);
                       poll_.Request();
                     }
                     done(std::move(reply));
                   });
}

// ---- Which shards know a lease

std::optional<std::vector<GroupId>> RootLeader::ShardsWith(std::span<const int64_t> leases) {
  if (leases.empty()) return std::nullopt;
  absl::btree_set<GroupId> shards;
  for (const int64_t id : leases) {
    if (!group_.lessor().IsAbsent(id, lead_->began) && !MUTATION("shard-old-lease-ends-nowhere"))
      return std::nullopt;
    for (auto at = lead_->learnt.lower_bound({id, GroupId()});
         at != lead_->learnt.end() && at->first == id; ++at) {
      if (!IsListed(at->second)) return std::nullopt;  // its successors have the keys
      shards.insert(at->second);
    }
  }
  for (const TicketQuestion* asked : lead_->learning) {
    const auto named = [asked](int64_t id) {
      return std::ranges::binary_search(asked->leases, id);
    };
    if (std::ranges::any_of(leases, named)) shards.insert(asked->shard);
  }
  return std::vector(shards.begin(), shards.end());
}

void RootLeader::ForgetEnded(std::span<const int64_t> leases) {
  auto& learnt = lead_->learnt;
  for (const int64_t id : leases) {
    if (group_.lessor().Find(id)) continue;
    learnt.erase(learnt.lower_bound({id, GroupId()}),
                 learnt.upper_bound({id, GroupId(UINT64_MAX)}));
  }
}

// ---- Questions

void RootLeader::TakeTicket(const Request& request, Reply reply) {
  std::optional<TicketQuestion> asked = codec::Parse<TicketQuestion>(request.body);
  if (!asked) return reply.Fail(command::Malformed());
  if (!CanDraw(asked->count)) return reply.Decline();
  lead_->reports[asked->shard] = asked->report;
  poll_.Request();
  if (asked->count == 0) {
    Listener& listener = lead_->listeners[asked->shard];
    listener.reply.Send(codec::Encode(Ticket()));  // of an earlier leader, or given up
    listener = {std::move(reply), asked->after};
    feeds_changed_ = true;
    return;
  }
  const int64_t first = Draw(asked->count);
  lead_->questions.push_back(
      {std::move(reply), first, std::move(asked), group_.store().applied().index});
  lead_->learning.push_back(&*lead_->questions.back().ticket);
}

void RootLeader::TakeNow(const Request& request, Reply reply) {
  if (!CanDraw(0) || machine_.list().shards.empty()) return reply.Decline();
  // It may have adopted a store that had not got the cluster's users yet.
  if (!group_.serves() && group_.LacksUsers()) return reply.Decline();
  Question question{.reply = std::move(reply), .below = lead_->next};
  if (!codec::Decode(request.body, question.list_version, codec::Rest(question.leases)))
    return question.reply.Fail(command::Malformed());
  lead_->questions.push_back(std::move(question));
  poll_.Request();
}

void RootLeader::Poll() {
  OnRole();
  if (!lead_) return;
  Confirm();
  for (; lead_->confirmed > 0; --lead_->confirmed) {
    Question& question = lead_->questions.front();
    const bool waits = !lead_->unsettled.empty() && lead_->unsettled.front() < question.below;
    if (waits && !MUTATION("shard-ticket-passes-feed")) break;
    question.ticket ? AnswerTicket(question) : AnswerNow(question);
    lead_->questions.pop_front();
  }
  if (!std::exchange(feeds_changed_, false)) return;
  AnswerListeners();
  Reserve();
}

// One round at a time, so that a busy store needs no more of them than a quiet one.
void RootLeader::Confirm() {
  if (MUTATION("shard-root-unconfirmed")) lead_->confirmed = lead_->questions.size();
  const size_t count = lead_->questions.size() - lead_->confirmed;
  if (lead_->confirming || count == 0) return;
  lead_->confirming = true;
  replica_.ReadIndex(
      executor_.Now() + election_timeout_,
      [this, term = lead_->term, count, began = executor_.Now()](const Status& read) {
        poll_.Request();
        if (!InTerm(term)) return;
        lead_->confirming = false;
        if (!read.ok()) return;
        lead_->confirmed += count;
        // A question also waits for the round that is under way: on average for half of it.
        lead_->horizon.NoteRound((executor_.Now() - began) * 3 / 2,
                                 election_timeout_ / kTicksInElectionTimeout);
      });
}

bool RootLeader::IsListed(GroupId shard) {
  const ShardList& list = machine_.list();
  if (std::exchange(listed_version_, list.version) != list.version) {
    listed_.clear();
    for (const Shard& each : list.shards) listed_.push_back(each.group);
    std::ranges::sort(listed_);
  }
  return std::ranges::binary_search(listed_, shard);
}

void RootLeader::AnswerTicket(Question& question) {
  TicketQuestion& asked = *question.ticket;
  lead_->learning.pop_front();
  if (!IsListed(asked.shard)) return question.reply.Fail(Refuse(Refusal::kMoved));
  const Feeds& feeds = machine_.feeds();
  std::vector<std::string> items;
  const bool all = feeds.Commands(asked.shard, asked.after, question.below, kMostItemBytes, &items);
  std::erase_if(asked.leases, [this](int64_t id) { return !group_.lessor().Find(id); });
  for (const int64_t id : asked.leases) lead_->learnt.emplace(id, asked.shard);
  const Ticket ticket{all ? question.below : 0,
                      feeds.LastUpTo(asked.shard, question.below - 1),
                      question.root_index,
                      std::move(asked.leases),
                      {items.begin(), items.end()}};
  if (MUTATION("shard-feed-forgotten-on-send")) lead_->reports[asked.shard].item = ticket.item;
  question.reply.Send(codec::Encode(ticket));
}

void RootLeader::AnswerNow(Question& question) {
  const ShardList& list = machine_.list();
  const std::string encoded = list.version == question.list_version ? "" : codec::Encode(list);
  NowAnswer answer{question.below - 1,
                   machine_.users_changed(),
                   group_.store().compacted_revision(),
                   encoded,
                   {}};
  answer.items.reserve(list.shards.size());
  for (const Shard& shard : list.shards)
    answer.items.push_back(machine_.feeds().Newest(shard.group));
  if (auto shards = ShardsWith(question.leases)) {
    answer.knows_leases = true;
    answer.lease_shards = *std::move(shards);
  }
  const std::string skips = group_.store().System(mvcc::kSkipsRecord).value_or("");
  answer.skips = skips;
  question.reply.Send(codec::Encode(answer));
}

// Applied items are facts, so listeners need no confirmed leader.
void RootLeader::AnswerListeners() {
  const Feeds& feeds = machine_.feeds();
  for (auto at = lead_->listeners.begin(); at != lead_->listeners.end();) {
    auto& [shard, listener] = *at;
    if (feeds.Newest(shard) <= listener.after || !IsListed(shard)) {
      ++at;
      continue;
    }
    std::vector<std::string> items;
    feeds.Commands(shard, listener.after, INT64_MAX, kMostItemBytes, &items);
    if (items.empty()) {  // trimmed: the gate's copy has them in its log
      ++at;
      continue;
    }
    Ticket ticket;
    ticket.items.assign(items.begin(), items.end());
    listener.reply.Send(codec::Encode(ticket));
    at = lead_->listeners.erase(at);
  }
}

// ---- Duties

// A compaction takes a revision. If that counted, it would be the reason for the next one.
void RootLeader::ProposeDuty(std::string_view command, env::Time deadline, Done done) {
  const int64_t used = lead_ ? lead_->used : 0;
  Propose(command, deadline, std::move(done));
  if (lead_ && command.starts_with(static_cast<char>(command::Kind::kCompact))) lead_->used = used;
}

// The compactor subtracts the revisions to keep. It must not count back into a gap, because all
// history before the gap would go. So it sees no revision until enough have followed the gap.
int64_t RootLeader::newest_revision() const {
  const int64_t keep = group_.auto_compaction().keep_revisions;
  if (!CanDraw(0)) return keep > 0 ? 0 : group_.store().revision();
  return keep > lead_->used + 1 - lead_->since ? 0 : lead_->used;
}

void RootLeader::Tick() {
  env::Duration interval = election_timeout_ / kTicksInElectionTimeout;
  if (machine_.list().shards.empty()) interval = std::min(interval, kLongestTickOfNewRoot);
  tick_.After(interval, [this] { Tick(); });
  Reserve();
  // Their next questions bring new reports.
  for (auto at = lead_->listeners.begin(); at != lead_->listeners.end();) {
    const bool ends = std::exchange(at->second.old, true);
    if (ends) at->second.reply.Send(codec::Encode(Ticket()));
    at = ends ? lead_->listeners.erase(at) : std::next(at);
  }
  if (!CanDraw(1)) return;
  std::erase_if(lead_->reports, [this](const auto& each) { return !IsListed(each.first); });
  CreateShards();
  Trim();
  MoveHorizon();
  CheckQuota();
}

void RootLeader::CreateShards() {
  if (!machine_.list().shards.empty() || lead_->creating || group_.LacksUsers()) return;
  const std::vector<Shard> shards = FirstShards(group_.record());
  if (shards.empty()) return;
  lead_->creating = true;
  Propose(CreateCommand(shards), env::Time::Never(),
          [this, term = lead_->term](const Result<std::string>& created) {
            background::LogFailure("create the first shards", group_.name())(created);
            if (InTerm(term)) lead_->creating = false;
          });
}

void RootLeader::Trim() {
  std::vector<Position> positions;
  for (const auto& [shard, report] : lead_->reports) {
    if (report.item > machine_.feeds().Trimmed(shard)) positions.push_back({shard, report.item});
  }
  if (positions.empty()) return;
  Propose(TrimCommand(positions), executor_.Now() + election_timeout_,
          background::LogFailure("trim the feeds", group_.name()));
}

// It moves only for a part that is overdue, so healthy transactions cost no entry.
void RootLeader::MoveHorizon() {
  const int64_t horizon = lead_->horizon.Tick(lead_->next);
  const auto overdue = [&](const auto& each) {
    const int64_t part = each.second.oldest_part;
    return part != 0 && part < horizon && part >= machine_.horizon();
  };
  if (std::ranges::none_of(lead_->reports, overdue) || MUTATION("shard-no-horizon")) return;
  Propose(HorizonCommand(horizon), env::Time::Never(),
          background::LogFailure("drop overdue parts", group_.name()));
}

void RootLeader::CheckQuota() {
  const int64_t quota = group_.record().quota_bytes;
  if (quota <= 0 || group_.alarms().IsRaised(alarm::Type::kNoSpace)) return;
  uint64_t bytes = 0;
  for (const auto& [shard, report] : lead_->reports) bytes += report.bytes;
  if (bytes <= static_cast<uint64_t>(quota)) return;
  log::Warn("the shards together exceed the space quota; raising the NOSPACE alarm",
            {{"store", group_.name()}, {"bytes", bytes}, {"quota", quota}});
  Propose(alarm::RaiseCommand({alarm::Type::kNoSpace, self_}), env::Time::Never(),
          background::LogFailure("raise the alarm", group_.name()));
}

}  // namespace cairn::sharding
