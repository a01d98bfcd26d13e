#include "src/cli/store_command.h"

#include <algorithm>
#include <cstdio>
#include <optional>
#include <utility>
#include <vector>

#include "src/base/text.h"
#include "src/cli/store_flags.h"
#include "src/client/client.h"
#include "src/env/posix/real_env.h"
#include "src/monitor/json.h"
#include "src/monitor/screen.h"
#include "src/monitor/words.h"

namespace cairn::cli {
namespace {

using cairnpb::Store;
using cairnpb::StoreList;

// Below the least size of a request that a member can be set to.
constexpr size_t kUploadBytes = 500 << 10;
constexpr env::Duration kBetweenLooks = env::milliseconds(100);
constexpr env::Duration kBetweenReports = env::seconds(10);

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
  return !IsWell(store) && store.alarms().empty() && std::ranges::none_of(store.copies(), broken);
}

class StoreCommand {
 public:
  StoreCommand(env::posix::RealEnv& real, client::Dialer& dialer, const StoreFlags& flags)
      : loop_(real.loop()), files_(real.env().files), dialer_(dialer), flags_(flags) {}

  // Returns the exit status.
  Result<int> Run() {
    const Result<StoreList> list = List("");
    if (!list.ok()) return list.status();
    if (flags_.verb == "ls")
      Show(flags_.json ? monitor::ToJson(*list) + "\n" : monitor::StoresScreen(list->stores()));
    // A mistake in one name changes nothing.
    StoreList named;
    for (const std::string& name : flags_.names) {
      const auto store = std::ranges::find(list->stores(), name, &Store::name);
      const bool exists = store != list->stores().end();
      if (exists && flags_.verb == "create")
        return Status(StatusCode::kAlreadyExists, "the store " + Quoted(name) + " exists already");
      if (!exists && flags_.verb != "create")
        return Status(StatusCode::kNotFound,
                      "there is no store " + Quoted(name) + "; see `cairn store ls`");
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
      screens.push_back(flags_.json ? monitor::ToJson(store) + "\n" : monitor::StoreScreen(store));
    Show(Join(screens, flags_.json ? "" : "\n"));
    return std::ranges::all_of(list.stores(), IsWell) ? 0 : 3;
  }

  Status Change(const std::string& name) {
    const std::string& verb = flags_.verb;
    const bool restores = !flags_.backup.empty();
    cairnpb::StoreRequest request = flags_.request;
    request.set_name(name);
    if (restores) {
      request.set_upload(loop_.random().Next() | 1);
      if (Status s = Upload(request.upload()); !s.ok()) return s;
    }
    const char* const method = verb == "create" ? "Create"
                               : verb == "move" ? "Move"
                               : verb == "rm"   ? "Remove"
                                                : "SetQuota";
    const auto changed = Call<cairnpb::StoreChanged>(method, request, /*patient=*/restores);
    if (!changed.ok()) return changed.status();
    std::vector<std::string> members(changed->members().begin(), changed->members().end());
    std::ranges::sort(members);
    const std::string place = monitor::Printable(monitor::Listed(members)) + "\n";
    if (flags_.wait && (restores || verb == "move")) {
      if (Status s = AwaitMove(name); !s.ok()) return s;
    }
    if (verb == "create") Show("created " + name + " on " + place);
    if (verb == "move") Show((flags_.wait ? "moved " : "moving ") + name + " to " + place);
    if (verb == "rm") Show("removed " + name + "\n");
    if (verb == "quota") Show("set the quota of " + name + "\n");
    return OkStatus();
  }

  Status Upload(uint64_t id) {
    const auto file = files_.Open(flags_.backup, env::OpenMode::kRead);
    if (!file.ok()) return file.status();
    cairnpb::UploadRequest piece;
    piece.set_upload(id);
    std::string& data = *piece.mutable_data();
    do {
      piece.set_offset(piece.offset() + data.size());
      data.resize(kUploadBytes);
      const Result<size_t> read = (*file)->ReadAt(piece.offset(), data);
      if (!read.ok()) return read.status();
      data.resize(*read);
      if (Status s = Call<cairnpb::UploadResponse>("Upload", piece).status(); !s.ok()) return s;
    } while (!data.empty());
    return OkStatus();
  }

  Status AwaitMove(const std::string& name) {
    env::Time report = loop_.Now() + kBetweenReports;
    while (true) {
      const Result<StoreList> list = List(name);
      if (!list.ok())
        return {list.status().code(),
                "cannot follow the move any longer: " + list.status().message()};
      if (list->stores().empty() || !list->stores(0).moving()) return OkStatus();
      if (loop_.Now() >= report) {
        report = loop_.Now() + kBetweenReports;
        std::fprintf(stderr, "%sThe move goes on, also if you end this command.\n\n",
                     monitor::StoreScreen(list->stores(0)).c_str());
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
      std::fprintf(stderr, "cairn: this store needs attention:\n%s",
                   monitor::StoreScreen(store).c_str());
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

  // `patient`: without a timeout.
  template <class Answer>
  Result<Answer> Call(const std::string& method, const google::protobuf::Message& request,
                      bool patient = false) {
    const std::string path = "/cairnpb.Stores/" + method;
    std::string bytes;
    std::optional<Status> end;
    if (patient) {
      client_->Stream(
          path, request.SerializeAsString(), client::Client::Requests::kClosed,
          [&](std::string_view message) { bytes = message; },
          [&](const Status& status) { end = status; });
    } else {
      client_->Call(path, request.SerializeAsString(), [&](const Result<std::string>& message) {
        end = message.status();
        if (message.ok()) bytes = *message;
      });
    }
    while (!end) loop_.RunTurn(env::seconds(1));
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
  std::optional<client::Client> client_;
  size_t next_endpoint_ = 0;
};

}  // namespace

std::string StoreUsage() {
  return "usage: cairn store create NAME... [flags]\n"
         "       cairn store ls [flags]\n"
         "       cairn store status NAME... [flags]\n"
         "       cairn store move NAME... [flags]\n"
         "       cairn store quota NAME SIZE [flags]\n"
         "       cairn store rm NAME... --yes [flags]\n"
         "\n"
         "A named store is a separate etcd in the same cluster, with its own keys, users,\n"
         "leases and quota. Clients go on while it moves to other members. With users on,\n"
         "these commands need the role root of the default store. See docs/stores.md.\n"
         "\n"
         "  --members NAMES    create, move: the members that keep a copy, with commas\n"
         "  --copies N         create, move: let the cluster choose N members, or all;\n"
         "                     default for create: 3\n"
         "  --no-wait          create, move: do not wait until all copies work\n"
         "  --quota SIZE       create: room for data, such as 500MB or 8GiB; also none,\n"
         "                     and default for the members' --quota-backend-bytes\n"
         "  --from FILE        create: begin with a backup from `etcdctl snapshot save`\n"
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
  const Result<int> status = StoreCommand(real, **dialer, *flags).Run();
  if (status.ok()) return status;
  std::fprintf(stderr, "cairn: %s\n", monitor::Printable(status.status().message()).c_str());
  return 1;
}

}  // namespace cairn::cli
