// A replicated map on Cairn's Raft core. Copy what you need; docs/using/library.md#the-raft-core
// explains it.
//
//   State     the result of the log's entries: a map, and the members of the group
//   Log       a node's file: a state, and everything written since
//   Node      one node; HandleReady is the loop that every user of RawNode writes
//   Cluster   the nodes in one process, with a queue as the network and turns as time
//   Story     what happens; if something does not work, the program exits with status 1
//
// In a real program each node is a process. Messages go over sockets (src/raft/codec.h encodes
// them) and ticks come from a timer. State and Node stay as they are.
#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include <algorithm>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <functional>
#include <iterator>
#include <map>
#include <optional>
#include <random>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "cairn/core.h"

namespace {

namespace raft = cairn::raft;
using cairn::LogIndex;
using cairn::NodeId;
using cairn::Term;

void Must(bool holds, const std::string& what) {
  if (holds) return;
  std::fprintf(stderr, "failed: %s\n", what.c_str());
  std::exit(1);
}

// ---- State ----

struct State {
  raft::Snapshot at;  // the last applied entry, and the members as of that entry
  std::map<std::string, std::string> map;

  // A command is "key=value".
  void Apply(const raft::Entry& entry) {
    at.last = entry.id();
    if (entry.type == raft::EntryType::kConfChange) {
      at.conf = raft::conf_change::Decode(entry.data)->conf;
    } else if (entry.type == raft::EntryType::kNormal) {
      const std::string_view command = entry.data.view();
      const size_t equals = command.find('=');
      map[std::string(command.substr(0, equals))] = command.substr(equals + 1);
    }
  }

  void Write(cairn::WireWriter& to) const {
    to.Varint(at.last.term.value);
    to.Varint(at.last.index.value);
    raft::conf_change::PutConfState(to, at.conf);
    to.Varint(map.size());
    for (const auto& [key, value] : map) {
      to.String(key);
      to.String(value);
    }
  }

  static State Read(cairn::WireReader& from) {
    State state;
    state.at.last.term = Term(from.Varint());
    state.at.last.index = LogIndex(from.Varint());
    state.at.conf = raft::conf_change::ReadConfState(from).value();
    for (uint64_t left = from.Varint(); left > 0; --left) {
      const std::string key(from.String());
      state.map[key] = from.String();
    }
    return state;
  }

  friend bool operator==(const State&, const State&) = default;
};

// ---- Log ----

uint32_t Crc32(std::string_view bytes) {
  uint32_t crc = ~0u;
  for (const char byte : bytes) {
    crc ^= static_cast<uint8_t>(byte);
    for (int bit = 0; bit < 8; ++bit) crc = crc >> 1 ^ ((crc & 1) != 0 ? 0xedb88320u : 0u);
  }
  return ~crc;
}

// Empty if the record is broken.
std::string_view ReadRecord(cairn::WireReader& from) {
  const uint32_t checksum = from.U32();
  const std::string_view record = from.String();
  return Crc32(record) == checksum ? record : std::string_view();
}

int Open(const std::string& path, int flags) {
  const int fd = ::open(path.c_str(), flags | O_CLOEXEC, 0644);
  Must(fd >= 0, "open " + path);
  return fd;
}

// If the disk fails, the process ends, here and below. Nobody knows what the disk holds then, and a
// second fsync may wrongly report success.
void Sync(int fd) { Must(::fsync(fd) == 0, "fsync"); }

// Only one process may use a log at a time. The lock is a separate file, because Log::Replace
// replaces the log's file.
int Lock(const std::string& path) {
  const int fd = Open(path + ".lock", O_RDWR | O_CREAT);
  Must(::flock(fd, LOCK_EX | LOCK_NB) == 0, path + " is in use");
  return fd;
}

// A file of records with checksums. They hold the hard state and entries; the first record also
// holds the state that the entries continue. All entries are also in memory. A longer log would
// store their positions instead.
class Log {
 public:
  // Only for an operator who sets up a new node. Never call this when a node starts and finds no
  // file: a node that lost its file would forget its promises to others.
  static void Create(const std::string& path, const State& first) {
    Log log;
    log.path_ = path;
    log.lock_ = Lock(path);
    Must(!std::filesystem::exists(path), path + " exists already");
    log.base_ = first;
    log.Replace();
  }

  explicit Log(const std::string& path)
      : path_(path), lock_(Lock(path)), fd_(Open(path, O_RDWR | O_APPEND)) {
    std::ifstream in(path, std::ios::binary);
    const std::string file(std::istreambuf_iterator<char>(in), {});
    cairn::WireReader from(file);
    size_t whole = 0;
    for (;;) {
      const std::string_view record = ReadRecord(from);
      if (record.empty()) break;
      TakeRecord(record, /*first=*/whole == 0);
      whole = file.size() - from.rest().size();
    }
    Must(whole > 0, path + " is no log");
    // A whole record after a broken one means damage, and a cut would drop acknowledged entries.
    // The broken record's length may be wrong too, so the next one can begin anywhere.
    for (size_t at = whole + 1; at < file.size(); ++at) {
      cairn::WireReader later(std::string_view(file).substr(at));
      Must(ReadRecord(later).empty(), path + " is damaged; replace this node");
    }
    // A power failure leaves part of the last write, which nobody has acknowledged. Complete
    // records count from now on, so they must be durable, whether or not they were synced before
    // the restart.
    Must(::ftruncate(fd_, static_cast<off_t>(whole)) == 0, "ftruncate");
    Sync(fd_);
  }
  Log(const Log&) = delete;
  Log& operator=(const Log&) = delete;
  ~Log() {
    ::close(fd_);
    ::close(lock_);
  }

  const State& base() const { return base_; }

  // The state from which a RawNode starts.
  raft::Restored Restored() const {
    raft::Restored restored;
    restored.hard_state = hard_state_;
    restored.conf = base_.at.conf;
    restored.applied = base_.at.last.index;
    restored.log.base = base_.at.last;
    restored.log.last = base_.at.last.index + entries_.size();
    for (const raft::Entry& entry : entries_) {
      std::vector<raft::TermRun>& runs = restored.log.runs;
      if (runs.empty() || runs.back().term != entry.term) runs.push_back({entry.term, entry.index});
      if (entry.type == raft::EntryType::kConfChange) restored.conf_entries.push_back(entry);
    }
    return restored;
  }

  // The write is durable when this returns. `state` is the snapshot's state if the log restarts
  // after a snapshot.
  void Write(const raft::Persist& write, const State& state) {
    if (write.hard_state.has_value()) hard_state_ = *write.hard_state;
    if (write.reset.has_value()) {
      base_ = state;
      entries_.clear();
    }
    if (!write.entries.empty()) entries_.resize(PlaceOf(write.entries.front().index));
    const size_t kept = entries_.size();
    entries_.insert(entries_.end(), write.entries.begin(), write.entries.end());
    if (write.reset.has_value()) return Replace();
    AppendRecord(fd_, /*first=*/false, kept);
    if (write.must_sync) Sync(fd_);
  }

  std::vector<raft::Entry> Read(const raft::LogRead& read) const {
    std::vector<raft::Entry> found;
    size_t bytes = 0;
    for (LogIndex i = read.first; i <= read.last && bytes < read.max_bytes; i = i.Next()) {
      found.push_back(entries_.at(PlaceOf(i)));
      bytes += found.back().data.size();
    }
    return found;
  }

  // From now on the log starts after `state`.
  void Compact(const State& state) {
    const auto gone = static_cast<std::ptrdiff_t>(PlaceOf(state.at.last.index.Next()));
    entries_.erase(entries_.begin(), entries_.begin() + gone);
    base_ = state;
    Replace();
  }

 private:
  Log() = default;

  size_t PlaceOf(LogIndex index) const { return index - base_.at.last.index.Next(); }

  // Writes everything to a new file, which then replaces the old one. After a crash there is one or
  // the other.
  void Replace() {
    const std::string next = path_ + ".new";
    const int fd = Open(next, O_RDWR | O_APPEND | O_CREAT | O_TRUNC);
    AppendRecord(fd, /*first=*/true, 0);
    Sync(fd);
    Must(::rename(next.c_str(), path_.c_str()) == 0, "rename " + next);
    const int folder = Open(std::filesystem::path(path_).parent_path(), O_RDONLY);
    Sync(folder);
    ::close(folder);
    if (fd_ >= 0) ::close(fd_);
    fd_ = fd;
  }

  // Appends a record with the entries from position `from` on.
  void AppendRecord(int fd, bool first, size_t from) const {
    std::string record;
    cairn::WireWriter to(&record);
    to.Varint(hard_state_.term.value);
    to.Varint(hard_state_.vote.value);
    to.Varint(hard_state_.commit.value);
    to.Varint(hard_state_.vote_promise);
    if (first) base_.Write(to);
    for (size_t i = from; i < entries_.size(); ++i) {
      to.Varint(entries_[i].term.value);
      to.Varint(entries_[i].index.value);
      to.U8(static_cast<uint8_t>(entries_[i].type));
      to.String(entries_[i].data.view());
    }
    std::string bytes;
    cairn::WireWriter framed(&bytes);
    framed.U32(Crc32(record));
    framed.String(record);
    Must(::write(fd, bytes.data(), bytes.size()) == static_cast<ssize_t>(bytes.size()), "write");
  }

  void TakeRecord(std::string_view record, bool first) {
    cairn::WireReader from(record);
    hard_state_.term = Term(from.Varint());
    hard_state_.vote = NodeId(from.Varint());
    hard_state_.commit = LogIndex(from.Varint());
    hard_state_.vote_promise = from.Varint();
    if (first) base_ = State::Read(from);
    while (!from.rest().empty()) {
      raft::Entry entry;
      entry.term = Term(from.Varint());
      entry.index = LogIndex(from.Varint());
      entry.type = static_cast<raft::EntryType>(from.U8());
      entry.data = cairn::SharedBytes::Copy(from.String());
      entries_.resize(PlaceOf(entry.index));
      entries_.push_back(std::move(entry));
    }
  }

  std::string path_;
  int lock_ = -1;
  int fd_ = -1;
  raft::HardState hard_state_;
  State base_;
  std::vector<raft::Entry> entries_;  // those after base_
};

// ---- Node ----

raft::Config ConfigOf(NodeId id) {
  raft::Config config;
  config.id = id;
  config.election_ticks = 10;
  config.election_spread_ticks = 10;
  config.heartbeat_ticks = 1;
  config.seed = id.value;
  return config;
}

class Node {
 public:
  using Reader = std::function<void(const State&)>;

  Node(NodeId id, const std::string& path, std::vector<raft::Message>* network)
      : id_(id),
        network_(network),
        log_(path),
        state_(log_.base()),
        raw_(ConfigOf(id), log_.Restored()),
        // An answer to a read from before a restart may still arrive. It must not match a new read.
        last_read_(uint64_t{std::random_device()()} << 32) {}

  raft::RawNode& raw() { return raw_; }
  const State& state() const { return state_; }
  const Log& log() const { return log_; }
  const std::optional<raft::SnapshotFetch>& fetch() const { return fetch_; }

  // Whether the entry is committed and applied here. If another entry has its index, it never will
  // be.
  bool Has(raft::EntryId id) const {
    return id.index <= state_.at.last.index && raw_.TermAt(id.index) == id.term;
  }

  void Tick() {
    raw_.Step(raft::Tick{});
    for (Reader& reader : std::exchange(dropped_, {})) Read(std::move(reader));
  }

  // `reader` gets a state that includes everything acknowledged anywhere before this call.
  void Read(Reader reader) {
    last_read_ = raft::ReadId(last_read_.value + 1);
    readers_[last_read_] = std::move(reader);
    raw_.Step(raft::ReadRequest{last_read_});
  }

  void HandleReady() {
    while (raw_.HasReady()) {
      raft::Ready ready = raw_.TakeReady();
      Must(!ready.promises_lost, "the disk has lost what this node had acknowledged");
      // These promise nothing about our disk, so the others can write while we do.
      Send(ready.messages);
      // What these promise is true only when the write is durable.
      if (ready.persist.has_value()) {
        log_.Write(*ready.persist, state_);
        Send(ready.persist->messages);
        raw_.Step(raft::Appended{ready.persist->id, ready.persist->term});
      }
      for (const raft::Entry& entry : ready.committed) state_.Apply(entry);
      if (!ready.committed.empty()) raw_.Step(raft::Applied{state_.at.last.index});
      // A read waits until everything up to its index is applied.
      for (const raft::ReadState& read : ready.reads) confirmed_.emplace(read.index, read.id);
      while (!confirmed_.empty() && confirmed_.begin()->first <= state_.at.last.index) {
        TakeReader(confirmed_.extract(confirmed_.begin()).mapped())(state_);
      }
      // There is no leader, or it has changed. The next tick asks again.
      for (const raft::ReadId id : ready.dropped_reads) dropped_.push_back(TakeReader(id));
      for (const raft::LogRead& read : ready.log_reads) {
        raw_.Step(raft::LogReadDone{read.id, log_.Read(read)});
      }
      // A peer needs entries that our log no longer holds. Offer it our state instead.
      for (const NodeId peer : ready.snapshot_requests) {
        raw_.Step(raft::SnapshotOffer{peer, log_.base().at});
      }
      if (ready.fetch.has_value()) fetch_ = ready.fetch;
      if (ready.soft_state.has_value() && ready.soft_state->role == raft::Role::kLeader) {
        std::printf("node %d leads\n", static_cast<int>(id_.value));
      }
      // Not used here: ready.conf (which nodes to connect to) and ready.readmitted.
    }
  }

  // The result of what fetch() asked for. Null if it is not available.
  void Fetched(const State* state) {
    const raft::Snapshot wanted = std::exchange(fetch_, std::nullopt)->snapshot;
    if (state == nullptr || state->at != wanted) {
      raw_.Step(raft::SnapshotFailed{id_, wanted.last.index});
    } else if (raw_.Install(wanted)) {
      state_ = *state;
      HandleReady();  // restarts the log after the snapshot, and makes both durable
    }
  }

  // Does not compact while a live peer fetches our log's base, or still needs entries that would
  // go.
  bool MaybeCompact() {
    const LogIndex upto = state_.at.last.index;
    for (const raft::PeerStatus& peer : raw_.status().peers) {
      if (peer.recent_active && (peer.needs_snapshot || peer.next <= upto)) return false;
    }
    log_.Compact(state_);
    raw_.Compact(upto);
    return true;
  }

 private:
  void Send(std::vector<raft::Message>& messages) {
    std::move(messages.begin(), messages.end(), std::back_inserter(*network_));
  }
  Reader TakeReader(raft::ReadId id) { return std::move(readers_.extract(id).mapped()); }

  const NodeId id_;
  std::vector<raft::Message>* const network_;
  Log log_;
  State state_;
  raft::RawNode raw_;
  raft::ReadId last_read_;
  std::map<raft::ReadId, Reader> readers_;
  std::multimap<LogIndex, raft::ReadId> confirmed_;
  std::vector<Reader> dropped_;
  std::optional<raft::SnapshotFetch> fetch_;
};

// ---- Cluster ----

class Cluster {
 public:
  explicit Cluster(std::string folder) : folder_(std::move(folder)) {}

  std::string PathOf(NodeId id) const { return folder_ + "/" + std::to_string(id.value); }
  void Start(NodeId id) { nodes_.try_emplace(id, id, PathOf(id), &network_); }
  void Stop(NodeId id) { nodes_.erase(id); }
  Node& node(NodeId id) { return nodes_.at(id); }
  std::map<NodeId, Node>& nodes() { return nodes_; }

  // Lets time pass until `done` returns true.
  void Until(const std::string& what, const std::function<bool()>& done) {
    for (; !done(); Turn()) Must(++turns_ < 1'000, what);
  }

  void Put(const std::string& key, const std::string& value) {
    Commit([&](raft::RawNode& raw) {
      return raw.Propose(cairn::SharedBytes::Copy(key + "=" + value));
    });
  }

  void Change(raft::ConfChangeKind kind, NodeId node) {
    raft::ConfProposal proposal;
    proposal.changes = {{kind, node}};
    Commit([&](raft::RawNode& raw) { return raw.ProposeConfChange(proposal); });
  }

  std::string Get(NodeId at, const std::string& key) {
    std::optional<std::string> value;
    node(at).Read([&](const State& state) { value = state.map.at(key); });
    Until("a read is answered", [&] { return value.has_value(); });
    return *value;
  }

  void UntilAllEqual() {
    Until("equal states", [&] {
      return std::ranges::all_of(nodes_, [&](const auto& each) {
        return each.second.state() == nodes_.begin()->second.state();
      });
    });
  }

 private:
  // Offers the proposal to one node after another until the leader accepts it. A node that refuses
  // has appended nothing, so nothing is done twice.
  void Commit(const std::function<cairn::Result<raft::EntryId>(raft::RawNode&)>& propose) {
    const Node* leader = nullptr;
    raft::EntryId entry;
    Until("a proposal is committed", [&] {
      for (auto it = nodes_.begin(); leader == nullptr && it != nodes_.end(); ++it) {
        const cairn::Result<raft::EntryId> proposed = propose(it->second.raw());
        if (!proposed.ok()) continue;
        leader = &it->second;
        entry = *proposed;
      }
      return leader != nullptr && leader->Has(entry);
    });
  }

  // Each node receives what was sent to it in the previous turn. Messages to a node that is down
  // are lost.
  void Turn() {
    for (raft::Message& message : std::exchange(network_, {})) {
      const auto to = nodes_.find(message.to);
      if (to != nodes_.end()) to->second.raw().Step(std::move(message));
    }
    for (auto& [id, node] : nodes_) {
      if (node.fetch().has_value() && turns_ % 20 == 0) {  // a snapshot takes some time
        const auto from = nodes_.find(node.fetch()->from);
        node.Fetched(from == nodes_.end() ? nullptr : &from->second.log().base());
      }
      node.Tick();
      node.HandleReady();
    }
  }

  const std::string folder_;
  std::map<NodeId, Node> nodes_;
  std::vector<raft::Message> network_;
  int turns_ = 0;
};

// ---- Story ----

void Story(const std::string& folder) {
  constexpr NodeId k1{1}, k2{2}, k3{3}, k4{4};
  Cluster cluster(folder);
  State first;
  first.at.conf.voters = {k1, k2, k3};
  for (const NodeId id : first.at.conf.voters) {
    Log::Create(cluster.PathOf(id), first);
    cluster.Start(id);
  }
  cluster.Put("apple", "red");
  cluster.Put("pear", "green");
  for (const NodeId id : {k1, k2, k3}) Must(cluster.Get(id, "pear") == "green", "a read");
  std::puts("every node reads what was written");

  cluster.Stop(k3);
  // A checksum, a length, and a record whose end has not reached the disk.
  std::ofstream(cluster.PathOf(k3), std::ios::app) << std::string_view("csum\4en\0\0", 9);
  cluster.Put("pear", "yellow");
  cluster.Start(k3);
  Must(cluster.Get(k3, "pear") == "yellow", "a read after a restart");
  std::puts("node 3 lost power in the middle of a write, and is back from its file");

  // A new node starts like the first ones, and learns the current members from the log.
  Log::Create(cluster.PathOf(k4), first);
  cluster.Start(k4);
  cluster.Change(raft::ConfChangeKind::kAddLearner, k4);
  cluster.Change(raft::ConfChangeKind::kAddVoter, k4);  // refused until it has caught up
  cluster.Change(raft::ConfChangeKind::kRemove, k1);
  cluster.Until("node 1 knows that it is removed",
                [&] { return !raft::conf_change::Holds(cluster.node(k1).state().at.conf, k1); });
  cluster.Stop(k1);
  std::puts("node 4 has taken the place of node 1");

  cluster.Stop(k2);
  cluster.Put("plum", "blue");
  cluster.Until("the logs are cut without node 2",
                [&] { return cluster.node(k3).MaybeCompact() && cluster.node(k4).MaybeCompact(); });
  cluster.Start(k2);
  // Until its log starts with a snapshot, the others keep writing and may compact their logs again.
  while (!cluster.node(k2).log().base().map.contains("plum")) {
    cluster.Put("plum", "blue");
    for (const NodeId id : {k3, k4}) cluster.node(id).MaybeCompact();
  }
  cluster.UntilAllEqual();
  std::puts("node 2 was away while the others cut their logs, and is back by a snapshot");

  const std::map<std::string, std::string> all = {
      {"apple", "red"}, {"pear", "yellow"}, {"plum", "blue"}};
  for (const auto& [id, node] : cluster.nodes()) Must(node.state().map == all, "the whole map");
}

}  // namespace

int main() {
  std::string folder = std::filesystem::temp_directory_path() / "replicated_map.XXXXXX";
  Must(::mkdtemp(folder.data()) != nullptr, "mkdtemp " + folder);
  Story(folder);
  std::filesystem::remove_all(folder);
  return 0;
}
