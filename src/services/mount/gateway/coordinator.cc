#include "src/services/mount/gateway/coordinator.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "src/base/audit.h"
#include "src/base/log.h"
#include "src/base/quoted.h"
#include "src/cluster/apply/fence.h"
#include "src/cluster/apply/file_rights.h"
#include "src/cluster/apply/site.h"
#include "src/cluster/member/host_view.h"
#include "src/objects/ledger/ledger.h"
#include "src/objects/ledger/placement.h"
#include "src/services/frontend/strangers.h"
#include "src/services/mount/gateway/port.h"
#include "src/store/auth/rights.h"

namespace cairn::mount {
namespace {

constexpr env::Duration kCoordinatorTick = env::milliseconds(500);
constexpr size_t kMaxHostBytes = 255;

wire::Farewell::Cause CauseOf(const Status& refusal) {
  using enum wire::Farewell::Cause;
  // The replica's own errors have other reasons.
  if (refusal.reason() != Reason::kOther || refusal.outcome_unknown()) return kElsewhere;
  if (refusal.code() == StatusCode::kNotFound) return kNotFound;
  if (refusal.code() == StatusCode::kPermissionDenied) return kDenied;
  return refusal.code() == StatusCode::kAborted ? kSessionEnded : kElsewhere;
}

}  // namespace

Coordinator::Coordinator(Parts parts, const GatewayOptions& options)
    : parts_(std::move(parts)), options_(options), executor_(parts_.host.executor()) {
  parts_.host.AddObserver(this);
  tick_.Every(kCoordinatorTick, [this] { Tick(); });
}

Coordinator::~Coordinator() {
  parts_.host.RemoveObserver(this);
  for (auto& [group, served] : served_) {
    served.machine.SetObserver(nullptr);
    served.group.directory().observers().Remove(this);
  }
}

void Coordinator::OnOpened(member::StoreCopy& group) {
  if (group.kind() != kStoreKind) return;
  const Served opened{group, Machine::Of(group.kind_applier())};
  Served& served = served_.emplace(group.id(), opened).first->second;
  served.machine.SetObserver(
      [this, &served](std::span<const Event> events) { OnEvents(served, events); });
  group.directory().observers().Add(this, [this] { check_rights_.Request(); });
}

void Coordinator::OnClosing(member::StoreCopy& group) {
  const auto served = served_.find(group.id());
  if (served == served_.end()) return;
  std::erase_if(visitors_, [&](const auto& each) {
    if (each.second.group != group.id()) return false;
    parts_.port.Call(&PortSide::End, each.first,
                     wire::Farewell{.message = "the member's replica of the file system closes"});
    return true;
  });
  served->second.machine.SetObserver(nullptr);
  group.directory().observers().Remove(this);
  served_.erase(served);
}

void Coordinator::OnStoresChanged() {
  for (auto& [group, served] : served_) {
    UpdateSpace(served);
    if (served.group.serves()) continue;
    for (const auto& [session, id] : served.links) {
      FindLink(id)->End(wire::Farewell::Cause::kElsewhere, "the member's replica no longer serves");
    }
  }
}

void Coordinator::Open(LinkId link, wire::Hello hello, std::string common_name, std::string peer) {
  const uint32_t version = hello.version;
  visitors_.emplace(
      link, Visitor{std::move(hello), {common_name}, std::move(common_name), std::move(peer)});
  if (version < wire::kOldestProtocolVersion) {
    return Refuse(link, wire::Farewell::Cause::kVersion,
                  "this mount is of release 0.3.0, which the members no longer serve; install "
                  "0.5.0 or later on its machine, and mount again");
  }
  if (!wire::IsKnownVersion(version)) {
    return Refuse(link, wire::Farewell::Cause::kVersion,
                  "the member speaks version " + std::to_string(wire::kProtocolVersion) +
                      " of the protocol, and the mount " + std::to_string(version) +
                      "; use the same program for both");
  }
  // The users and the map must be the newest.
  parts_.host.admin().Refresh(executor_.Now() + options_.request_timeout,
                              lifetime_.Guard([this, link](const Status& fresh) {
                                if (fresh.ok()) return Identify(link);
                                CountFailure();
                                Refuse(link, wire::Farewell::Cause::kElsewhere, fresh.message());
                              }));
}

void Coordinator::Identify(LinkId id) {
  const auto found = visitors_.find(id);
  if (found == visitors_.end()) return;
  Visitor& visitor = found->second;
  const auth::Directory& directory = parts_.host.users();
  const std::string password = std::exchange(visitor.hello.password, {});
  if (!directory.enabled()) visitor.caller = {};
  if (!directory.enabled() || visitor.hello.user.empty()) return PassOn(id);

  const auth::User* user = directory.FindUser(visitor.hello.user);
  visitor.caller = {visitor.hello.user, user != nullptr ? user->since : 0};
  const auto checked = lifetime_.Guard([this, id](const Status& status) {
    if (status.ok()) return PassOn(id);
    if (status.code() == StatusCode::kUnavailable) {
      return Refuse(id, wire::Farewell::Cause::kElsewhere, status.message());
    }
    Refuse(id, wire::Farewell::Cause::kDenied, "the user or the password is wrong");
  });
  if (!parts_.check_password)
    return Refuse(id, wire::Farewell::Cause::kElsewhere, "the member starts");
  parts_.check_password(std::string(visitor.hello.user), password, checked);
}

Status Coordinator::Allows(const Visitor& visitor, const std::string& right, bool write) const {
  const auth::Directory& directory = parts_.host.users();
  // The file system's copy of the users may be the newer one.
  const auto served = served_.find(visitor.group);
  if (served != served_.end()) {
    const auth::Directory* const copy = served->second.group.directory().cluster();
    const mvcc::KeyRange own{right.empty() ? auth::kOwnFileSystem : std::string_view(right), {}};
    if (copy != nullptr && copy->revision() > directory.revision())
      return write ? copy->MayWrite(visitor.caller, own) : copy->MayRead(visitor.caller, own);
  }
  if (!directory.enabled()) return OkStatus();
  const std::string key = right.empty() ? auth::FileSystemRight(visitor.hello.name) : right;
  // A visitor without a copy is still on the first loop.
  const member::StoreCopy& near =
      served != served_.end() ? served->second.group : parts_.host.group();
  return apply::MayUseFiles(directory, near.versions(), visitor.caller, key, write);
}

std::optional<Coordinator::Right> Coordinator::ChooseRight(const Visitor& visitor) const {
  const wire::Hello& hello = visitor.hello;
  const std::string path = hello.path + '/';
  const auto is_subtree = [&](const std::string& folder) {
    if (!visitor.right.subtree.empty()) return folder == visitor.right.subtree;
    const auto served = served_.find(visitor.group);
    return served != served_.end() &&
           std::ranges::any_of(served->second.machine.subtrees(),
                               [&](const auto& each) { return each.second.path == folder; });
  };
  // A right to a plain folder must not hide a real one. It comes last, because this copy may lag.
  std::optional<Right> doubtful;
  for (const bool write : {!hello.read_only, false}) {
    for (const bool squashed : {false, true}) {
      for (size_t end = 0; end != path.npos; end = path.find('/', end + 1)) {
        Right right{"", path.substr(0, end), squashed, write};
        if (end > 0 || squashed)
          right.key =
              auth::FileSystemRight(hello.name) + right.subtree + (squashed ? ",root_squash" : "");
        if (!Allows(visitor, right.key, false).ok() || !Allows(visitor, right.key, write).ok())
          continue;
        if (end == 0 || is_subtree(right.subtree)) return right;
        if (!doubtful) doubtful = right;
      }
    }
  }
  return doubtful;
}

// A stranger is refused before it can learn which file systems exist.
void Coordinator::PassOn(LinkId id) {
  using enum wire::Farewell::Cause;
  const auto found = visitors_.find(id);
  if (found == visitors_.end()) return;
  const Visitor& visitor = found->second;
  const wire::Hello& hello = visitor.hello;
  // The users are gone for a moment if the default store has opened anew since the Refresh.
  if (!parts_.host.cluster().serves) return Refuse(id, kElsewhere, "the member is being repaired");
  if (!ChooseRight(visitor)) {
    return Refuse(id, kDenied,
                  visitor.caller.name.empty()
                      ? "the cluster has users; give --user, or a certificate with --cert"
                      : "the user " + Quoted(visitor.caller.name) +
                            " needs a role with read or readwrite on the key " +
                            Quoted(auth::FileSystemRight(hello.name)) +
                            (hello.path.empty() ? "" : ", or on that of the subtree") +
                            "; `cairn user grant` gives that as " + Quoted("fs:" + hello.name));
  }
  const placement::StoreRecord* record = parts_.host.stores().Find(hello.name);
  if (record == nullptr || record->kind != kStoreKind) {
    return Refuse(id, kNotFound,
                  "there is no file system " + Quoted(hello.name) + "; see `cairn fs ls`");
  }
  if (hello.identity.group != 0 && hello.identity.group != record->group.value) {
    return Refuse(id, kNotFound, "the file system was removed and made anew; mount it again");
  }
  // A hand-over that is still going on may well be taken back, so mounts wait for its end.
  member::StoreCopy& first = parts_.host.group();
  const apply::SiteRole role = apply::ReadSite(first.store(), parts_.host.identity()).role;
  if (hello.identity.group != 0 && first.alarms().IsRaised(alarm::Type::kFenced) &&
      role != apply::SiteRole::kActive && role != apply::SiteRole::kHandingOver)
    return Refuse(id, kFenced, apply::FencedError(first.alarms()).message());
  Coordinator& next = parts_.all[parts_.host.LaneOf(record->group)];
  env::Dispatch(executor_, next.executor_,
                [&next, id, group = record->group, passed = visitors_.extract(found)]() mutable {
                  next.visitors_.insert(std::move(passed));
                  next.Attach(id, group);
                });
}

void Coordinator::Attach(LinkId id, GroupId group) {
  using enum wire::Farewell::Cause;
  Visitor& visitor = visitors_.at(id);
  const wire::Hello& hello = visitor.hello;
  if (!parts_.host.cluster().serves) return Refuse(id, kElsewhere, "the member is being repaired");
  const auto served = served_.find(group);
  if (served == served_.end() || !served->second.group.serves()) {
    parts_.host.Prioritize(group);
    return Refuse(id, kElsewhere, "the member has no replica of the file system that serves");
  }
  if (!served->second.machine.MayServe())
    return Refuse(id, kElsewhere, "the file system is not open yet; see `cairn fs ls`");
  // It might not know the subtree either, and take the session's right to write away.
  if (!hello.path.empty() && hello.identity.cluster == served->second.machine.head().life &&
      hello.session.value > served->second.machine.head().last_session)
    return Refuse(id, kElsewhere, "the member's replica of the file system lags");
  visitor.group = group;
  // Only here are the subtrees known.
  const std::optional<Right> right = ChooseRight(visitor);
  if (!right) return Refuse(id, kElsewhere, "the user's permissions have changed");
  visitor.right = *right;
  MeasureDisks();
  const cmd::Attach attach{.cluster = parts_.host.cluster().id.value,
                           .life = hello.identity.cluster,
                           .session = hello.session,
                           .user = visitor.caller.name,
                           .host = hello.host.substr(0, kMaxHostBytes),
                           .lease_seconds = static_cast<uint32_t>(options_.lease.count()),
                           .read_only = !right->write,
                           .path = hello.path,
                           .root = hello.root,
                           .right = right->key,
                           .subtree = right->subtree,
                           .squashed = right->squashed,
                           .snapshot = hello.snapshot,
                           .snapshot_number = hello.snapshot_number};
  served->second.group.replica().Propose(
      EncodeCommand(attach), executor_.Now() + options_.request_timeout,
      lifetime_.Guard([this, id](const Result<std::string>& reply) { Admit(id, reply); }));
}

// It runs before the next entry is applied, so the link misses no event.
void Coordinator::Admit(LinkId id, const Result<std::string>& reply) {
  const auto found = visitors_.find(id);
  if (found == visitors_.end()) return;
  if (!reply.ok()) return Refuse(id, CauseOf(reply.status()), reply.status().message());
  Visitor& visitor = found->second;
  Served& served = served_.at(visitor.group);
  const SessionId session(WireReader(*reply).Varint());
  const Session& record = served.machine.sessions().at(session);
  const Head& head = served.machine.head();
  UpdateSpace(served);
  parts_.port.Call(&PortSide::Admit, id,
                   wire::Welcome{.identity = {head.life, visitor.group.value},
                                 .session = session,
                                 .applied = record.applied,
                                 .lease_ms = record.lease_seconds * 1000,
                                 .read_only = record.read_only,
                                 .ticket = MakeTicket(id, executor_),
                                 .root = record.root,
                                 .squashed = record.squashed,
                                 .snapshot = record.snapshot},
                   Tenant{visitor.group, head.floor}, executor_.lane());
  parts_.port.Call(&PortSide::SetInlining, id, served.inlining);
  if (options_.meter != nullptr)
    parts_.port.Call(&PortSide::Identify, id, visitor.caller.name, visitor.hello.name);
  served.links[session] = id;
  Audit(id, "Mount");
  if (visitor.caller.name.empty())
    frontend::Strangers::Note(visitor.hello.name, visitor.peer, visitor.certificate);
  Presence& presence = served.presences[session];
  if (visitor.hello.session != session) presence.OnBegun(executor_.Now());
  visitor.link = std::make_unique<SessionLink>(
      SessionLink::Parts{served.group.env().executor, served.group.replica(), served.group.store(),
                         served.machine, options_, stats_, parts_.port, served.space, presence},
      id, session);
  if (visitor.hello.session == session) return;
  log::Info("a mount has begun a session", {{"file_system", served.group.name()},
                                            {"session", session.value},
                                            {"host", record.host},
                                            {"user", record.user}});
}

void Coordinator::Refuse(LinkId id, wire::Farewell::Cause cause, std::string message) {
  if (cause == wire::Farewell::Cause::kDenied) Audit(id, "Mount", {}, message);
  visitors_.erase(id);
  parts_.port.Call(&PortSide::End, id, wire::Farewell{cause, std::move(message)});
}

SessionLink* Coordinator::FindLink(LinkId id) {
  const auto found = visitors_.find(id);
  return found != visitors_.end() ? found->second.link.get() : nullptr;
}

void Coordinator::Serve(LinkId link, wire::Frame request, bool stuck) {
  const auto* const list = std::get_if<wire::List>(&request);
  if (list != nullptr && audit::Wants(audit::Kind::kAccess))
    Audit(link, "List", std::to_string(list->directory.value));
  if (SessionLink* found = FindLink(link)) {
    found->Serve(request, stuck);
    found->TellUrgency();
  }
}

void Coordinator::Submit(LinkId link, op::Batch batch, size_t weight) {
  if (audit::Wants(audit::Kind::kAccess)) AuditItems(link, batch);
  if (SessionLink* found = FindLink(link)) found->Submit(std::move(batch), weight);
}

void Coordinator::Locate(LinkId link, wire::Read read, bool fresh) {
  if (audit::Wants(audit::Kind::kAccess)) Audit(link, "Read", std::to_string(read.ino.value));
  if (SessionLink* found = FindLink(link)) found->Locate(read, fresh);
}

void Coordinator::Close(LinkId link) {
  const auto left = visitors_.extract(link);
  if (left.empty() || left.mapped().link == nullptr) return;
  auto& links = served_.at(left.mapped().group).links;
  const auto last = links.find(left.mapped().link->session());
  if (last != links.end() && last->second == link) links.erase(last);
}

void Coordinator::OnEvents(Served& served, std::span<const Event> events) {
  // A mount hears that the quota is used up before a Confirmed lets it write more.
  if (!served.links.empty()) UpdateSpace(served);
  for (const Event& event : events) {
    const auto link = served.links.find(event.session);
    if (link != served.links.end()) {
      SessionLink& found = *FindLink(link->second);
      found.OnEvent(event);
      found.TellUrgency();
    }
    // A mount that keeps changing its gateway is in touch too.
    if (event.kind == Event::Kind::kSuperseded)
      served.presences[event.session].OnHeard(executor_.Now(), options_.lease);
    if (event.kind == Event::Kind::kEnded) served.presences.erase(event.session);
  }
}

Coordinator::Disks Coordinator::ReadDisks(mvcc::Store& files) {
  const objects::NodeRecords nodes = objects::ReadNodes(files);
  uint64_t free_bytes = 0;
  for (const objects::pb::NodeRecord& node : nodes) {
    for (const objects::pb::DiskRecord& disk : node.disks()) {
      if (disk.state() != objects::pb::DiskRecord::REMOVED) free_bytes += disk.free_bytes();
    }
  }
  if (objects::ChooseChain({}, nodes).status().code() == StatusCode::kResourceExhausted)
    return {.full = true};
  return {.free_bytes = free_bytes / objects::WantedCopies(nodes)};
}

// No mount waits for the answer, so a slow loop of `files` holds none up.
void Coordinator::MeasureDisks() {
  if (std::exchange(measuring_, true)) return;
  const auto read = [&files = parts_.files]() -> std::optional<Disks> {
    if (files() == nullptr) return std::nullopt;
    return ReadDisks(files()->store());
  };
  env::Ask<std::optional<Disks>>(executor_, parts_.files_loop, read,
                                 [this](const std::optional<Disks>& disks) {
                                   measuring_ = false;
                                   disks_ = disks.value_or(disks_);
                                   for (auto& [group, served] : served_) UpdateSpace(served);
                                 });
}

void Coordinator::UpdateSpace(Served& served) {
  const Counts& counts = served.machine.head().counts;
  const placement::StoreRecord* record = parts_.host.stores().Find(served.group.id());
  const uint64_t used = served.machine.head().used_bytes();
  wire::Space space{used + disks_.free_bytes, disks_.free_bytes, counts.inodes,
                    disks_.full || counts.inline_bytes / 2 > options_.max_inline_bytes};
  space.full = space.full || served.group.replica().DisksAreFull();
  if (record != nullptr && record->quota_bytes > 0) {
    space.total_bytes = static_cast<uint64_t>(record->quota_bytes);
    space.free_bytes =
        std::min(space.free_bytes, space.total_bytes - std::min(space.total_bytes, used));
    if (!space.full && used >= space.total_bytes) space.full_subtrees = {wire::kWholeFileSystem};
    space.full = space.full || used >= space.total_bytes;
  }
  Inlining inlining = disks_.full ? Inlining::kAll : Inlining::kSmall;
  if (!disks_.full && counts.inline_bytes > options_.max_inline_bytes)
    inlining = Inlining::kNothing;
  // A mount may have been admitted before the disks were measured.
  const bool tell_space = served.space.full != space.full ||
                          (served.space.free_bytes == 0 && space.free_bytes > 0) ||
                          served.space.full_subtrees != space.full_subtrees;
  served.space = std::move(space);
  const bool tell_inlining = std::exchange(served.inlining, inlining) != inlining;
  if (!tell_space && !tell_inlining) return;
  for (const auto& [session, id] : served.links) {
    if (tell_space) FindLink(id)->SendAlive();
    if (tell_inlining) parts_.port.Call(&PortSide::SetInlining, id, inlining);
  }
}

// A mount whose permissions have shrunk must come again, and is judged by the newest users then.
void Coordinator::CheckRights() {
  for (auto& [id, visitor] : visitors_) {
    if (visitor.link == nullptr) continue;
    const std::optional<Right> right = ChooseRight(visitor);
    if (right && right->key == visitor.right.key && (right->write || !visitor.right.write))
      continue;
    visitor.link->End(wire::Farewell::Cause::kElsewhere, "the user's permissions have changed");
  }
}

void Coordinator::Tick() {
  if (visitors_.empty()) return;
  MeasureDisks();
  for (auto& [group, served] : served_) UpdateSpace(served);
  for (auto& [id, visitor] : visitors_) {
    if (visitor.link == nullptr) continue;
    if (visitor.caller.name.empty())
      frontend::Strangers::Note(visitor.hello.name, visitor.peer, visitor.certificate);
    visitor.link->Tick();
  }
  CheckRights();
}

}  // namespace cairn::mount
