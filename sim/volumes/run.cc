#include "sim/volumes/run.h"

#include <fmt/format.h>

#include <algorithm>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <vector>

#include "sim/connection.h"
#include "sim/simulation.h"
#include "sim/volumes/program.h"
#include "src/cluster/member/store_handle.h"
#include "src/services/volumes/session/heap_memory.h"
#include "src/services/volumes/wiring/store_kind.h"

namespace cairn::sim::volume {
namespace {

using env::milliseconds;
using env::seconds;
using env::sim::CrashKind;
using env::sim::Process;

constexpr std::string_view kVolumeName = "shop";
constexpr GroupId kVolumeGroup{2};
constexpr env::Duration kLookEvery = milliseconds(100);

// A member's port for clients. It also reports each change of the member's copy.
class Port final : private member::GroupObserver {
 public:
  using Changed = std::function<void(member::StoreCopy&)>;

  Port(Process& process, member::Host& host, std::unique_ptr<http::Server> server,
       const router::EtcdFrontEndOptions& options, Changed changed)
      : process_(process),
        host_(host.On(member::LaneById(kVolumeGroup, host.views().size()))),
        changed_(std::move(changed)),
        http_(std::move(server)) {
    front_end_ = *router::EtcdFrontEnd::Make(process.env(), host, *http_, options);
    CHECK(http_->Listen({Connection::ClientAddress(process.host().index())}).ok());
    host_.AddObserver(this);
  }
  Port(const Port&) = delete;
  Port& operator=(const Port&) = delete;
  ~Port() { host_.RemoveObserver(this); }

  router::EtcdFrontEnd& front_end() { return *front_end_; }
  const std::shared_ptr<volumes::VolumeStats>& stats() const { return stats_; }

  // Stops serving as a server does on SIGTERM, but leaves the connections open.
  void Stop(env::Time deadline) {
    stats_->stopping = true;
    front_end_->Stop(deadline, [] {});
  }

 private:
  void OnOpened(member::StoreCopy& group) override {
    if (group.id() != kVolumeGroup) return;
    group.store().observers().commit.Add(this, [this, &group] {
      if (process_.alive()) changed_(group);
    });
  }
  void OnClosing(member::StoreCopy&) override {}

  Process& process_;
  member::HostView& host_;  // of the volume's loop
  const Changed changed_;
  const std::shared_ptr<volumes::VolumeStats> stats_ = std::make_shared<volumes::VolumeStats>();
  std::unique_ptr<http::Server> http_;
  std::unique_ptr<router::EtcdFrontEnd> front_end_;
};

class VolumesRun final : public Simulation {
 public:
  VolumesRun(const RunOptions& options, const Settings& settings)
      : Simulation(options, {.patience = UsualTimeout(options),
                             .look_every = kLookEvery,
                             .counted = {"abandoned uploads",
                                         "commits",
                                         "compactions",
                                         "cuts",
                                         "dead programs",
                                         "early turns",
                                         "empty commits",
                                         "far-off clocks",
                                         "kept turns",
                                         "lagging members",
                                         "late writes",
                                         "lost bases",
                                         "moves",
                                         "paused programs",
                                         "pinned readers",
                                         "reads",
                                         "refused commits",
                                         "shared blocks",
                                         "unknown outcomes",
                                         "waits for the lock"}}),
        settings_(settings) {
    const auto adjust = [this](size_t, member::MemberOptions& member) {
      volumes::AddStoreKind(member, settings_.patch_bytes);
    };
    cluster_.SetExtension({adjust, std::bind_front(&VolumesRun::Serve, this)});
  }

 private:
  struct Client {
    env::sim::Host* host = nullptr;
    std::optional<Program> program;
  };

  std::shared_ptr<void> Serve(size_t i, Process& process, member::Host& host) {
    if (!process.alive()) return nullptr;
    router::EtcdFrontEndOptions options{
        .self = cluster_.id(i), .speaks = {}, .login = {}, .api = {}, .json_gateway = false};
    etcd::Limits& limits = options.api.limits;
    limits.election_timeout = options_.election;
    limits.request_timeout = etcd::Limits::RequestTimeout(options_.election);
    auto port = std::make_shared<Port>(process, host, cluster_.NewClientPort(process), options,
                                       std::bind_front(&VolumesRun::OnChanged, this));
    volumes::ServeVolumes(port->front_end(), options.self,
                          {.tick = milliseconds(100),
                           .lock_silence = settings_.lock_silence,
                           .lock_grace = Grace(),
                           .lock_idle = 2 * settings_.lock_silence,
                           .request_timeout = limits.request_timeout,
                           .trim_every = settings_.keep / 4,
                           .pin_after = settings_.keep / 5,
                           .pin_lease = 2 * settings_.keep},
                          port->stats());
    ports_[i] = port;
    stats_.push_back(port->stats());
    return port;
  }

  env::Duration Grace() const { return settings_.lock_silence / 4; }

  void OnChanged(member::StoreCopy& copy) {
    const volumes::Machine& machine = volumes::MachineOf(copy);
    ledger_.OnHead(machine.head(), world_.now());
    // A monotonic clock runs less than 1.5 times too fast.
    ledger_.OnCompacted(copy.store().compacted_revision(), world_.now() - settings_.keep * 2 / 3);
    if (!disturbs_ || !machine.upload() || !random_.Chance(0.01)) return;
    // A deposed leader may have taken the writer for dead, while its parts are on their way.
    copy.replica().Propose(
        volumes::CommandOf(volumes::kUndoCommand, {machine.upload()->id, machine.head().time_ms}),
        copy.env().executor.Now() + seconds(1), [](const auto&) {});
  }

  // Runs `task` on any member that is up.
  void OnSomeMember(std::function<void(member::Host&, env::Time deadline)> task) {
    const size_t i = random_.Below(options_.members);
    member::Host* const host = cluster_.process(i);
    if (host == nullptr || cluster_.host(i).process() == nullptr) return;
    host->executor().Post(
        [host, run = std::move(task)] { run(*host, host->executor().Now() + seconds(5)); });
  }

  bool AnyCopy(absl::FunctionRef<bool(member::GroupMember&)> is) {
    for (size_t i = 0; i < options_.members; ++i) {
      member::GroupMember* copy = cluster_.member(i, kVolumeGroup);
      if (copy != nullptr && is(*copy)) return true;
    }
    return false;
  }

  bool CreateVolume() {
    const uint64_t keep_ms = volumes::InMs(settings_.keep);
    const auto make = [keep_ms](member::Host& host, env::Time deadline) {
      const auto ignore = [](const auto&) {};
      if (host.stores().Find(kVolumeGroup) != nullptr)
        return member::StoreHandle(host, kVolumeGroup)
            .Propose(volumes::CommandOf(volumes::kKeepCommand, {keep_ms}), deadline, ignore);
      host.admin().Create({.name = std::string(kVolumeName),
                           .kind = std::string(placement::kVolumeKind),
                           .quota_bytes = -1},
                          deadline, ignore);
    };
    return Must("the volume does not come up", [&] {
      OnSomeMember(make);
      return AnyCopy([&](auto& copy) { return volumes::MachineOf(copy).keep_ms() == keep_ms; });
    });
  }

  volumes::SessionOptions CalmSession() {
    volumes::SessionOptions session;
    session.volume = kVolumeName;
    for (size_t i = 0, first = random_.Below(options_.members); i < options_.members; ++i)
      session.endpoints.push_back({Connection::ClientAddress((first + i) % options_.members)});
    session.sign_of_life = settings_.lock_silence / 5;
    session.cache_blocks = 2;
    return session;
  }

  volumes::SessionOptions AnySession() {
    volumes::SessionOptions session = CalmSession();
    session.timeout = milliseconds(OneOf(random_, {200, 600, 5000}));
    session.silence = milliseconds(OneOf(random_, {300, 1500}));
    session.max_stale = milliseconds(OneOf(random_, {0, 0, 0, 200}));
    session.cache_blocks = OneOf<size_t>(random_, {4, 64});
    session.part_bytes = OneOf<size_t>(random_, {1, 100, 9000, 9000});
    if (random_.Chance(0.8)) session.shared = shared_;
    return session;
  }

  void Launch(Client& client, const volumes::SessionOptions& session, void (Program::*first)()) {
    StartClient(*client.host, client.program, [this, &client, session, first](Process& process) {
      const Program::Setting setting{
          options_,
          ledger_,
          violations_,
          counts_,
          cluster_.excuses(),
          std::bind_front(&VolumesRun::OnCommitting, this, std::ref(*client.host))};
      client.program.emplace(process, setting, session);
      if (first != nullptr) (*client.program.*first)();
    });
  }

  Client& AddClient(const volumes::SessionOptions& session, void (Program::*first)()) {
    Client& client = clients_.emplace_back();
    client.host = &world_.AddHost("c" + std::to_string(clients_.size()));
    Launch(client, session, first);
    return client;
  }

  // A process that was paused before its first task has no program yet, but will begin to work.
  static bool IsIdle(const Client& client) {
    return client.program ? client.program->idle() : client.host->process() == nullptr;
  }

  // Gives an idle program a transaction.
  static void Order(Client& client, std::function<void(Program&)> order) {
    client.host->process()->Post([&client, order = std::move(order)] { order(*client.program); });
  }

  void SetUp() override {
    if (!CreateVolume()) return;
    for (size_t n = 0; n < options_.clients; ++n) AddClient(AnySession(), &Program::Work);
  }

  void UnderFaults() override {
    disturbs_ = options_.AnyFault();
    Until(options_.safety_phase, [this] {
      Client& client = clients_[random_.Below(clients_.size())];
      if (client.host->observed() == nullptr) Launch(client, AnySession(), &Program::Work);
      if (disturbs_ && random_.Chance(0.05)) Disturb(*client.host);
      if (disturbs_ && random_.Chance(0.1)) DisturbSharedCache();
      if (settings_.moves && random_.Chance(0.03)) Move();
      if (disturbs_ && random_.Chance(0.02)) SetOneClockFarOff();
      return false;
    });
  }

  void DisturbSharedCache() {
    std::string& bytes = shared_->bytes;
    if (random_.Chance(0.5)) {
      // A program has died while it wrote a slot.
      bytes[bytes.size() - 1 - random_.Below(shared_->slots() * volumes::kBlockBytes)] ^= 1;
      return;
    }
    // A program has reached a fork of the volume under the same name.
    volumes::SharedCache stranger(shared_);
    const int64_t revision = stranger.Offer().revision + static_cast<int64_t>(random_.Below(3)) - 1;
    stranger.MoveTo({{std::max<int64_t>(revision, 2), random_.Next()}, bytes.size()}, {}, true);
    const std::string other(volumes::kBlockBytes, 'f');
    for (size_t block = 0; block < shared_->slots(); ++block) stranger.Put(block, other.data());
  }

  void SetOneClockFarOff() {
    ++counts_["far-off clocks"];
    SetWallClocks({});
    const std::chrono::hours offset(OneOf(random_, {-9000, -2, 2, 9000}));
    cluster_.host(random_.Below(options_.members)).SetWallClockOffset(offset);
  }

  // A fault at a random moment hardly ever hits a commit.
  void OnCommitting(env::sim::Host& host, size_t blocks) {
    if (std::exchange(hold_next_commit_, false)) {
      for (size_t i = 0; i < options_.members; ++i) world_.network().Block(host, cluster_.host(i));
    }
    if (blocks > 4 && std::exchange(stop_next_upload_, false)) {
      world_.After(env::Duration(0), [&host] { host.process()->Pause(); });
    }
    if (!disturbs_ || !random_.Chance(blocks > 4 ? 0.3 : 0.08)) return;
    const env::Duration delay = env::sim::Upto(random_, 2 * options_.world.network.latency_max);
    world_.After(random_.Chance(0.5) ? env::Duration(0) : delay, [this, &host] { Disturb(host); });
  }

  void Disturb(env::sim::Host& host) {
    Process* const process = host.process();
    if (process == nullptr || process->paused()) return;
    const env::Duration length = env::sim::Upto(random_, milliseconds(1500));
    switch (random_.Below(5)) {
      case 0:
        ++counts_["dead programs"];
        return host.Kill(OneOf(random_, {CrashKind::kProcess, CrashKind::kPower}));
      case 1:
        ++counts_["paused programs"];
        return PauseFor(host, length);
      case 2:
        return ResetConnections(host);
      default:
        return HoldBack(host, /*answers=*/random_.Chance(0.5), length);
    }
  }

  // Held messages still arrive afterwards, perhaps long after their sender has given up.
  void HoldBack(env::sim::Host& program, bool answers, env::Duration length) {
    for (size_t i = 0; i < options_.members; ++i) {
      env::sim::Host& member = cluster_.host(i);
      BlockFor(answers ? member : program, answers ? program : member,
               env::sim::Upto(random_, length));
    }
  }

  void Move() {
    member::Where where;
    for (size_t i = 0, first = random_.Below(options_.members), n = random_.Between(2, 3); i < n;
         ++i)
      where.members.push_back(cluster_.id((first + i) % options_.members));
    OnSomeMember([this, where](member::Host& host, env::Time deadline) {
      host.admin().Move(std::string(kVolumeName), where, deadline,
                        [this](const auto& moved) { counts_["moves"] += moved.ok() ? 1 : 0; });
    });
  }

  void AfterFaults() override {
    if (Heal() && BreakLink() && UploadTrial() && AllWrite() && MendLink() && LockTrial() &&
        LagTrial() && LateWriteTrial() && TurnTrial())
      PinTrial();
  }

  void CheckHistory() override {
    for (const auto& stats : stats_) counts_["abandoned uploads"] += stats->uploads_abandoned;
    counts_["empty commits"] = ledger_.empty_commits();
  }

  bool Heal() {
    disturbs_ = false;
    SetWallClocks({});
    const auto rests = [](member::GroupMember& copy) {
      return copy.serves() && !copy.record().moving() && !volumes::MachineOf(copy).upload();
    };
    return Must("a program, a move or an upload does not come to an end", [&] {
      for (Client& client : clients_) {
        if (client.program) client.program->Stop();
      }
      return std::ranges::all_of(clients_, IsIdle) && cluster_.CaughtUp() &&
             !AnyCopy([&](auto& copy) { return !rests(copy); });
    });
  }

  // A writer dies after the first parts of a commit. The next trial needs them undone.
  bool UploadTrial() {
    if (random_.Chance(0.3)) return true;
    volumes::SessionOptions session = CalmSession();
    session.part_bytes = 1;
    stop_next_upload_ = true;
    const Client& writer = AddClient(session, &Program::Work);
    RunUntil(seconds(5), [this] { return !stop_next_upload_; });
    stop_next_upload_ = false;
    world_.RunFor(kLookEvery);
    writer.host->Kill(CrashKind::kProcess);
    return violations_.empty();
  }

  // Each program must get a commit through while the others try too. Then each reads all blocks.
  bool AllWrite() {
    std::vector<Client*> left = {&AddClient(CalmSession(), &Program::Write)};
    for (size_t n = 1; n < options_.clients; ++n)
      left.push_back(&AddClient(CalmSession(), &Program::Write));
    const bool wrote = Must("without faults, a writer gets no commit through", [&] {
      std::erase_if(left, [](Client* g) { return IsIdle(*g) && g->program->last().ok(); });
      for (Client* client : left) {
        if (IsIdle(*client)) Order(*client, &Program::Write);
      }
      return left.empty();
    });
    if (!wrote) return false;
    for (Client& client : clients_) {
      if (client.program) Order(client, &Program::ReadAll);
    }
    return Must("a reader does not come to an end",
                [this] { return std::ranges::all_of(clients_, IsIdle); });
  }

  // The lock of a program that has died must be free long before its silence is noticed.
  bool LockTrial() {
    if (settings_.lock_silence < seconds(4)) return true;
    Client& holder = AddClient(CalmSession(), &Program::HoldLock);
    if (!Must("nobody gets the lock", [&] { return holder.program->locked(); })) return false;
    holder.host->Kill(CrashKind::kProcess);
    const Client& next = AddClient(CalmSession(), &Program::Write);
    return Must(settings_.lock_silence * 3 / 4, "the lock outlives the stream of its holder",
                [&] { return IsIdle(next); });
  }

  bool AwaitIdle(const Client& client) {
    return Must("a program does not come to an end", [&] { return IsIdle(client); });
  }

  // The members with a copy, the leader first.
  std::vector<size_t> Copies() {
    std::vector<size_t> copies;
    for (size_t i = 0; i < options_.members; ++i) {
      member::GroupMember* copy = cluster_.member(i, kVolumeGroup);
      if (copy == nullptr) continue;
      copies.insert(copy->replica().leader() == cluster_.id(i) ? copies.begin() : copies.end(), i);
    }
    return copies;
  }

  volumes::SessionOptions HastySession(size_t first, size_t second) {
    volumes::SessionOptions session = CalmSession();
    session.endpoints = {{Connection::ClientAddress(first)}, {Connection::ClientAddress(second)}};
    session.silence = milliseconds(300);
    return session;
  }

  // A move may have left only two.
  bool MaybeSkipForFewCopies() {
    if (Copies().size() >= 3) return false;
    cluster_.excuses().Skip("trials that need three replicas");
    return true;
  }

  // A reader loses its member, and goes on at one that lacks its snapshot.
  bool LagTrial() {
    const std::vector<size_t> copies = Copies();
    if (MaybeSkipForFewCopies() || random_.Chance(0.5)) return true;
    const size_t ahead = copies.front(), behind = copies.back();
    for (const size_t i : copies) {
      if (i != behind) world_.network().Block(cluster_.host(i), cluster_.host(behind));
    }
    if (!AwaitIdle(AddClient(HastySession(ahead, ahead), &Program::Write))) return false;
    Client& reader = AddClient(HastySession(ahead, behind), nullptr);
    Order(reader,
          [](Program& program) { program.ReadSlowly(milliseconds(400), milliseconds(10)); });
    world_.RunFor(kLookEvery);
    world_.network().Block(cluster_.host(ahead), *reader.host);
    world_.After(seconds(1), [this] { world_.network().HealAll(); });
    ++counts_["lagging members"];
    world_.RunFor(seconds(1));
    return AwaitIdle(reader);
  }

  // A Write is held back until its program has given up, and has looked through another member.
  bool LateWriteTrial() {
    const std::vector<size_t> copies = Copies();
    if (random_.Chance(0.5)) return true;
    volumes::SessionOptions session = HastySession(copies.front(), copies.back());
    session.timeout = seconds(1);
    hold_next_commit_ = true;
    Client& writer = AddClient(session, &Program::Write);
    if (!AwaitIdle(writer)) return false;
    hold_next_commit_ = false;
    counts_["late writes"] += writer.program->last().outcome_unknown() ? 1 : 0;
    world_.network().Unblock(*writer.host, cluster_.host(copies.back()));
    Order(writer, &Program::ReadAll);
    if (!AwaitIdle(writer)) return false;
    world_.network().HealAll();
    world_.RunFor(milliseconds(500));
    return violations_.empty();
  }

  // A writer holds the lock while another one waits. The holder stands still, as a program that
  // computes does, or the leader goes. The holder's commit must succeed all the same.
  bool TurnTrial() {
    if (settings_.lock_silence < seconds(4) || MaybeSkipForFewCopies()) return true;
    for (int round = 0; round < 3; ++round) {
      if (!AwaitCopies() || !AwaitIdle(AddClient(CalmSession(), &Program::Write)) ||
          !TurnRound(round))
        return false;
    }
    return FailoverTrial() && AwaitCopies() && LostBaseTrial() && AwaitCopies() && StopTrial();
  }

  // A leader dies with a commit that only it has, and on which the next writer has built. If the
  // first writer lives, both commits must succeed. Otherwise the second must come to an end.
  bool LostBaseTrial() {
    const std::vector<size_t> copies = Copies();
    const size_t leader = copies.front();
    Client& first = AddClient(HastySession(leader, copies[1]), &Program::HoldLock);
    if (!Must("nobody gets the lock", [&] { return first.program->locked(); })) return false;
    const Client& second = AddClient(HastySession(leader, copies[2]), &Program::WriteEarly);
    world_.RunFor(kLookEvery * 5 / 2);
    const Term term = cluster_.member(leader, kVolumeGroup)->replica().term();
    for (size_t i = 0; i < options_.members; ++i) {
      if (i != leader) world_.network().Block(cluster_.host(leader), cluster_.host(i));
    }
    Order(first, &Program::CommitHeld);
    world_.RunFor(kLookEvery);
    const bool builds = second.program->provisional(), dies = random_.Chance(0.3);
    counts_["lost bases"] += builds ? 1 : 0;
    dies ? first.host->Kill(CrashKind::kProcess) : first.host->process()->Pause();
    cluster_.host(leader).Kill(CrashKind::kProcess);
    if (!AwaitSuccessor(term)) return false;
    world_.network().HealAll();
    world_.RunFor(Grace() / 5);
    // A member that has just restarted may hold a request for an election timeout.
    const bool may_hold =
        cluster_.host(leader).process() != nullptr && Grace() < 2 * options_.election;
    if (!dies) first.host->process()->Resume();
    if (!AwaitIdle(first) || !AwaitIdle(second)) return false;
    if (cluster_.host(leader).observed() == nullptr) cluster_.Start(leader);
    // Then, or with slow syncs, the first writer's commit may take longer than the second waits.
    if (!builds || dies || may_hold || options_.world.disk.sync_max > milliseconds(10))
      return violations_.empty();
    for (const Status& status : {first.program->last(), second.program->last()}) {
      if (!status.ok())
        violations_.Report("turns", "after a lost base, a writer gets " + status.ToString());
    }
    return violations_.empty();
  }

  // The member of a silent holder stops in order. That is not the holder's death, so its turn lasts.
  bool StopTrial() {
    const std::vector<size_t> copies = Copies();
    const size_t stopped = copies[1];
    volumes::SessionOptions session = CalmSession();
    session.endpoints = {{Connection::ClientAddress(stopped)},
                         {Connection::ClientAddress(copies.front())}};
    Client& holder = AddClient(session, &Program::HoldLock);
    if (!Must("nobody gets the lock", [&] { return holder.program->locked(); })) return false;
    session.endpoints = {{Connection::ClientAddress(copies.back())}};
    const Client& rival = AddClient(session, &Program::Write);
    holder.host->process()->Pause();
    env::Executor& first = cluster_.process(stopped)->executor();
    first.Post([this, stopped, &first] { ports_.at(stopped).lock()->Stop(first.Now() + Grace()); });
    world_.RunFor(Grace() * 3 / 2);
    cluster_.host(stopped).Kill(CrashKind::kProcess);
    holder.host->process()->Resume();
    Order(holder, &Program::CommitHeld);
    if (!AwaitIdle(holder) || !AwaitIdle(rival)) return false;
    if (cluster_.host(stopped).observed() == nullptr) cluster_.Start(stopped);
    if (const Status& status = holder.program->last(); !status.ok())
      violations_.Report("turns", "after its member's stop, the holder gets " + status.ToString());
    return violations_.empty();
  }

  bool AwaitCopies() {
    const auto lags = [](auto& copy) {
      return !copy.whole() || copy.replica().leader() == kNobody;
    };
    return Must("the members do not catch up",
                [&] { return cluster_.CaughtUp() && Copies().size() >= 3 && !AnyCopy(lags); });
  }

  // Nobody holds the lock when the leader dies. One writer has gone, and one idles on another member.
  // The third must not wait for these, or for itself.
  bool FailoverTrial() {
    // Slow syncs could not be told from a wait.
    if (options_.world.disk.sync_max > milliseconds(10)) {
      cluster_.excuses().Skip("trials of a failover");
      return true;
    }
    const Client& gone = AddClient(CalmSession(), &Program::Write);
    if (!AwaitIdle(gone)) return false;
    gone.host->Kill(CrashKind::kProcess);
    const auto lists_any = [](auto& copy) {
      return volumes::MachineOf(copy).writers() != volumes::WriterList();
    };
    if (!Must("a writer that has gone stays listed", [&] { return !AnyCopy(lists_any); }) ||
        !AwaitCopies() || !Wait(Grace()))
      return false;
    const std::vector<size_t> copies = Copies();
    const Client& idle = AddClient(HastySession(copies[1], copies[1]), &Program::Write);
    Client& writer = AddClient(HastySession(copies[0], copies[2]), &Program::Write);
    if (!AwaitIdle(idle) || !AwaitIdle(writer)) return false;
    if (Copies() != copies) {
      cluster_.excuses().Skip("trials of a failover");
      return true;
    }
    if (!ReplaceLeader(copies[0], /*orderly=*/false)) return false;
    Order(writer, &Program::HoldLock);
    if (!Must(Grace() * 4 / 5, "a new leader waits although nobody holds the lock",
              [&] { return writer.program->locked(); }))
      return false;
    Order(writer, &Program::CommitHeld);
    return AwaitIdle(writer);
  }

  bool TurnRound(int round) {
    const std::vector<size_t> copies = Copies();
    const size_t leader = copies.front();
    volumes::SessionOptions session = CalmSession();
    session.endpoints = {{Connection::ClientAddress(leader)},
                         {Connection::ClientAddress(copies[1])}};
    Client& holder = AddClient(session, &Program::HoldLock);
    if (!Must("nobody gets the lock", [&] { return holder.program->locked(); })) return false;
    session.endpoints = {{Connection::ClientAddress(copies.back())}};
    const Client& rival = AddClient(session, &Program::Write);
    world_.RunFor(kLookEvery);
    holder.host->process()->Pause();
    const LogIndex had = cluster_.member(leader, kVolumeGroup)->replica().status().last_index;
    if (round == 0) {
      world_.RunFor(settings_.lock_silence * 3 / 2);
    } else if (!ReplaceLeader(leader, /*orderly=*/round == 1)) {
      return false;
    }
    if (round == 1) {
      // Now only the leader knows of the holder.
      world_.RunFor(Grace() / 2);
      if (!ReplaceLeader(Copies().front(), /*orderly=*/true)) return false;
    }
    world_.RunFor(round == 1 ? Grace() * 3 / 2 : Grace() / 5);
    holder.host->process()->Resume();
    Order(holder, &Program::CommitHeld);
    if (!AwaitIdle(holder) || !AwaitIdle(rival)) return false;
    // A known fault: the holder's report waits at its restarted member, while that fetches a snapshot.
    member::GroupMember* const restarted = cluster_.member(leader, kVolumeGroup);
    if (round == 2 && holder.program->last().code() == StatusCode::kAborted &&
        restarted != nullptr && restarted->replica().status().first_index > had.Next()) {
      cluster_.excuses().Excuse("turns lost at a member that needed a snapshot");
      return violations_.empty();
    }
    ++counts_["kept turns"];
    if (const Status& status = holder.program->last(); !status.ok())
      violations_.Report("turns",
                         fmt::format("in round {}, the holder gets {}", round, status.ToString()));
    return violations_.empty();
  }

  bool AwaitSuccessor(Term term) {
    const auto is_replaced = [&] {
      return AnyCopy([&](auto& copy) {
        return copy.replica().leader() != kNobody && copy.replica().term() > term;
      });
    };
    return RunUntil(patience(), is_replaced) || Stalls("liveness", "the volume gets no new leader");
  }

  // Restarts that member, and waits for the leader of a later term.
  bool ReplaceLeader(size_t i, bool orderly) {
    const Term term = cluster_.member(i, kVolumeGroup)->replica().term();
    if (orderly) {
      member::GroupMember* const copy = cluster_.member(i, kVolumeGroup);
      copy->env().executor.Post(
          [copy] { copy->replica().TransferLeadership(kNobody, [](const Status&) {}); });
      if (!AwaitSuccessor(term)) return false;
      world_.RunFor(kLookEvery);
    }
    cluster_.host(i).Kill(CrashKind::kProcess);
    if (!AwaitSuccessor(term)) return false;
    if (cluster_.host(i).observed() == nullptr) cluster_.Start(i);
    return true;
  }

  // A reader keeps its snapshot for longer than the history, while a writer goes on.
  void PinTrial() {
    const env::Duration keep = settings_.keep;
    const auto is_compacted = [](auto& copy) { return copy.store().compacted_revision() > 0; };
    counts_["compactions"] += AnyCopy(is_compacted) ? 1 : 0;
    if (keep < seconds(2)) return;
    SetOneClockFarOff();
    Client& writer = AddClient(CalmSession(), nullptr);
    Client& reader = AddClient(CalmSession(), nullptr);
    Order(reader, [keep](Program& program) { program.ReadSlowly(3 * keep, keep / 10); });
    const bool ended = Must("a slow reader does not come to an end", [&] {
      if (IsIdle(writer) && random_.Chance(0.3)) Order(writer, &Program::Write);
      return IsIdle(reader);
    });
    if (!ended) return;
    if (const Status& status = reader.program->last(); !status.ok())
      violations_.Report("pins", "without faults, a slow reader gets " + status.ToString());
    const auto is_pinned = [](auto& copy) { return !volumes::MachineOf(copy).pins().empty(); };
    counts_["pinned readers"] += AnyCopy(is_pinned) ? 1 : 0;
  }

  const Settings settings_;
  Ledger ledger_{violations_};
  std::map<size_t, std::weak_ptr<Port>> ports_;               // by member
  std::vector<std::shared_ptr<volumes::VolumeStats>> stats_;  // of each process
  // The programs under faults use it as if they ran on one machine. A file may have more blocks.
  const std::shared_ptr<volumes::HeapMemory> shared_ = std::make_shared<volumes::HeapMemory>(10);
  std::deque<Client> clients_;
  bool disturbs_ = false, hold_next_commit_ = false, stop_next_upload_ = false;
};

}  // namespace

RunResult RunVolumes(const RunOptions& options, const Settings& settings, bool log) {
  return VolumesRun(options, settings).Go(log);
}

}  // namespace cairn::sim::volume
