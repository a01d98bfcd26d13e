#include "src/services/etcd/wiring/user_copies.h"

#include <algorithm>
#include <string>
#include <utility>

#include "src/base/fields.h"
#include "src/base/quoted.h"
#include "src/cluster/apply/file_rights.h"
#include "src/cluster/placement/map_records.h"
#include "src/env/lanes.h"
#include "src/store/auth/rights.h"

namespace cairn::etcd {
namespace {

constexpr uint8_t kUsersQuestionNotice = 140, kUsersAnswerNotice = 141;
constexpr env::Duration kBetweenUserCopies = env::milliseconds(50);

auth::Directory::Scope ScopeOf(const member::GroupMember& group, bool keys_open_files) {
  using enum auth::Directory::Scope::Kind;
  const std::string& kind = group.kind();
  if (kind == "files") return {};
  if (kind == "file_system")
    return {keys_open_files ? kFileSystemByKeys : kFileSystem, auth::FileSystemRight(group.name())};
  if (kind == "zookeeper") return {kPrefix, std::string(auth::kZooKeeperRights)};
  if (kind == placement::kVolumeKind) return {kPrefix, auth::VolumeRights(group.name())};
  return {kPrefix, auth::StoreRights(group.name())};
}

bool HasUsers(member::GroupMember& group, uint64_t revision, bool closed) {
  if (group.id() == kFirstGroup) return group.directory().revision() >= revision;
  const auth::CopyMark& mark = group.directory().copy_mark();
  return mark.origin == group.cluster().id().value &&
         (mark.revision >= revision || (!closed && group.directory().cluster() == nullptr));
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

UserCopies::UserCopies(env::Executor& executor, member::HostView& host, StoreApis& apis,
                       env::Duration election_timeout)
    : executor_(executor),
      host_(host),
      apis_(apis),
      election_timeout_(election_timeout),
      send_(executor),
      ask_(executor) {
  host.SetFrameHandler(kUsersQuestionNotice, kUsersAnswerNotice,
                       [this](NodeId from, uint8_t kind, const SharedBytes& payload) {
                         OnFrame(from, kind, payload.view());
                       });
  host.AddObserver(this);
}

UserCopies::~UserCopies() {
  host_.RemoveObserver(this);
  host_.SetFrameHandler(kUsersQuestionNotice, kUsersAnswerNotice, nullptr);
  for (member::GroupMember* group : host_.OpenGroups()) group->directory().observers().Remove(this);
}

void UserCopies::OnOpened(member::GroupMember& group) {
  if (group.record().is_shard()) return;
  if (group.id() != kFirstGroup) sending_[group.id()] = {};
  const auto changed = [this, &directory = group.directory()] {
    const auto note = [this, closed = directory.closed() || directory.cluster() != nullptr] {
      seen_closed_ = seen_closed_ || closed;
      OnChange();
    };
    // A lane is in the middle of an entry here, so it should not Enter.
    env::RunsAlone() ? note() : executor_.Post(lifetime_.Guard(note));
  };
  group.directory().observers().Add(this, changed);
  changed();
}

void UserCopies::OnClosing(member::GroupMember& group) {
  group.directory().observers().Remove(this);
  sending_.erase(group.id());
}

void UserCopies::OnChange() {
  seen_closed_ = seen_closed_ || host_.stores().closed();
  if (seen_closed_) send_.Soon([this] { SendAll(); });
}

// ---- Into the logs

void UserCopies::SendAll() {
  member::GroupMember& first = host_.group();
  const auth::Directory& users = first.directory();
  // A store must not begin with users that were removed before it was made.
  const auto api = apis_.find(kFirstGroup);
  const bool recent = first.damage().ok() && api != apis_.end() && api->second.caught_up() &&
                      placement::MapRecords(first.store()).version() >= host_.stores().version();
  bool pending = false;
  for (auto& [id, sending] : sending_) {
    member::GroupMember* const group = host_.Find(id);
    if (group == nullptr || group->record().is_shard() ||
        HasUsers(*group, users.revision(), users.closed())) {
      sending.stale_since = env::Time::Never();
      continue;
    }
    pending = true;
    sending.stale_since = std::min(sending.stale_since, executor_.Now());
    const NodeId leader = group->replica().leader();
    if (!recent || sending.proposed || leader == kNobody || !group->damage().ok()) continue;
    // The leader's member may be cut off from the default store.
    if (leader == host_.self() || executor_.Now() > sending.stale_since + election_timeout_)
      Send(*group);
  }
  if (pending) send_.After(kBetweenUserCopies, [this] { SendAll(); });
}

void UserCopies::Send(member::GroupMember& group) {
  std::string secret(auth::kSecretBytes, '\0'), command;
  executor_.FillSecret(secret);
  // A root keeps the tokens of the plain store that it has adopted.
  const auth::Directory& own = group.directory();
  const uint64_t distance = group.id().value - group.record().began_in().value;
  if (distance != 0 && group.store().revision() == 1) return;  // it has not got that far
  if (own.cluster() != nullptr && own.copy_mark().origin + distance == group.cluster().id().value)
    secret = own.cluster()->token_secret();
  const auth::Directory& users = host_.group().directory();
  const auto scope = ScopeOf(group, apply::KeysOpenFiles(users, host_.group().versions()));
  command::Encode(command::Kind::kClusterUsers,
                  users.CopyFor(group.cluster().id().value, scope, secret), &command);
  // The root of a sharded store has its own way into the log.
  const auto api = apis_.find(group.id());
  const frontend::Proposer direct(group.replica());
  sending_[group.id()] = {executor_.Now(), /*proposed=*/true};
  (api != apis_.end() ? api->second.services().methods().proposer() : direct)
      .Propose(command, executor_.Now() + 2 * election_timeout_,
               env::OnMain(lifetime_.Guard([this, id = group.id()](const Result<std::string>&) {
                 if (sending_.contains(id)) sending_[id].proposed = false;
               })));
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

std::vector<GroupId> UserCopies::GroupsThatHave(uint64_t revision, bool closed) const {
  std::vector<GroupId> groups;
  for (member::GroupMember* group : host_.OpenGroups()) {
    const bool never_closed = !closed && group->directory().copy_mark().revision == 0;
    if (never_closed || HasUsers(*group, revision, closed)) groups.push_back(group->id());
  }
  return groups;
}

void UserCopies::OnFrame(NodeId from, uint8_t kind, std::string_view payload) {
  uint64_t revision = 0;
  bool closed = false;
  std::vector<GroupId> groups;
  if (kind == kUsersAnswerNotice) {
    if (codec::Decode(payload, revision, groups)) Note(from, revision, groups);
  } else if (codec::Decode(payload, revision, closed)) {
    std::string answer = codec::Encode(revision, GroupsThatHave(revision, closed));
    host_.sender().Send(from, transport::Channel::kControl,
                        {kUsersAnswerNotice, std::move(answer), {}});
  }
}

void UserCopies::Note(NodeId member, uint64_t revision, const std::vector<GroupId>& groups) {
  for (Wait& wait : waits_) {
    if (wait.revision != revision) continue;
    for (const GroupId group : groups) {
      wait.stores.erase(group);
      wait.copies[member].erase(group);
    }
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
    Note(host_.self(), wait->revision, GroupsThatHave(wait->revision, wait->closed));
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
    const bool patient = expects && now < wait->began + 2 * election_timeout_;
    if (now < wait->deadline && (patient || !wait->stores.empty())) {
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

}  // namespace cairn::etcd
