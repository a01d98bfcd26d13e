// The C interface to the core.
#include <algorithm>
#include <array>
#include <deque>
#include <map>
#include <span>
#include <utility>

#include "cairn/core.h"
#include "src/library/c_common.h"

namespace cairn::library {
namespace {

static_assert(CAIRN_CONF_CAPACITY == 2 * raft::conf_change::kMaxMembers);
static_assert(raft::EntryType{CAIRN_ENTRY_CONF} == raft::EntryType::kConfChange);
static_assert(raft::ConfChangeKind{CAIRN_REMOVE} == raft::ConfChangeKind::kRemove);

constexpr std::array<std::pair<uint8_t, std::vector<NodeId> raft::ConfState::*>, 4> kRoles = {{
    {CAIRN_VOTER, &raft::ConfState::voters},
    {CAIRN_OUTGOING_VOTER, &raft::ConfState::voters_outgoing},
    {CAIRN_LEARNER, &raft::ConfState::learners},
    {CAIRN_NEXT_LEARNER, &raft::ConfState::learners_next},
}};

Status Wrong(std::string why) { return {StatusCode::kInvalidArgument, std::move(why)}; }

cairn_outcome ReportStatus(const Status& status, cairn_buffer* out) {
  cairn_outcome outcome = status.ok() ? CAIRN_OK : CAIRN_REFUSED;
  if (status.code() == StatusCode::kInvalidArgument) outcome = CAIRN_INVALID;
  if (status.code() == StatusCode::kResourceExhausted) outcome = CAIRN_BUSY;
  return Report(outcome, status.message(), out);
}

cairn_entry_id ToC(raft::EntryId id) { return {id.term.value, id.index.value}; }
raft::EntryId FromC(cairn_entry_id id) { return {Term(id.term), LogIndex(id.index)}; }

raft::Entry FromC(const cairn_entry& entry) {
  return {Term(entry.id.term), LogIndex(entry.id.index), static_cast<raft::EntryType>(entry.type),
          SharedBytes::Copy(ViewOf(entry.data, entry.size))};
}

cairn_conf ToC(const raft::ConfState& from) {
  std::map<NodeId, uint8_t> members;
  for (const auto& [role, list] : kRoles) {
    for (const NodeId id : from.*list) members[id] |= role;
  }
  CHECK_LE(members.size(), size_t{CAIRN_CONF_CAPACITY});
  cairn_conf conf{};
  conf.auto_leave = from.auto_leave;
  for (const auto& [id, roles] : members) {
    conf.ids[conf.count] = id.value;
    conf.roles[conf.count++] = roles;
  }
  return conf;
}

Result<raft::ConfState> FromC(const cairn_conf& from) {
  if (from.count > CAIRN_CONF_CAPACITY) return Wrong("conf has more than CAIRN_MAX_MEMBERS");
  if (std::count(from.roles, from.roles + from.count, 0) > 0) {
    return Wrong("a member in conf has no role");
  }
  raft::ConfState conf;
  conf.auto_leave = from.auto_leave != 0;
  for (const auto& [role, list] : kRoles) {
    for (uint32_t i = 0; i < from.count; ++i) {
      if ((from.roles[i] & role) != 0) (conf.*list).emplace_back(from.ids[i]);
    }
    std::ranges::sort(conf.*list);
  }
  if (raft::conf_change::IsValid(conf)) return conf;
  return Wrong("conf needs a voter, different ids above 0, and roles that fit together");
}

Result<raft::Config> ConfigOf(const cairn_core_options& options) {
  raft::Config config;
  config.id = NodeId(options.id);
  // Nodes with the same timeouts would split every vote.
  config.seed = options.seed != 0 ? options.seed : options.id;
  config.heartbeat_ticks = std::max(options.heartbeat_ticks, 1u);
  config.election_ticks =
      options.election_ticks != 0 ? options.election_ticks : 10 * config.heartbeat_ticks;
  config.election_spread_ticks = config.election_ticks;
  if (config.id == kNobody) return Wrong("0 is not an id: ids begin with 1");
  if (config.election_ticks <= config.heartbeat_ticks) {
    return Wrong("election_ticks must be greater than heartbeat_ticks");
  }
  return config;
}

Result<raft::Restored> RestoredOf(const cairn_core_options& options) {
  auto conf = FromC(options.conf);
  if (!conf.ok()) return conf.status();
  const cairn_hard_state& hard = options.hard_state;
  raft::EntryId last = FromC(options.base);
  raft::Restored restored{.hard_state = {Term(hard.term), NodeId(hard.vote), LogIndex(hard.commit)},
                          .conf = *std::move(conf),
                          .log = {last, last.index + options.entry_count, {}},
                          .applied = LogIndex(options.applied),
                          .plea = options.plea};
  for (const cairn_entry& entry : std::span(options.entries, options.entry_count)) {
    const raft::EntryId id = FromC(entry.id);
    if (id.index != last.index.Next() || id.term < last.term) {
      return Wrong("entries must follow base without a gap, and their terms must not fall");
    }
    std::vector<raft::TermRun>& runs = restored.log.runs;
    if (runs.empty() || id.term != last.term) runs.push_back({id.term, id.index});
    last = id;
    if (entry.type != CAIRN_ENTRY_CONF || id.index <= restored.applied) continue;
    restored.conf_entries.push_back(FromC(entry));
    const auto change = raft::conf_change::Decode(restored.conf_entries.back().data);
    if (!change.ok()) return change.status();
  }
  if (restored.applied < restored.log.base.index || restored.applied > last.index) {
    return Wrong("applied must be between base and the last entry");
  }
  if (restored.hard_state.term < last.term) return Wrong("hard_state is older than the last entry");
  return restored;
}

cairn_outcome ReportEntry(const Result<raft::EntryId>& made, cairn_entry_id* id,
                          cairn_buffer* out) {
  if (made.ok()) *id = ToC(*made);
  return ReportStatus(made.status(), out);
}

}  // namespace

// A Ready as C sees it, with everything that it points to.
class ReadyView {
 public:
  explicit ReadyView(raft::Ready ready) : ready_(std::move(ready)) {
    view_.promises_lost = ready_.promises_lost;
    view_.readmitted = ready_.readmitted;
    if (ready_.conf) view_.conf = &(conf_ = ToC(*ready_.conf));
    if (ready_.persist) ShowWrite(*ready_.persist);
    if (const auto& fetch = ready_.fetch) {
      view_.fetch = &(fetch_ = {ToC(fetch->snapshot.last), ToC(fetch->snapshot.conf)});
      view_.fetch_from = fetch->from.value;
    }
    Show(ready_.messages, messages_, view_.messages, view_.message_count);
    Show(ready_.committed, committed_, view_.committed, view_.committed_count);
    Show(ready_.reads, reads_, view_.reads, view_.read_count);
    Show(ready_.dropped_reads, dropped_, view_.dropped_reads, view_.dropped_read_count);
    Show(ready_.log_reads, log_reads_, view_.log_reads, view_.log_read_count);
    Show(ready_.snapshot_requests, behind_, view_.snapshot_requests, view_.snapshot_request_count);
  }
  ReadyView(const ReadyView&) = delete;
  ReadyView& operator=(const ReadyView&) = delete;

  const cairn_ready* view() const { return &view_; }

 private:
  void ShowWrite(const raft::Persist& persist) {
    view_.write = &write_;
    write_.id = persist.id.value;
    write_.term = persist.term.value;
    write_.must_sync = persist.must_sync;
    if (const auto& hard = persist.hard_state) {
      write_.hard_state = &(hard_state_ = {hard->term.value, hard->vote.value, hard->commit.value});
    }
    if (persist.reset) write_.reset = &(reset_ = ToC(*persist.reset));
    Show(persist.entries, written_, write_.entries, write_.entry_count);
    Show(persist.messages, promises_, write_.messages, write_.message_count);
  }

  template <class List, class T>
  void Show(const List& list, std::vector<T>& storage, const T*& items, size_t& count) {
    for (const auto& item : list) storage.push_back(Item(item));
    items = storage.data();
    count = storage.size();
  }

  cairn_message Item(const raft::Message& message) {
    raft::EncodedMessage encoded = raft::Encode(kFirstGroup, message);
    std::string& bytes = encoded_.emplace_back(std::move(encoded.head));
    for (const SharedBytes& piece : encoded.body) bytes += piece.view();
    return {message.to.value, bytes.data(), bytes.size()};
  }
  // Never a null pointer, which memcpy would not take.
  static cairn_entry Item(const raft::Entry& entry) {
    return {ToC(entry.id()), static_cast<int32_t>(entry.type),
            entry.data.empty() ? "" : entry.data.data(), entry.data.size()};
  }
  static cairn_read Item(const raft::ReadState& read) { return {read.id.value, read.index.value}; }
  static cairn_log_read Item(const raft::LogRead& read) {
    return {read.id, read.first.value, read.last.value, read.max_bytes};
  }
  static uint64_t Item(raft::ReadId id) { return id.value; }
  static uint64_t Item(NodeId id) { return id.value; }

  const raft::Ready ready_;
  cairn_ready view_{};
  cairn_write write_{};
  cairn_hard_state hard_state_{};
  cairn_entry_id reset_{};
  cairn_conf conf_{};
  cairn_snapshot fetch_{};
  std::deque<std::string> encoded_;
  std::vector<cairn_message> messages_, promises_;
  std::vector<cairn_entry> committed_, written_;
  std::vector<cairn_read> reads_;
  std::vector<cairn_log_read> log_reads_;
  std::vector<uint64_t> dropped_, behind_;
};

}  // namespace cairn::library

namespace library = cairn::library;
namespace raft = cairn::raft;
using cairn::LogIndex;
using cairn::NodeId;
using cairn::SharedBytes;

struct cairn_core {
  cairn_core(const raft::Config& config, const raft::Restored& restored) : raw(config, restored) {}

  raft::RawNode raw;
  std::optional<library::ReadyView> ready;
  cairn_core_info info{};
  std::vector<cairn_peer> peers;
};

cairn_outcome cairn_core_new(const cairn_core_options* options, cairn_core** core,
                             cairn_buffer* out) noexcept {
  *core = nullptr;
  if (library::CheckStruct(options, options->struct_size, sizeof *options, out) != CAIRN_OK) {
    return CAIRN_INVALID;
  }
  const auto config = library::ConfigOf(*options);
  if (!config.ok()) return library::ReportStatus(config.status(), out);
  const auto restored = library::RestoredOf(*options);
  if (restored.ok()) *core = std::make_unique<cairn_core>(*config, *restored).release();
  return library::ReportStatus(restored.status(), out);
}

void cairn_core_free(cairn_core* core) noexcept { delete core; }

void cairn_core_tick(cairn_core* core) noexcept { core->raw.Step(raft::Tick{}); }

cairn_outcome cairn_core_receive(cairn_core* core, const void* message, size_t size,
                                 cairn_buffer* out) noexcept {
  auto decoded = raft::Decode(SharedBytes::Copy(library::ViewOf(message, size)));
  if (decoded.ok()) core->raw.Step(std::move(decoded->message));
  return library::ReportStatus(decoded.status(), out);
}

cairn_outcome cairn_core_propose(cairn_core* core, const void* command, size_t size,
                                 cairn_entry_id* id, cairn_buffer* out) noexcept {
  const auto made = core->raw.Propose(SharedBytes::Copy(library::ViewOf(command, size)));
  return library::ReportEntry(made, id, out);
}

cairn_outcome cairn_core_change_members(cairn_core* core, const cairn_change* changes, size_t count,
                                        cairn_entry_id* id, cairn_buffer* out) noexcept {
  raft::ConfProposal proposal;
  for (const cairn_change& change : std::span(changes, count)) {
    if (change.kind < CAIRN_ADD_VOTER || change.kind > CAIRN_REMOVE) {
      return library::Report(CAIRN_INVALID, "a change has an unknown kind", out);
    }
    proposal.changes.push_back({static_cast<raft::ConfChangeKind>(change.kind), NodeId(change.id)});
  }
  return library::ReportEntry(core->raw.ProposeConfChange(proposal), id, out);
}

void cairn_core_read(cairn_core* core, uint64_t id) noexcept {
  core->raw.Step(raft::ReadRequest{raft::ReadId(id)});
}

void cairn_core_campaign(cairn_core* core) noexcept { core->raw.Step(raft::Campaign{}); }

void cairn_core_transfer_leadership(cairn_core* core, uint64_t to) noexcept {
  core->raw.Step(raft::TransferLeadership{NodeId(to)});
}

const cairn_ready* cairn_core_ready(cairn_core* core) noexcept {
  core->ready.reset();
  return core->raw.HasReady() ? core->ready.emplace(core->raw.TakeReady()).view() : nullptr;
}

void cairn_core_appended(cairn_core* core, uint64_t write_id, uint64_t term) noexcept {
  core->raw.Step(raft::Appended{raft::WriteId(write_id), cairn::Term(term)});
}

void cairn_core_applied(cairn_core* core, uint64_t index) noexcept {
  core->raw.Step(raft::Applied{LogIndex(index)});
}

void cairn_core_log_read_done(cairn_core* core, uint64_t id, const cairn_entry* entries,
                              size_t count) noexcept {
  raft::LogReadDone done{id, {}};
  for (const cairn_entry& entry : std::span(entries, count)) {
    done.entries.push_back(library::FromC(entry));
  }
  core->raw.Step(std::move(done));
}

void cairn_core_compact(cairn_core* core, uint64_t index) noexcept {
  core->raw.Compact(LogIndex(index));
}

cairn_outcome cairn_core_offer_snapshot(cairn_core* core, uint64_t to,
                                        const cairn_snapshot* snapshot,
                                        cairn_buffer* out) noexcept {
  const auto conf = library::FromC(snapshot->conf);
  if (conf.ok()) {
    core->raw.Step(raft::SnapshotOffer{NodeId(to), {library::FromC(snapshot->last), *conf}});
  }
  return library::ReportStatus(conf.status(), out);
}

cairn_outcome cairn_core_install(cairn_core* core, const cairn_snapshot* snapshot,
                                 cairn_buffer* out) noexcept {
  const auto conf = library::FromC(snapshot->conf);
  if (conf.ok() && !core->raw.Install({library::FromC(snapshot->last), *conf})) {
    return library::Report(CAIRN_REFUSED, "the snapshot is not needed any more", out);
  }
  return library::ReportStatus(conf.status(), out);
}

void cairn_core_snapshot_failed(cairn_core* core, uint64_t to, uint64_t index) noexcept {
  core->raw.Step(raft::SnapshotFailed{NodeId(to), LogIndex(index)});
}

const cairn_core_info* cairn_core_inspect(cairn_core* core) noexcept {
  const raft::NodeStatus status = core->raw.status();
  core->peers.clear();
  for (const raft::PeerStatus& peer : status.peers) {
    core->peers.push_back(
        {peer.id.value, peer.match.value, peer.recent_active, peer.needs_snapshot});
  }
  core->info = {.leader = status.leader.value,
                .term = status.term.value,
                .first_index = status.first_index.value,
                .last_index = status.last_index.value,
                .commit_index = status.commit_index.value,
                .applied_index = status.applied_index.value,
                .peers = core->peers.data(),
                .peer_count = core->peers.size(),
                .conf = library::ToC(status.conf)};
  return &core->info;
}

cairn_outcome cairn_entry_conf(const cairn_entry* entry, cairn_conf* conf,
                               cairn_buffer* out) noexcept {
  if (entry->type != CAIRN_ENTRY_CONF) {
    return library::Report(CAIRN_INVALID, "the entry holds no configuration", out);
  }
  const auto change = raft::conf_change::Decode(library::FromC(*entry).data);
  if (change.ok()) *conf = library::ToC(change->conf);
  return library::ReportStatus(change.status(), out);
}
