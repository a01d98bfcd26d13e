#include "src/program/cli/store_command.h"

#include <absl/strings/escaping.h>

#include <algorithm>
#include <cstdio>
#include <optional>
#include <utility>
#include <vector>

#include "src/base/invalid.h"
#include "src/base/text.h"
#include "src/cluster/monitor/json.h"
#include "src/cluster/monitor/screen.h"
#include "src/cluster/monitor/stores.h"
#include "src/cluster/monitor/words.h"
#include "src/cluster/placement/store_map.h"
#include "src/env/posix/pipe.h"
#include "src/env/posix/real_env.h"
#include "src/program/cli/store_backup.h"
#include "src/program/cli/store_flags.h"
#include "src/services/etcd/client/client.h"

namespace cairn::cli {
namespace {

using cairnpb::Store;
using cairnpb::StoreChanged;
using cairnpb::StoreList;

// Below the least size of a request that a member can be set to.
constexpr size_t kUploadBytes = 500 << 10;
constexpr env::Duration kBetweenLooks = env::milliseconds(100);
constexpr env::Duration kBetweenReports = env::seconds(10);
constexpr uint64_t kMostReshardFailures = 3;
constexpr size_t kPasswordBytes = 16;

void Show(const std::string& text) {
  std::fputs(text.c_str(), stdout);
  std::fflush(stdout);
}

bool IsWell(const Store& store) {
  return store.state() == Store::OK || store.state() == Store::MOVING;
}

// Whether it is not well yet, and nothing is known that would keep it so.
bool IsStarting(const Store& store) {
  const auto broken = [](const Store::Copy& copy) {
    return copy.state() == Store::Copy::DOWN || copy.state() == Store::Copy::FAILED;
  };
  const auto is_broken = [&](const Store& s) { return std::ranges::any_of(s.copies(), broken); };
  return !IsWell(store) && store.alarms().empty() && !is_broken(store) &&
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

std::string Place(const StoreChanged& changed) {
  std::vector<std::string> members(changed.members().begin(), changed.members().end());
  std::ranges::sort(members);
  return monitor::Printable(monitor::Listed(members)) + "\n";
}

class StoreCommand {
 public:
  StoreCommand(env::posix::RealEnv& real, client::Dialer& dialer, const StoreFlags& flags,
               OnCreated created)
      : loop_(real.loop()),
        files_(real.env().files),
        dialer_(dialer),
        flags_(flags),
        created_(std::move(created)) {}

  // Returns the exit status.
  Result<int> Run() {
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
    if (flags_.verb == "rm" && !flags_.yes) {
      Show(monitor::StoresScreen(named.stores()) +
           "All this data would be deleted. Nothing was changed. Give --yes to do it.\n");
      return 1;
    }
    for (const std::string& name : flags_.names) {
      if (Status s = Change(name); !s.ok()) return s;
    }
    if (flags_.wait && (flags_.verb == "create" || flags_.verb == "move")) AwaitReports();
    return 0;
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

  Status Change(const std::string& name) {
    const std::string& verb = flags_.verb;
    cairnpb::StoreRequest request = flags_.request;
    request.set_name(name);
    if (verb == "create") return Create(std::move(request));
    if (verb == "split" || verb == "merge") {
      if (Status s = Reshard(verb == "split" ? "Split" : "Merge", request); !s.ok()) return s;
      Show((verb == "split" ? "split " : "merged ") + name + "\n");
      return OkStatus();
    }
    const char* const method = verb == "move"      ? "Move"
                               : verb == "rm"      ? "Remove"
                               : verb == "balance" ? "SetBalanced"
                                                   : "SetQuota";
    const auto changed = Call<StoreChanged>(method, request);
    if (!changed.ok()) return changed.status();
    if (flags_.wait && verb == "move") {
      if (Status s = AwaitMove(name); !s.ok()) return s;
    }
    if (verb == "move")
      Show((flags_.wait ? "moved " : "moving ") + name + " to " + Place(*changed));
    if (verb == "rm") Show("removed " + name + "\n");
    if (verb == "quota") Show("set the quota of " + name + "\n");
    if (verb == "balance")
      Show("balancing of " + name + (request.balanced() ? " is on\n" : " is off\n"));
    return OkStatus();
  }

  // The calls may be repeated, so they go to another member if one fails.
  Status Reshard(const std::string& method, const cairnpb::StoreRequest& request) {
    env::Time heard = loop_.Now(), report = heard + kBetweenReports;
    std::optional<uint64_t> failures;  // before this command
    const std::optional<std::vector<uint64_t>> before = SettledShards(request.name());
    for (bool first = true;; first = false, Pause()) {
      const auto state = client_ ? Call<cairnpb::Resharding>(method, request)
                                 : Status(StatusCode::kUnavailable, "no member answers");
      if (!state.ok()) {
        if (!MayBeDone(state.status()) ||
            loop_.Now() - heard > 2 * dialer_.options().command_timeout)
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

  Status Create(cairnpb::StoreRequest request) {
    const std::string& name = request.name();
    if (!flags_.wait && !request.keys().empty() && (flags_.closed || !flags_.backup.empty()))
      return Invalid("such a store is split after it has opened, so leave out --no-wait");
    if (flags_.closed) {
      const Result<std::string> password = RootPassword();
      if (!password.ok()) return password.status();
      request.set_root_password(*password);
    }
    if (!flags_.backup.empty()) {
      request.set_upload(loop_.random().Next() | 1);
      if (Status s = Upload(&request); !s.ok()) return s;
    }
    // Such a store begins on one member, and then moves to its place.
    const bool seeded = flags_.closed || !flags_.backup.empty();
    const char* const method = flags_.volume    ? "CreateVolume"
                               : flags_.sharded ? "CreateSharded"
                               : flags_.closed  ? "CreateClosed"
                                                : "Create";
    const auto made = Call<StoreChanged>(method, request, seeded);
    if (made.status().code() == StatusCode::kUnimplemented) {
      return {StatusCode::kUnimplemented, std::string("this member is too old for ") +
                                              (flags_.volume    ? "volumes"
                                               : flags_.sharded ? "--sharded"
                                                                : "--closed") +
                                              "; ask an upgraded one"};
    }
    if (flags_.closed && flags_.password_file.empty() && MayBeDone(made.status()))
      Show("the password of root in " + name + ": " + request.root_password() + "\n");
    if (made.status().code() == StatusCode::kDeadlineExceeded) {
      return {StatusCode::kDeadlineExceeded,
              "no answer came in time; the store may still be made, see `cairn store ls`"};
    }
    if (!made.ok()) return made.status();
    if (made->open()) {
      std::fprintf(stderr,
                   "cairn: %s is open to everybody: the cluster's users do not apply there, and "
                   "anybody can become its root. Switch users on in it now, or remove it and "
                   "create it with --closed. See docs/operating/stores.md#keeping-tenants-apart\n",
                   name.c_str());
    }
    if (Status s = flags_.wait && seeded ? AwaitMove(name) : OkStatus(); !s.ok()) return s;
    Show("created " + name + " on " + Place(*made));
    if (seeded && !request.keys().empty()) {
      request.clear_root_password();
      if (Status s = Reshard("Split", request); !s.ok()) return s;
    }
    return created_ ? created_(request) : OkStatus();
  }

  Result<std::string> RootPassword() {
    if (flags_.password_file.empty()) {
      std::string secret(kPasswordBytes, '\0');
      loop_.FillSecret(secret);
      return absl::BytesToHexString(secret);
    }
    Result<std::string> password = ReadPassword(flags_.password_file);
    loop_.RunTurn(env::Duration(0));  // its clock stood still while a pipe was silent
    return password;
  }

  Status Upload(cairnpb::StoreRequest* request) {
    cairnpb::UploadRequest piece;
    piece.set_upload(request->upload());
    const auto send = [&](std::string_view bytes) {
      loop_.RunTurn(env::Duration(0));  // its clock stood still while the file was read
      for (size_t at = 0; at < bytes.size(); at += kUploadBytes) {
        piece.set_data(std::string(bytes.substr(at, kUploadBytes)));
        if (Status s = Call<cairnpb::UploadResponse>("Upload", piece).status(); !s.ok()) return s;
        piece.set_offset(piece.offset() + piece.data().size());
      }
      return OkStatus();
    };
    const auto note =
        SendStoreBackup(files_, flags_.backup, flags_.backup_store, flags_.volume, request, send);
    if (note.ok()) Show(*note);
    return note.status();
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
      if (loop_.Now() - last_hope > 2 * dialer_.options().command_timeout) {
        std::fputs(ScreenOf(store).c_str(), stderr);
        return {StatusCode::kUnavailable, "the move of " + name + " cannot end: " + obstacle +
                                              ". It goes on by itself once that is mended"};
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
    const env::Time until = loop_.Now() + dialer_.options().command_timeout;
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
    const env::Time next = loop_.Now() + kBetweenLooks;
    while (loop_.Now() < next) loop_.RunTurn(next - loop_.Now());
  }

  // Also finds the member that further calls go to. Changes are sent only once.
  Result<StoreList> List(const std::string& name) {
    cairnpb::StoreRequest request;
    request.set_name(name);
    const std::vector<membership::Url>& endpoints = dialer_.options().endpoints;
    std::vector<std::string> errors;
    while (errors.size() < endpoints.size()) {
      if (!client_) client_.emplace(dialer_, endpoints[next_endpoint_++ % endpoints.size()]);
      Result<StoreList> list = Call<StoreList>("List", request);
      if (list.ok()) return list;
      const StatusCode code = list.status().code();
      const std::string why = list.status().message();
      if (code == StatusCode::kPermissionDenied || why.ends_with("user name is empty")) {
        return Status(code,
                      "this needs the role root of the default store; log in with --user, or with "
                      "--cert and --key");
      }
      errors.push_back(client_->endpoint().text +
                       (code == StatusCode::kUnimplemented
                            ? " is the address of a named store, of etcd, or of an older Cairn"
                            : ": " + why));
      client_.reset();
    }
    return Status(StatusCode::kUnavailable, Join(errors, "; "));
  }

  // `patient`: without a timeout, for as long as the member answers other calls.
  template <class Answer>
  Result<Answer> Call(const std::string& method, const google::protobuf::Message& request,
                      bool patient = false) {
    const std::string path = "/cairnpb.Stores/" + method;
    std::string bytes;
    std::optional<Status> end;
    if (patient) {
      client_->Stream(
          path, request.SerializeAsString(), etcd::Client::Requests::kClosed,
          [&](std::string_view message) { bytes = message; },
          [&](const Status& status) { end = status; });
    } else {
      client_->Call(path, request.SerializeAsString(), [&](const Result<std::string>& message) {
        end = message.status();
        if (message.ok()) bytes = *message;
      });
    }
    while (!end) loop_.RunTurn(env::seconds(1));
    if (patient && end->code() == StatusCode::kDeadlineExceeded) {
      return Status(StatusCode::kUnavailable,
                    client_->endpoint().text +
                        " no longer answers; the store may still be made, see `cairn store ls`");
    }
    if (!end->ok()) return *end;
    Answer answer;
    if (!answer.ParseFromString(bytes))
      return Status(StatusCode::kInternal, "the member's answer is malformed");
    return answer;
  }

  env::posix::Loop& loop_;
  env::FileSystem& files_;
  client::Dialer& dialer_;
  const StoreFlags& flags_;
  const OnCreated created_;
  std::optional<etcd::Client> client_;
  size_t next_endpoint_ = 0;
};

}  // namespace

Result<std::string> ReadPassword(const std::string& path) {
  constexpr size_t kMostBytes = 4096;
  const auto pipe = env::posix::Pipe::Open(path, env::posix::Pipe::Direction::kIn);
  if (!pipe.ok()) return pipe.status();
  std::string text(kMostBytes, '\0');
  const Result<size_t> size = (*pipe)->Read(text);
  if (!size.ok()) return size.status();
  text.resize(std::min(*size, text.find_first_of("\r\n")));
  if (!text.empty()) return text;
  return Invalid("the first line of " + Quoted(path) + " is empty; write the password there");
}

int RunStoreVerb(env::posix::RealEnv& real, client::Dialer& dialer, const StoreFlags& flags,
                 OnCreated created) {
  const Result<int> status = StoreCommand(real, dialer, flags, std::move(created)).Run();
  if (status.ok()) return *status;
  std::fprintf(stderr, "cairn: %s\n", monitor::Printable(status.status().message()).c_str());
  return 1;
}

std::string StoreUsage() {
  return "usage: cairn store create NAME... [flags]\n"
         "       cairn store ls [flags]\n"
         "       cairn store status NAME... [flags]\n"
         "       cairn store move NAME... [flags]\n"
         "       cairn store quota NAME SIZE [flags]\n"
         "       cairn store split|merge NAME [--] KEY... [flags]\n"
         "       cairn store split|merge SHARD [flags]\n"
         "       cairn store balance NAME on|off [flags]\n"
         "       cairn store rm NAME... --yes [flags]\n"
         "\n"
         "A named store is a separate etcd in the same cluster, with its own keys, users,\n"
         "leases and quota. Clients go on while it moves to other members. With users on,\n"
         "these commands need the role root of the default store. See docs/operating/stores.md.\n"
         "\n"
         "A sharded store has its keys in several groups. `split` makes shards begin at the\n"
         "keys, and `merge` undoes that. A shard such as shop.3 is split in the middle, or\n"
         "merged with the next one. With `balance` on, the cluster moves a store, and splits\n"
         "and merges its shards. See docs/operating/shards.md.\n"
         "\n"
         "  --members NAMES    create, move: the members that keep a copy, with commas\n"
         "  --copies N         create, move: let the cluster choose N members, or all;\n"
         "                     default for create: 3\n"
         "  --no-wait          create, move: do not wait until all copies work\n"
         "  --sharded          create: a sharded store, with balancing on\n"
         "  --split-at KEYS    create: further shards begin at these keys, with commas\n"
         "  --quota SIZE       create: room for data, such as 500MB or 8GiB; also none,\n"
         "                     and default for the members' --quota-backend-bytes\n"
         "  --closed           create: begin with users on, and print a password for root;\n"
         "                     otherwise a new store is open to everybody\n"
         "  --root-password-file FILE\n"
         "                     create: the same, with the password in this file\n"
         "  --from FILE        create: begin with a backup from `cairn backup` or from\n"
         "                     `etcdctl snapshot save`\n"
         "  --from-store NAME  create: the store to take from a file of `cairn backup`;\n"
         "                     default: the one with the new store's name\n"
         "  --skip-hash-check  create: accept a backup without a hash\n"
         "  --bump-revision N  create: raise the backup's revision by N, and compact there\n"
         "  --json             ls, status: print JSON\n"
         "  --yes              rm: do it; the data is gone for good\n"
         "  --endpoints URLS   the members to ask, with commas; default: 127.0.0.1:2379\n" +
         std::string(client::kOptionsHelp) +
         "\n"
         "Exit status: 0 if it is done. 1 if not; the message says why. 2 if a flag or a\n"
         "name is wrong. 3 if `status` finds that a store needs attention.\n";
}

Result<int> RunStore(std::span<const std::string> arguments,
                     std::span<const std::string> environment) {
  std::vector<std::string> rest;
  auto options = client::ReadOptions(arguments, environment, &rest);
  if (!options.ok()) return options.status();
  const Result<StoreFlags> flags = ReadStoreFlags(rest);
  if (!flags.ok()) return flags.status();
  env::posix::RealEnv real;
  const auto dialer = client::Dialer::Create(real.env(), *std::move(options));
  if (!dialer.ok()) return dialer.status();
  return RunStoreVerb(real, **dialer, *flags, nullptr);
}

}  // namespace cairn::cli
