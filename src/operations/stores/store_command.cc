#include "src/operations/stores/store_command.h"

#include <algorithm>
#include <cstdio>
#include <optional>
#include <utility>
#include <vector>

#include "src/base/hex.h"
#include "src/base/invalid.h"
#include "src/base/text.h"
#include "src/cluster/monitor/json.h"
#include "src/cluster/monitor/screen.h"
#include "src/cluster/monitor/stores.h"
#include "src/cluster/monitor/words.h"
#include "src/cluster/placement/store_map.h"
#include "src/env/posix/question.h"
#include "src/operations/members/member_command.h"
#include "src/operations/stores/store_backup.h"
#include "src/operations/stores/store_flags.h"
#include "src/services/frontend/client/blocking_client.h"
#include "src/services/frontend/client/output.h"
#include "src/services/frontend/saved_cluster.h"
#include "src/services/frontend/store_calls.h"

namespace cairn::stores {
namespace {

using cairnpb::Store;
using cairnpb::StoreChanged;
using cairnpb::StoreList;

// Below the least size of a request that a member can be set to.
constexpr size_t kUploadBytes = 500 << 10;
constexpr env::Duration kStorePollInterval = env::milliseconds(100);
constexpr env::Duration kBetweenReports = env::seconds(10);
constexpr uint64_t kMostReshardFailures = 3;
constexpr size_t kPasswordBytes = 16;

void Show(const std::string& text) {
  std::fputs(text.c_str(), stdout);
  std::fflush(stdout);
}

bool HasListener(const Store& store, Store::Listener::State state) {
  return std::ranges::count(store.listeners(), state, &Store::Listener::state) > 0;
}

bool HasWorkingCopies(const Store& store) {
  return store.state() == Store::OK || store.state() == Store::MOVING;
}

bool IsWell(const Store& store) {
  return HasWorkingCopies(store) && !HasListener(store, Store::Listener::OPENING) &&
         !HasListener(store, Store::Listener::FAILED);
}

// Whether it is not well yet, and nothing is known that would keep it so.
bool IsStarting(const Store& store) {
  const auto broken = [](const Store::Copy& copy) {
    return copy.state() == Store::Copy::DOWN || copy.state() == Store::Copy::FAILED;
  };
  const auto is_broken = [&](const Store& s) { return std::ranges::any_of(s.copies(), broken); };
  if (HasListener(store, Store::Listener::OPENING)) return true;
  return !HasWorkingCopies(store) && store.alarms().empty() && !is_broken(store) &&
         std::ranges::none_of(store.shards(), is_broken);
}

// What keeps the first store of the list from ending its move. Empty: nothing is known to.
std::string ObstacleTo(const StoreList& list) {
  const std::vector<std::string> members = monitor::MembersHoldingUp(list.stores(0));
  if (!members.empty()) {
    return "it needs " + monitor::Listed(members) + "; bring back or replace " +
           (members.size() == 1 ? "that member" : "these members");
  }
  if (list.outdated()) return "the cluster has no leader; see `cairn status`";
  return list.stores(0).has_leader() ? "" : "the store has no leader; see docs/operating/stores.md";
}

// It may be a shard. Null: there is none.
const Store* FindStore(const StoreList& list, const std::string& name) {
  for (const Store& store : list.stores()) {
    if (store.name() == name) return &store;
    const auto shard = std::ranges::find(store.shards(), name, &Store::name);
    if (shard != store.shards().end()) return &*shard;
  }
  return nullptr;
}

// Whether a change with this answer may have been made.
bool MayBeDone(const Status& answer) {
  const StatusCode code = answer.code();
  return answer.ok() || code == StatusCode::kUnavailable || code == StatusCode::kDeadlineExceeded ||
         code == StatusCode::kAborted;
}

std::string PortLine(const cairnpb::StoreRequest& request) {
  const uint32_t port = request.port();
  return request.name() + (port != 0 ? " has the port " + std::to_string(port) : " has no port") +
         "\n";
}

void WarnIfOpen(const std::string& name, const StoreChanged& changed) {
  if (!changed.open()) return;
  std::fprintf(stderr,
               "cairn: %s is open to everybody: the cluster's users do not apply there, and "
               "anybody can become its root. Run `cairn user close`, or remove it and "
               "create it with --closed. See docs/operating/stores.md#keeping-tenants-apart\n",
               name.c_str());
}

std::string Place(const StoreChanged& changed) {
  std::vector<std::string> members(changed.members().begin(), changed.members().end());
  std::ranges::sort(members);
  return monitor::Printable(monitor::Listed(members)) + "\n";
}

class StoreRun {
 public:
  StoreRun(client::BlockingClient& members, const StoreFlags& flags, OnCreated created)
      : members_(members),
        loop_(members.real().loop()),
        files_(members.real().env().files),
        flags_(flags),
        created_(std::move(created)) {}

  // Returns the exit status.
  Result<int> Run(const frontend::Invocation& call) {
    Result<StoreList> list = List("");
    if (!list.ok()) return list.status();
    if (flags_.volume && flags_.verb != "create") {
      auto& stores = *list->mutable_stores();
      const auto is_other = [](const Store& s) { return s.kind() != placement::kVolumeKind; };
      stores.erase(std::remove_if(stores.begin(), stores.end(), is_other), stores.end());
    }
    if (flags_.verb == "ls")
      Show(flags_.json ? monitor::ToJson(*list) + "\n" : monitor::StoresScreen(list->stores()));
    // A mistake in one name changes nothing.
    StoreList named;
    for (const std::string& name : flags_.names) {
      const Store* const store = FindStore(*list, name);
      const bool exists = store != nullptr;
      if (exists && flags_.verb == "create")
        return Status(
            StatusCode::kAlreadyExists,
            "the " + std::string(store->kind() == placement::kVolumeKind ? "volume " : "store ") +
                Quoted(name) + " exists already");
      if (!exists && flags_.verb != "create")
        return Status(StatusCode::kNotFound, "there is no " + flags_.noun() + " " + Quoted(name) +
                                                 "; see `cairn " + flags_.noun() + " ls`");
      if (exists) *named.add_stores() = *store;
    }
    if (flags_.verb == "status") return ShowStatus(named);
    if (flags_.verb == "rm" && !call.On("yes")) {
      Show(monitor::StoresScreen(named.stores()));
      if (!env::posix::CanAsk()) {
        Show("All this data would be deleted. Nothing was changed. Give --yes to do it.\n");
        return frontend::kFailed;
      }
      if (Status s = client::Confirm(call, "Delete all this data for good?"); !s.ok()) return s;
      loop_.RunTurn(env::Duration(0));  // its clock has stood still
    }
    for (const std::string& name : flags_.names) {
      if (Status s = Change(call, name); !s.ok()) return s;
    }
    if (flags_.wait && (flags_.verb == "create" || flags_.verb == "move" || flags_.verb == "port"))
      AwaitReports();
    return 0;
  }

  Status CheckFill(const cairnpb::StoreRequest& request) {
    const Result<StoreList> list = List("");
    return list.ok() ? Call(frontend::kCheckFillCall, request).status() : list.status();
  }

  Status Fill(cairnpb::StoreRequest request, env::File& snapshot) {
    if (Status s = CheckFill(request); !s.ok()) return s;
    if (Status s = SendWholeFile(snapshot, BeginUpload(&request)); !s.ok()) return s;
    const auto filled = Call(frontend::kFillStoreCall, request, /*unbounded=*/true);
    if (!filled.ok()) return filled.status();
    WarnIfOpen(request.name(), *filled);
    if (Status s = AwaitMove(request.name()); !s.ok()) return s;
    Show("filled " + request.name() + " on " + Place(*filled));
    AwaitReports();
    return OkStatus();
  }

 private:
  int ShowStatus(const StoreList& list) const {
    std::vector<std::string> screens;
    for (const Store& store : list.stores())
      screens.push_back(flags_.json ? monitor::ToJson(store) + "\n" : ScreenOf(store));
    Show(Join(screens, flags_.json ? "" : "\n"));
    return std::ranges::all_of(list.stores(), IsWell) ? 0 : 3;
  }

  std::string ScreenOf(const Store& store) const {
    return monitor::StoreScreen(store, loop_.UnixNanos() / 1'000'000);
  }

  Status Change(const frontend::Invocation& call, const std::string& name) {
    const std::string& verb = flags_.verb;
    cairnpb::StoreRequest request = flags_.request;
    request.set_name(name);
    if (verb == "create") return Create(call, std::move(request));
    if (verb == "shard") return Shard(request);
    if (verb == "split" || verb == "merge") {
      const auto& change = verb == "split" ? frontend::kSplitCall : frontend::kMergeCall;
      if (Status s = Reshard(change, request); !s.ok()) return s;
      Show((verb == "split" ? "split " : "merged ") + name + "\n");
      return OkStatus();
    }
    const auto& method = verb == "move"      ? frontend::kMoveStoreCall
                         : verb == "rm"      ? frontend::kRemoveStoreCall
                         : verb == "balance" ? frontend::kSetBalancedCall
                         : verb == "port"    ? frontend::kSetPortCall
                                             : frontend::kSetQuotaCall;
    const auto changed = Call(method, request);
    if (!changed.ok()) return changed.status();
    if (flags_.wait && verb == "move") {
      if (Status s = AwaitMove(name); !s.ok()) return s;
    }
    if (verb == "move")
      Show((flags_.wait ? "moved " : "moving ") + name + " to " + Place(*changed));
    if (verb == "rm") Show("removed " + name + "\n");
    if (verb == "quota") Show("set the quota of " + name + "\n");
    if (verb == "port") Show(PortLine(request));
    if (verb == "balance")
      Show("balancing of " + name + (request.balanced() ? " is on\n" : " is off\n"));
    return OkStatus();
  }

  Status SetFirstPort(const cairnpb::StoreRequest& creation) {
    cairnpb::StoreRequest request;
    request.set_name(creation.name());
    request.set_port(creation.port());
    const Status s = Call(frontend::kSetPortCall, request).status();
    if (s.ok()) return OkStatus();
    return {s.code(),
            "the store is created, but may have no port; run `cairn store port`: " + s.message()};
  }

  Status Shard(const cairnpb::StoreRequest& request) {
    const std::string& name = request.name();
    if (Status s = Call(frontend::kShardStoreCall, request).status(); !s.ok()) return s;
    const env::Time until = loop_.Now() + 2 * members_.options().command_timeout;
    for (; !HasShards(name); Pause()) {
      if (loop_.Now() < until) continue;
      return {StatusCode::kUnavailable,
              name +
                  " has no shard yet, and its clients wait. It goes on by itself once most of its "
                  "members work; see `cairn store status " +
                  name + "`"};
    }
    Show(name + " is sharded\n");
    if (request.keys().empty()) AwaitReports();
    return request.keys().empty() ? OkStatus() : Reshard(frontend::kSplitCall, request);
  }

  bool HasShards(const std::string& name) {
    const Result<StoreList> list = List(name);
    return list.ok() && !list->stores().empty() && !list->stores(0).shards().empty() &&
           list->stores(0).shards(0).range().role() != Store::Range::UNKNOWN;
  }

  // The calls may be repeated, so they go to another member if one fails.
  Status Reshard(const frontend::Call<cairnpb::StoreRequest, cairnpb::Resharding>& method,
                 const cairnpb::StoreRequest& request) {
    env::Time heard = loop_.Now(), report = heard + kBetweenReports;
    std::optional<uint64_t> failures;  // before this command
    const std::optional<std::vector<uint64_t>> before = SettledShards(request.name());
    for (bool first = true;; first = false, Pause()) {
      const auto state = members_.has_endpoint()
                             ? Call(method, request)
                             : Status(StatusCode::kUnavailable, "no member answers");
      if (!state.ok()) {
        if (!MayBeDone(state.status()) ||
            loop_.Now() - heard > 2 * members_.options().command_timeout)
          return state.status();
        static_cast<void>(List(""));
        continue;
      }
      if (state->done() && first && request.keys().empty())
        return Invalid(request.name() + " does not serve; see `cairn store status`");
      if (state->done() && first) std::fputs("cairn: the shards were like that already\n", stderr);
      if (state->done() && failures) AwaitShards(request.name(), before);
      if (state->done()) return OkStatus();
      heard = loop_.Now();
      failures = std::min(failures.value_or(UINT64_MAX), state->failures());
      if (state->failures() - *failures >= kMostReshardFailures)
        return {StatusCode::kAborted, "the shards stay as they are: " + state->why()};
      if (heard < report) continue;
      report = heard + kBetweenReports;
      std::fputs("Still copying. If you end this command, only the running copy goes on.\n",
                 stderr);
    }
  }

  // The shards of a store, or of the shard's store. Nothing: they are changing, or unknown.
  std::optional<std::vector<uint64_t>> SettledShards(const std::string& name) {
    const Result<StoreList> list = List(name.substr(0, name.find('.')));
    if (!list.ok() || list->stores().empty()) return std::nullopt;
    std::vector<uint64_t> shards;
    for (const Store& shard : list->stores(0).shards()) {
      if (shard.range().role() == Store::Range::UNUSED) continue;
      if (shard.range().role() != Store::Range::SERVING || IsStarting(shard)) return std::nullopt;
      shards.push_back(shard.id());
    }
    return shards;
  }

  // So that a following `status` shows the change: see AwaitReports.
  void AwaitShards(const std::string& name, const std::optional<std::vector<uint64_t>>& before) {
    for (const env::Time until = loop_.Now() + env::seconds(2); loop_.Now() < until; Pause()) {
      const auto shards = SettledShards(name);
      if (shards && shards != before) return;
    }
  }

  Status Create(const frontend::Invocation& call, cairnpb::StoreRequest request) {
    const std::string& name = request.name();
    if (!flags_.wait && !request.keys().empty() && (flags_.closed || flags_.from_backup))
      return Invalid("such a store is split after it has opened, so leave out --no-wait");
    if (flags_.closed) {
      const Result<std::string> password = RootPassword();
      if (!password.ok()) return password.status();
      request.set_root_password(*password);
    }
    if (flags_.from_backup) {
      const auto send = BeginUpload(&request);
      const auto note = SendStoreBackup(files_, call, flags_.volume, &request, send);
      if (!note.ok()) return note.status();
      Show(*note);
    }
    // Such a store begins on one member, and then moves to its place.
    const bool seeded = flags_.closed || flags_.from_backup;
    const auto& method = flags_.volume    ? frontend::kCreateVolumeCall
                         : flags_.sharded ? frontend::kCreateShardedCall
                         : flags_.closed  ? frontend::kCreateClosedCall
                                          : frontend::kCreateStoreCall;
    const auto made = Call(method, request, seeded);
    if (flags_.closed && flags_.password_file.empty() && MayBeDone(made.status()))
      Show("the password of root in " + name + ": " + request.root_password() + "\n");
    if (made.status().code() == StatusCode::kDeadlineExceeded) {
      return {StatusCode::kDeadlineExceeded,
              "no answer came in time; the store may still be made, see `cairn store ls`"};
    }
    if (!made.ok()) return made.status();
    WarnIfOpen(name, *made);
    // Before the move, which the user need not wait for.
    if (Status s = request.port() != 0 ? SetFirstPort(request) : OkStatus(); !s.ok()) return s;
    if (Status s = flags_.wait && seeded ? AwaitMove(name) : OkStatus(); !s.ok()) return s;
    Show("created " + name + " on " + Place(*made));
    if (request.port() != 0) Show(PortLine(request));
    if (seeded && !request.keys().empty()) {
      request.clear_root_password();
      if (Status s = Reshard(frontend::kSplitCall, request); !s.ok()) return s;
    }
    return created_ ? created_(request) : OkStatus();
  }

  Result<std::string> RootPassword() {
    if (flags_.password_file.empty()) {
      std::string secret(kPasswordBytes, '\0');
      loop_.FillSecret(secret);
      return Hex(secret);
    }
    Result<std::string> password = client::ReadPassword(flags_.password_file);
    loop_.RunTurn(env::Duration(0));  // its clock stood still while a pipe was silent
    return password;
  }

  // Gives the request an upload. The result sends its next bytes.
  std::function<Status(std::string_view)> BeginUpload(cairnpb::StoreRequest* request) {
    request->set_upload(loop_.random().Next() | 1);
    cairnpb::UploadRequest piece;
    piece.set_upload(request->upload());
    return [this, piece](std::string_view bytes) mutable {
      loop_.RunTurn(env::Duration(0));  // its clock stood still while the file was read
      for (size_t at = 0; at < bytes.size(); at += kUploadBytes) {
        piece.set_data(std::string(bytes.substr(at, kUploadBytes)));
        if (Status s = Call(frontend::kUploadCall, piece).status(); !s.ok()) return s;
        piece.set_offset(piece.offset() + piece.data().size());
      }
      return OkStatus();
    };
  }

  // A move takes as long as its data needs. But one that waits for a broken member may never end.
  Status AwaitMove(const std::string& name) {
    env::Time report = loop_.Now() + kBetweenReports, last_hope = loop_.Now();
    while (true) {
      const Result<StoreList> list = List(name);
      if (!list.ok())
        return {list.status().code(),
                "cannot follow the move any longer: " + list.status().message()};
      if (list->stores().empty() || !list->stores(0).moving()) return OkStatus();
      const Store& store = list->stores(0);
      const bool serves = store.has_leader() && !monitor::MembersHoldingUp(store).empty();
      if (flags_.verb == "create" && serves) return OkStatus();  // AwaitReports names the members
      const std::string obstacle = ObstacleTo(*list);
      if (obstacle.empty()) last_hope = loop_.Now();
      if (loop_.Now() - last_hope > 2 * members_.options().command_timeout) {
        std::fputs(ScreenOf(store).c_str(), stderr);
        return {StatusCode::kUnavailable, "the move of " + name + " cannot end: " + obstacle +
                                              ". It goes on by itself once that is fixed"};
      }
      if (loop_.Now() >= report) {
        report = loop_.Now() + kBetweenReports;
        std::fprintf(stderr, "%sThe move goes on, also if you end this command.\n\n",
                     ScreenOf(store).c_str());
      }
      Pause();
    }
  }

  // Members report their copies once a second. Until then, a following `status` would see trouble.
  // The change is made in any case, so nothing here is an error.
  void AwaitReports() {
    const env::Time until = loop_.Now() + members_.options().command_timeout;
    const auto named = [this](const Store& s) {
      return std::ranges::count(flags_.names, s.name()) > 0;
    };
    const auto awaited = [&](const Store& s) { return named(s) && IsStarting(s); };
    Result<StoreList> list = List("");
    while (list.ok() && loop_.Now() < until && std::ranges::any_of(list->stores(), awaited)) {
      Pause();
      list = List("");
    }
    if (!list.ok()) return;
    for (const Store& store : list->stores()) {
      if (!named(store) || IsWell(store)) continue;
      std::fprintf(stderr, "cairn: this store needs attention:\n%s", ScreenOf(store).c_str());
    }
  }

  void Pause() {
    const env::Time next = loop_.Now() + kStorePollInterval;
    while (loop_.Now() < next) loop_.RunTurn(next - loop_.Now());
  }

  // Also finds the member that further calls go to. Changes are sent only once.
  Result<StoreList> List(const std::string& name) {
    cairnpb::StoreRequest request;
    request.set_name(name);
    return members_.Ask(frontend::kListStoresCall, request);
  }

  // `unbounded`: without a timeout, for as long as the member answers other calls.
  template <class Request, class Answer>
  Result<Answer> Call(const frontend::Call<Request, Answer>& method, const Request& request,
                      bool unbounded = false) {
    if (!unbounded) return members_.Tell(method, request);
    std::string bytes;
    const auto keep = [&bytes](std::string_view message, bool) {
      bytes = message;
      return std::nullopt;
    };
    const auto attempt = client::StreamAttempt(method.path, request.SerializeAsString(),
                                               client::Client::Requests::kClosed, keep);
    const Status end = members_.TryOnce(attempt).status();
    if (end.code() == StatusCode::kDeadlineExceeded) {
      return Status(StatusCode::kUnavailable,
                    members_.endpoint().text +
                        " no longer answers; the store may still be made, see `cairn store ls`");
    }
    return end.ok() ? frontend::ParseAnswer<Answer>(bytes) : end;
  }

  client::BlockingClient& members_;
  env::posix::Loop& loop_;
  env::FileSystem& files_;
  const StoreFlags& flags_;
  const OnCreated created_;
};

Result<int> RunStore(const frontend::Invocation& call) {
  const Result<StoreFlags> flags = ReadStoreFlags(call);
  if (!flags.ok()) return flags.status();
  const Result<client::Options> options = client::ReadOptions(call);
  return options.ok() ? RunStoreVerb(call, *options, *flags, nullptr) : options.status();
}

}  // namespace

Result<int> RunStoreVerb(const frontend::Invocation& call, const client::Options& options,
                         const StoreFlags& flags, OnCreated created) {
  client::BlockingClient members(options, {client::FinalErrorForRoot});
  if (Status s = members.Open(); !s.ok()) return s;
  const Result<int> status = StoreRun(members, flags, std::move(created)).Run(call);
  return status.ok() ? *status : client::Failed(status.status());
}

Status CheckFill(client::BlockingClient& members, const cairnpb::StoreRequest& request) {
  const StoreFlags none;
  return StoreRun(members, none, nullptr).CheckFill(request);
}

Status FillStore(client::BlockingClient& members, const cairnpb::StoreRequest& request,
                 env::File& snapshot) {
  StoreFlags flags;
  flags.verb = "create";
  flags.names = {request.name()};
  return StoreRun(members, flags, nullptr).Fill(request, snapshot);
}

std::vector<frontend::FlagGroup> FlagsWith(std::vector<frontend::Flag> create) {
  create.insert(
      create.end(),
      {{"closed", "",
        "give it users of its own, and print a password for its root; the default store must have "
        "authentication on"},
       {"root-password-file", "FILE", "like --closed, but read root's password from this file"},
       {"from", "FILE", "begin with a backup from `cairn backup`"},
       {"from-store", "NAME", "the store to take from the backup; default: the new one's name"}});
  return {{"create", std::move(create)},
          frontend::RepositoryFlags("create"),
          {"create move",
           {{"members", "NAMES", "the members that keep a replica, comma-separated"},
            {"copies", "N",
             "let the cluster choose N members, or all; default for create: 3, or the backup's"},
            {"no-wait", "", "do not wait until all replicas serve"}}},
          {"ls status", {client::kJsonFlag}},
          {"rm", {{"yes", "", "do not ask; scripts need this"}}},
          client::ConnectionFlags()};
}

frontend::Command StoreCommand() {
  return {
      "store",
      frontend::Task::kData,
      "named stores: separate etcds in one cluster",
      R"(A named store has its own keys, users, leases and quota. With authentication on, these
verbs need the role root of the default store. See docs/operating/stores.md.

--from also takes a file of `etcdctl snapshot save`. Write -- before keys that begin with a dash.

`lead`, `compact`, `disarm` and `save` also take the name `default`. If the store has users of its
own, `compact`, `save` and the `disarm` of a sharded store need its root instead.)",
      {{"create", "NAME...", "make stores", RunStore},
       {"ls", "", "list all stores", RunStore},
       {"status", "NAME...", "show stores or shards with their replicas", RunStore},
       {"move", "NAME...", "move stores or shards to other members, while they serve", RunStore},
       {"quota", "NAME SIZE", "set the space quota, as --quota does", RunStore},
       {"port", "NAME PORT", "set the port, as --port does", RunStore},
       {"shard", "NAME [KEY...]", "shard a plain store while it serves; this cannot be undone",
        RunStore},
       {"split", "NAME [KEY...]", "begin shards at the keys, or halve a shard (shop.3)", RunStore},
       {"merge", "NAME [KEY...]", "join the shards at the keys, or a shard with the next one",
        RunStore},
       {"balance", "NAME on|off", "let the cluster move, split and merge a store's shards",
        RunStore},
       {"lead", "NAME MEMBER", "make a member the leader of a store or shard", members::LeadStore},
       {"compact", "NAME", "give up all old versions of keys, and free their space",
        members::CompactStore},
       {"disarm", "NAME", "end the alarms of a store or shard", members::DisarmStore},
       {"save", "NAME FILE", "save one replica in etcd's format, also without a leader",
        members::SaveStore},
       {"rm", "NAME...", "delete stores with all their data", RunStore}},
      FlagsWith({{"quota", "SIZE",
                  "the space quota, such as 500MB or 8GiB; also none, and default for the members' "
                  "--quota-backend-bytes"},
                 {"port", "PORT", "every member takes the store's clients at this port; also none"},
                 {"sharded", "", "spread its keys over several Raft groups, with balancing on"},
                 {"split-at", "KEYS", "further shards begin at these keys, with commas"},
                 {"prefix", "TEXT", "restore only the keys with this prefix"},
                 {"skip-hash-check", "", "accept etcd's snapshot with a missing or wrong hash"},
                 {"bump-revision", "N", "raise the backup's revision by N, and compact there"}}),
      "cairn store create shop --port=2401 --quota=8GiB --closed",
      R"(0 if it is done. 1 if not; the message says why. 2 if a flag or a name is wrong. 3 if
`status` finds that a store needs attention.)"};
}

}  // namespace cairn::stores
