#include "src/objects/ledger/ledger.h"

#include <algorithm>
#include <any>
#include <optional>
#include <utility>

#include "src/base/mutation.h"
#include "src/cluster/apply/common_commands.h"
#include "src/cluster/apply/context.h"
#include "src/objects/cipher/keys.h"
#include "src/objects/ledger/extent_table.h"
#include "src/objects/ledger/following.h"
#include "src/objects/ledger/key_table.h"
#include "src/objects/ledger/list_table.h"
#include "src/objects/ledger/new_extent.h"
#include "src/objects/ledger/node_table.h"
#include "src/objects/ledger/records.h"
#include "src/objects/ledger/segment_table.h"
#include "src/objects/ledger/session_table.h"
#include "src/objects/ledger/tokens.h"
#include "src/objects/stripe.h"
#include "src/store/lease/entries.h"

namespace cairn::objects {
namespace {

using LedgerCommand = pb::LedgerCommand;

Status Precondition(const char* why) {
  return {StatusCode::kFailedPrecondition, Reason::kOther, why};
}

bool ParseState(const mvcc::Store& store, pb::LedgerState* state) {
  const bool parsed = ParseRecord(store.System(kLedgerStateRecord).value_or(""), state);
  state->mutable_extents()->Resize(kMaxCopies + 1, 0);
  return parsed;
}

bool ParseNodes(const mvcc::Store& store, NodeRecords* nodes) {
  bool parsed = true;
  std::vector<pb::NodeRecord> records;
  store.VisitSystem(kLedgerNodePrefix, [&](std::string_view, std::string_view value) {
    parsed &= ParseRecord(value, &records.emplace_back());
  });
  *nodes = NodeRecords(std::move(records));
  return parsed;
}

}  // namespace

struct Ledger::Parts {
  Parts(pb::LedgerState state, NodeRecords records, lease::Lessor& leases, const mvcc::Store& files)
      : store(files), lessor(leases), txn(std::move(state)), nodes(txn, std::move(records)) {}

  Status Start(const LedgerCommand::Start& start) {
    if (start.store_id() == 0 || start.secret().empty()) return command::Malformed();
    if (txn.state().store_id() != 0) return OkStatus();
    pb::LedgerState& state = txn.ChangeState();
    state.set_store_id(start.store_id());
    state.set_secret(start.secret());
    state.set_cluster(start.cluster());
    state.set_awaits_machines(start.awaits_machines());
    if (start.has_coding()) *state.mutable_coding() = start.coding();
    pb::LedgerReply ignored;
    if (start.has_tokens()) (void)ChangeTokens(store, txn, start.tokens(), &ignored);
    return OkStatus();
  }

  Status Expire(Term term, std::string_view body) {
    const std::optional<lease::Expire> expire = lease::DecodeExpire(body);
    if (!expire) return command::Malformed();
    if (expire->term != term) return apply::OfAnotherTerm();
    for (const int64_t id : expire->ids) {
      if (!lessor.IsAbsent(id, expire->decided_at)) sessions.Close(SessionId(id));
    }
    return OkStatus();
  }

  Status CreateExtent(const LedgerCommand::CreateExtent& request, pb::LedgerReply* reply) {
    const Result<uint64_t> extent = sessions.CreateExtent(request);
    if (!extent.ok()) return extent.status();
    reply->set_extent(*extent);
    reply->set_usable_disks(CountUsableDisks(nodes.all()));
    reply->set_key(DataKeyOf(ReadWrappedKeys(store), *extent));
    DescribeChain(*extents.Find(*extent), nodes.all(), reply);
    return OkStatus();
  }

  bool is_encrypted() const { return txn.state().encrypted_from() != 0; }

  Status OpenSession(const LedgerCommand::OpenSession& request, pb::LedgerReply* reply) {
    if (is_encrypted() && !request.knows_encryption())
      return Precondition("the store is encrypted; upgrade this program");
    const Result<SessionId> session = sessions.Open(request);
    if (session.ok()) reply->set_session(session->value);
    if (is_encrypted()) *reply->mutable_keys() = ReadWrappedKeys(store);
    return session.status();
  }

  // The first key ends all sessions. So no plain extent gets another slice, and each writer learns
  // of the keys with its next session.
  Status AddKey(const pb::WrappedKeys& next) {
    const bool first = !is_encrypted();
    if (Status s = ApplyAddKey(store, txn, next); !s.ok() || !first) return s;
    std::vector<int64_t> ids = lessor.Ids();
    std::ranges::sort(ids);
    for (const int64_t id : ids) sessions.Close(SessionId(id));
    return OkStatus();
  }

  Status NoteHolder(const pb::KeyHolder& holder) {
    if (is_encrypted() && lessor.Find(static_cast<int64_t>(holder.session())))
      txn.raw().SetSystem(KeyHolderRecord(SessionId(holder.session())), holder.SerializeAsString());
    return OkStatus();
  }

  Status Purge(const LedgerCommand::Purge& purge) {
    if (!MayPurge(txn.state(), ClusterId(purge.cluster()))) {
      return Precondition("nothing is freed until `cairn objects resume`");
    }
    lists.Purge(purge.trash_end());
    return OkStatus();
  }

  void Scrubbed(const pb::ScrubRecord& now) {
    const pb::ScrubRecord& known = txn.state().scrub();
    const bool goes_on = now.pass() == known.pass() && known.next() != 0 &&
                         (now.next() == 0 || now.next() > known.next());
    if (now.pass() <= known.pass() && !goes_on) return;
    *txn.ChangeState().mutable_scrub() = now;
    if (now.next() == 0) nodes.HalveFaults();
  }

  // The commands that may be refused.
  Status Do(const LedgerCommand& command, pb::LedgerReply* reply) {
    if (command.has_start()) return Start(command.start());
    if (txn.state().store_id() == 0)
      return Precondition("the store `files` is not initialized yet");
    if (command.has_register_node()) return nodes.Register(command.register_node());
    if (command.has_create_extent()) return CreateExtent(command.create_extent(), reply);
    if (command.has_tokens()) return ChangeTokens(store, txn, command.tokens(), reply);
    if (command.has_pin()) return sessions.Pin(command.pin());
    if (command.has_claim()) return segments.Claim(command.claim(), reply);
    if (command.has_disclaim()) return segments.Disclaim(command.disclaim());
    if (command.has_reclaim()) return segments.Reclaim(command.reclaim());
    if (command.has_purge()) return Purge(command.purge());
    if (command.has_recode()) return extents.Recode(command.recode(), reply);
    if (command.has_open_session()) return OpenSession(command.open_session(), reply);
    if (command.has_add_key()) return AddKey(command.add_key());
    if (command.has_note_holder()) return NoteHolder(command.note_holder());
    if (command.has_begin_copy()) {
      const Result<uint32_t> generation = extents.BeginCopy(command.begin_copy());
      if (generation.ok()) reply->set_generation(*generation);
      return generation.status();
    }
    return Note(command) ? OkStatus() : command::Unknown();
  }

  // The others. They do nothing if they come too late.
  bool Note(const LedgerCommand& command) {
    if (command.has_resume()) {
      txn.ChangeState().set_cluster(command.resume().cluster());
      if (command.resume().cluster() == 0) txn.ChangeState().clear_old_disks_marked_by();
    } else if (command.has_hold()) {
      lists.Hold(command.hold());
    } else if (command.has_seal()) {
      extents.Seal(command.seal());
    } else if (command.has_release()) {
      const SessionId session(command.release().session());
      for (const uint64_t handle : command.release().handles()) sessions.Release({session, handle});
    } else if (command.has_damage()) {
      extents.Damage(command.damage());
    } else if (command.has_loss()) {
      extents.NoteLoss(command.loss());
    } else if (command.has_update_disks()) {
      nodes.Update(command.update_disks());
    } else if (command.has_drain()) {
      nodes.Drain(command.drain());
    } else if (command.has_scrubbed()) {
      Scrubbed(command.scrubbed());
    } else if (command.has_survey()) {
      extents.Survey(command.survey());
    } else if (command.has_end_copy()) {
      extents.EndCopy(command.end_copy());
    } else if (command.has_collected()) {
      for (const auto& item : command.collected().items()) extents.Collected(item);
    } else if (command.has_end_awaiting()) {
      txn.ChangeState().set_awaits_machines(false);
    } else if (command.has_refuse_twins()) {
      txn.ChangeState().set_refuses_twins(true);
    } else if (command.has_share_machines()) {
      nodes.ShareMachines();
    } else if (command.has_mark_old_disks()) {
      nodes.MarkOldDisks(command.mark_old_disks());
    } else if (command.has_old_disk_read()) {
      nodes.NoteOldDiskRead(command.old_disk_read());
    } else if (command.has_coding()) {
      *txn.ChangeState().mutable_coding() = command.coding();
    } else if (command.has_saved()) {
      lists.Saved(command.saved());
    } else {
      return false;
    }
    return true;
  }

  const mvcc::Store& store;
  lease::Lessor& lessor;
  LedgerTxn txn;
  NodeTable nodes;
  ExtentTable extents{txn, nodes};
  ListTable lists{txn, extents};
  SessionTable sessions{txn, lessor, extents, lists};
  SegmentTable segments{txn, extents, lists, sessions};
};

Result<std::unique_ptr<Ledger>> Ledger::Open(mvcc::Store& store, lease::Lessor& lessor) {
  pb::LedgerState state;
  NodeRecords nodes;
  if (!ParseState(store, &state) || !ParseNodes(store, &nodes)) return DamagedLedger();
  pb::WrappedKeys keys;
  if (!ParseRecord(store.System(kLedgerKeysRecord).value_or(""), &keys) ||
      keys.keys().empty() != (state.encrypted_from() == 0)) {
    return DamagedLedger();
  }
  auto parts = std::make_unique<Parts>(std::move(state), std::move(nodes), lessor, store);
  store.set_parsed(parts->nodes.Share());
  return std::unique_ptr<Ledger>(new Ledger(std::move(parts)));
}

Ledger::Ledger(std::unique_ptr<Parts> parts) : parts_(std::move(parts)) {}
Ledger::~Ledger() = default;

Result<std::string> Ledger::Apply(apply::Context& context, command::Kind kind,
                                  std::string_view body) {
  if (kind == kFollowCommand) {
    Begin(context.txn());
    Result<std::string> reply =
        Following(context.store(), parts_->txn, parts_->extents, parts_->sessions, parts_->lessor)
            .Apply(body);
    context.store_failure = End();
    return reply;
  }
  LedgerCommand command;
  if (kind == kLedgerCommand && !ParseRecord(body, &command)) return command::Malformed();
  pb::LedgerReply reply;
  Begin(context.txn());
  const Status status = kind == kLedgerCommand ? parts_->Do(command, &reply)
                                               : parts_->Expire(context.entry().term, body);
  context.store_failure = End();
  if (!status.ok()) return status;
  return context.reply_wanted ? reply.SerializeAsString() : std::string();
}

void Ledger::Begin(mvcc::WriteTxn& txn) { parts_->txn.Begin(txn); }

Status Ledger::End() {
  parts_->extents.Save();
  parts_->nodes.Save();
  return parts_->txn.End();
}

bool Ledger::is_encrypted() const { return parts_->is_encrypted(); }

Status Ledger::MayName(SessionId session, std::span<const Slice> slices) {
  return parts_->sessions.MayName(session, slices);
}

void Ledger::Add(std::span<const Slice> slices, pb::SliceList* to) {
  parts_->lists.Add(slices, to);
}

Result<uint64_t> Ledger::Copy(const pb::SliceList& from, ListRange range, size_t max_slices,
                              pb::SliceList* to) {
  return parts_->lists.Copy(from, range, max_slices, to);
}

void Ledger::Drop(const pb::SliceList& list, bool copied) { parts_->lists.Drop(list, copied); }

Result<pb::SliceList> Ledger::FindDraft(Handle handle) {
  return parts_->sessions.FindDraft(handle);
}

void Ledger::SaveDraft(Handle handle, const pb::SliceList& list) {
  parts_->sessions.SaveDraft(handle, list);
}

void Ledger::TakeDraft(Handle handle) { parts_->sessions.TakeDraft(handle); }

// Open has checked these records.
pb::LedgerState ReadLedgerState(const mvcc::Store& store) {
  pb::LedgerState state;
  ParseState(store, &state);
  return state;
}

NodeRecords ReadNodes(const mvcc::Store& store) {
  const auto* shared = std::any_cast<std::weak_ptr<const NodeRecords>>(&store.parsed());
  if (const auto table = shared != nullptr ? shared->lock() : nullptr) return *table;
  NodeRecords nodes;
  ParseNodes(store, &nodes);
  return nodes;
}

bool IsFrozen(const pb::LedgerState& state, ClusterId cluster) {
  return state.cluster() != cluster.value && !MUTATION("objects-collector-after-restore");
}

bool MayPurge(const pb::LedgerState& state, ClusterId cluster) {
  return !IsFrozen(state, cluster) || !state.holds().empty();
}

std::string EncodeCommand(const pb::LedgerCommand& command) {
  std::string bytes(1, static_cast<char>(kLedgerCommand));
  CHECK(command.AppendToString(&bytes), "a message is below 2 GiB");
  return bytes;
}

Result<pb::LedgerReply> DecodeLedgerReply(const Result<std::string>& bytes) {
  if (!bytes.ok()) return bytes.status();
  pb::LedgerReply reply;
  if (!ParseRecord(*bytes, &reply)) return DamagedLedger();
  return reply;
}

pb::LedgerCommand DamageCommand(CopyId copy, DiskId disk) {
  pb::LedgerCommand command;
  pb::LedgerCommand::Damage& damage = *command.mutable_damage();
  damage.set_extent(copy.extent.number);
  damage.set_random(copy.extent.random);
  damage.set_disk(disk.value);
  damage.set_generation(copy.generation);
  damage.set_of_fragment(IsFragment(copy.generation));
  damage.set_knows_packing(damage.of_fragment());
  return command;
}

}  // namespace cairn::objects
