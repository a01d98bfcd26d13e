#include "src/operations/stores/volume_command.h"

#include <algorithm>
#include <initializer_list>
#include <optional>
#include <utility>
#include <vector>

#include "src/base/invalid.h"
#include "src/base/proto.h"
#include "src/base/text.h"
#include "src/base/wire.h"
#include "src/cluster/placement/store_map.h"
#include "src/env/posix/file.h"
#include "src/env/posix/pipe.h"
#include "src/env/posix/real_env.h"
#include "src/operations/common/volume_history.h"
#include "src/operations/stores/local_database.h"
#include "src/operations/stores/store_command.h"
#include "src/operations/stores/store_flags.h"
#include "src/services/frontend/client/blocking_client.h"
#include "src/services/frontend/client/output.h"
#include "src/services/frontend/etcd/errors.h"
#include "src/services/volumes/format/messages.h"
#include "src/services/volumes/session/link.h"

namespace cairn::volumes {
namespace {

constexpr int64_t kNanosInMs = 1'000'000;

// The flags that `cairn store` lacks.
struct VolumeFlags {
  std::string link;
  uint64_t keep_ms = 0;  // 0: unchanged
  env::Duration max_stale{0};
  std::optional<int64_t> at;
  std::string imported;     // the database that the link file will replace, if any
  bool names_cert = false;  // on the command line, rather than in a variable
  bool names_user = false;  // anywhere but in the client file
  bool follows = false;     // the link leaves the rest to its program's client file
};

// Whether a program would reach the volume just as this command does, with only its client file. The
// file of --client-file may name a second cluster, and the program's one may have the same volume.
bool ClientFileSuffices(const frontend::Invocation& call, const client::Options& options,
                        bool names_user) {
  for (const char* name : {"ETCDCTL_ENDPOINTS", "ETCDCTL_CACERT", "ETCDCTL_CERT"}) {
    if (!call.Variable(name).empty()) return false;
  }
  const bool file_has_password = !options.password_file.empty() && !call.Has("password-file");
  return options.file != nullptr && !call.Has("client-file") && !call.Has("endpoints") &&
         !call.Has("cacert") && options.verify_server &&
         (names_user || options.user.empty() || file_has_password);
}

Result<VolumeFlags> ReadVolumeFlags(const frontend::Invocation& call) {
  VolumeFlags flags;
  flags.link = call.Get("link");
  if (call.Is("import")) flags.imported = env::posix::RealPath(call.operands[0]);
  flags.names_cert = call.Has("cert");
  flags.names_user = call.Has("user") || !call.Variable("ETCDCTL_USER").empty();
  flags.follows = call.On("follow-client-file");
  const bool sets_keep = call.Is("keep") && call.operands.size() > 1;
  if (sets_keep || call.Has("keep")) {
    const Result<uint64_t> keep = ReadKeepMs(sets_keep ? call.operands[1] : call.Get("keep"));
    if (!keep.ok()) return keep.status();
    flags.keep_ms = *keep;
  }
  if (call.Has("max-stale")) {
    const Result<env::Duration> length = ReadLength(call.Get("max-stale"));
    if (!length.ok()) return length.status();
    flags.max_stale = *length;
  }
  if (call.Has("at")) {
    const Result<int64_t> at = ParseMoment(call.Get("at"));
    if (!at.ok()) return at.status();
    flags.at = *at;
  }
  return flags;
}

// A link must never replace somebody's database.
Status CheckPlaceOfLink(env::FileSystem& files, const std::string& path) {
  if (!files.Exists(env::ParentOf(path)))
    return Invalid("there is no folder " + Quoted(env::ParentOf(path)));
  for (const std::string& journal : {path + "-wal", path + "-journal"}) {
    const auto left = files.Open(journal, env::OpenMode::kRead);
    const Result<uint64_t> size = left.ok() ? (*left)->Size() : left.status();
    if (!files.Exists(journal) || (size.ok() && *size == 0)) continue;
    return Invalid(Quoted(journal) +
                   " is part of a database, and SQLite would write it over the link file; keep it "
                   "beside that database, under the database's new name");
  }
  if (!files.Exists(path)) return OkStatus();
  const auto file = files.Open(path, env::OpenMode::kRead);
  if (!file.ok()) return file.status();
  std::string text(kMaxLinkBytes, '\0');
  const Result<size_t> size = (*file)->ReadAt(0, text);
  if (!size.ok()) return size.status();
  if (*size == 0 || IsLink(text.substr(0, *size))) return OkStatus();
  return Invalid(
      Quoted(path) +
      " exists and is not a link file; move it away first, or use `cairn volume import`");
}

bool IsOnThisMachine(const membership::Url& url) {
  return url.port.empty() || url.host == "localhost" || url.host.starts_with("127.") ||
         url.host.find("::1") <= 1;
}

// Calls one volume, as one of its users.
class VolumeClient {
 public:
  VolumeClient(env::posix::RealEnv& real, client::Options options, const std::string& volume)
      : real_(real), options_(std::move(options)) {
    options_.store = volume;
  }

  // Returns a line for people.
  Result<std::string> Keep(uint64_t keep_ms) {
    const Result<Kept> kept = KeepHistory(options_, options_.store, keep_ms);
    if (!kept.ok()) return kept.status();
    const std::string line =
        options_.store + " keeps its history for " + LengthInWords(kept->keep_ms);
    const auto oldest = static_cast<int64_t>(kept->oldest_ms % (INT64_MAX / kNanosInMs));
    if (oldest == 0) return line + "; it still has all commits";
    return line + "; its oldest commit is of " + FormatMoment(oldest * kNanosInMs);
  }

  // Whether a program with this link could read.
  Status Check(const VolumeFlags& flags) {
    const std::optional<int64_t>& at = flags.at;
    if (at > real_.loop().UnixNanos()) return Invalid("--at is in the future; check its time zone");
    const Begin begin{
        .max_stale_ms = static_cast<uint64_t>(flags.max_stale / env::milliseconds(1)),
        .at_ms = static_cast<uint64_t>(at ? std::max<int64_t>(*at / kNanosInMs, 1) : 0)};
    std::string request;
    Encode(Request{real_.loop().random().Next() | 1, 1, begin}, &request);
    const auto attempt = client::StreamAttempt(std::string(kSessionPath), request,
                                               client::Client::Requests::kOpen, OutcomeOfBegin);
    return client::BlockingClient(options_).Search(attempt, {FinalErrorInVolume}).status();
  }

  Status WriteLink(const std::string& path, const VolumeFlags& flags,
                   const client::Options& of_cluster) {
    // Symbolic links stay, because certbot and Kubernetes renew a secret by turning one. But
    // /dev/stdin and its like would mean something else to the program.
    const auto absolute = [](const std::string& file) {
      if (file.starts_with("/dev/") || file.starts_with("/proc/"))
        return env::posix::RealPath(file);
      return file.empty() || file.starts_with('/') ? file : env::posix::RealPath(".") + "/" + file;
    };
    LinkFile link;
    link.volume = options_.store;
    if (!flags.follows) {
      link.endpoints = Endpoints(of_cluster);
      link.cacert = absolute(options_.ca_file);
      link.insecure_skip_tls_verify = !options_.verify_server;
    }
    if (flags.follows ? flags.names_cert : NeedsCertificate(flags)) {
      link.cert = absolute(options_.cert_file);
      link.key = absolute(options_.key_file);
    }
    if (!flags.follows || flags.names_user) link.user = options_.user;
    link.at = flags.at;
    link.max_stale = flags.max_stale;
    link.obey_permissions = true;
    const std::string name = path.substr(path.rfind('/') + 1);
    link.written_as = flags.imported.empty()
                          ? env::NormalPath(env::posix::RealPath(env::ParentOf(path)) + "/" + name)
                          : flags.imported;
    const bool own_file = !link.user.empty() && !Consents(options_.password_file, link);
    if (!link.user.empty()) {
      link.password_file = own_file ? OwnPasswordFile(name) : absolute(options_.password_file);
    }
    const Result<std::string> text = FormatLink(link);
    if (!text.ok()) return text.status();
    env::FileSystem& files = real_.env().files;
    if (own_file) {
      if (Status s = env::ReplaceFile(files, OwnPasswordFile(path), options_.password + "\n");
          !s.ok())
        return s;
    }
    if (Status s = env::ReplaceFile(files, MarkerOf(path), kMarkerText); !s.ok()) return s;
    if (Status s = env::ReplaceFile(files, path, *text); !s.ok()) return s;
    if (flags.imported.empty())
      frontend::Say("wrote the link file " + path +
                    (own_file ? ", and its password beside it" : "") +
                    (flags.follows ? "; its program needs a client file" : ""));
    if (own_file && IsFile(options_.password_file)) {
      frontend::Complain("the link file will not follow changes of " +
                             Quoted(options_.password_file) +
                             "; see docs/using/sqlite.md#passwords",
                         0);
    }
    return OkStatus();
  }

  // `right` is "read", "write" or "none". An empty `password` changes none. Returns a line for people.
  Result<std::string> SetUser(const std::string& user, const std::string& right,
                              const std::string& password) {
    const Result<std::string> users = Ask(options_, "/etcdserverpb.Auth/AuthStatus", "");
    if (!users.ok()) return users;
    if (!AreUsersOn(*users)) {
      return Status(StatusCode::kFailedPrecondition,
                    options_.store +
                        " is open to everybody, so a user would have no effect; see "
                        "docs/operating/volumes.md#users");
    }
    if (right == "none") {
      if (Status s = Auth("UserDelete", {user}); !s.ok()) return s;
      return "removed " + user + " from " + options_.store;
    }
    const bool writes = right == "write";
    const std::string role = writes ? "volume-writer" : "volume-reader";
    // A permission for all keys, and the option `no_password`.
    constexpr uint64_t kReadWrite = 2;
    std::string all_keys;
    ProtoWriter(&all_keys).Varint(1, writes ? kReadWrite : 0);
    for (const uint32_t field : {2U, 3U}) ProtoWriter(&all_keys).Bytes(field, std::string(1, '\0'));
    const std::string_view options = password.empty() ? "\x08\x01" : "";
    Status s = Auth("RoleAdd", {role}, Reason::kRoleExists);
    if (s.ok()) s = Auth("RoleGrantPermission", {role, all_keys});
    if (s.ok()) s = Auth("UserAdd", {user, password, options});
    if (etcd::IsEtcdError(s, Reason::kUserExists))
      s = password.empty() ? OkStatus() : Auth("UserChangePassword", {user, password});
    if (s.ok()) s = Auth("UserGrantRole", {user, role});
    if (s.ok() && !writes)
      s = Auth("UserRevokeRole", {user, "volume-writer"}, Reason::kRoleNotGranted);
    if (!s.ok()) return s;
    return user + " has the role " + role + " in " + options_.store;
  }

 private:
  // The shell's certificate is often root's, and a program with a password must not depend on its
  // key. But some members admit no client without a certificate.
  bool NeedsCertificate(const VolumeFlags& flags) {
    if (options_.cert_file.empty()) return false;
    if (flags.names_cert || options_.user.empty()) return true;
    client::Options without = options_;
    without.cert_file.clear();
    without.key_file.clear();
    return !VolumeClient(real_, std::move(without), options_.store).Check(flags).ok();
  }

  static bool IsFile(const std::string& path) {
    return !path.empty() && !env::posix::Pipe::IsNamedBy(path);
  }
  bool Consents(const std::string& password_file, const LinkFile& link) {
    if (!IsFile(password_file) || link.endpoints.empty()) return IsFile(password_file);
    const Result<std::string> text = env::ReadWholeFile(real_.env().files, password_file);
    return text.ok() && CheckConsent(*text, link).ok();
  }

  static bool AreUsersOn(std::string_view auth_status) {
    constexpr uint32_t kEnabledField = 2;
    for (ProtoReader fields(auth_status); fields.Next();) {
      if (fields.key() == ProtoKey(kEnabledField, ProtoType::kVarint)) return fields.varint() != 0;
    }
    return false;
  }

  // Calls etcd's service Auth, with a request of these fields from 1 on.
  Status Auth(const std::string& method, std::initializer_list<std::string_view> fields,
              std::optional<Reason> harmless = std::nullopt) {
    std::string request;
    uint32_t field = 0;
    for (const std::string_view value : fields) ProtoWriter(&request).Bytes(++field, value);
    const Status why = Ask(options_, "/etcdserverpb.Auth/" + method, request).status();
    return harmless && etcd::IsEtcdError(why, *harmless) ? OkStatus() : why;
  }

  // A link to one member would fail with it. So the others are added, as far as they can be listed.
  std::vector<membership::Url> Endpoints(const client::Options& of_cluster) {
    constexpr uint32_t kMembersField = 2, kClientUrlsField = 4;
    std::vector<membership::Url> all = options_.endpoints;
    if (all.size() > 1) return all;
    const membership::Url given = all.front();
    const Result<std::string> list = Ask(of_cluster, "/etcdserverpb.Cluster/MemberList", "");
    if (!list.ok()) return all;
    for (ProtoReader members(*list); members.Next();) {
      if (members.key() != ProtoKey(kMembersField, ProtoType::kBytes)) continue;
      for (ProtoReader member(members.bytes()); member.Next();) {
        if (member.key() != ProtoKey(kClientUrlsField, ProtoType::kBytes)) continue;
        const auto url = membership::ParseUrl(member.bytes());
        if (!url.ok() || url->tls() != given.tls() || url->text == given.text) continue;
        if (IsOnThisMachine(given) || !IsOnThisMachine(*url)) all.push_back(*url);
      }
    }
    return all;
  }

  static Result<std::string> Ask(const client::Options& options, const std::string& path,
                                 const std::string& request) {
    return client::BlockingClient(options, {FinalErrorInVolume}).Ask(path, request);
  }

  // Nothing while the member still works on it.
  static std::optional<Status> OutcomeOfBegin(std::string_view message, bool /*is_first*/) {
    Reply reply;
    if (!Decode(message, &reply)) reply = {.outcome = Outcome::kInvalid, .text = "a bad answer"};
    if (reply.outcome == Outcome::kOk) return OkStatus();
    if (reply.outcome <= Outcome::kQueued) return std::nullopt;
    const bool elsewhere = reply.outcome == Outcome::kUnavailable;
    return Status(elsewhere ? StatusCode::kUnavailable : StatusCode::kFailedPrecondition,
                  reply.outcome == Outcome::kLogIn ? "the volume has users; log in with --user"
                                                   : std::string(reply.text));
  }

  env::posix::RealEnv& real_;
  client::Options options_;
};

// A member's messages may begin with it, and the command adds it again.
Status WithoutOwnName(const Status& why) {
  constexpr std::string_view kOwn = "cairn: ";
  return why.message().starts_with(kOwn) ? Status(why.code(), why.message().substr(kOwn.size()))
                                         : why;
}

int SayOutcome(const Result<std::string>& line) {
  if (!line.ok()) return client::Failed(WithoutOwnName(line.status()));
  frontend::Say(*line);
  return 0;
}

Result<int> InVolume(const frontend::Invocation& call, const VolumeFlags& flags,
                     const client::Options& options) {
  const std::vector<std::string>& words = call.operands;
  if (Status s = placement::CheckName(words[0]); !s.ok()) return s;
  if (call.Has("password-file") && options.user.empty())
    return Invalid("--password-file needs --user");
  env::posix::RealEnv real;
  VolumeClient volume(real, options, words[0]);
  if (call.Is("user")) {
    const std::string file = call.Get("new-password-file");
    const Result<std::string> password = file.empty() ? file : client::ReadPassword(file);
    if (!password.ok()) return password.status();
    return SayOutcome(volume.SetUser(words[1], words[2], *password));
  }
  if (call.Is("keep")) return SayOutcome(volume.Keep(flags.keep_ms));
  if (Status s = CheckPlaceOfLink(real.env().files, words[1]); !s.ok()) return s;
  // A user of the volume must not be tried on the default store.
  client::Options of_cluster = options;
  of_cluster.user.clear();
  Status status = volume.Check(flags);
  if (status.ok()) status = volume.WriteLink(words[1], flags, of_cluster);
  return status.ok() ? 0 : SayOutcome(status);
}

Result<int> AsStore(const frontend::Invocation& call, const VolumeFlags& flags,
                    const client::Options& options) {
  Result<stores::StoreFlags> store = stores::ReadStoreFlags(call);
  if (!store.ok()) return store.status();
  if (call.Is("create") && !store->from_backup && !call.Has("quota"))
    store->request.set_quota_bytes(-1);
  env::posix::RealEnv real;
  if (!flags.link.empty()) {
    if (store->names.size() > 1) return Invalid("--link is for one volume");
    if (Status s = CheckPlaceOfLink(real.env().files, flags.link); !s.ok()) return s;
  }
  return stores::RunStoreVerb(call, options, *store, [&](const cairnpb::StoreRequest& made) {
    client::Options of_volume = options;
    of_volume.password = made.root_password();
    of_volume.password_file.clear();
    of_volume.user = of_volume.password.empty() ? "" : "root";
    VolumeClient volume(real, of_volume, made.name());
    const auto unfinished = [](const std::string& verb, const Status& why) {
      if (why.ok()) return why;
      return Status(why.code(), "the volume is made, but you must still run `cairn volume " + verb +
                                    "`: " + why.message());
    };
    // Only the link file must not get the login of the cluster's root.
    const client::Options& keeper = of_volume.user.empty() ? options : of_volume;
    const Status kept =
        flags.keep_ms == 0 ? OkStatus() : KeepHistory(keeper, made.name(), flags.keep_ms).status();
    VolumeFlags of_link = flags;
    of_link.names_user = !of_volume.user.empty();  // no client file has a closed volume's root
    const Status linked =
        flags.link.empty() ? OkStatus() : volume.WriteLink(flags.link, of_link, options);
    return kept.ok() ? unfinished("link", linked) : unfinished("keep", kept);
  });
}

Result<int> ImportFile(const frontend::Invocation& call, const VolumeFlags& flags,
                       const client::Options& options) {
  const std::string& given = call.operands[0];
  const std::string file_name = given.substr(given.rfind('/') + 1);
  const std::string name =
      call.operands.size() > 1 ? call.operands[1] : file_name.substr(0, file_name.find('.'));
  if (Status s = placement::CheckName(name); !s.ok())
    return Invalid(s.message() + "; use `cairn volume import FILE NAME`");
  env::posix::RealEnv real;
  const std::string& path = flags.imported;
  if (CheckPlaceOfLink(real.env().files, path).ok())
    return Invalid(Quoted(given) + " is missing, empty or already a link file");
  LocalDatabase database(path);
  if (Status s = database.Lock(); !s.ok()) return SayOutcome(s);
  VolumeClient volume(real, options, name);
  Status status = volume.Check(flags);
  if (status.reason() == Reason::kNotAVolume) {
    return SayOutcome(
        Status(status.code(), "a store has the name " + Quoted(name) +
                                  "; choose another with `cairn volume import FILE NAME`"));
  }
  if (status.code() == StatusCode::kNotFound) {
    // Only the cluster's root could make it, and the program must not get that password.
    if (!options.user.empty()) {
      return Invalid("there is no volume " + name +
                     "; make it with `cairn volume create`, and import as the program's user");
    }
    frontend::Invocation create = call;
    create.verb = &call.command->verbs.front();
    create.operands = {name};
    if (Result<int> made = AsStore(create, flags, options); !made.ok() || *made != 0) return made;
    status = OkStatus();
  }
  client::Options of_cluster = options;
  of_cluster.user.clear();
  if (status.ok()) status = volume.WriteLink(database.new_link(), flags, of_cluster);
  if (call.Has("client-file")) LocalDatabase::UseClientFile(call.Get("client-file"));
  if (status.ok()) status = database.CopyAndCompare();
  if (status.ok()) status = database.Swap();
  if (!status.ok()) return SayOutcome(status);
  if (database.IsInUse())
    frontend::Complain("a program has just opened the old database; waiting until you stop it", 0);
  while (database.IsInUse()) real.loop().RunTurn(env::milliseconds(100));
  const bool has_password = !options.user.empty() && (flags.names_user || !flags.follows);
  return SayOutcome(given + " is now a link file of the volume " + name +
                    (has_password ? ", with the password of " + options.user : "") +
                    (flags.follows ? ", and its program needs a client file" : "") +
                    "; the old database is " + database.old_file());
}

template <auto Run>
Result<int> WithVolumeFlags(const frontend::Invocation& call) {
  Result<VolumeFlags> flags = ReadVolumeFlags(call);
  if (!flags.ok()) return flags.status();
  const Result<client::Options> options = client::ReadOptions(call);
  if (!options.ok()) return options.status();
  if (!call.Has("follow-client-file"))
    flags->follows = ClientFileSuffices(call, *options, flags->names_user);
  return Run(call, *flags, *options);
}

}  // namespace

frontend::Command VolumeCommand() {
  const auto as_store = WithVolumeFlags<AsStore>, own = WithVolumeFlags<InVolume>;
  std::vector<frontend::FlagGroup> flags = stores::FlagsWith(
      {{"link", "FILE", "also write a link file"},
       {"keep", "TIME", "how far back --at can go, such as 12h or 7d; default: 1h"},
       {"quota", "SIZE",
        "space quota for the database and its history; default: none, or the backup's"}});
  flags.insert(
      flags.end() - 1,
      {{"link",
        {{"at", "TIME",
          "open the database read-only, as it was at this time, such as 2027-01-05T09:00Z"},
         {"max-stale", "TIME", "how far reads may lag behind the commits"},
         {"follow-client-file", "",
          "name no endpoints, so that each program takes them from its client file; likewise the "
          "login, unless you give --user or --cert; the default if this command has found a client "
          "file by itself"}}},
       {"user",
        {{"new-password-file", "FILE",
          "set the user's password; without it, a new user needs a certificate"}}}});
  return {
      "volume",
      frontend::Task::kData,
      "volumes: SQLite databases in a cluster",
      R"(A volume holds one SQLite database. Programs open a link file, a short text, in place of
the database, and need libcairn-sqlite.so for that. See docs/operating/volumes.md.

`link`, `import`, `keep` and `user` log in to the volume itself. The others need the role root of the
default store. Without --user, `import` makes a missing volume. A link file gets a copy of the password
beside it, unless --password-file names the volume and its endpoints.)",
      {{"create", "NAME...", "make volumes", as_store},
       {"ls", "", "list all volumes", as_store},
       {"status", "NAME...", "show volumes with their replicas", as_store},
       {"link", "NAME FILE", "write a link file", own},
       {"import", "FILE [NAME]", "move a database in, and leave a link file",
        WithVolumeFlags<ImportFile>},
       {"keep", "NAME [TIME]", "show or set the length of the history", own},
       {"user", "NAME USER read|write|none", "add a user, change its permission, or remove it",
        own},
       {"move", "NAME...", "move volumes to other members, while they serve", as_store},
       {"quota", "NAME SIZE", "set the quota, such as 500MB or 8GiB, or none", as_store},
       {"balance", "NAME on|off", "let the cluster move a volume to even out the load", as_store},
       {"rm", "NAME...", "delete volumes with all their data", as_store}},
      std::move(flags),
      "cairn volume create shop --link=shop.db --keep=7d",
      R"(0 if it is done. 1 if not; the message says why. 2 if a flag or a name is wrong. 3 if
`status` finds that a volume needs attention.)"};
}

}  // namespace cairn::volumes
