#include "src/services/router/user_copies.h"

#include <algorithm>
#include <string>
#include <utility>

#include "src/base/fields.h"
#include "src/base/lifetime.h"
#include "src/base/quoted.h"
#include "src/cluster/apply/file_rights.h"
#include "src/cluster/background/report.h"
#include "src/cluster/placement/map_records.h"
#include "src/env/loops.h"
#include "src/store/auth/closing.h"
#include "src/store/auth/cluster_copy.h"
#include "src/store/auth/rights.h"

namespace cairn::users {
namespace {

constexpr uint8_t kUsersQuestionNotice = 140, kUsersAnswerNotice = 141;
constexpr env::Duration kBetweenUserCopies = env::milliseconds(50);
// auth::kClusterUsersOfFiles.
constexpr version::Version kRemovedUsersLeavePolicies = version::kSeventh;
// auth::OnlyChangesOf.
constexpr version::Version kOnlyChangedUsers = version::kSeventh;

auth::Directory::Scope ScopeOf(const std::string& kind, const std::string& name,
                               bool keys_open_files) {
  using enum auth::Directory::Scope::Kind;
  if (kind == "files") return {};
  if (kind == "file_system")
    return {keys_open_files ? kFileSystemByKeys : kFileSystem, auth::FileSystemRight(name)};
  if (kind == "zookeeper") return {kPrefix, std::string(auth::kZooKeeperRights)};
  if (kind == placement::kVolumeKind) return {kPrefix, auth::VolumeRights(name)};
  return {kPrefix, auth::StoreRights(name)};
}

bool HasUsers(member::StoreCopy& group, uint64_t revision, bool closed) {
  const auth::CopyMark& mark = group.directory().copy_mark();
  return mark.origin == group.cluster_id().value &&
         (mark.revision >= revision || (!closed && group.directory().cluster() == nullptr));
}

// Of the groups on this loop. For the first group, what it has published to the loops counts.
std::vector<GroupId> GroupsThatHave(member::HostView& view, uint64_t revision, bool closed) {
  std::vector<GroupId> groups;
  for (member::StoreCopy* group : view.OpenGroups()) {
    const bool never_closed = !closed && group->directory().copy_mark().revision == 0;
    const bool has = group->id() == kFirstGroup ? view.users().revision() >= revision
                                                : HasUsers(*group, revision, closed);
    if (never_closed || has) groups.push_back(group->id());
  }
  return groups;
}

Status NotEverywhere(const std::map<GroupId, std::string>& stores) {
  const size_t more = stores.size() - 1;
  return {StatusCode::kAborted,
          "cairn: the users are changed, but this has not reached the store " +
              Quoted(stores.begin()->second) +
              (more > 0 ? " and " + std::to_string(more) + " more" : "") +
              "; the earlier permissions hold there until it works again, see `cairn status`"};
}

}  // namespace

// ---- Into the logs

class UserCopies::Part final : private member::GroupObserver {
 public:
  Part(UserCopies& owner, member::HostView& view) : owner_(owner), view_(view) {
    view.AddObserver(this);
  }
  Part(const Part&) = delete;
  Part& operator=(const Part&) = delete;
  ~Part() {
    view_.RemoveObserver(this);
    for (member::StoreCopy* group : view_.OpenGroups()) group->directory().observers().Remove(this);
  }

 private:
  struct Sending {
    env::Time stale_since = env::Time::Never();
    bool proposed = false, failed = false;
  };

  struct Copy {
    command::Kind kind = command::Kind::kClusterUsers;
    std::string users = {};  // empty: they may not be copied now
    bool only_changes = false;
  };

  void OnOpened(member::StoreCopy& group) override {
    if (group.record().is_shard()) return;
    if (group.id() != kFirstGroup) sending_[group.id()] = {};
    const auto changed = [this, &directory = group.directory()] {
      if (directory.closed() || directory.cluster() != nullptr) owner_.seen_closed_ = true;
      OnChange();
    };
    group.directory().observers().Add(this, changed);
    changed();
  }
  void OnClosing(member::StoreCopy& group) override {
    group.directory().observers().Remove(this);
    sending_.erase(group.id());
  }
  void OnStoresChanged() override { OnChange(); }
  void OnClusterChanged() override { OnChange(); }
  void OnChange() {
    if (view_.stores().closed() || view_.users().closed()) owner_.seen_closed_ = true;
    if (owner_.seen_closed_) send_.Soon([this] { SendAll(); });
  }

  void SendAll() {
    const auth::Directory& users = view_.users();
    const env::Time now = view_.executor().Now();
    bool pending = false;
    for (auto& [id, sending] : sending_) {
      member::StoreCopy* const group = view_.Find(id);
      if (group == nullptr || group->record().is_shard() ||
          HasUsers(*group, users.revision(), users.closed())) {
        sending.stale_since = env::Time::Never();
        continue;
      }
      pending = true;
      sending.stale_since = std::min(sending.stale_since, now);
      const NodeId leader = group->replica().leader();
      if (sending.proposed || leader == kNobody || !group->damage().ok()) continue;
      // The leader's member may be cut off from the default store.
      if (leader == view_.self() || now > sending.stale_since + owner_.election_timeout_)
        Send(*group);
    }
    if (pending) send_.After(kBetweenUserCopies, [this] { SendAll(); });
  }

  void Send(member::StoreCopy& group) {
    std::string secret(auth::kSecretBytes, '\0');
    view_.executor().FillSecret(secret);
    // A root keeps the tokens of the plain store that it has adopted.
    const auth::Directory& own = group.directory();
    const uint64_t distance = group.id().value - group.record().began_in().value;
    if (distance != 0 && group.store().revision() == 1) return;  // it has not got that far
    if (own.cluster() != nullptr && own.copy_mark().origin + distance == group.cluster_id().value)
      secret = own.cluster()->token_secret();
    // Only the first group's loop knows whether its users are recent.
    auto make = [&owner = owner_, kind = group.kind(), name = group.name(),
                 origin = group.cluster_id().value, secret] {
      if (!owner.IsRecent()) return Copy();
      member::StoreCopy& first = owner.host_.group();
      const bool keys_open_files = apply::KeysOpenFiles(first.directory(), first.versions());
      const bool has_policies =
          kind == "files" && first.versions().Allows(kRemovedUsersLeavePolicies);
      return Copy{has_policies ? auth::kClusterUsersOfFiles : command::Kind::kClusterUsers,
                  first.directory().CopyFor(origin, ScopeOf(kind, name, keys_open_files), secret),
                  first.versions().Allows(kOnlyChangedUsers)};
    };
    sending_[group.id()].proposed = true;
    env::Ask<Copy>(group.env().executor, owner_.executor_, std::move(make),
                   [this, &group](Copy copy) { Propose(group, std::move(copy)); });
  }

  void Propose(member::StoreCopy& group, Copy copy) {
    Sending& sending = sending_[group.id()];
    sending.proposed = !copy.users.empty();
    if (!sending.proposed) return;
    if (copy.only_changes) copy.users = OnlyChangesOf(std::move(copy.users), group.directory());
    std::string command;
    command::Encode(copy.kind, copy.users, &command);
    sending.stale_since = view_.executor().Now();
    // The root of a sharded store has its own way into the log.
    etcd::StoreApi* const api = owner_.find_api_(view_, group.id());
    const frontend::Proposer direct(group.replica());
    (api != nullptr ? api->services().methods().proposer() : direct)
        .Propose(
            command, sending.stale_since + 2 * owner_.election_timeout_,
            lifetime_.Guard(std::bind_front(&Part::OnProposed, this, group.id(), group.name())));
  }
  // A failure is repeated at short intervals, so the log hears only of the first in a row.
  void OnProposed(GroupId group, const std::string& name, const Result<std::string>& outcome) {
    const auto found = sending_.find(group);
    if (found == sending_.end()) return;
    found->second.proposed = false;
    if (outcome.ok()) OnChange();  // the users may have changed again meanwhile
    if (!std::exchange(found->second.failed, !outcome.ok()))
      background::LogFailure("copy the cluster's users", name)(outcome);
  }

  UserCopies& owner_;
  member::HostView& view_;
  std::map<GroupId, Sending> sending_;
  env::Timer send_{view_.executor()};
  Lifetime lifetime_;
};

UserCopies::UserCopies(member::HostView& first, FindApi find_api, env::Duration election_timeout)
    : host_(first), find_api_(std::move(find_api)), election_timeout_(election_timeout) {
  first.SetFrameHandler(kUsersQuestionNotice, kUsersAnswerNotice,
                        [this](NodeId from, uint8_t kind, const SharedBytes& payload) {
                          OnFrame(from, kind, payload.view());
                        });
  for (member::HostView* view : first.views())
    parts_.push_back(std::make_unique<Part>(*this, *view));
}

UserCopies::~UserCopies() {
  host_.SetFrameHandler(kUsersQuestionNotice, kUsersAnswerNotice, nullptr);
}

// A store must not begin with users that were removed before it was made. No loop has a newer map
// than this one.
bool UserCopies::IsRecent() const {
  member::StoreCopy& first = host_.group();
  const etcd::StoreApi* const api = find_api_(host_, kFirstGroup);
  return first.damage().ok() && api != nullptr && api->caught_up() &&
         placement::MapRecords(first.store()).version() >= host_.stores().version();
}

// ---- Who has them

void UserCopies::Await(env::Time deadline, std::function<void(const Status&)> done) {
  if (!seen_closed_) return done(OkStatus());
  const auth::Directory& users = host_.group().directory();
  Wait wait{users.revision(), users.closed(), executor_.Now(), deadline, {}, {}, std::move(done)};
  // HostView::stores may lack the newest store.
  const placement::StoreMap map = placement::MapRecords(host_.group().store()).Read();
  for (const auto& [group, store] : map.all()) {
    if (store.is_shard()) continue;
    wait.stores[group] = store.name;
    for (const NodeId holder : store.holders) wait.copies[holder].insert(group);
  }
  for (const membership::Member& member : host_.group().cluster().Members()) {
    if (!member.is_witness) wait.copies[member.id].insert(kFirstGroup);
  }
  waits_.push_back(std::move(wait));
  ask_.Soon([this] { Ask(); });
}

// Each loop answers for its own groups, so one that is stuck hides no others.
void UserCopies::OnFrame(NodeId from, uint8_t kind, std::string_view payload) {
  uint64_t revision = 0;
  bool closed = false;
  std::vector<GroupId> groups;
  if (kind == kUsersAnswerNotice) {
    if (codec::Decode(payload, revision, groups)) Note(from, revision, groups);
  } else if (codec::Decode(payload, revision, closed)) {
    for (member::HostView* view : host_.views()) {
      env::Dispatch(executor_, view->executor(), [view, from, revision, closed] {
        const std::vector<GroupId> have = GroupsThatHave(*view, revision, closed);
        if (have.empty()) return;
        view->sender().Send(from, transport::Channel::kControl,
                            {kUsersAnswerNotice, codec::Encode(revision, have), {}});
      });
    }
  }
}

void UserCopies::Note(NodeId member, uint64_t revision, const std::vector<GroupId>& groups) {
  for (Wait& wait : waits_) {
    if (wait.revision != revision) continue;
    for (const GroupId group : groups) {
      wait.stores.erase(group);
      wait.copies[member].erase(group);
    }
    const auto has_all = [](const auto& copies) { return copies.second.empty(); };
    if (wait.stores.empty() && std::ranges::all_of(wait.copies, has_all))
      ask_.Soon([this] { Ask(); });
  }
}

void UserCopies::AskOwnLoops(uint64_t revision, bool closed) {
  for (member::HostView* view : host_.views()) {
    env::Ask<std::vector<GroupId>>(
        executor_, view->executor(), [=] { return GroupsThatHave(*view, revision, closed); },
        std::bind_front(&UserCopies::Note, this, host_.self(), revision));
  }
}

// One copy proves that the entry is committed. The others get some time too, because some reads are
// answered by one copy alone.
void UserCopies::Ask() {
  const placement::StoreMap& map = host_.stores();
  const env::Time now = executor_.Now();
  for (auto wait = waits_.begin(); wait != waits_.end();) {
    // A store that has become sharded meanwhile gets them through its root.
    for (const auto& [root, store] : map.all()) {
      if (store.began_in() != root && wait->stores.erase(store.began_in()) > 0)
        wait->stores[root] = store.name;
    }
    AskOwnLoops(wait->revision, wait->closed);
    std::erase_if(wait->stores, [&](const auto& store) {
      return store.first <= map.last_group() && map.Find(store.first) == nullptr;
    });
    for (const auto& [group, name] : wait->stores) {
      const placement::StoreRecord* const moved = map.Find(group);
      if (moved == nullptr) continue;
      for (const NodeId holder : moved->holders) wait->copies[holder].insert(group);
    }
    bool expects = false;
    for (const auto& [member, groups] : wait->copies) {
      if (groups.empty()) continue;
      expects |= member == host_.self() ||
                 host_.sender().Send(
                     member, transport::Channel::kControl,
                     {kUsersQuestionNotice, codec::Encode(wait->revision, wait->closed), {}});
    }
    const bool in_grace = expects && now < wait->began + 2 * election_timeout_;
    if (now < wait->deadline && (in_grace || !wait->stores.empty())) {
      ++wait;
      continue;
    }
    wait->done(wait->stores.empty() ? OkStatus() : NotEverywhere(wait->stores));
    wait = waits_.erase(wait);
  }
  if (waits_.empty()) return;
  const env::Duration pause = std::clamp<env::Duration>((now - waits_.back().began) / 2,
                                                        env::milliseconds(2), kBetweenUserCopies);
  ask_.After(pause, [this] { Ask(); });
}

}  // namespace cairn::users
