// Host: a member, as its process sees it. It opens the log and the transport on the main loop, and
// has a HostLoop for each loop. It is itself the one of the first group, which holds the default store,
// the cluster's members and the map of the other stores (docs/internals/leadership.md#groups). There
// it also controls the member, and publishes that group's state to the other loops.
//
// The process makes one Host on the real world, and the simulator makes several on simulated ones.
// So simulations run the code that ships. Services see only a HostView.
#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "src/cluster/background/runner.h"
#include "src/cluster/member/first_group_status.h"
#include "src/cluster/member/host_loop.h"
#include "src/cluster/member/member_options.h"
#include "src/env/env.h"

namespace cairn::membership {
struct Offer;
}
namespace cairn::transport {
struct Applicant;
}

namespace cairn::member {

class Controller;
class LeaderSpread;
class Rehearsal;
class WitnessKeeper;

class Host final : public HostLoop {
 public:
  // ---- On the main loop

  // Opens the log and the state, listens for peers and begins to take part. A damaged state is
  // replaced while the member runs (docs/internals/snapshots.md#damage). DataLoss: the disk has
  // damage that this member cannot repair, and nothing was changed. The group loops start in a later
  // turn, so the caller can first build on their views.
  //
  // `lock_out_old_programs` durably keeps releases before 0.5.0 from opening the data. It runs
  // before the logs can hold a format that they lack.
  static Result<std::unique_ptr<Host>> Open(
      env::Env env, MemberOptions options,
      std::function<Status()> lock_out_old_programs = [] { return OkStatus(); });
  ~Host() override;

  // Ends the group loops for good. Call this before you destroy anything that serves a group. The main
  // loop must not run afterwards.
  void StopLoops();
  // The first group could not be opened again, so its loop runs no more.
  bool lost_first_group() const;
  wal::Wal& wal();
  const transport::Transport& transport() const;

  // ---- On the first group's loop

  // For the stores that are open, and those that open later. Not from inside an entry or an observer.
  void SetStoreDefaults(StoreDefaults defaults);
  // Runs inside each entry that changes the members, their format or the cluster's settings. It should
  // only note that. May be null.
  void SetClusterObserver(std::function<void()> observer) {
    cluster_observer_ = std::move(observer);
  }
  // Before the process stops: hands over all groups but the first, and asks for no others. `done`
  // runs in a later turn, when all attempts have ended.
  void HandOverStores(env::Task done);

  // See src/net/transport/notice.h. They also flow when the replica has stopped.
  using NoticeObserver = std::function<void(NodeId from, uint8_t kind, std::string_view payload)>;
  void SetNoticeObserver(NoticeObserver observer) { notice_observer_ = std::move(observer); }
  bool SendNotice(NodeId to, uint8_t kind, std::string payload) {
    return sender().Send(to, transport::Channel::kControl, {kind, std::move(payload), {}});
  }

  // Answers the processes that ask for a place, once the cluster has begun. They ask again and again,
  // and may get an answer only the next time. Null: they only learn who the members are.
  using ApplicantHandler = std::function<membership::Offer(const transport::Applicant&)>;
  void SetApplicantHandler(ApplicantHandler handler) { applicant_handler_ = std::move(handler); }

  // ---- Messages of the member's other loops

  std::optional<membership::Offer> OnApplicant(const transport::Applicant& applicant);
  // Tells the main loop of the first group again, and has it update the transport's peers.
  void RefreshPeers();
  // As FailureHandler's. `stop` gets the reason with which the replicas end.
  void OnPromisesLost(const std::string& why, const env::Reply<Status>& stop);
  void OnRestartWanted();

 private:
  explicit Host(const std::shared_ptr<HostContext>& shared);
  Status Start();
  void StartControl();

  void OnOpened(GroupMember& opened) override;
  void OnClosing(GroupMember& closing) override;
  void OnOtherFrame(NodeId from, uint8_t kind, const SharedBytes& payload) override;

  void ObserveFirstGroup(GroupMember& opened);
  void NoteWhetherAlone();
  void PublishSoon();
  std::shared_ptr<const ClusterState> ReadCluster();
  void Publish();
  void PublishCatalog();
  FirstGroupStatus ReadStatus();
  void Report();
  void PollLineage();

  bool alone_ = options().alone_at_start;
  bool unrecorded_loss_ = false;  // of promises; a start would not know of it
  bool unpublished_ = true;       // cluster() is older than the first group
  bool must_report_ = true;       // before the first group's next frame
  uint64_t users_generation_ = 0;
  env::TurnTask publish_{executor(), [this] { Publish(); }};
  std::function<void()> cluster_observer_;
  NoticeObserver notice_observer_;
  ApplicantHandler applicant_handler_;
  // Declared in order of creation.
  std::vector<std::unique_ptr<HostLoop>> others_;
  std::unique_ptr<Controller> controller_;
  std::unique_ptr<LeaderSpread> spread_;
  std::unique_ptr<WitnessKeeper> witnesses_;
  std::unique_ptr<Rehearsal> rehearsal_;      // null: there is no version to rehearse
  std::optional<background::Runner> runner_;  // once there is a second store
  std::deque<background::Job> jobs_;
};

}  // namespace cairn::member
